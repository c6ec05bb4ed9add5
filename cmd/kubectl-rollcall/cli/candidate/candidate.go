// Package candidate prepares validators that have no keys yet, so that a scale-up can stake them. It works with
// the user's own permissions.
//
// Every change follows from the present state of the cluster and the chain, so an interrupted command continues
// when it is repeated. The keys are stored before their account is paid, and a Secret is only ever created.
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

// Plan is what the candidates still lack.
type Plan struct {
	// Changes describe what Apply does.
	Changes []string
	// Fee of the payment; empty if there is none.
	Fee string
	// Roll is true if the running pods must then get the pod template, which has no other pending change.
	Roll bool
	// Remaining is what the user must do before a scale-up.
	Remaining []remedy.Advice
	// ManifestNote is for users who apply the edited objects from a file; empty if none is edited.
	ManifestNote string
	// Count is the number of validators that includes every candidate.
	Count int
	// Members are the named validators that have joined before. Only their edits are restored.
	Members roster.Ordinals
	// Token is that of the lock under which Apply has made the changes.
	Token int64
	// Validators have new keys in each plan, until Apply has stored them. Never show an address before that.
	Validators []genesis.Validator

	s       *step.Session
	request Request
	adapter *cosmos.Adapter
	// network, order and units include the candidates, whereas the session has the stored network.
	network *v1alpha1.ValidatorNetwork
	order   roster.Order
	units   *workload.Units
	edits   []specEdit
	effects []func(context.Context) error
	// generated is true for a network from "new devnet" or "new node".
	generated bool
	// minHeight is the oldest state of the chain that shows every earlier payment.
	minHeight int64
}

// Make plans the request for the session's network, and changes nothing.
func Make(ctx context.Context, s *step.Session, r Request) (*Plan, error) {
	return makeAbove(ctx, s, r, 0)
}

func makeAbove(ctx context.Context, s *step.Session, r Request, minHeight int64) (*Plan, error) {
	adapter, ok := s.Adapter.(*cosmos.Adapter)
	if !ok || adapters.Stakeless(s.Network.Spec.Chain) {
		return nil, fault.New(fault.Refused, "Rollcall generates keys only for the cosmos adapter, on a chain with x/staking").
			Hint("generate the keys with the chain's own tools, and store them in the validator's Secret")
	}
	p := &Plan{s: s, request: r, adapter: adapter, network: s.Network.DeepCopy(), minHeight: minHeight}
	// The effects run in this order. The edits come after the payment, so that no run finds an unfunded candidate.
	for _, part := range []func(context.Context) error{p.planNames, p.planKeys, p.refuseFullSet, p.planPayment, p.planRole, p.planPods, p.planSpec} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// add plans an effect that makes the described changes.
func (p *Plan) add(effect func(context.Context) error, changes ...string) {
	p.effects, p.Changes = append(p.effects, effect), append(p.Changes, changes...)
}

// NeedsScaleUp reports whether a named validator is not among the desired validators, or has never joined.
func (p *Plan) NeedsScaleUp() bool {
	return len(p.Members) < len(p.Validators) || p.Count > int(network.Target(p.network, network.Facts{}))
}

// leave adds a task for the user.
func (p *Plan) leave(task remedy.Advice) { p.Remaining = append(p.Remaining, task) }

// Apply plans again under the lock, and carries out that plan unless it exceeds p, which the user has confirmed.
func (p *Plan) Apply(ctx context.Context, lockWait time.Duration) (applied *Plan, err error) {
	err = p.s.WithLock(ctx, lockWait, func(ctx context.Context) error {
		minHeight, err := p.s.AwaitTransactions(ctx, v1alpha1.TxFund)
		if err != nil {
			return err
		}
		if applied, err = makeAbove(ctx, p.s, p.request, minHeight); err != nil {
			return err
		}
		unconfirmed := func(change string) bool { return !slices.Contains(p.Changes, change) }
		if slices.ContainsFunc(applied.Changes, unconfirmed) || applied.Roll && !p.Roll {
			return fault.New(fault.Transient, "the network has changed since the plan; nothing was changed").Hint("%s", remedy.CommandAgain)
		}
		applied.Token = p.s.Held.Token()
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
