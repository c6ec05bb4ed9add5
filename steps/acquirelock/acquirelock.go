// Package acquirelock acquires the network's lock, so that only one run changes the network at a
// time.
//
// The step takes no lock and changes nothing if its parameters are invalid or the StatefulSets
// belong to another ValidatorNetwork. On success, this run holds the lock and the
// ValidatorNetwork's status records the operation and its user. The step is idempotent.
//
// It does not renew the lock. Each later step renews the lock while it runs, and the TTL covers
// the gaps between steps.
package acquirelock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Config of the step.
type Config struct {
	step.Common
	upgrade.Target
	NoRollback bool          `split_words:"true" desc:"for a roll: keep the new pod template on a validator that does not resume signing; use it for releases that migrate data"`
	LockWait   time.Duration `split_words:"true" default:"0s" desc:"how long to wait if another run holds the lock; 0s tries once"`
	AfterToken int64         `split_words:"true" desc:"fencing token on which this run was planned; the step exits with code 3 if another run has held the lock since"`
}

// Step is acquire-lock.
var Step = step.New("acquire-lock", "acquire the network's lock for this run", acquire, step.Looking)

func acquire(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	if c.Resume { // a pending restart must be proven or rolled back even while another cluster is lost
		defer s.Focus(nil)()
	}
	units, err := s.Workload.List(ctx) // an unsupported workload is refused before anything changes
	if err != nil {
		return step.Result{}, err
	}
	if err := checkOwnership(ctx, s); err != nil {
		return step.Result{}, err
	}
	if c.DryRun {
		return step.Result{Message: "dry run: the lock is not acquired"}, nil
	}
	l, err := s.Lock(s.Network)
	if err != nil {
		return step.Result{}, err
	}
	held, err := l.Acquire(ctx, c.LockWait)
	if err != nil {
		return step.Result{}, err
	}
	unexpectedToken := c.AfterToken > 0 && held.Token() != c.AfterToken+1
	if unexpectedToken && !isRetry(s.Network.Status.LastOperation, c.RunUID, held.Token()) {
		err := fault.New(fault.LockBusy, "another run has held the lock since this run was planned: expected token %d, got %d", c.AfterToken+1, held.Token()).
			Hint("check the current state with %s before you retry", remedy.Status())
		return step.Result{}, errors.Join(err, held.Release(context.WithoutCancel(ctx)))
	}
	// A ValidatorNetwork that was deleted and recreated has lost its desired count. The lock's fencing token shows
	// whether earlier runs have taken place.
	facts := network.Facts{Token: held.Token() - 1}
	facts.Runs, err = currentValidators(ctx, s, units, facts.Token)
	if err == nil {
		err = s.Choose(ctx, facts)
	}
	if err != nil {
		return step.Result{}, errors.Join(err, held.Release(context.WithoutCancel(ctx)))
	}
	wanted := len(s.Wanted)
	op := s.Operation(int32(wanted), held.Token())
	if !c.Resume { // a request without names would mean all validators
		op.Plan = plan.Request{Names: c.Names, Image: c.Image, Height: c.Height, HaltHeight: c.HaltHeight, NoRollback: c.NoRollback}.Record(op.Type)
	}
	n, err := s.Store.UpdateStatus(ctx, held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		if s.InWatcher() && !network.Died(n.Status.LastOperation) {
			network.BeginAnew(n, op, s.Now())
		} else {
			network.Begin(n, op, s.Now())
		}
		if !c.Repair {
			network.ResetAttempts(n)
		}
		// The status still holds an earlier run's plan, which reconcile continues if this run dies before it plans. That
		// plan's --no-rollback must not apply to this run.
		if !c.Resume && !c.NoRollback && givesUpRollback(n.Status.LastOperation) {
			n.Status.LastOperation.Plan = op.Plan
		}
		n.Status.LockHolder = fmt.Sprintf("%s: %s", op.User, op.Type)
		return true
	})
	if err != nil {
		return step.Result{}, errors.Join(err, held.Release(context.WithoutCancel(ctx)))
	}
	s.Network = n
	msg := fmt.Sprintf("%s started by %s (%s)", operation.Of(op.Type).Subject(wanted), op.User, plan.DescribeRun(&op))
	s.Event(ctx, network.Normal, "Started", msg)
	return step.Result{
		Message: msg,
		Outputs: map[string]string{"token": strconv.FormatInt(held.Token(), 10), "lock-id": held.ID(), "validators": strconv.Itoa(wanted)},
	}, nil
}

// currentValidators returns the current number of validators. If each validator has its own workload, only the chain
// has that number. It is then queried only for a network that has lost its desired count, and the result is 0
// otherwise.
func currentValidators(ctx context.Context, s *step.Session, units *workload.Units, token int64) (int32, error) {
	if units.Set != nil {
		return int32(units.Order.Count(workload.Replicas(units.Set))), nil
	}
	if s.Network.Status.Wanted > 0 || token == 0 {
		return 0, nil
	}
	c, err := s.Take(ctx, census.Options{Wanted: units.Asked()})
	if err != nil {
		return 0, err
	}
	return int32(c.Running()), nil
}

// isRetry reports whether the lock's previous holder was this same run, in an attempt that failed transiently.
func isRetry(last *v1alpha1.Operation, uid string, token int64) bool {
	return last != nil && last.Run.UID == uid && last.Token == token-1
}

// givesUpRollback reports whether an operation's recorded request or plan specifies --no-rollback.
func givesUpRollback(op *v1alpha1.Operation) bool {
	p, _ := plan.Recorded(op) // the step plan reports an unreadable plan
	return p.Asked != nil && p.Asked.NoRollback || p.Rolling != nil && p.Rolling.NoRollback
}
