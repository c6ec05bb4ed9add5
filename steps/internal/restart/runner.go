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

	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Runner carries out the transitions of a run that holds the lock.
type Runner struct {
	*gate.Gate
	// Proven, if set, is called before Complete removes proven transitions. An error keeps them.
	Proven func(context.Context, roster.Ordinals) error

	s           *step.Session
	links       reconnector
	signed      []types.UID       // the pods that this run has proven by signatures
	unscheduled roster.Ordinals   // the nodes whose pods were unscheduled at the last poll
	syncedPods  map[int]syncedPod // by ordinal
}

// New returns the runner for a run's own transitions.
func New(s *step.Session, p readiness.Patience) *Runner {
	return &Runner{Gate: gate.New(s, p), s: s, syncedPods: map[int]syncedPod{}}
}
