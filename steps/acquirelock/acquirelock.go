// Package acquirelock acquires the network's lock, so that only one run changes the network at a
// time.
//
// The step takes no lock and changes nothing if its parameters are invalid or the StatefulSets
// belong to another ValidatorNetwork. On success, this run holds the lock and the
// ValidatorNetwork's status records the operation and its user. The step is idempotent. It refuses a request for a count
// if another count was requested later.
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

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	upgrade.Target
	Outdated   bool          `desc:"for a roll: restart only the nodes whose pod template or ConfigMaps have changed"`
	NoRollback bool          `split_words:"true" desc:"for a roll: keep the new pod template on a validator that does not resume signing; use it for releases that migrate data"`
	LockWait   time.Duration `split_words:"true" default:"0s" desc:"how long to wait if another run holds the lock; 0s tries once"`
	AfterToken int64         `split_words:"true" desc:"fencing token on which this run was planned; the step exits with code 3 if another run has held the lock since"`
}

// Step is the acquire-lock command.
var Step = step.New("acquire-lock", "acquire the network's lock for this run", acquire, step.ReadsNetworkWithoutLock)

// acquire takes the lock, and records the start of the operation in the ValidatorNetwork's status.
//
// The lock has a fencing token: a number that rises by one with each acquisition. Every later write of the run carries
// the token, so that the API server can reject the writes of a run that has lost the lock.
func acquire(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	// A resumed run finishes the restarts that an interrupted run has left. It must be able to verify or roll back
	// those restarts even while another Kubernetes cluster of the network is unreachable, so it tolerates any cluster
	// that cannot be read.
	if cfg.Resume {
		defer s.RequireOnlyClustersOf(nil)()
	}
	// Listing the workloads first rejects an unsupported workload before anything changes.
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	if err := checkOwnership(ctx, s); err != nil {
		return step.Result{}, err
	}
	if cfg.DryRun {
		chooseDirection(s, workloads)
		return step.Result{Message: "dry run: the lock is not acquired", Outputs: map[string]string{OperationOutput: string(s.Common.Operation)}}, nil
	}
	networkLock, err := s.NewLock(s.Network)
	if err != nil {
		return step.Result{}, err
	}
	heldLock, err := networkLock.Acquire(ctx, cfg.LockWait)
	if err != nil {
		return step.Result{}, err
	}
	// If the caller planned this run when the token was AfterToken, no other run may have held the lock in between.
	unexpectedToken := cfg.AfterToken > 0 && heldLock.Token() != cfg.AfterToken+1
	if unexpectedToken && !isRetry(s.Network.Status.LastOperation, cfg.RunUID, heldLock.Token()) {
		err := fault.New(fault.LockBusy, "another run has held the lock since this run was planned: expected token %d, got %d",
			cfg.AfterToken+1, heldLock.Token()).
			WithAdvice("check the current state with %s before you retry", remedy.Status())
		return step.Result{}, errors.Join(err, heldLock.Release(context.WithoutCancel(ctx)))
	}
	lastRequest, err := selectGoal(ctx, s, workloads, heldLock.Token()-1)
	if err != nil {
		return step.Result{}, errors.Join(err, heldLock.Release(context.WithoutCancel(ctx)))
	}
	desiredCount := len(s.DesiredValidators)
	op := s.OperationRecord(int32(desiredCount), heldLock.Token())
	// Until the plan step runs, op.Plan holds the user's request, from which a later run can continue if this run dies.
	// A resumed run must not record a request. It is started without validator names, and a later run would read a
	// request without names as a request for all validators.
	if !cfg.Resume {
		op.Plan = plan.Request{
			Names: cfg.Names, Image: cfg.Image, Height: cfg.Height, HaltHeight: cfg.HaltHeight, NoRollback: cfg.NoRollback, OnlyOutdated: cfg.Outdated,
		}.Encode(op.Type)
	}
	n, err := s.Store.UpdateStatus(ctx, heldLock.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		// The automatic repairs in the watcher Deployment all have the same run UID, so a new repair must not be
		// mistaken for a retry of the previous repair.
		if s.IsRepairInWatcher() && !network.HasRunDied(n.Status.LastOperation) {
			network.BeginOperationWithoutRetry(n, op, s.Now())
		} else {
			network.BeginOperation(n, op, s.Now())
		}
		n.Status.LastRequest, n.Status.CRDRevision = lastRequest, v1alpha1.CRDRevision
		if !cfg.Repair {
			network.ResetAttempts(n)
		}
		// BeginOperation may have kept the plan of an earlier, unfinished run. Suppose that the earlier run used
		// --no-rollback and this run does not. If this run dies before it records its own plan, the reconcile step
		// continues with the earlier plan, and so without the rollback that this user expects. To prevent that, replace
		// the earlier plan with this run's request.
		if !cfg.Resume && !cfg.NoRollback && disablesRollback(n.Status.LastOperation) {
			n.Status.LastOperation.Plan = op.Plan
		}
		n.Status.LockHolder = fmt.Sprintf("%s: %s", op.User, op.Type)
		return true
	})
	if err != nil {
		return step.Result{}, errors.Join(err, heldLock.Release(context.WithoutCancel(ctx)))
	}
	s.Network = n
	msg := fmt.Sprintf("%s started by %s (%s)", operation.Get(op.Type).HeadlineWithUnit(desiredCount), op.User, plan.DescribeRun(&op))
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventStarted, msg)
	return step.Result{
		Message: msg,
		Outputs: map[string]string{
			"token": strconv.FormatInt(heldLock.Token(), 10), "lock-id": heldLock.ID(), "validators": strconv.Itoa(desiredCount), OperationOutput: op.Type,
		},
	}, nil
}

// OperationOutput is the output with the run's operation. For the operation scale, that is scale-up or scale-down.
const OperationOutput = "operation"

// selectGoal selects the run's operation and validators under the lock. It returns the new status.lastRequest.
func selectGoal(ctx context.Context, s *step.Session, workloads *workload.NodeStates, previousToken int64) (_ *v1alpha1.CountRequest, err error) {
	if previousToken != s.Network.Status.Token || s.Network.Status.LockHolder != "" { // another run may have changed the network since it was read
		if err := s.ReadNetwork(ctx); err != nil {
			return nil, err
		}
		if workloads, err = s.Workload.List(ctx); err != nil {
			return nil, err
		}
	}
	// A ValidatorNetwork that was deleted and recreated has lost its status, and with it the desired validator count.
	// It looks like a new network, but must keep the validators that are running. The lock outlives the
	// ValidatorNetwork, so a previous fencing token above 0 shows that the network is not new.
	countInputs := network.CountInputs{LockToken: previousToken}
	if countInputs.RunningValidators, err = countCurrentValidators(ctx, s, workloads, previousToken); err != nil {
		return nil, err
	}
	if err := s.SelectValidators(ctx, countInputs); err != nil {
		return nil, err
	}
	chooseDirection(s, workloads)
	return admitRequest(ctx, s)
}

// chooseDirection turns the operation scale into a scale-up or a scale-down.
func chooseDirection(s *step.Session, workloads *workload.NodeStates) {
	if s.Common.Operation == operation.Scale {
		s.Common.Operation = network.ScaleDirection(s.Network, workloads, len(s.DesiredValidators))
	}
}

// countCurrentValidators returns the current number of validators. If they share one StatefulSet, the number follows
// from its replicas.
//
// If each validator has its own workload, only the chain has the number. The number is needed only if the status has
// lost its desired count: the status has none, although previousToken shows that earlier runs have taken place. In any
// other case, the function returns 0 without a query.
func countCurrentValidators(ctx context.Context, s *step.Session, workloads *workload.NodeStates, previousToken int64) (int32, error) {
	if workloads.SharedStatefulSet != nil {
		return int32(workloads.Layout.ValidatorCountForReplicas(workload.Replicas(workloads.SharedStatefulSet))), nil
	}
	if s.Network.Status.Wanted > 0 || previousToken == 0 {
		return 0, nil
	}
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: workloads.ExpectedValidators()})
	if err != nil {
		return 0, err
	}
	return int32(observed.CurrentValidatorCount()), nil
}

// isRetry reports whether the lock's previous holder was this same run, in an attempt that failed transiently.
func isRetry(lastOperation *v1alpha1.Operation, runUID string, token int64) bool {
	return lastOperation != nil && lastOperation.Run.UID == runUID && lastOperation.Token == token-1
}

// disablesRollback reports whether an operation's recorded request or plan specifies --no-rollback.
func disablesRollback(op *v1alpha1.Operation) bool {
	recorded, _ := plan.FromStatus(op) // the error is ignored here, because the plan step reports an unreadable plan
	return (recorded.Request != nil && recorded.Request.NoRollback) || (recorded.RollingRestart != nil && recorded.RollingRestart.NoRollback)
}
