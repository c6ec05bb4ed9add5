package rotate

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
)

// Plan plans the rotation of one validator to the consensus key in its Secret.
func Plan(ctx context.Context, s *step.Session) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "a key rotation takes exactly one validator, not %d", len(s.Common.Names)).
			Hint("name one validator")
	}
	rotator, ok := s.Adapter.(chain.Rotator)
	if !ok {
		return step.Result{}, fault.New(fault.Config, "adapter %s does not support consensus key rotation", s.Network.Spec.Chain.Adapter).
			Hint("%s; to switch to a validator with new keys, use %s",
				remedy.RestoreKey.As("restore the old key in the Secret"), remedy.Replace("NAME"))
	}
	o, _ := s.Order.Ordinal(s.Common.Names[0]) // Session.Choose has checked the name
	ks, err := s.Keys(ctx, []int{o})
	if err != nil {
		return step.Result{}, err
	}
	key := keys.Address(ks[o].Consensus)
	if t := network.Transition(s.Network, o); t != nil && t.Kind == v1alpha1.TransitionRotate {
		return continueRotation(ctx, s, o, key, t)
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return step.Result{}, err
	}
	v := c.Get(o)
	if v != nil && v.Record.Address == key && runsWith(c, v, key) {
		return nothingToRotate(ctx, s, c, *v)
	}
	if err := cmp.Or(plan.RefuseInactiveKey(c, o, key), refuseStopped(s, c, o, key)); err != nil {
		return step.Result{}, err
	}
	if err := upgrade.AdmitKeyRestart(ctx, s, c, o); err != nil {
		return step.Result{}, err
	}
	// A node reports the key that it had at startup, and does not start without its remote signer. Another node must
	// therefore observe the new signatures.
	if ks[o].Remote {
		if err := c.RefuseUnobserved(o, c.Title(o)+" signs with its new remote signer"); err != nil {
			return step.Result{}, err
		}
	}
	if err := rotator.PreflightRotate(ctx, chain.UnstakeRequest{Keys: ks[o]}); err != nil {
		return step.Result{}, err
	}
	mayMiss, err := gate.JailBudget(ctx, s, c, v)
	if err != nil {
		return step.Result{}, err
	}
	p, err := plan.MakeRotation(s.Network, c, plan.StartRoll(s.Network, c, s.Wanted, roster.Ordinals{o}, nil).Plain(), key,
		ks[o].Remote, mayMiss)
	if err != nil {
		return step.Result{}, err
	}
	return planning.Accept(ctx, s, p)
}

// refuseStopped refuses to register a new key for a validator that has no pod.
func refuseStopped(s *step.Session, c *census.Census, ordinal int, key string) error {
	if v := c.Get(ordinal); v == nil || c.Units.Each[ordinal].Asked || v.Record.Address == key {
		return nil
	}
	return fault.New(fault.Refused, "%s has no pod that could sign with the new key", c.Title(ordinal)).
		Hint("%s, and rotate it after the validator has returned: %s",
			remedy.RestoreKey.As("restore the staked key"), remedy.Scale(len(s.Wanted)))
}

// nothingToRotate ends a run whose validator already uses the consensus address in its Secret. It fails if the
// Secret is prepared for another signer, or if the validator was jailed during an earlier attempt of the rotation.
func nothingToRotate(ctx context.Context, s *step.Session, c *census.Census, v census.Validator) (step.Result, error) {
	err := cmp.Or(
		admission.IntendKey(ctx, s, c, v, &v1alpha1.Transition{}),
		plan.RequireUnjailed(c, v.Ordinal, "is the one in its Secret"),
	)
	if err != nil {
		return step.Result{}, err
	}
	return planning.NothingToDo(ctx, s, c.Title(v.Ordinal)+" already uses the key in its Secret; put a new key in the Secret first")
}

// runsWith reports whether a validator's node runs with a key. If the node has not responded, the key's recent votes
// decide.
func runsWith(c *census.Census, v *census.Validator, key string) bool {
	if v.Node != nil {
		return v.Node.Address == key
	}
	return workload.Ready(v.Pod) && c.SignedLately(key)
}

// continueRotation plans the rest of a rotation that an earlier run has started. It does not query the chain: the
// validator may be down or jailed by now, and its node may be the only one.
func continueRotation(ctx context.Context, s *step.Session, ordinal int, key string, t *v1alpha1.Transition) (step.Result, error) {
	if key != t.ToKey {
		return step.Result{}, fault.New(fault.Refused, "the rotation of %s to key %s is unfinished, but its Secret holds %s",
			s.Order.Title(ordinal), t.ToKey, key).
			Hint("%s, and %s", remedy.SupplyNewKey.As("put that key into the Secret"), remedy.Again)
	}
	return planning.Accept(ctx, s, &plan.Plan{
		Operation: operation.Rotate, Wanted: len(s.Wanted), Replicas: len(s.Wanted), Height: t.Height, Key: key,
		Rolling: &plan.Rolling{Ordinals: roster.Ordinals{ordinal}},
		Changes: []plan.Change{{Ordinal: ordinal, Pod: s.Order.Name(ordinal), Address: t.FromKey,
			State: string(network.Entry(s.Network, ordinal).State), Transaction: "new key"}},
	})
}
