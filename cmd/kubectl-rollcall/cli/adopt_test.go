package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestOnlyADryRunOfAdoptNeedsNoCRDs(t *testing.T) {
	t.Parallel()
	const core, apps = "/api/v1/namespaces/chain/", "/apis/apps/v1/namespaces/chain/"
	empty := cluster(t, map[string]string{core + "pods": "{}", core + "services": "{}", apps + "statefulsets": "{}", apps + "deployments": "{}"})
	_, _, err := typed(t, "adopt", "--dry-run", empty)
	require.ErrorContains(t, err, "found no chain node")
	_, _, err = typed(t, "adopt", "--yes", empty)
	require.ErrorContains(t, err, "install the CRDs")
}

func TestAdoptPrintsEachNeededChangeOnce(t *testing.T) {
	t.Parallel()
	yes := diag.Finding{}
	no := diag.Finding{Severity: diag.Failed, Message: "no controller recreates pod seed under its name", Advice: remedy.Text("run the node in a StatefulSet")}
	works := &adopt.Operations{Roll: yes, Upgrade: yes, Resync: yes, ResyncByJob: true}
	var out strings.Builder
	require.NoError(t, writeSupportedOperations(&out, remedy.Caller{}, []adopt.Node{
		{Name: "alice", Operations: works}, {Name: "ignored"}, {Name: "seed", Operations: &adopt.Operations{Roll: no, Upgrade: no, Resync: no}}, {Name: "sentry", Operations: works},
	}))
	want, err := os.ReadFile("testdata/adopt-operations.golden")
	require.NoError(t, err)
	require.Equal(t, string(want), out.String())
}

// The flags are checked before the first request. An operator key that is typed in place of a file
// name is not repeated.
func TestAdoptRefusesBadFlags(t *testing.T) {
	t.Parallel()
	requireTranscripts(t, "adopt-flags", nowhere(t),
		"adopt --operator-key erin.mnemonic",
		"adopt --operator-key erin=0xdeadbeef",
		"adopt --operator-key erin=testdata",
		"adopt --operator-key erin=/dev/zero",
		"adopt --chain-option coinType",
		"adopt --selector app:node",
		"adopt --rpc-port 70000",
	)
}
