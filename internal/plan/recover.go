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
type Recovery struct {
	// Image replaces the chain node's image in the pod template; empty keeps that image.
	Image string `json:"image,omitempty"`
	// RunUID is the UID of the run that has verified that the chain is halted.
	RunUID string `json:"run,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
}

// WasInConsensusSet reports whether a validator was in the consensus set according to its entry in status.roster. It is
// for use when the chain cannot be queried.
func WasInConsensusSet(entry v1alpha1.RosterEntry) bool {
	return chain.Status(entry.State) != chain.Moved &&
		(entry.Power > 0 || entry.JoinedHeight > 0 && entry.LeftHeight == 0)
}

// MissingPods returns the validators whose pods must be started so that every member of the consensus set has a pod. It
// is empty if another tool starts the pods.
func MissingPods(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, desired roster.Ordinals) roster.Ordinals {
	var members roster.Ordinals
	for _, e := range vnet.Status.Roster {
		if ordinal := int(e.Ordinal); WasInConsensusSet(e) && (desired.Has(ordinal) || chain.Status(e.State) == chain.Bonded) {
			members = append(members, ordinal)
		}
	}
	return states.ValidatorsAfterScaling(members.Union(states.ExpectedValidators())).Without(states.ExpectedValidators())
}

// MissingDesiredPods returns those of MissingPods that a scale-up to the desired validators starts. It omits a surplus
// validator that still has a stake.
func MissingDesiredPods(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, desired roster.Ordinals) roster.Ordinals {
	missing := MissingPods(vnet, states, desired)
	surplus := missing.Without(states.ValidatorsAfterScaling(desired))
	return missing.Without(surplus)
}

// IsHaltedWithMissingPods reports whether the chain is halted while members of the consensus set have no pod. Starting
// those pods must not wait for any other validator.
func IsHaltedWithMissingPods(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals) bool {
	return observed.IsHalted() && len(MissingPods(vnet, observed.NodeStates, desired)) > 0
}

// NodesToRecover returns the nodes that a recovery restarts or starts. It omits a node whose key or data is being
// replaced, and a node that still needs the binary from before an upgrade.
func NodesToRecover(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, desired roster.Ordinals) (nodes roster.Ordinals) {
	for _, ordinal := range states.ExpectedNodes().Union(MissingPods(vnet, states, desired)) {
		entry := network.RosterEntryOf(vnet, ordinal)
		if entry != nil &&
			(states.SharesSetWithValidators(ordinal) || desired.Has(int(entry.Ordinal)) || WasInConsensusSet(*entry)) &&
			!mustKeepPod(entry, network.TransitionOf(vnet, ordinal), states.ByOrdinal[ordinal]) &&
			rollout.UpgradeThatOutdatesPod(vnet, states.ByOrdinal[ordinal]) == nil {
			nodes = append(nodes, ordinal)
		}
	}
	return nodes
}

// mustKeepPod reports whether a recovery must skip a node because a change of its key or data is unfinished. pending is
// the record of that change, or nil. A node whose key and pod are already replaced is not skipped. That node only has
// to sign, which the recovery verifies.
func mustKeepPod(entry *v1alpha1.RosterEntry, pending *v1alpha1.Transition, state workload.NodeState) bool {
	switch {
	case pending == nil:
		return false
	case transition.TraitsOf(pending).ChangesKey:
		return !KeyChanged(entry, pending) || state.Pod == nil || string(state.Pod.UID) == pending.Pod
	}
	// A node must not be restarted while it has a request to replace its chain data. Once the replacement has stalled
	// (it waits for a user), Rollcall has withdrawn that request, so a restart is safe.
	return transition.TraitsOf(pending).ReplacesData && pending.Stalled == ""
}

// CheckRecovery returns an error if a recovery must not deploy the validators' pod templates. image replaces the
// templates' image, and may be empty.
func CheckRecovery(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinals roster.Ordinals, image string) error {
	if len(vnet.Status.Upgrades) > 0 && !vnet.Status.Upgrades[0].Applied {
		return fault.New(fault.Refused, "upgrade %q has started and is not applied", vnet.Status.Upgrades[0].Name).
			WithAdvice("finish it, with another image if necessary: %s", remedy.UpgradeTo("IMAGE"))
	}
	if len(ordinals) == 0 {
		return fault.New(fault.Refused, "the roster has no validator that a recovery could restart").
			WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	// A node may have a pod template with which a validator has failed to sign. That matters only if the node will get
	// that template. If the user gives an image, the recovery usually ignores the template, and puts the image into an
	// earlier revision that has worked (see BaseForImage). So check only the nodes that have no such base revision.
	planner := rollout.NewPlanner(vnet, states)
	gettingTemplate := slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return planner.BaseForImage(ordinal, image) != "" })
	if err := CheckTemplateNotFailed(planner, gettingTemplate, "a recovery would give it to all validators"); err != nil {
		return err
	}
	for _, ordinal := range ordinals {
		state := states.ByOrdinal[ordinal]
		if state.TemplateImage == "" {
			continue // its pod is created from another validator's template
		}
		if image != "" && image != state.TemplateImage {
			state.TemplateImage, state.TemplateRevision = image, "with "+image
		}
		after := &workload.NodeStates{Layout: states.Layout, ByOrdinal: map[int]workload.NodeState{ordinal: state}}
		if err := CheckRevision(vnet, after, ordinal, state.TemplateRevision, chain.Upgrade{}); err != nil {
			return err
		}
	}
	return CheckStatefulSetsMayStart(vnet, states, ordinals)
}

// CheckQuorumHasPods returns an error if the quorum needs validators whose workloads are scaled down, and only another
// tool can scale those workloads. totalPower is the voting power of the consensus set.
func CheckQuorumHasPods(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, totalPower int64) error {
	withPods, running := quorum.Power{Total: totalPower, Live: totalPower}, states.Layout.ValidatorsOf(states.ExpectedNodes())
	var stopped roster.Ordinals
	for _, entry := range vnet.Status.Roster {
		if o := int(entry.Ordinal); WasInConsensusSet(entry) && !running.Has(o) && states.Layout.HasPodTemplate(o) {
			withPods.Live -= entry.Power
			stopped = append(stopped, o)
		}
	}
	if withPods.Live == totalPower || withPods.HasQuorum() {
		return nil
	}
	return fault.New(fault.Refused, "the chain cannot resume while validators with %d of %d voting power have no pod",
		totalPower-withPods.Live, totalPower).
		Because("without spec.workload.template, Rollcall neither creates nor scales their workloads").
		WithAdvice("start them, and %s if the chain stays halted: %s", remedy.RunCommandAgain, scaleUpCommands(states.Layout, stopped))
}

// scaleUpCommands returns the kubectl commands that start the given nodes. Workloads of the same kind that need the same
// replica count share a command.
func scaleUpCommands(layout roster.Layout, nodes roster.Ordinals) (commands remedy.Advice) {
	replicas := map[roster.Workload]int32{}
	for _, ordinal := range nodes {
		replicas[layout.Workload(ordinal)] = max(replicas[layout.Workload(ordinal)], layout.NodeSpec(ordinal).Replica+1)
	}
	for workloads := slices.SortedFunc(maps.Keys(replicas), roster.Workload.Compare); len(workloads) > 0; {
		first, names := workloads[0], []string{}
		for ; len(workloads) > 0 && workloads[0].Kind == first.Kind && replicas[workloads[0]] == replicas[first]; workloads = workloads[1:] {
			names = append(names, workloads[0].Name)
		}
		scale := remedy.Kubectl("scale %s %s --replicas=%d",
			first.Resource(), strings.Join(names, " "), replicas[first]).InNamespace(layout.Namespace())
		commands = remedy.Join("; ", commands, scale.Advice())
	}
	return commands
}

// MakeRecovery plans the restart of a halted chain. height is the chain's height, or 0 if no node responds.
func MakeRecovery(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinals roster.Ordinals, height int64, recovery Recovery) *Plan {
	p := &Plan{
		Operation:    operation.Recover,
		DesiredCount: len(states.Layout.ValidatorsOf(ordinals)),
		Replicas:     len(states.ExpectedValidators()),
		Height:       height,
		Recovery:     &recovery,
	}
	for _, ordinal := range ordinals {
		entry, action := cmp.Or(network.RosterEntryOf(vnet, ordinal), &v1alpha1.RosterEntry{}), "restart" // a follower has no entry
		switch state := states.ByOrdinal[ordinal]; {
		case !state.ExpectsPod:
			action, p.PodsToStart = "start", append(p.PodsToStart, states.Layout.Name(ordinal))
		case state.IsOutdated || recovery.Image != "" && recovery.Image != state.TemplateImage:
			action = "new template"
		}
		v := census.Validator{Ordinal: ordinal, Identity: chain.Identity{Address: entry.Address},
			StakingRecord: chain.StakingRecord{Status: chain.Status(entry.State)}}
		p.addChange(&census.Census{NodeStates: states}, v, action, entry.Power)
	}
	return p
}

func (r *Recovery) write(w io.Writer, p *Plan) {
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
