// Package readiness reports why a validator's pod does not start, and decides how long to wait for it.
package readiness

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// Timeouts holds the timeouts of the waits for pods and their nodes.
type Timeouts struct {
	ReadyTimeout time.Duration `split_words:"true" default:"10m" desc:"how long to wait for pods to become ready and synced, or to terminate; it counts from the last progress of a slow start"`
	ReadyPoll    time.Duration `split_words:"true" default:"1s" desc:"how often to poll the chain nodes for their height, ideally about the block time; pod changes are detected immediately"`
	TroubleAfter time.Duration `split_words:"true" default:"45s" desc:"how long to tolerate a startup error that needs intervention (missing image, command or Secret) before failing; ROLLCALL_READY_TIMEOUT applies to late Kubernetes nodes and volumes"`
}

// StartLimit is how long a new pod may show no progress: the longer of ReadyTimeout and twice
// spec.safety.restartSeconds.
func (t Timeouts) StartLimit(vnet *v1alpha1.ValidatorNetwork) time.Duration {
	return max(t.ReadyTimeout, 2*time.Duration(vnet.Spec.Safety.RestartSeconds)*time.Second)
}
