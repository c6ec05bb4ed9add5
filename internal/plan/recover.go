package plan

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// Recovery describes a recovery: the simultaneous restart of the validators of a halted chain.
type Recovering struct {
	// Image replaces the chain node's image in the pod template; empty keeps that image.
	Image string `json:"image,omitempty"`
	// RunUID is the UID of the run that has verified that the chain is halted.
	Run string `json:"run,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
}

// WasInConsensusSet reports whether a validator was in the consensus set according to its entry in status.roster. It is
// for use when the chain cannot be queried.
func InSet(entry v1alpha1.RosterEntry) bool {
	return chain.Status(entry.State) != chain.Moved &&
		(entry.Power > 0 || entry.JoinedHeight > 0 && entry.LeftHeight == 0)
}

// MissingPods returns the validators whose pods must be started so that every member of the consensus set has a pod. It
// is empty if another tool starts the pods.
func MissingPods(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, desired roster.Ordinals) roster.Ordinals {
	var members roster.Ordinals
	for _, e := range vnet.Status.Roster {
		if ordinal := int(e.Ordinal); InSet(e) && (desired.Has(ordinal) || chain.Status(e.State) == chain.Bonded) {
			members = append(members, ordinal)
		}
	}
	return states.After(members.And(states.Asked())).Without(states.Asked())
}

// IsHaltedWithMissingPods reports whether the chain is halted while members of the consensus set have no pod. Starting
// those pods must not wait for any other validator.
func LacksPods(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals) bool {
	return observed.Halted() && len(MissingPods(vnet, observed.Units, desired)) > 0
}

// NodesToRecover returns the nodes that a recovery restarts or starts. It omits a node whose key or data is being
// replaced, and a node that still needs the binary from before an upgrade.
func Recovered(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, desired roster.Ordinals) (nodes roster.Ordinals) {
	for _, ordinal := range states.AskedNodes().And(MissingPods(vnet, states, desired)) {
		entry := network.Entry(vnet, ordinal)
		if entry != nil &&
			(states.AmongValidators(ordinal) || desired.Has(int(entry.Ordinal)) || InSet(*entry)) &&
			!keepsPod(entry, network.Transition(vnet, ordinal), states.Each[ordinal]) &&
			rollout.PodPredates(vnet, states.Each[ordinal]) == nil {
			nodes = append(nodes, ordinal)
		}
	}
	return nodes
}

// mustKeepPod reports whether a recovery must skip a node because of pending, the node's unfinished change of its key or
// data. A node whose key and pod are already replaced is not skipped. That node only has to sign, which the recovery
// verifies.
func keepsPod(entry *v1alpha1.RosterEntry, pending *v1alpha1.Transition, state workload.Unit) bool {
	switch {
	case pending == nil:
		return false
	case transition.Of(pending).ChangesKey:
		return !KeyChanged(entry, pending) || state.Pod == nil || string(state.Pod.UID) == pending.Pod
	}
	return transition.Of(pending).ReplacesData && pending.Stalled == "" // a stalled resync no longer asks the node to replace its data
}

// CheckRecovery returns an error if a recovery must not deploy the validators' pod templates. image replaces the
// templates' image, and may be empty.
func RefuseRecovery(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, ordinals roster.Ordinals, image string) error {
	if len(vnet.Status.Upgrades) > 0 && !vnet.Status.Upgrades[0].Applied {
		return fault.New(fault.Refused, "upgrade %q has started and is not applied", vnet.Status.Upgrades[0].Name).
			Hint("finish it, with another image if necessary: %s", remedy.UpgradeTo("IMAGE"))
	}
	if len(ordinals) == 0 {
		return fault.New(fault.Refused, "the roster has no validator that a recovery could restart").
			Hint("find the cause with: %s", remedy.Doctor())
	}
	// With an image, a recovery adds that image to a revision that has worked, and not to a pending pod template. So
	// check only the nodes that do get their pending template.
	planner := rollout.Of(vnet, states)
	gettingTemplate := slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return planner.Withheld(ordinal, image) != "" })
	if err := RefuseWithoutTrial(planner, gettingTemplate, "a recovery would give it to all validators"); err != nil {
		return err
	}
	for _, ordinal := range ordinals {
		state := states.Each[ordinal]
		if state.Image == "" {
			continue // its pod is created from another validator's template
		}
		if image != "" && image != state.Image {
			state.Image, state.Template = image, "with "+image
		}
		after := &workload.Units{Order: states.Order, Each: map[int]workload.Unit{ordinal: state}}
		if err := RefuseRevision(vnet, after, ordinal, state.Template, chain.Upgrade{}); err != nil {
			return err
		}
	}
	return RefuseCopy(vnet, states, ordinals)
}

// CheckQuorumHasPods returns an error if the quorum needs validators whose workloads are scaled down, and only another
// tool can scale those workloads. totalPower is the voting power of the consensus set.
func RefuseScaledDown(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, totalPower int64) error {
	withPods, running := quorum.Power{Total: totalPower, Live: totalPower}, states.Order.ValidatorsOf(states.AskedNodes())
	var stopped roster.Ordinals
	for _, entry := range vnet.Status.Roster {
		if o := int(entry.Ordinal); InSet(entry) && !running.Has(o) && states.Order.Editable(o) {
			withPods.Live -= entry.Power
			stopped = append(stopped, o)
		}
	}
	if withPods.Live == totalPower || withPods.OK() {
		return nil
	}
	return fault.New(fault.Refused, "the chain cannot resume while validators with %d of %d voting power have no pod",
		totalPower-withPods.Live, totalPower).
		Because("without spec.workload.template, Rollcall neither creates nor scales their workloads").
		Hint("start them, and %s if the chain stays halted: %s", remedy.CommandAgain, scaleUp(states.Order, stopped))
}

// scaleUpCommands returns the kubectl commands that start the given nodes. Workloads of the same kind that need the same
// replica count share a command.
func scaleUp(order roster.Order, nodes roster.Ordinals) (commands remedy.Advice) {
	replicas := map[roster.Workload]int32{}
	for _, ordinal := range nodes {
		replicas[order.Workload(ordinal)] = max(replicas[order.Workload(ordinal)], order.Node(ordinal).Replica+1)
	}
	for workloads := slices.SortedFunc(maps.Keys(replicas), roster.Workload.Compare); len(workloads) > 0; {
		first, names := workloads[0], []string{}
		for ; len(workloads) > 0 && workloads[0].Kind == first.Kind && replicas[workloads[0]] == replicas[first]; workloads = workloads[1:] {
			names = append(names, workloads[0].Name)
		}
		scale := remedy.Kubectl("scale %s %s --replicas=%d",
			first.Resource(), strings.Join(names, " "), replicas[first]).In(order.Namespace())
		commands = remedy.Join("; ", commands, scale.Advice())
	}
	return commands
}

// MakeRecovery plans the restart of a halted chain. height is the chain's height, or 0 if no node responds.
func MakeRecovery(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, ordinals roster.Ordinals, height int64, recovery Recovering) *Plan {
	p := &Plan{
		Operation:  operation.Recover,
		Wanted:     len(states.Order.ValidatorsOf(ordinals)),
		Replicas:   len(states.Asked()),
		Height:     height,
		Recovering: &recovery,
	}
	for _, ordinal := range ordinals {
		entry, action := cmp.Or(network.Entry(vnet, ordinal), &v1alpha1.RosterEntry{}), "restart" // a follower has no entry
		switch state := states.Each[ordinal]; {
		case !state.Asked:
			action, p.Added = "start", append(p.Added, states.Order.Name(ordinal))
		case state.Old || recovery.Image != "" && recovery.Image != state.Image:
			action = "new template"
		}
		v := census.Validator{Ordinal: ordinal, Identity: chain.Identity{Address: entry.Address},
			Record: chain.Record{Status: chain.Status(entry.State)}}
		p.addChange(&census.Census{Units: states}, v, action, entry.Power)
	}
	return p
}

func (r *Recovering) write(w io.Writer, p *Plan) {
	haltText, templateText := fmt.Sprintf("at height %d", p.Height), "the current pod template"
	if p.Height == 0 {
		haltText = "with no node responding"
	}
	if r.Image != "" {
		templateText += " and image " + r.Image
	}
	fmt.Fprintf(w, "Plan: restart the chain, which is halted %s\nPods: replaced concurrently with %s, and not rolled back\n", haltText, templateText)
	writeWarnings(w, r.Warnings)
}
