package rollout

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file chooses the pod templates for an upgrade or a recovery from a halt. The nodes restart together, so no
// template can be tested on one node first. The new image is therefore added to the revision that the nodes are
// known to work with.

// Withheld returns the revision to which an image is added, if the node's pending pod template is left out. It is
// empty if the pending template is deployed. That happens if no image is given or the template already has it,
// because the user has then requested that template.
func (f *Facts) Withheld(node int, image string) string {
	unit := f.u.Each[node]
	// A validator above the replicas of a shared StatefulSet has no template here. The validators with pods decide
	// for it.
	if image == "" || unit.Template == "" || unit.Image == image ||
		f.Base(node) == unit.Template || control.Disabled("upgrade-failed-template") {
		return ""
	}
	return f.Base(node)
}

// Rejected reports whether a node's pod template is known not to end a halt: it has failed, or is from before an
// upgrade.
func (f *Facts) Rejected(node int) bool {
	template := f.u.Each[node].Template
	return network.Failed(f.n, template) || Predates(f.n, template, "") != nil
}

// Deployment is the state of an upgrade or a recovery. It is unrelated to the Kubernetes kind.
type Deployment struct {
	// Image is empty to deploy the templates as they are.
	Image string
	// Bases maps each pending template that no user has requested to the revision that gets the image instead.
	Bases map[string]string
	// Nodes are all nodes that need the image. Of these, Halted restart now, Behind still need the previous
	// binary, and Following already run the new binary and follow the chain.
	Nodes, Halted, Behind, Following roster.Ordinals
	// Applied is true once the chain has continued, and Requested is true if a user has started this run. Once
	// Applied, a later image is kept, except on the halted nodes of a Requested run.
	Applied, Requested bool
	// Late is true if an automatic run finishes an upgrade that was applied before the run began.
	Late bool
	// SpentHeights are the halt heights to remove.
	SpentHeights []int64
}

// Deploy returns the changes that write a deployment's image, and keep the previous revision from running again.
func (f *Facts) Deploy(d Deployment) (plans []workload.SetPlan) {
	index := map[*setDecision]int{}
	for _, o := range d.Nodes {
		image, pin, writable := f.requiredChanges(d, o)
		if !writable {
			continue
		}
		s := f.setOf(o)
		if _, known := index[s]; !known {
			index[s], plans = len(plans), append(plans, workload.SetPlan{Node: o})
		}
		if image {
			plans[index[s]].Image = d.Image
		}
		if pin {
			plans[index[s]].Strategy = workload.Pin
		}
	}
	for i := range plans {
		p, unit := &plans[i], f.u.Each[plans[i].Node]
		f.chooseBase(d, p)
		// Without the image, a lost pod would pass the height with the previous binary.
		renewed := p.Image != "" || d.Image == "" || unit.Image == d.Image
		removesHaltHeight := slices.Contains(d.SpentHeights, unit.HaltHeight) || p.Base != "" && len(d.SpentHeights) > 0
		if renewed && removesHaltHeight {
			p.HaltHeight = new(int64(0))
		}
	}
	return slices.DeleteFunc(plans, func(p workload.SetPlan) bool { return p == workload.SetPlan{Node: p.Node} })
}

// requiredChanges returns whether a node's StatefulSet needs the image, and whether it must be pinned to its
// template with the OnDelete strategy. writable is false if the StatefulSet is unknown or deleted, or if a
// Kubernetes operator would revert the image.
func (f *Facts) requiredChanges(d Deployment, node int) (image, pin, writable bool) {
	unit, halted := f.u.Each[node], d.Halted.Has(node)
	outdated := !d.Applied || d.Requested && halted ||
		Predates(f.n, unit.Template, unit.Image) != nil
	image = d.Image != "" && unit.Image != d.Image && outdated
	writable = (unit.Image != "" || f.u.Set != nil && halted) &&
		(unit.Controller == "" || !image)
	if d.Behind.Has(node) && !f.u.Shared(node) { // only a partition keeps creating the previous revision
		return image && unit.Asked && unit.Current != "" &&
			unit.Override == "", false, writable
	}
	return image, halted || unit.Asked && NextPredates(f.n, unit) != nil, writable
}

// chooseBase sets p.Base to an earlier revision if the pending template would otherwise reach pods untested and
// unrequested.
func (f *Facts) chooseBase(d Deployment, p *workload.SetPlan) {
	unit, s, pinned := f.u.Each[p.Node], f.setOf(p.Node), p.Strategy == workload.Pin
	switch {
	case p.Image != "":
		if !d.Applied || pinned || f.FailedBefore(p.Node) {
			p.Base = d.Bases[unit.Template]
		}
	case slices.ContainsFunc(s.nodes, d.Halted.Has):
		if d.Late && d.Image != "" &&
			!f.u.Shared(p.Node) && f.FailedBefore(p.Node) {
			p.Base, p.Image = s.base, d.Image
		}
	case pinned && unit.Next != unit.Template && slices.ContainsFunc(s.nodes, d.Following.Has):
		if !slices.ContainsFunc(s.nodes, func(o int) bool { return f.u.Each[o].Revision == unit.Template }) {
			p.Base = s.base
		}
	}
}

// HaltHeights returns the halt heights of all pods and templates.
func (f *Facts) HaltHeights() []int64 {
	all := sets.New[int64]()
	for _, unit := range f.u.Each {
		all.Insert(unit.HaltHeight, workload.HaltHeight(workload.NodeContainer(unit.Pod)))
	}
	return sets.List(all.Delete(0))
}

// Reverted returns the message for a pending template change that a workload.SetPlan with a Base undoes. image is
// the image of that plan.
func Reverted(u *workload.Units, node int, image string) string {
	again := "afterwards"
	if image != "" {
		again = "with image " + image
	}
	return fmt.Sprintf("the pending change of the pod template of %s (revision %s) is reverted, not deployed; apply it again %s",
		u.Order.Workload(node), u.Each[node].Template, again)
}
