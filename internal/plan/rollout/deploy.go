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
// template can be tested on one node first. The new image is therefore added to the base revision: the revision that
// the nodes are known to work with. Other pending changes of the template are left out.

// BaseForImage returns the base revision to which image is added, if the node's pending pod template is left out. It
// returns "" if the pending template is deployed. That happens if image is empty or the template already has it,
// because the user has then requested that template.
func (f *Facts) Withheld(node int, image string) string {
	state := f.u.Each[node]
	// A validator above the replicas of a shared StatefulSet has no TemplateRevision. The validators that have pods
	// decide for the whole StatefulSet.
	if image == "" || state.Template == "" || state.Image == image ||
		f.Base(node) == state.Template || control.Disabled("upgrade-failed-template") {
		return ""
	}
	return f.Base(node)
}

// IsTemplateUnusable reports whether a node's pod template is known not to end a halt: a validator has failed to sign
// with it, or it is from before an upgrade.
func (f *Facts) Rejected(node int) bool {
	template := f.u.Each[node].Template
	return network.Failed(f.n, template) || Predates(f.n, template, "") != nil
}

// ImageDeployment describes the deployment of an image for an upgrade or a recovery.
type Deployment struct {
	// Image is empty to deploy the templates as they are.
	Image string
	// Bases maps the revision of each pending template that is left out to the base revision that gets the image
	// instead.
	Bases map[string]string
	// Nodes are all nodes that need the image. Of these, HaltedNodes restart now, NodesBelowHeight still need the
	// previous binary, and UpgradedNodes already run the new binary and follow the chain.
	Nodes, Halted, Behind, Following roster.Ordinals
	// ChainResumed is true once the chain has produced blocks again. From then on, a template that has got a newer
	// image keeps that image. StartedByUser is true if a user has started this run, in which case HaltedNodes get Image
	// regardless.
	Applied, Requested bool
	// IsLateCleanup is true if an automatic run finishes an upgrade that was applied before the run began.
	Late bool
	// HaltHeightsToRemove are the halt heights to remove.
	SpentHeights []int64
}

// UpdatesToDeploy returns the updates that write a deployment's image, and keep the previous revision from running
// again.
func (f *Facts) Deploy(deployment Deployment) (updates []workload.SetPlan) {
	indexBySet := map[*setDecision]int{}
	for _, ordinal := range deployment.Nodes {
		needsImage, needsPin, writable := f.requiredChanges(deployment, ordinal)
		if !writable {
			continue
		}
		decision := f.setOf(ordinal)
		if _, known := indexBySet[decision]; !known {
			indexBySet[decision], updates = len(updates), append(updates, workload.SetPlan{Node: ordinal})
		}
		if needsImage {
			updates[indexBySet[decision]].Image = deployment.Image
		}
		if needsPin {
			updates[indexBySet[decision]].Strategy = workload.Pin
		}
	}
	for i := range updates {
		update, state := &updates[i], f.u.Each[updates[i].Node]
		f.chooseBase(deployment, update)
		// Remove the halt height only together with the new image. Otherwise a lost pod would pass the height with the
		// previous binary.
		getsNewBinary := update.Image != "" || deployment.Image == "" || state.Image == deployment.Image
		removesHaltHeight := slices.Contains(deployment.SpentHeights, state.HaltHeight) || update.Base != "" && len(deployment.SpentHeights) > 0
		if getsNewBinary && removesHaltHeight {
			update.HaltHeight = new(int64(0))
		}
	}
	return slices.DeleteFunc(updates, func(update workload.SetPlan) bool { return update == workload.SetPlan{Node: update.Node} })
}

// requiredChanges returns whether a node's StatefulSet needs the image, and whether it must be pinned: set to the
// OnDelete strategy, so that every recreated pod gets the template. writable is false if the StatefulSet is unknown or
// deleted, or if a Kubernetes operator would revert the image.
func (f *Facts) requiredChanges(deployment Deployment, node int) (needsImage, needsPin, writable bool) {
	state, halted := f.u.Each[node], deployment.Halted.Has(node)
	outdated := !deployment.Applied || deployment.Requested && halted ||
		Predates(f.n, state.Template, state.Image) != nil
	needsImage = deployment.Image != "" && state.Image != deployment.Image && outdated
	writable = (state.Image != "" || f.u.Set != nil && halted) &&
		(state.Controller == "" || !needsImage)
	// This node still needs the previous binary. Its template may get the image only if a partition keeps recreating
	// its pod from the previous revision.
	if deployment.Behind.Has(node) && !f.u.Shared(node) {
		return needsImage && state.Asked && state.Current != "" &&
			state.Override == "", false, writable
	}
	return needsImage, halted || state.Asked && NextPredates(f.n, state) != nil, writable
}

// chooseBase sets update.BaseRevision to an earlier revision if the pending template would otherwise reach pods,
// although it is untested and no user has requested it.
func (f *Facts) chooseBase(deployment Deployment, update *workload.SetPlan) {
	state, decision, pinned := f.u.Each[update.Node], f.setOf(update.Node), update.Strategy == workload.Pin
	switch {
	case update.Image != "":
		if !deployment.Applied || pinned || f.FailedBefore(update.Node) {
			update.Base = deployment.Bases[state.Template]
		}
	case slices.ContainsFunc(decision.nodes, deployment.Halted.Has):
		if deployment.Late && deployment.Image != "" &&
			!f.u.Shared(update.Node) && f.FailedBefore(update.Node) {
			update.Base, update.Image = decision.base, deployment.Image
		}
	case pinned && state.Next != state.Template && slices.ContainsFunc(decision.nodes, deployment.Following.Has):
		if !slices.ContainsFunc(decision.nodes, func(ordinal int) bool { return f.u.Each[ordinal].Revision == state.Template }) {
			update.Base = decision.base
		}
	}
}

// HaltHeights returns the halt heights of all pods and templates.
func (f *Facts) HaltHeights() []int64 {
	all := sets.New[int64]()
	for _, state := range f.u.Each {
		all.Insert(state.HaltHeight, workload.HaltHeight(workload.NodeContainer(state.Pod)))
	}
	return sets.List(all.Delete(0))
}

// RevertedChangeMessage returns the message that a node's pending template change is undone, because an earlier
// revision replaces the template. image is the image that is added to that revision, or empty.
func Reverted(states *workload.Units, node int, image string) string {
	when := "afterwards"
	if image != "" {
		when = "with image " + image
	}
	return fmt.Sprintf("the pending change of the pod template of %s (revision %s) is reverted, not deployed; apply it again %s",
		states.Order.Workload(node), states.Each[node].Template, when)
}
