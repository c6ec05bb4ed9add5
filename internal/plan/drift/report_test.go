package drift

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/diag"
)

func TestAnEqualDifferenceIsListedOnce(t *testing.T) {
	t.Parallel()
	r := Report{Differences: []diag.Finding{
		{Reason: TemplatePending, Subjects: []string{"StatefulSet a"}, Message: "has a new pod template"},
		{Reason: TemplatePending, Subjects: []string{"StatefulSet b"}, Message: "has a new pod template"},
	}}
	require.Equal(t, "TemplateWaits: each of StatefulSet a, StatefulSet b has a new pod template", r.Summary())
}
