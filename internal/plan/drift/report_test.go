package drift

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEqualDifferenceIsListedOnce(t *testing.T) {
	t.Parallel()
	r := Report{Differences: []Difference{
		{Kind: TemplateWaits, Subject: "StatefulSet a", Found: "has a new pod template"},
		{Kind: TemplateWaits, Subject: "StatefulSet b", Found: "has a new pod template"},
	}}
	require.Equal(t, "TemplateWaits: each of StatefulSet a, StatefulSet b has a new pod template", r.Summary())
}
