package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// CosmovisorAdvice is the check that is left to the user, because Rollcall cannot read Cosmovisor's directory.
const CosmovisorAdvice = "make sure that Cosmovisor has the new binary on every node"

// UnconfirmedCosmovisor is the warning for an upgrade without a new image, if DAEMON_NAME is the only sign of
// Cosmovisor.
const UnconfirmedCosmovisor = "the upgrade has no new image, and only DAEMON_NAME suggests that Cosmovisor runs; if it does, set spec.workload.cosmovisor to true; otherwise specify the image, or the nodes stay halted"

// CosmovisorWarnings returns the warning for a plan that gives these nodes a new binary; none if no
// node runs Cosmovisor. Charts often copy the image's binary to the volume only at the first start.
func CosmovisorWarnings(u *workload.Units, nodes roster.Ordinals) []remedy.Advice {
	if !slices.ContainsFunc(nodes, func(o int) bool { return u.Each[o].Switches }) {
		return nil
	}
	return []remedy.Advice{
		remedy.Text("Cosmovisor runs a binary in DAEMON_HOME/cosmovisor, which a new image does not replace if that directory is on a volume; " + CosmovisorAdvice),
	}
}
