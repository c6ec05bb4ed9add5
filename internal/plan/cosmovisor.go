package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// CosmovisorAdvice asks the user to check for the new binary, because Rollcall cannot read Cosmovisor's directory.
const CosmovisorAdvice = "make sure that Cosmovisor has the new binary on every node"

// UnconfirmedCosmovisorWarning is the warning for an upgrade without a new image, if only the environment variable
// DAEMON_NAME indicates that the nodes run Cosmovisor.
const UnconfirmedCosmovisorWarning = "the upgrade has no new image, and only DAEMON_NAME suggests that Cosmovisor runs; if it does, set spec.workload.cosmovisor to true; otherwise specify the image, or the nodes stay halted"

// CosmovisorWarnings returns the warning that a new image may not replace the binary that Cosmovisor runs. Charts often
// copy the image's binary to the volume only at the first start. The result is nil if none of the nodes runs
// Cosmovisor.
func CosmovisorWarnings(states *workload.NodeStates, nodes roster.Ordinals) []remedy.Advice {
	if !slices.ContainsFunc(nodes, func(ordinal int) bool { return states.ByOrdinal[ordinal].RunsCosmovisor }) {
		return nil
	}
	return []remedy.Advice{
		remedy.Text("Cosmovisor runs a binary in DAEMON_HOME/cosmovisor, which a new image does not replace if that directory is on a volume; " + CosmovisorAdvice),
	}
}
