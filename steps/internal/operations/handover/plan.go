package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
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

// Request has the parameters of a handover.
type Request struct {
	// Floor is the minimum signing height that the source network has printed; 0 before that.
	Floor int64
	// OldIsStopped is a user's confirmation that the previous remote signer is stopped.
	OldIsStopped bool
	// To is the Kubernetes cluster to which the validator moves. It is empty if the validator stays.
	To string
}

// Plan plans the move of one validator's key to another signer, Kubernetes cluster or network.
func Plan(ctx context.Context, s *step.Session, r Request) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "a handover takes exactly one validator, not %d", len(s.Common.Names)).
			Hint("name one validator")
	}
	o, _ := s.Order.Ordinal(s.Common.Names[0]) // Session.Choose has checked the name
	if t := network.Move(s.Network, o); t != nil {
		r.To = cmp.Or(r.To, t.ToCluster)
	}
	if r.To != "" {
		return planMove(ctx, s, r, o)
	}
	return planKey(ctx, s, r, o)
}

// planKey plans a handover in which the validator's pod stays in its cluster.
func planKey(ctx context.Context, s *step.Session, r Request, o int) (step.Result, error) {
	ks, err := s.Keys(ctx, []int{o})
	if err != nil {
		return step.Result{}, err
	}
	if s.Common.Side == step.In {
		return planArrival(ctx, s, ks[o], r.Floor)
	}
	if r.Floor != 0 {
		return step.Result{}, fault.New(fault.Config, "a minimum signing height (floor) applies only to the destination network").
			Hint("run the handover in the destination network with --in (in a workflow: -p side=in)")
	}
	if !ks[o].Remote {
		return step.Result{}, fault.New(fault.Config,
			"%s still holds the consensus key of %s: its next pod would sign in addition to the new signer", ks[o].Source, s.Order.Title(o)).
			Hint("%s, which holds only the public key, and %s; keep the private key for the new signer%s",
				remedy.RemovePrivateKey.As("replace the entry %s with %s",
					s.Network.Spec.Keys.ConsensusEntry, s.Network.Spec.Keys.PublicEntry), remedy.Again, secretDeployerAdvice(ctx, s, o))
	}
	c, err := planning.Census(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	m := plan.Moving{Ordinal: o, Side: string(s.Common.Side)}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	v, pending := c.Get(o), network.Transition(s.Network, o)
	if pending != nil && pending.Kind == v1alpha1.TransitionHandover {
		before.Moving = &plan.Moving{Ordinal: o, Side: pending.Side, Floor: pending.MinSigningHeight}
	}
	switch earlier := before.Moving; {
	case v == nil: // refused below
	case v.Elsewhere() && m.Side != plan.Out:
		return step.Result{}, fault.New(fault.Refused, "another network has the key of %s", c.Title(o)).
			Hint("to move the key back, release it in that network, and run here: %s",
				remedy.Handover(s.Order.Name(o)).With(operation.ParamSide, "in"))
	case v.Elsewhere():
		if signs, err := votedLately(ctx, s, c, v); err != nil {
			return step.Result{}, err
		} else if signs {
			return planning.NothingToDo(ctx, s, "another network signs with the key of "+c.Title(o))
		}
		m.Floor = c.Height // a user who has lost the minimum signing height gets a new one
	case sameMove(earlier, m) && earlier.Floor > 0 && mayContinue(ctx, s, c, *earlier):
		m = *earlier
	}
	return acceptHandover(ctx, s, r, c, m)
}

// acceptHandover checks a handover that takes the key from this network's signer, and records its plan.
func acceptHandover(ctx context.Context, s *step.Session, r Request, c *census.Census, m plan.Moving) (step.Result, error) {
	o := m.Ordinal
	entry, pending := network.Entry(s.Network, o), network.Transition(s.Network, o)
	mayMiss, err := gate.JailBudget(ctx, s, c, c.Get(o))
	if err != nil {
		return step.Result{}, err
	}
	old := plan.Old{Remote: entry == nil || entry.RemoteSigner, Stopped: r.OldIsStopped, MayMiss: mayMiss}
	p, err := plan.MakeHandover(s.Network, c, m, old)
	isPending := pending != nil && pending.Kind == v1alpha1.TransitionHandover
	if err == nil && !old.Remote && !isPending {
		err = admitKeylessPod(ctx, s, c, o)
	}
	// Another node must observe that the key has stopped signing. A node without its remote signer barely follows
	// the chain.
	needsObserver := !old.Remote || m.Floor == 0 && len(c.Others) > 0
	if err == nil && needsObserver {
		err = c.RefuseUnobserved(o, "the key of "+c.Title(o)+" has stopped signing")
	}
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.Show(s, p)
	if err != nil || s.Held == nil {
		return res, err
	}
	if pod := c.Units.Each[o].Pod; pod != nil && !old.Remote {
		if err := s.Workload.MayRestart(ctx, pod); err != nil {
			return step.Result{}, err
		}
	}
	if err := planning.Record(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, "Planned", res.Message)
	return res, nil
}

// admitKeylessPod checks the restart that removes a validator's private key. The node then relays no messages until
// a user starts the new signer. That may be too late for a validator that has no other peer.
func admitKeylessPod(ctx context.Context, s *step.Session, c *census.Census, ordinal int) error {
	if err := refuseRestorable(ctx, s, ordinal); err != nil {
		return err
	}
	if err := upgrade.AdmitKeyRestart(ctx, s, c, ordinal); err != nil || !c.Voting(*c.Get(ordinal)) {
		return err
	}
	s.ReadMesh(ctx, c)
	return plan.RefuseCutOff(c, roster.Ordinals{ordinal})
}

// votedLately reports whether a validator's key has voted within the last plan.Silence blocks. Any vote suffices for
// true. A result of false needs all of those blocks, so it is an error if the nodes lack some.
func votedLately(ctx context.Context, s *step.Session, c *census.Census, v *census.Validator) (bool, error) {
	voted := func(commit chain.Commit) bool { return commit.Voted(v.Identity.Address) }
	if slices.ContainsFunc(c.Commits, voted) {
		return true, nil
	}
	var commits []chain.Commit
	var err error
	if n := len(c.Commits); n > 0 {
		commits, err = s.Recent(ctx, c, c.Commits[n-1].Height, plan.Silence)
	}
	if found := slices.ContainsFunc(commits, voted); found || len(commits) == plan.Silence {
		return found, nil
	}
	return false, fault.New(fault.Transient, "it is unknown whether another network signs with the key of %s", c.Title(v.Ordinal)).
		Because("%w", cmp.Or(err, fmt.Errorf("the nodes have %d of the last %d blocks", len(commits), plan.Silence))).
		Hint("check the nodes with %s, and %s", remedy.Doctor(), remedy.Again)
}

// maxResumeBlocks is the number of blocks after the release of a key for which its handover can be continued.
const maxResumeBlocks = 100

// mayContinue reports whether an unfinished handover is still valid: its new signer signs, or the key has not voted
// since its previous signer stopped. After maxResumeBlocks the commits are no longer checked, and the handover starts
// over.
func mayContinue(ctx context.Context, s *step.Session, c *census.Census, m plan.Moving) bool {
	v := c.Get(m.Ordinal)
	if v == nil || c.SignedSince(v.Identity.Address, m.Floor) > 0 {
		return v != nil
	}
	since := commitsAbove(c, m.Floor)
	return since <= maxResumeBlocks && admission.Silent(ctx, s, c, v.Identity.Address, since)
}

// commitsAbove returns the number of commits above a height.
func commitsAbove(c *census.Census, floor int64) int {
	if len(c.Commits) == 0 {
		return 0
	}
	return max(0, int(c.Commits[len(c.Commits)-1].Height-floor))
}

// sameMove reports whether an earlier plan moves the same key in the same direction.
func sameMove(earlier *plan.Moving, m plan.Moving) bool {
	return earlier != nil && earlier.Ordinal == m.Ordinal && earlier.Side == m.Side
}
