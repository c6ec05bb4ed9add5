package step

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheUserOfAWorkflowIsItsCreator(t *testing.T) {
	t.Parallel()
	const label = `"workflows.argoproj.io/creator`
	for labels, want := range map[string]string{
		"":                         "Argo",
		"{}":                       "Argo",
		`{` + label + `":"admin"}`: "admin",
		`{` + label + `":"Cg0x",` + label + `-email":"ann.at.example.com"}`: "ann@example.com",
		`{` + label + `":"Cg0x",` + label + `-preferred-username":"ann"}`:   "ann",
	} {
		s := Session{Common: Common{RunKind: "Workflow", Pod: "scale-up-1", RunLabels: labels}}
		require.Equal(t, want, s.user())
		s.Common.User = "bob"
		require.Equal(t, "bob", s.user())
	}
}
