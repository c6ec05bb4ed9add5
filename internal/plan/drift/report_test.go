package drift

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEqualDifferenceIsListedOnce(t *testing.T) {
	t.Parallel()
	r := Report{Differences: []Difference{
		{Kind: TemplatePending, Subject: "StatefulSet a", Observation: "has a new pod template"},
		{Kind: TemplatePending, Subject: "StatefulSet b", Observation: "has a new pod template"},
	}}
	require.Equal(t, "TemplateWaits: each of StatefulSet a, StatefulSet b has a new pod template", r.Summary())
}
