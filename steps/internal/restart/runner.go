// Package restart restarts nodes, verifies that they sign again, and rolls back a pod template that fails.
//
// An unfinished restart is recorded in the ValidatorNetwork's status as a transition. The transition is removed only
// after the new pod has signed blocks (the proof), or after a rollback. A transition that needs manual intervention
// is marked as stalled, with the command to run.
//
// The package has the rules that all operations share, and changes pods only through package gate. Each operation's
// own rules are in its package under steps/internal/operations.
package restart

import (
	"context"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Runner restarts nodes for one run of an operation. The run must hold the network's lock.
type Runner struct {
	*gate.Gate
	// BeforeComplete, if set, is called before the transitions of verified nodes are removed. If it fails, they stay.
	BeforeComplete func(context.Context, roster.Ordinals) error

	session          *step.Session
	redials          redialState
	signingPods      []types.UID              // the pods that this run has seen sign
	unscheduledNodes roster.Ordinals          // the chain nodes whose pods could not be scheduled at the last poll
	syncedPods       map[int]syncedPod        // by ordinal: the new pods whose chain nodes have synced
	restored         map[string]remedy.Advice // by cluster and name: what to report about each ConfigMap that a rollback has restored
}

// New returns a Runner for new restarts. To finish the restarts of an earlier run instead, set its ResumesEarlierRun.
func New(session *step.Session, timeouts readiness.Timeouts) *Runner {
	return &Runner{Gate: gate.New(session, timeouts), session: session, syncedPods: map[int]syncedPod{}, restored: map[string]remedy.Advice{}}
}
