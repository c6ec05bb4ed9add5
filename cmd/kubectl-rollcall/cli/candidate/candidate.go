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
	// From is a validator's name, secret/NAME or secret/NAME/ENTRY; empty to leave the payment to the user.
	From string
	// Amount is what each operator gets; empty for the stake and a reserve for fees.
	Amount string
}

// Plan lists the changes that are needed before the candidates can be staked.
type Plan struct {
	// Changes describe what Apply does.
	Changes []string
	// Fee is the estimated fee of the funding transaction; empty if there is none.
	Fee string
	// Roll is true if the running pods must be restarted with the edited pod template. It is false if the template has
	// other pending changes, which the user must review first.
	Roll bool
	// Remaining is what the user must do before a scale-up.
	Remaining []remedy.Advice
	// ManifestNote is for users who apply the edited objects from a file; empty if none is edited.
	ManifestNote string
	// Count is the number of validators that includes every candidate.
	Count int
	// Members are the requested validators that are already staked or unbonding. The plan only restores their edits of
	// the Kubernetes objects.
	Members roster.Ordinals
	// Token is the fencing token of the lock that Apply held.
	Token int64
	// Validators are the candidates with their keys. Each plan generates different keys until Apply has stored them, so
	// never show an address before that.
	Validators []genesis.Validator

	session *step.Session
	request Request
	adapter *cosmos.Adapter
	// network, order (the validators' names by index) and units (their workloads and pods) include the planned edits.
	// The session has the stored network.
	network *v1alpha1.ValidatorNetwork
	order   roster.Order
	units   *workload.Units
	edits   []specEdit
	effects []func(context.Context) error
	// generated is true for a network from "new devnet" or "new node".
	generated bool
	// minHeight is the lowest block height whose state includes every earlier funding transaction.
	minHeight int64
}

// Make plans the request for the session's network, and changes nothing.
func Make(ctx context.Context, s *step.Session, r Request) (*Plan, error) {
	return makeAtMinHeight(ctx, s, r, 0)
}

// makeAtMinHeight is Make with balances that are read at minHeight or later.
func makeAtMinHeight(ctx context.Context, s *step.Session, r Request, minHeight int64) (*Plan, error) {
	adapter, ok := s.Adapter.(*cosmos.Adapter)
	if !ok || adapters.Stakeless(s.Network.Spec.Chain) {
		return nil, fault.New(fault.Refused, "Rollcall generates keys only for the cosmos adapter, on a chain with x/staking").
			Hint("generate the keys with the chain's own tools, and store them in the validator's Secret")
	}
	p := &Plan{session: s, request: r, adapter: adapter, network: s.Network.DeepCopy(), minHeight: minHeight}
	// The effects run in this order. The edits come after the payment, so that no run finds an unfunded candidate.
	parts := []func(context.Context) error{
		p.planNames, p.planKeys, p.refuseFullSet, p.planPayment, p.planRole, p.planPods, p.planSpec,
	}
	for _, part := range parts {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// add appends an effect, which is a function that Apply calls, and the descriptions of its changes.
func (p *Plan) add(effect func(context.Context) error, changes ...string) {
	p.effects = append(p.effects, effect)
	p.Changes = append(p.Changes, changes...)
}

// NeedsScaleUp reports whether a named validator is not among the desired validators, or has never joined.
func (p *Plan) NeedsScaleUp() bool {
	return len(p.Members) < len(p.Validators) || p.Count > int(network.Target(p.network, network.Facts{}))
}

// leaveToUser adds a task that the user must do manually.
func (p *Plan) leaveToUser(task remedy.Advice) { p.Remaining = append(p.Remaining, task) }

// Apply takes the lock, plans again, and applies the new plan. It fails if the new plan has a change that is not in
// p, the plan that the user has confirmed.
func (p *Plan) Apply(ctx context.Context, lockWait time.Duration) (applied *Plan, err error) {
	err = p.session.WithLock(ctx, lockWait, func(ctx context.Context) error {
		minHeight, err := p.session.AwaitTransactions(ctx, v1alpha1.TxFund)
		if err != nil {
			return err
		}
		if applied, err = makeAtMinHeight(ctx, p.session, p.request, minHeight); err != nil {
			return err
		}
		unconfirmed := func(change string) bool { return !slices.Contains(p.Changes, change) }
		if slices.ContainsFunc(applied.Changes, unconfirmed) || applied.Roll && !p.Roll {
			return fault.New(fault.Transient, "the network has changed since the plan; nothing was changed").Hint("%s", remedy.CommandAgain)
		}
		applied.Token = p.session.Held.Token()
		for _, effect := range applied.effects {
			if err := effect(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return applied, err
}

// managerOf names the tool that would revert an edit of an object; empty if there is none.
func managerOf(o metav1.Object) string { return cmp.Or(fieldmanager.GitOps(o), fieldmanager.Owner(o)) }
