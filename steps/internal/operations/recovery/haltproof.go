package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// errNotHalted is wrapped in the error of proveHalt if the chain is running.
var errNotHalted = errors.New("the chain is not halted")

// haltLimit bounds proveHalt. It is longer than the time that census.Census and step.Pulse need to report a halt.
var haltLimit = step.Limit{Blocks: 3, Floor: 2 * time.Minute}

// minDowntime is how long the nodes must be unable to vote if no census is possible. A census is a snapshot of the pods
// and the chain, and needs a synced node that responds.
const minDowntime = 10 * time.Second

// haltProof holds the state of proveHalt between polls.
type haltProof struct {
	*recovery
	first, height int64
	since         time.Time          // when height was first seen
	stopped       map[types.UID]bool // pods whose node container was seen not running
	unknown       roster.Ordinals    // validators that may be signing, as of the last poll without a census
}

// proveHalt waits until none of the network's validators can be contributing to blocks, and returns the highest
// block of any node. An unresponsive node is no evidence: a NetworkPolicy or a wrong spec.chain.rpc would otherwise
// cause all validators of a running chain to be restarted together.
func (r *recovery) proveHalt(ctx context.Context) (height int64, err error) {
	p := &haltProof{recovery: r, since: time.Now(), stopped: map[types.UID]bool{}}
	var missing string
	err = r.s.WaitBlocks(ctx, "proof that the chain is halted",
		haltLimit, time.Second, func(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
			missing, err = p.poll(ctx, pulse)
			return step.DoneIf(err == nil && missing == "", missing), err
		})
	if fault.Is(err, fault.TimedOut) && missing != "" {
		return 0, fault.New(fault.Refused, "cannot prove that the chain is halted").Because("waited for %s", missing).
			Hint("find the cause with: %s", remedy.Doctor())
	}
	return p.height, err
}

// poll returns the evidence that is still missing, or "" if the halt is proven.
func (p *haltProof) poll(ctx context.Context, pulse *step.Pulse) (missing string, err error) {
	c, err := p.Census(ctx)
	if errors.Is(err, census.ErrNoWitness) && fault.Is(err, fault.Transient) {
		return p.withoutCensus(ctx)
	}
	if err != nil {
		return "", err
	}
	p.noteHeight(c.Height)
	// A single higher block is tolerated. It can come from a node that responds only between two crashes.
	switch {
	case control.Disabled("halt-proof"):
		return "", nil
	case c.Progress == census.AwaitingTx, !c.Halted() && c.Height > p.first+1:
		return "", fault.New(fault.Refused, "%w: it is at height %d", errNotHalted, c.Height).
			Hint("to restart the validators of a running chain, run: %s", remedy.Roll())
	case !c.Halted() || !pulse.Ended():
		return fmt.Sprintf("the halt threshold to pass without a block after height %d", c.Height), nil
	}
	return p.describeStartingPod(c.Units), nil
}

func (p *haltProof) noteHeight(height int64) {
	if p.first == 0 {
		p.first = height
	}
	if height > p.height {
		p.height, p.since = height, time.Now()
	}
}

// withoutCensus is the poll for a chain that cannot be queried. It checks each validator's pod and node for evidence
// that the validator does not vote.
func (p *haltProof) withoutCensus(ctx context.Context) (missing string, err error) {
	u, err := p.s.Workload.List(ctx)
	if err != nil {
		return "", err
	}
	pods := u.Pods()
	running := slices.Sorted(maps.Keys(pods))
	nodes, _ := p.s.Nodes(ctx, running)
	p.unknown = nil
	for _, o := range running {
		pod := pods[o]
		p.stopped[pod.UID] = p.stopped[pod.UID] || workload.NodeStatus(pod).State.Running == nil
		n, responds := nodes[o]
		p.noteHeight(n.Height)
		outOfConsensus := responds && (n.Peers == 0 || n.CatchingUp)
		crashed := !responds && p.stopped[pod.UID] && !workload.Ready(pod)
		if outOfConsensus || crashed || roster.IsFollower(o) {
			continue
		}
		if e := network.Entry(p.s.Network, o); e == nil || plan.InSet(*e) {
			p.unknown = append(p.unknown, o)
		}
	}
	switch {
	case len(p.unknown) > 0 && !p.lacksQuorum(u):
		var all []string
		for _, o := range p.unknown {
			all = append(all, u.Order.Title(o)+", whose node runs and may be signing, to report the chain's state")
		}
		return fault.Several(all), nil
	case time.Since(p.since) < minDowntime:
		return fmt.Sprintf("%s without a block on any node", minDowntime), nil
	}
	return p.describeStartingPod(u), nil
}

// lacksQuorum reports whether the validators that may be signing lack a quorum, even if only this network's voting
// power is counted. status.roster does not list external validators, so the kubelets must also report the pods as
// not ready.
func (p *haltProof) lacksQuorum(u *workload.Units) bool {
	var power quorum.Power
	for _, e := range p.s.Network.Status.Roster {
		power.Total += e.Power
	}
	for _, o := range p.unknown {
		e, pod := network.Entry(p.s.Network, o), u.Each[o].Pod
		if e == nil || e.Power == 0 {
			return false
		}
		if workload.Ready(pod) || workload.NodeLost(pod) {
			return false
		}
	}
	for _, o := range u.Order.ValidatorsOf(p.unknown) {
		power.Live += network.Entry(p.s.Network, o).Power
	}
	return !power.OK()
}

// describeStartingPod describes a new pod that may end the halt by itself. It returns "" if there is none.
func (p *haltProof) describeStartingPod(u *workload.Units) string {
	for _, o := range u.AskedNodes() {
		pod, limit := u.Each[o].Pod, plan.Outage
		t := network.Transition(p.s.Network, o)
		// This run resumes the recovery that has created the pod, and does not replace it again.
		stays := transition.Of(t).AtHalt && p.Inherited && !gate.Due(u.Each[o], t)
		replaceable := pod != nil && !stays
		if replaceable && !workload.Ready(pod) && gate.RunsWithoutCrash(pod) {
			limit = max(limit, plan.RestartTime(p.s.Network)) // a restart would discard the progress of its startup
		}
		if pod != nil && p.s.Now().Sub(pod.CreationTimestamp.Time) < limit {
			return "the new pod of " + u.Order.Title(o) + ", which may end the halt"
		}
	}
	return ""
}

// anyNodeAbove reports whether a node that takes part in consensus has a block above a height.
func (r *recovery) anyNodeAbove(ctx context.Context, ordinals roster.Ordinals, height int64) bool {
	nodes, _ := r.s.Nodes(ctx, ordinals)
	for _, n := range nodes {
		if n.Height > height && !n.CatchingUp && !control.Disabled("halt-proof") {
			return true
		}
	}
	return false
}
