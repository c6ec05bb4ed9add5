package sim

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// daemonHaltVariable is the variable from which the chain binary itself reads its halt height.
const daemonHaltVariable = "CHAIND_HALT_HEIGHT"

// daemon is how a validator's chain binary departs from the usual one.
type daemon struct {
	unnamed    bool // it reports no name
	renamed    bool // it reports another name than that of its file
	serverless bool // it has no node service
	overridden bool // its start script passes --halt-height=0
}

func (d daemon) configure(n *chainmodel.Node) {
	n.HaltVariable, n.HidesConfig = daemonHaltVariable, d.serverless
	switch {
	case d.unnamed:
		n.HaltVariable = ""
	case d.renamed:
		n.HaltVariable = "OTHERD_HALT_HEIGHT"
	case d.overridden:
		n.HaltHeight = 0
	}
}

// haltVariables returns the variables that Rollcall has added for a halt height.
func haltVariables(p *corev1.PodSpec) []corev1.EnvVar {
	return slices.DeleteFunc(slices.Clone(cluster.Main(p).Env), func(e corev1.EnvVar) bool { return !strings.Contains(e.Name, "_HALT_") })
}
