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

// Silence is the number of blocks that a consensus key must not sign before another process may use it. This
// prevents double signing in a handover, which moves a key from one signer to another.
const Silence = 20

// signerStart is the number of blocks that a new signer may take to start, sync and vote.
const signerStart = 10

// MaxLate is how many blocks after the previous signer was seen to stop its last signature may still appear.
// Commits are read only up to the block before the head, and the queried node may be behind.
const MaxLate = 2

// The sides of a handover between two networks.
const (
	In  = "in"
	Out = "out"
)

// Moving describes the handover of a key. It is stored in the status, so that another run can continue an
// interrupted handover.
type Moving struct {
	Ordinal int `json:"ordinal"`
	// Floor is a height above all signatures of the previous signer. It is 0 until the key has stopped signing for
	// Silence blocks.
	Floor int64 `json:"floor,omitempty"`
	// Side is In or Out for a handover between networks; empty if the key stays in this network.
	Side string `json:"side,omitempty"`
	// To is the member cluster to which the validator moves; empty when it stays.
	To string `json:"to,omitempty"`
	// Pod is the UID of the pod that runs without the key, and is restarted to load it.
	Pod string `json:"pod,omitempty"`
}

// Old describes the key's previous signer.
type Old struct {
	// Remote is true for a remote signer, which Rollcall cannot observe, and false for the validator's pod.
	Remote bool
	// Stopped is true if a user has confirmed that this signer will never sign again.
	Stopped bool
	// MayMiss is how many blocks the validator may miss before it is jailed. It is negative if the chain does not
	// report that, or does not jail for downtime.
	MayMiss int64
}

// MakeHandover plans a handover. It returns an error if the downtime would halt the chain or get the validator
// jailed. That check is skipped for a validator that has already stopped signing.
func MakeHandover(n *v1alpha1.ValidatorNetwork, c *census.Census, m Moving, old Old) (*Plan, error) {
	v := c.Get(m.Ordinal)
	// A handover that has stalled is continued even if its validator was jailed since.
	t := network.Transition(n, m.Ordinal)
	begun := t != nil && t.Kind == v1alpha1.TransitionHandover
	if v == nil ||
		v.Member == nil && !v.Elsewhere() && !begun {
		return nil, fault.New(fault.Refused, "%s is not in consensus, so it has no active key to hand over", c.Title(m.Ordinal)).
			Hint("%s, then restart the validator: %s",
				remedy.StartSigner.As("start the new signer"), remedy.Roll(c.Units.Order.Name(m.Ordinal)))
	}
	after, signs := c.Power, m.Floor == 0 && c.Alive(v.Identity.Address)
	// The last votes of a signer that a user has just stopped are no reason to refuse.
	if signs ||
		m.Floor == 0 && !old.Stopped && c.Voting(*v) {
		if err := refuseDowntime(n, c, v, old.MayMiss, handoverBlocks(n, c), "a handover"); err != nil {
			return nil, err
		}
	}
	if signs {
		after.Live -= v.Power()
	}
	if old.Remote && !old.Stopped && m.Floor == 0 {
		return nil, fault.New(fault.Refused, "a remote signer has the key of %s, and Rollcall cannot verify that this signer has stopped; without it %s%s",
			c.Title(m.Ordinal), after, describeMissAllowance(old.MayMiss)).
			Hint("%s, make sure that it cannot restart, and %s (in a workflow: -p oldIsStopped=true)",
				remedy.StopSigner.As("stop that signer"), remedy.Parameter("oldIsStopped", "run again with --old-is-stopped"))
	}
	p := &Plan{
		Operation: operation.Handover,
		Wanted:    c.Running(),
		Replicas:  c.Running(),
		Height:    c.Height,
		Interval:  c.Interval.Round(time.Millisecond).String(),
		Moving:    &m,
	}
	p.addChange(c, *v, "new signer", v.Power())
	p.addBatch(c, []census.Validator{*v}, c.Power, quorum.Power{Total: after.Total, Live: after.Live}, c.Power)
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

// RefuseSlowArrival returns an error if this network's nodes start so slowly that a validator handed over to it
// would be jailed. The source network cannot check that. mayMiss is negative if the chain does not jail.
func RefuseSlowArrival(n *v1alpha1.ValidatorNetwork, c *census.Census, ordinal int, mayMiss int64) error {
	if need := handoverBlocks(n, c); mayMiss >= 0 && mayMiss < need {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and a handover into this network takes at least %d",
			c.Title(ordinal), mayMiss, need).
			Hint("keep the key in the source network; once the validator has signed more blocks, or the nodes start faster and spec.safety.restartSeconds is lower, %s; or %s",
				remedy.CommandAgain, remedy.RaiseSlashingWindow.As("raise the chain's signed_blocks_window"))
	}
	return nil
}

// MakeArrival plans the receiving side of a handover between networks. The node first runs without the key, and
// gets it once the source network has released it.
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

// refuseDowntime returns an error if stopping a signing validator for need blocks would halt the chain or get the
// validator jailed. what names the operation in messages.
func refuseDowntime(n *v1alpha1.ValidatorNetwork, c *census.Census, v *census.Validator, mayMiss, need int64, what string) error {
	if c.Halted() {
		return fault.New(fault.Refused, "%s for %s cannot start while the chain is halted at height %d",
			what, c.Title(v.Ordinal), c.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	}
	_, waitFor, err := NextRestart(n, c, roster.Ordinals{v.Ordinal}, 1)
	if err != nil {
		return err
	}
	if waitFor != "" {
		return fault.New(fault.Refused, "%s for %s cannot start while other validators are not signing: waiting for %s",
			what, c.Title(v.Ordinal), waitFor).
			Hint("%s, then %s", remedy.FixNode.As("fix the validator that is not signing"), remedy.Again)
	}
	if mayMiss >= 0 && mayMiss < need {
		return fault.New(fault.Refused, "%s would be jailed: it may miss %d more blocks, and %s takes at least %d",
			c.Title(v.Ordinal), mayMiss, what, need).
			Hint("%s, then %s; if the chain never allows that many missed blocks, replace the validator: %s",
				remedy.Wait.As("wait until it has signed more blocks"), remedy.Again, remedy.Replace(c.Units.Order.Name(v.Ordinal)))
	}
	return nil
}

// describeMissAllowance returns a message suffix with the number of blocks that a validator may miss; empty if
// that is unknown.
func describeMissAllowance(mayMiss int64) string {
	if mayMiss < 0 {
		return ""
	}
	return fmt.Sprintf("; it may miss %d more blocks before it is jailed", mayMiss)
}

// StoppedSources returns the validators whose key has moved to another network, and whose node is stopped.
func StoppedSources(n *v1alpha1.ValidatorNetwork, u *workload.Units) roster.Ordinals {
	return census.Elsewhere(n).Without(u.Asked())
}
