//go:build e2e

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// Only the commands of the page change anything. The test reads the chain itself.
func devnetTutorial(t *testing.T, u *tutorial) {
	const next = chainRepository + ":v2"
	u.setUpDemoChain(t)
	u.workDir = u.dir

	u.run(t, "new devnet", fault.OK)
	first := u.requireSigners(t, 4)

	require.Regexp(t, `(?s)code: 0.*amount: "1000"`, u.run(t, "port-forward", fault.OK))

	require.Regexp(t, `(?s)Plan: scale-up from 4 to 5.*verify-consensus .* 5 validators signed`, u.run(t, "argo submit", fault.OK))
	u.requireSigners(t, 5)

	u.run(t, "kubectl scale vnet", fault.OK)
	require.Equal(t, first, u.requireSigners(t, 4))

	sent := u.transactions(t)
	u.run(t, "add-candidate", fault.OK)
	require.Equal(t, first, u.requireSigners(t, 4))
	require.Equal(t, sent+1, u.transactions(t), "one payment")
	require.Contains(t, u.kubectl(t, "get", "configmap", "chain-settings", "-o", "jsonpath={.data}"), "@validator-5.validator:26656")
	repeated := u.submit(t, "add-candidate", "validator-5", "--from", "validator-0", "--dry-run")
	u.requireExit(t, repeated, fault.OK)
	require.Contains(t, repeated.output.String(), "nothing to change")

	u.upgradeByVote(t, next)
	u.run(t, "scale 6", fault.OK)
	require.Contains(t, u.requireSigners(t, 6), u.secret(t, 5).Annotations["rollcall.dev/consensus-address"])
	u.requireImage(t, next)

	before := u.height(t)
	u.audit.haltExpected = true
	u.run(t, "forget-chain", fault.OK)
	*u.audit = audit{}
	require.Equal(t, first, u.requireSigners(t, 4))
	require.Less(t, u.height(t), before)
	u.requireImage(t, chainImage)

	u.upgradeByVote(t, next)
	require.Empty(t, u.blocks, "blocks of the tutorial that were not run")
}

// setUpDemoChain runs the page's first block, and keeps its variables for the later blocks.
func (u *tutorial) setUpDemoChain(t *testing.T) {
	t.Helper()
	script := tutorialBlock.FindStringSubmatch(readFile(t, "../../docs/tutorials/devnet.md"))[1]
	script = strings.Replace(script, "cluster load", "cluster "+strings.Join(clusterArgs("load"), " "), 1)
	const printVariables = "env | grep -E '^(CHAIN|CLI|DENOM|UPGRADE|[A-Z_]*IMAGE)='; rmdir $WALLET"
	variables := execute(t, "", "bash", "-aec", "cd ../..; {\n"+script+"} >/dev/null; "+printVariables)
	u.env = append(u.env, "WALLET="+t.TempDir())
	u.env = append(u.env, strings.Fields(variables)...)
}

// requireSigners returns the validator set, once all its members have signed new blocks.
func (n *network) requireSigners(t *testing.T, count int) []string {
	t.Helper()
	n.awaitHealthy(t)
	set := n.validatorSet(t)
	require.Len(t, set, count)
	return set
}

func (u *tutorial) upgradeByVote(t *testing.T, image string) {
	t.Helper()
	sent, planned := u.transactions(t), u.expectUpgradeHalt(t)
	require.Contains(t, u.run(t, "--propose", fault.OK), "4 validators sign with the new binary")
	u.requireSigners(t, 4)
	u.requireImage(t, image)
	require.Equal(t, sent+5, u.transactions(t), "one proposal and four votes")
	var applied struct {
		Height int64 `json:",string"`
	}
	u.query(t, "the applied upgrade", func(ctx context.Context, node chainview.Node) error {
		return node.REST(ctx, "cosmos/upgrade/v1beta1/applied_plan/v2", &applied)
	})
	require.Equal(t, planned(), applied.Height)
}
