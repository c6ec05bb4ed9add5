// Package restart carries a transition from the deletion of its pod to its end. Only a proof or a rollback
// removes the transition. One that needs a user is marked as stalled, with the command to run.
//
// The package has the rules that all operations share, and changes pods only through the gate. Each
// operation's own rules are in its package under steps/internal/operations.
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
	signed      []types.UID     // the pods that this run has proven by signatures
	unscheduled roster.Ordinals // whose pods had no Kubernetes node at the last poll of a proof
	working     map[int]working // by ordinal
}

// New returns the runner for a run's own transitions.
func New(s *step.Session, p readiness.Patience) *Runner {
	return &Runner{Gate: gate.New(s, p), s: s, working: map[int]working{}}
}
