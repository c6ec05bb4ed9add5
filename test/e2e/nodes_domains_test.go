//go:build e2e

package e2e

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// zoneLoss compares what Rollcall predicts of a zone's loss with the chain's behavior, and
// checks the rule spec.safety.survive. The scheduler places the validators.
func zoneLoss(t *testing.T, n *network) {
	var hosts []string
	for o := range n.validators {
		hosts = append(hosts, n.nodeOf(t, o))
	}
	require.ElementsMatch(t, workers(t), hosts, "a new devnet spreads its validators")
	n.awaitPredictions(t, 0, 4)

	// Four zones cannot hold five validators, which shows only once the pod is scheduled.
	n.patchResource(t, `{"spec":{"safety":{"survive":"zone"}}}`)
	sent := n.transactions(t)
	refusal := n.outputOf(t, fault.Refused, "scale", "5", "--without-argo")
	require.Contains(t, refusal, "300 of 500 voting power would sign")
	require.Equal(t, sent, n.transactions(t))

	n.patchResource(t, `{"spec":{"safety":{"survive":null}}}`)
	n.rollcall(t, "scale", "5", "--without-argo")
	n.awaitHealthy(t)
	halts, continues := n.awaitPredictions(t, 1, 3)
	require.Contains(t, refusal, "losing zone "+halts[0]+" would halt the chain")
	require.Equal(t, []string{n.nodeOf(t, 4)}, n.nodesInZone(t, halts[0]))

	spared := n.nodesInZone(t, continues[0])
	n.failNodes(t, nodeCut, spared...)
	n.awaitNewBlocks(t, 10)
	// With that validator down, the chain needs every other zone.
	_, lost := n.awaitPredictions(t, 3, 1)
	require.Equal(t, continues[:1], lost)
	n.restoreNodes(t, spared...)
	n.awaitHealthy(t)

	needed := n.nodesInZone(t, halts[0])
	n.failNodes(t, nodeCut, needed...)
	n.requireHalt(t)
	n.restoreNodes(t, needed...)
	n.awaitHealthy(t)
	n.awaitPredictions(t, 1, 3)

	// A network that breaks the rule may improve, but not get worse.
	n.patchResource(t, `{"spec":{"safety":{"survive":"zone"}}}`)
	require.Regexp(t, `loss of a zone +failed .*\n +fix: move validator-4 to new zone 1`, n.outputOf(t, fault.Config, "doctor"))
	alone := 0
	if hosts[alone] == needed[0] {
		alone++
	}
	require.Contains(t, n.outputOf(t, fault.Refused, "remove", validator(alone), "--without-argo", "--yes"), "200 of 400 voting power would sign")
	require.Len(t, n.validatorSet(t), 5)
	require.Contains(t, n.outputOf(t, fault.OK, "scale", "4", "--without-argo"), "the chain survives the loss of any one zone")
	n.awaitPredictions(t, 0, 4)
}

// outputOf runs a command of the plugin that must end with an exit code, and returns its output.
func (n *network) outputOf(t *testing.T, want fault.Code, args ...string) string {
	t.Helper()
	p := n.submit(t, args...)
	n.requireExit(t, p, want)
	t.Log(p.output.String())
	return p.output.String()
}

var zonePrediction = regexp.MustCompile(`(?m)^zone (\S+) +\d+ +[\d.]+% +\d+ +(halts|continues) `)

// awaitPredictions waits until status lists so many zones whose loss halts the chain, and so many
// others, and returns both. A validator on a busy host misses a block now and then.
func (n *network) awaitPredictions(t *testing.T, halting, others int) (halts, continues []string) {
	t.Helper()
	n.until(t, "the predictions of status", func() bool {
		out, err := tryExecute(t, "", "kubectl-rollcall", "-n", n.namespace, "status")
		t.Log(out, err)
		found := map[string][]string{}
		for _, row := range zonePrediction.FindAllStringSubmatch(out, -1) {
			found[row[2]] = append(found[row[2]], row[1])
		}
		halts, continues = found["halts"], found["continues"]
		return len(halts) == halting && len(continues) == others
	})
	return halts, continues
}
