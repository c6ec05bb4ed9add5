package plan

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Silence is for how many blocks a key signs nothing before another process may start with it.
const Silence = 20

// signerStart is the number of blocks that a new signer may take to start, sync and vote.
const signerStart = 10

// MaxLate is how many blocks after a key's place was seen to be gone its last signature may
// still come: commits are looked at up to the one before the head, and a node that answers may
// be behind.
const MaxLate = 2

// The sides of a handover between two networks.
const (
	In  = "in"
	Out = "out"
)

// Moving is the key that a handover moves. It is recorded, so that a run that follows a
// killed one knows how far that came.
type Moving struct {
	Ordinal int `json:"ordinal"`
	// Floor is the height that all signatures of the old place are below; 0 until the key was
	// silent.
	Floor int64 `json:"floor,omitempty"`
	// Side is which of two networks this one is; empty when the key stays in it.
	Side string `json:"side,omitempty"`
	// To is the member cluster to which the validator moves; empty when it stays.
	To string `json:"to,omitempty"`
	// Pod is the UID of the one that runs without the key, and gets it by a restart.
	Pod string `json:"pod,omitempty"`
}

// Old is what is known of the place that has the key so far.
type Old struct {
	// Remote: a signer that Rollcall can't see, and not the validator's pod.
	Remote bool
	// Stopped: a person vouches that this signer never signs again.
	Stopped bool
	// MayMiss is how many blocks the validator may miss before it is jailed; negative when
	// the chain doesn't tell, or jails nobody.
	MayMiss int64
}

// MakeHandover plans a handover, and refuses one during which the chain would stop or the
// validator be jailed. One that is silent already risks nothing more.
func MakeHandover(n *v1alpha1.ValidatorNetwork, c *census.Census, m Moving, old Old) (*Plan, error) {
	v := c.Get(m.Ordinal)
	// A handover that has stalled is continued even if its validator was jailed since.
	t := network.Transition(n, m.Ordinal)
	if begun := t != nil && t.Kind == v1alpha1.TransitionHandover; v == nil || v.Member == nil && !v.Elsewhere() && !begun {
		return nil, fault.New(fault.Refused, "%s is not in consensus, so it has no active key to hand over", c.Title(m.Ordinal)).
			Hint("%s, then restart the validator: %s", remedy.StartSigner.As("start the new signer"), remedy.Roll(c.Units.Order.Name(m.Ordinal)))
	}
	after, signs := c.Power, m.Floor == 0 && c.Alive(v.Identity.Address)
	// The last votes of a signer that a user has just stopped are no reason to refuse.
	if signs || m.Floor == 0 && !old.Stopped && c.Voting(*v) {
		if err := mayBeSilent(n, c, v, old.MayMiss, handoverBlocks(n, c), "a handover"); err != nil {
			return nil, err
		}
	}
	if signs {
		after.Live -= v.Power()
	}
	if old.Remote && !old.Stopped && m.Floor == 0 {
		return nil, fault.New(fault.Refused, "a remote signer has the key of %s, and Rollcall cannot verify that this signer has stopped; without it %s%s", c.Title(m.Ordinal), after, spare(old.MayMiss)).
			Hint("%s, make sure that it cannot restart, and %s (in a workflow: -p oldIsStopped=true)",
				remedy.StopSigner.As("stop that signer"), remedy.Parameter("oldIsStopped", "run again with --old-is-stopped"))
	}
	p := &Plan{Operation: operation.Handover, Wanted: c.Running(), Replicas: c.Running(), Height: c.Height, Interval: c.Interval.Round(time.Millisecond).String(), Moving: &m}
	p.change(c, *v, "new signer", v.Power())
	p.batch(c, []census.Validator{*v}, c.Power, quorum.Power{Total: after.Total, Live: after.Live}, c.Power)
	return p, nil
}

// handoverBlocks is how many blocks a handover costs. A node loads its data only once it has its signer.
func handoverBlocks(n *v1alpha1.ValidatorNetwork, c *census.Census) int64 {
	start := int64(max(signerStart, census.ProofBlocks(n)))
	if c.Interval > 0 {
		start = max(start, c.BlocksIn(time.Duration(n.Spec.Safety.RestartSeconds)*time.Second))
	}
	return Silence + start
}

// RefuseSlowArrival refuses a handover into a network whose nodes start so slowly that the validator would be
// jailed. The source network knows only its own start time. mayMiss is negative if the chain does not jail.
func RefuseSlowArrival(n *v1alpha1.ValidatorNetwork, c *census.Census, ordinal int, mayMiss int64) error {
	if need := handoverBlocks(n, c); mayMiss >= 0 && mayMiss < need {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and a handover into this network takes at least %d", c.Title(ordinal), mayMiss, need).
			Hint("keep the key in the source network; once the validator has signed more blocks, or the nodes start faster and spec.safety.restartSeconds is lower, %s; or %s",
				remedy.CommandAgain, remedy.RaiseSlashingWindow.As("raise the chain's signed_blocks_window"))
	}
	return nil
}

// MakeArrival plans what the new one of two networks does: to run a node without the key or,
// once the old one has let go, with it.
func MakeArrival(order roster.Order, m Moving, id chain.Identity, wanted, running int) *Plan {
	what := "none: runs without the key"
	if m.Floor > 0 {
		what = "new signer"
	}
	return &Plan{
		Operation: operation.Handover, Wanted: wanted, Replicas: running, Moving: &m,
		Changes: []Change{{Ordinal: m.Ordinal, Pod: order.Name(m.Ordinal), Address: id.Address, State: string(chain.Moved), Transaction: what}},
	}
}

// mayBeSilent refuses the silence of a validator that signs, for as many blocks as something
// needs, if the chain or the validator can't bear that.
func mayBeSilent(n *v1alpha1.ValidatorNetwork, c *census.Census, v *census.Validator, mayMiss, need int64, what string) error {
	if c.Halted() {
		return fault.New(fault.Refused, "%s for %s cannot start while the chain is halted at height %d", what, c.Title(v.Ordinal), c.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	}
	_, waitFor, err := NextRestart(n, c, roster.Ordinals{v.Ordinal}, 1)
	if err != nil {
		return err
	}
	if waitFor != "" {
		return fault.New(fault.Refused, "%s for %s cannot start while other validators are not signing: waiting for %s", what, c.Title(v.Ordinal), waitFor).
			Hint("%s, then %s", remedy.FixNode.As("fix the validator that is not signing"), remedy.Again)
	}
	if mayMiss >= 0 && mayMiss < need {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and %s takes at least %d", c.Title(v.Ordinal), mayMiss, what, need).
			Hint("%s, then %s; if the chain never allows that many missed blocks, replace the validator: %s",
				remedy.Wait.As("wait until it has signed more blocks"), remedy.Again, remedy.Replace(c.Units.Order.Name(v.Ordinal)))
	}
	return nil
}

// spare says how many blocks a validator may miss; empty when that isn't known.
func spare(mayMiss int64) string {
	if mayMiss < 0 {
		return ""
	}
	return fmt.Sprintf("; it may miss %d more blocks before it is jailed", mayMiss)
}

// StoppedSources returns the validators whose key has moved to another network, and whose node is stopped.
func StoppedSources(n *v1alpha1.ValidatorNetwork, u *workload.Units) roster.Ordinals {
	return census.Elsewhere(n).Without(u.Asked())
}
