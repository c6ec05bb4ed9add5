package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// admitDestination refuses a move to another cluster if the new node could not take over immediately, or could sign
// before the source has stopped. source is a snapshot of the pods, nodes and chain with the validator in its current
// cluster.
func admitDestination(ctx context.Context, s *step.Session, source *census.Census, ordinal int, t *v1alpha1.Transition) error {
	if control.Disabled("move-destination") {
		return nil
	}
	destination, err := sessionInCluster(s, ordinal, t.ToCluster)
	if err != nil {
		return err
	}
	c, err := destination.Take(ctx, census.Options{Wanted: s.Wanted, Subjects: []int{ordinal}})
	if err != nil {
		return err
	}
	if err := refuseNewNode(ctx, destination, c, ordinal, t); err != nil {
		return fmt.Errorf("cluster %s: %w", t.ToCluster, err)
	}
	if err := upgrade.AdmitKeyRestart(ctx, destination, c, ordinal); err != nil {
		return err
	}
	if s.Network.Spec.Safety.Survive == v1alpha1.DomainZone {
		s.ReadZones(ctx, source)
		destination.ReadZones(ctx, c)
	}
	if err := plan.RefusePlacement(s.Network, source, c); err != nil || !s.HasRunAccount() {
		return err
	}
	return destination.Workload.MayRestart(ctx, c.Get(ordinal).Pod)
}

// refuseNewNode checks a validator's Secret and node. The session s must locate the validator in the destination
// cluster.
func refuseNewNode(ctx context.Context, s *step.Session, c *census.Census, ordinal int, t *v1alpha1.Transition) error {
	ks, err := s.Keys(ctx, []int{ordinal})
	if err != nil {
		return err
	}
	k, v := ks[ordinal], *c.Get(ordinal)
	id, err := s.Adapter.Identity(k)
	if err != nil {
		return err
	}
	if err := refuseNewKeys(c, v, k, id, t.RemoteSigner); err != nil {
		return err
	}
	if runsWith(&v, t.ToKey) {
		if err := refusePrivateKey(ctx, s, v, t.RemoteSigner); err != nil {
			return err
		}
	}
	v.Identity.Address = id.Address
	// An upgrade does not change a node that is not in status.roster.
	if u := rollout.PodPredates(s.Network, c.Units.Each[ordinal]); u != nil {
		return fault.New(fault.Refused, "the new node of %s has the binary from before upgrade %q", c.Title(ordinal), u.Name).
			Hint("give its StatefulSet the upgraded pod template, delete its pod, and once it is synced, run: %s",
				moveCommand(s, ordinal, t.ToCluster))
	}
	if synced, why := c.Synced(&v); !synced || !workload.Ready(v.Pod) {
		if err := refuseFenced(ctx, s, ordinal); err != nil {
			return err
		}
		hint := "wait until it is synced and ready, then run: "
		if t.RemoteSigner {
			hint = "connect the signer to both nodes, " + hint
		}
		return fault.New(fault.Refused, "the new node of %s %s", c.Title(ordinal), cmp.Or(why, "is not ready")).
			Hint("%s%s", hint, moveCommand(s, ordinal, t.ToCluster))
	}
	return nil
}

// refusePrivateKey refuses a new node that reports the validator's key, unless a remote signer has that key.
func refusePrivateKey(ctx context.Context, s *step.Session, v census.Validator, remote bool) error {
	report, title := gate.HasKey, s.Order.Title(v.Ordinal)
	if remote {
		report = gate.KeyReport(ctx, s, v.Pod)
	}
	switch report {
	case gate.HasKey:
		return fault.New(fault.Refused, "the new node of %s already runs with the private key, and can double-sign", title).
			Hint("delete its pod now, and remove any copy of the key from its volume")
	case gate.KeyReportLost:
		return fault.New(fault.Refused, "the rotated log of the new node of %s does not show whether it has the private key", title).
			Hint("delete its pod, and %s", remedy.CommandAgain)
	}
	return nil
}

// refuseNewKeys checks the keys in the destination's Secret of a validator. id is the identity of those keys.
func refuseNewKeys(c *census.Census, v census.Validator, k keys.Validator, id chain.Identity, remote bool) error {
	_, inUse := c.Set.Find(id.Address)
	inUse = inUse || slices.ContainsFunc(c.Validators, func(other census.Validator) bool { return other.Identity.Address == id.Address })
	switch title := c.Title(v.Ordinal); {
	case remote && (!k.Remote || id.Address != v.Identity.Address):
		return fault.New(fault.Config, "%s must hold only the public key of %s, which has a remote signer", k.Source, title).
			Hint("copy the source's Secret, and delete the new pod")
	case !remote && (k.Remote || inUse):
		return fault.New(fault.Config, "%s must hold a temporary consensus key until the source has released the key of %s", k.Source, title).
			Hint("put a new private key into the Secret, and delete the new pod")
	case id.Operator != "" && id.Operator != v.Identity.Operator:
		return fault.New(fault.Config, "%s holds the key of operator %s, but %s belongs to %s",
			k.Source, id.Operator, title, v.Identity.Operator).
			Hint("copy the operator key from the source's Secret")
	}
	return nil
}
