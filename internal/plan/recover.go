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

// Recovering describes a recovery: the simultaneous restart of the validators of a halted chain.
type Recovering struct {
	// Image replaces that of the pod template; empty keeps it.
	Image string `json:"image,omitempty"`
	// Run is the UID of the run that has proven the halt.
	Run string `json:"run,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
}

// InSet reports whether a validator was in the consensus set according to its entry in status.roster. It is for
// use when the chain cannot be queried.
func InSet(e v1alpha1.RosterEntry) bool {
	return chain.Status(e.State) != chain.Moved &&
		(e.Power > 0 || e.JoinedHeight > 0 && e.LeftHeight == 0)
}

// MissingPods returns the validators whose pods must be started so that every member of the
// consensus set has one. It is empty where another tool starts the pods.
func MissingPods(n *v1alpha1.ValidatorNetwork, u *workload.Units, wanted roster.Ordinals) roster.Ordinals {
	var members roster.Ordinals
	for _, e := range n.Status.Roster {
		if o := int(e.Ordinal); InSet(e) && (wanted.Has(o) || chain.Status(e.State) == chain.Bonded) {
			members = append(members, o)
		}
	}
	return u.After(members.And(u.Asked())).Without(u.Asked())
}

// LacksPods reports whether the chain is halted while members of the consensus set have no pod. Starting those
// pods must not wait for any other validator.
func LacksPods(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals) bool {
	return c.Halted() && len(MissingPods(n, c.Units, wanted)) > 0
}

// Recovered returns the validators that a recovery restarts or starts. A validator keeps its pod
// while its key or its data is being replaced, and while it needs the binary from before an upgrade.
func Recovered(n *v1alpha1.ValidatorNetwork, u *workload.Units, wanted roster.Ordinals) (all roster.Ordinals) {
	for _, o := range u.AskedNodes().And(MissingPods(n, u, wanted)) {
		e := network.Entry(n, o)
		if e != nil &&
			(u.AmongValidators(o) || wanted.Has(int(e.Ordinal)) || InSet(*e)) &&
			!keepsPod(e, network.Transition(n, o), u.Each[o]) &&
			rollout.PodPredates(n, u.Each[o]) == nil {
			all = append(all, o)
		}
	}
	return all
}

// keepsPod reports whether a recovery must skip a node because of its transition: an unfinished change of its key
// or data. A node whose key and pod are already replaced is not skipped. It only has to sign, which the recovery
// verifies.
func keepsPod(e *v1alpha1.RosterEntry, t *v1alpha1.Transition, unit workload.Unit) bool {
	switch {
	case t == nil:
		return false
	case transition.Of(t).ChangesKey:
		return !KeyChanged(e, t) || unit.Pod == nil || string(unit.Pod.UID) == t.Pod
	}
	return transition.Of(t).ReplacesData && t.Stalled == "" // a stalled resync has withdrawn its request
}

// RefuseRecovery returns an error if a recovery must not deploy the validators' pod templates. image replaces the
// templates' image, and may be empty.
func RefuseRecovery(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinals roster.Ordinals, image string) error {
	if len(n.Status.Upgrades) > 0 && !n.Status.Upgrades[0].Applied {
		return fault.New(fault.Refused, "upgrade %q has started and is not applied", n.Status.Upgrades[0].Name).
			Hint("finish it, with another image if necessary: %s", remedy.UpgradeTo("IMAGE"))
	}
	if len(ordinals) == 0 {
		return fault.New(fault.Refused, "the roster has no validator that a recovery could restart").
			Hint("find the cause with: %s", remedy.Doctor())
	}
	// A recovery with an image does not deploy a pod template that has failed, so skip those nodes.
	facts := rollout.Of(n, u)
	deployed := slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return facts.Withheld(o, image) != "" })
	if err := RefuseWithoutTrial(facts, deployed, "a recovery would give it to all validators"); err != nil {
		return err
	}
	for _, o := range ordinals {
		unit := u.Each[o]
		if unit.Image == "" {
			continue // its pod is created from another validator's template
		}
		if image != "" && image != unit.Image {
			unit.Image, unit.Template = image, "with "+image
		}
		after := &workload.Units{Order: u.Order, Each: map[int]workload.Unit{o: unit}}
		if err := RefuseRevision(n, after, o, unit.Template, chain.Upgrade{}); err != nil {
			return err
		}
	}
	return RefuseCopy(n, u, ordinals)
}

// RefuseScaledDown returns an error if the quorum needs validators whose StatefulSets are scaled down, and another
// tool manages those. total is the voting power of the consensus set.
func RefuseScaledDown(n *v1alpha1.ValidatorNetwork, u *workload.Units, total int64) error {
	able, running := quorum.Power{Total: total, Live: total}, u.Order.ValidatorsOf(u.AskedNodes())
	var stopped roster.Ordinals
	for _, e := range n.Status.Roster {
		if o := int(e.Ordinal); InSet(e) && !running.Has(o) && u.Order.Editable(o) {
			able.Live -= e.Power
			stopped = append(stopped, o)
		}
	}
	if able.Live == total || able.OK() {
		return nil
	}
	return fault.New(fault.Refused, "the chain cannot resume while validators with %d of %d voting power have no pod",
		total-able.Live, total).
		Because("without spec.workload.template, Rollcall neither creates nor scales their workloads").
		Hint("start them, and %s if the chain stays halted: %s", remedy.CommandAgain, scaleUp(u.Order, stopped))
}

// scaleUp returns the commands that start some nodes, one for each kind and size of workload.
func scaleUp(order roster.Order, nodes roster.Ordinals) (commands remedy.Advice) {
	replicas := map[roster.Workload]int32{}
	for _, o := range nodes {
		replicas[order.Workload(o)] = max(replicas[order.Workload(o)], order.Node(o).Replica+1)
	}
	for left := slices.SortedFunc(maps.Keys(replicas), roster.Workload.Compare); len(left) > 0; {
		first, names := left[0], []string{}
		for ; len(left) > 0 && left[0].Kind == first.Kind && replicas[left[0]] == replicas[first]; left = left[1:] {
			names = append(names, left[0].Name)
		}
		scale := remedy.Kubectl("scale %s %s --replicas=%d",
			first.Resource(), strings.Join(names, " "), replicas[first]).In(order.Namespace())
		commands = remedy.Join("; ", commands, scale.Advice())
	}
	return commands
}

// MakeRecovery plans the restart of a chain that is halted at a height; 0 if no node responds.
func MakeRecovery(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinals roster.Ordinals, height int64, r Recovering) *Plan {
	p := &Plan{
		Operation:  operation.Recover,
		Wanted:     len(u.Order.ValidatorsOf(ordinals)),
		Replicas:   len(u.Asked()),
		Height:     height,
		Recovering: &r,
	}
	for _, o := range ordinals {
		e, what := cmp.Or(network.Entry(n, o), &v1alpha1.RosterEntry{}), "restart" // a follower has no entry
		switch unit := u.Each[o]; {
		case !unit.Asked:
			what, p.Added = "start", append(p.Added, u.Order.Name(o))
		case unit.Old || r.Image != "" && r.Image != unit.Image:
			what = "new template"
		}
		v := census.Validator{Ordinal: o, Identity: chain.Identity{Address: e.Address}, Record: chain.Record{Status: chain.Status(e.State)}}
		p.addChange(&census.Census{Units: u}, v, what, e.Power)
	}
	return p
}

func (r *Recovering) write(w io.Writer, p *Plan) {
	at, with := fmt.Sprintf("at height %d", p.Height), "the current pod template"
	if p.Height == 0 {
		at = "with no node responding"
	}
	if r.Image != "" {
		with += " and image " + r.Image
	}
	fmt.Fprintf(w, "Plan: restart the chain, which is halted %s\nPods: replaced concurrently with %s, and not rolled back\n", at, with)
	writeWarnings(w, r.Warnings)
}
