package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestCompletion(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Spec.Workload.StatefulSet, n.Spec.Workload.Names, n.Spec.Retired = "{name}-node", []string{"alice", "bob", "carol", "dave"}, []string{"bob"}
	n.Status.Roster, n.Spec.Workload.Followers = nil, []v1alpha1.FollowerSpec{{Name: "sentry", StatefulSet: "sentry"}}
	up, down := cluster(t, withNetwork(t, n)), nowhere(t)
	for name, c := range map[string]struct{ kubeconfig, line, want string }{
		"networks":                          {up, "status --network ", "demo"},
		"validators and followers":          {up, "roll ", "alice carol sentry"},
		"a follower for a resync":           {up, "resync s", "sentry"},
		"a prefix":                          {up, "remove c", "carol"},
		"each validator once":               {up, "replace alice ", "carol"},
		"a command for one validator":       {up, "rotate ", "alice carol"},
		"no second validator for it":        {up, "handover alice ", ""},
		"retired validators for reinstate":  {up, "reinstate ", "bob"},
		"no validators in place of a count": {up, "scale ", ""},
		"nothing without a cluster":         {down, "roll ", ""},
		"profiles as an argument":           {down, "profile show osm", "osmosis"},
		"profiles in a flag":                {down, "new node --chain osm", "osmosis"},
		"output formats":                    {down, "status -o ", "json yaml wide"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// kubectl passes an empty last argument for a word that has not been started.
			argv := append([]string{"/usr/local/bin/kubectl_complete-rollcall", c.kubeconfig}, strings.Split(c.line, " ")...)
			out, _, err := typed(t, Args(argv)...)
			require.NoError(t, err)
			require.Equal(t, strings.Fields(c.want+" :4"), strings.Fields(out), "the last line turns off the completion of files")
		})
	}
}

func TestThePluginsOwnNameRunsTheCommand(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"scale", "5"}, Args([]string{"/usr/local/bin/kubectl-rollcall", "scale", "5"}))
}
