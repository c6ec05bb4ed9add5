// Package candidate implements add-candidate. It generates and funds the keys of new validators, called candidates,
// so that a scale-up can stake them. It uses the user's own permissions.
//
// Every change is derived from the current state of the cluster and the chain, so repeating an interrupted command
// resumes it. The keys are stored before their account is funded, and an existing Secret is never changed.
package candidate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Request names the candidates, and the account that funds their operators.
type Request struct {
	Names []string
	// From is the paying account: a validator's name, secret/NAME or secret/NAME/ENTRY. If From is empty, the user sends the funds.
	From string
	// Amount is the coins that each operator account gets. The default is the stake plus a reserve for fees.
	Amount string
}

// Plan lists the changes that are needed before the candidates can be staked.
type Plan struct {
	// Changes describe what Apply does.
	Changes []string
	// Fee is the estimated fee of the funding transaction; empty if there is none.
	Fee string
	// Roll is true if the running pods must get a rolling restart with the edited pod template. It is false if the template has other
	// pending changes, which the user must review first.
	Roll bool
	// Remaining lists what the user must do before a scale-up.
	Remaining []remedy.Advice
	// ManifestNote reminds users who apply the objects from a file to repeat the edits there. It is empty if no object is edited.
	ManifestNote string
	// Count is the count to which the user must scale so that every candidate is staked.
	Count int
	// AlreadyStaked are the requested validators that are staked or unbonding. For them, the plan only repeats edits of Kubernetes objects
	// that were reverted, for example by kubectl apply.
	AlreadyStaked roster.Ordinals
	// LockToken is the fencing token of the network's lock while Apply held it. Each acquisition of the lock gets a higher token.
	LockToken int64
	// Validators are the candidates with their keys. Until Apply has stored the keys, every new plan generates different keys. Do not show
	// their addresses to the user before Apply, because funds that are sent there would be lost.
	Validators []genesis.Validator

	session *step.Session
	request Request
	adapter *cosmos.Adapter
	// The fields network, order and workloads already include the planned edits, whereas session.Network is the unedited object. order maps
	// the validators' ordinals to their names.
	network   *v1alpha1.ValidatorNetwork
	layout    roster.Layout
	workloads *workload.NodeStates
	edits     []specEdit
	effects   []func(context.Context) error
	// fromGeneratedManifest is true if the network's manifest came from "kubectl rollcall new devnet" or "new node".
	fromGeneratedManifest bool
	// minHeight is the lowest block height whose state includes every earlier funding transaction.
	minHeight int64
}

// Make plans the request for the session's network, and changes nothing.
func Make(ctx context.Context, s *step.Session, r Request) (*Plan, error) {
	return newPlanAtMinHeight(ctx, s, r, 0)
}

// newPlanAtMinHeight is like Make, but reads account balances at minHeight or later.
func newPlanAtMinHeight(ctx context.Context, s *step.Session, r Request, minHeight int64) (*Plan, error) {
	adapter, ok := s.Adapter.(*cosmos.Adapter)
	if !ok || adapters.IsStakeless(s.Network.Spec.Chain) {
		return nil, fault.New(fault.Refused, "Rollcall generates keys only for the cosmos adapter, on a chain with x/staking").
			WithAdvice("generate the keys with the chain's own tools, and store them in the validator's Secret")
	}
	p := &Plan{session: s, request: r, adapter: adapter, network: s.Network.DeepCopy(), minHeight: minHeight}
	// Apply makes the changes in the order in which they are planned here. The spec is edited after the payment, so that a scale-up never
	// finds an unfunded candidate.
	planners := []func(context.Context) error{
		p.planNames, p.planKeys, p.checkActiveSetHasRoom, p.planPayment, p.planRole, p.planPods, p.planSpec,
	}
	for _, planner := range planners {
		if err := planner(ctx); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// addEffect appends an effect, which is a function that Apply calls, and the descriptions of its changes.
func (p *Plan) addEffect(effect func(context.Context) error, changes ...string) {
	p.effects = append(p.effects, effect)
	p.Changes = append(p.Changes, changes...)
}

// NeedsScaleUp reports whether the user must scale up afterwards: a candidate has no stake, or the desired count is too low to include every
// candidate.
func (p *Plan) NeedsScaleUp() bool {
	return len(p.AlreadyStaked) < len(p.Validators) || p.Count > int(network.TargetCount(p.network, network.CountInputs{}))
}

// addManualTask adds a task that the user must do.
func (p *Plan) addManualTask(task remedy.Advice) { p.Remaining = append(p.Remaining, task) }

// Apply takes the lock, plans again, and applies the new plan. p is the plan that the user has confirmed, so Apply fails if the new plan
// has a change that p lacks.
func (p *Plan) Apply(ctx context.Context, lockWait time.Duration) (applied *Plan, err error) {
	err = p.session.WithLock(ctx, lockWait, func(ctx context.Context) error {
		minHeight, err := p.session.AwaitTransactions(ctx, v1alpha1.TxFund)
		if err != nil {
			return err
		}
		if applied, err = newPlanAtMinHeight(ctx, p.session, p.request, minHeight); err != nil {
			return err
		}
		unconfirmed := func(change string) bool { return !slices.Contains(p.Changes, change) }
		if slices.ContainsFunc(applied.Changes, unconfirmed) || applied.Roll && !p.Roll {
			return fault.New(fault.Transient, "the network has changed since the plan; nothing was changed").WithAdvice("%s", remedy.RunCommandAgain)
		}
		applied.LockToken = p.session.LockHold.Token()
		started := p.session.Now()
		for _, effect := range applied.effects {
			if err = effect(ctx); err != nil {
				break
			}
		}
		applied.record(ctx, started, err)
		return err
	})
	return applied, err
}

// record adds the applied plan to the network's history.
func (p *Plan) record(ctx context.Context, started time.Time, failure error) {
	s := p.session
	if len(p.effects) == 0 {
		return
	}
	op := s.OperationRecord(network.TargetCount(s.Network, network.CountInputs{}), p.LockToken)
	op.StartedAt, op.FinishedAt = new(metav1.NewTime(started)), new(metav1.NewTime(s.Now()))
	op.Phase, op.Message, op.Changed = v1alpha1.OperationSucceeded, strings.Join(p.Changes, "; "), p.request.Names
	if failure != nil {
		op.Phase, op.Message = v1alpha1.OperationFailed, step.ErrorLine(failure)
	}
	if _, err := s.Store.UpdateStatus(ctx, p.LockToken, func(n *v1alpha1.ValidatorNetwork) bool {
		network.AddToHistory(n, op)
		return true
	}); err != nil {
		s.Log.Warn("cannot add the change to the history", "error", err)
	}
}

// managingTool names the tool, such as Helm or Flux, that manages an object and would revert an edit. It returns "" if there is none.
func managingTool(o metav1.Object) string {
	return cmp.Or(fieldmanager.GitOpsTool(o), fieldmanager.ManagingTool(o))
}
