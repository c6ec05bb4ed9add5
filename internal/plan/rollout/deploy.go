package rollout

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file chooses the pod templates for a chain upgrade, or for a recovery from a halt. A node is a chain node,
// identified by its ordinal. A template is pending if a user has edited it, but the pods do not run it yet.
//
// In an upgrade or a recovery all nodes restart together, so a pending template cannot be tested on one node first.
// The new image is therefore added to the base revision, which the nodes are known to work with. For example, the
// pods run revision A, and a user's new memory limit is pending as revision B. The nodes then get A with the new
// image, and the memory limit is left out.

// BaseForImage returns the base revision to which image is added for a node. It returns "" if the node gets its
// current pod template instead, which happens in these cases:
//   - image is empty, or the template already has the image. The user has then requested that template.
//   - The template is the base revision itself.
func (f *Planner) BaseForImage(node int, image string) string {
	state := f.states.ByOrdinal[node]
	// In a shared StatefulSet, a validator whose ordinal is beyond the replica count has no TemplateRevision. The
	// validators that have pods decide for the whole StatefulSet.
	if image == "" || state.TemplateRevision == "" || state.TemplateImage == image ||
		f.BaseRevision(node) == state.TemplateRevision || guardswitch.DisabledByTest("upgrade-failed-template") {
		return ""
	}
	return f.BaseRevision(node)
}

// IsTemplateUnusable reports whether a node's pod template cannot get a halted chain running again. That is the case if
// a validator has failed to sign with the template, or if the template is from before an upgrade.
func (f *Planner) IsTemplateUnusable(node int) bool {
	template := f.states.ByOrdinal[node].TemplateRevision
	return network.IsRevisionFailed(f.vnet, template) || UpgradeThatOutdates(f.vnet, template, "") != nil
}

// RunsProvenTemplate reports whether a node has already received its pod template in an unfinished rolling restart,
// and that template is proven: some validator has signed blocks with it. The result is false if the template and the
// base revision are on different sides of a chain upgrade, for example if only the template has the old binary.
func (f *Planner) RunsProvenTemplate(node int) bool {
	state := f.states.ByOrdinal[node]
	change := network.RolloutOf(f.vnet, state.TemplateRevision)
	isProven := change != nil && change.State == v1alpha1.RolloutProven && !network.IsRevisionFailed(f.vnet, state.TemplateRevision)
	return isProven && state.PodRevision == state.TemplateRevision && f.revisionCanStart(node) &&
		UpgradeThatOutdates(f.vnet, state.TemplateRevision, "") == UpgradeThatOutdates(f.vnet, f.BaseRevision(node), "")
}

// ImageDeployment describes the deployment of an image for an upgrade or a recovery.
type ImageDeployment struct {
	// Image is empty to deploy the templates as they are.
	Image string
	// Bases maps the revision of each pending template that is left out to the base revision that gets the image
	// instead.
	Bases map[string]string
	// Nodes are all nodes that need the image. The next three fields are subsets of Nodes.
	Nodes roster.Ordinals
	// HaltedNodes have halted, and restart now.
	HaltedNodes roster.Ordinals
	// NodesBelowHeight have not reached the upgrade's height, and so still need the previous binary.
	NodesBelowHeight roster.Ordinals
	// UpgradedNodes already run the new binary and follow the chain.
	UpgradedNodes roster.Ordinals
	// ChainResumed is true once the chain has produced blocks again. From then on, Image normally replaces only an image
	// from before the upgrade. It does not overwrite a newer image that a user has put into a pod template.
	ChainResumed bool
	// StartedByUser is true if a user has started this run. HaltedNodes then always get Image, even if ChainResumed is true.
	StartedByUser bool
	// FinishesEarlierUpgrade is true if an automatic run finishes an upgrade that was applied before the run began.
	FinishesEarlierUpgrade bool
	// HaltHeightsToRemove are the values of the halt-height setting that are removed from the pod templates.
	HaltHeightsToRemove []int64
}

// UpdatesToDeploy returns the updates that write deployment.Image into the pod templates, and keep the previous
// revision from running again.
func (f *Planner) UpdatesToDeploy(deployment ImageDeployment) (updates []workload.Update) {
	indexBySet := map[*statefulSetDecision]int{}
	for _, ordinal := range deployment.Nodes {
		needsImage, needsPin, writable := f.requiredChanges(deployment, ordinal)
		if !writable {
			continue
		}
		decision := f.decisionFor(ordinal)
		if _, known := indexBySet[decision]; !known {
			indexBySet[decision], updates = len(updates), append(updates, workload.Update{Ordinal: ordinal})
		}
		if needsImage {
			updates[indexBySet[decision]].Image = deployment.Image
		}
		if needsPin {
			updates[indexBySet[decision]].Strategy = workload.PinTemplate
		}
	}
	for i := range updates {
		update, state := &updates[i], f.states.ByOrdinal[updates[i].Ordinal]
		f.chooseBase(deployment, update)
		// The halt-height setting stops the previous binary at the upgrade's height. Suppose that the template lost the
		// setting, but kept the previous image. A recreated pod would then run past that height with the previous binary.
		// So the setting is removed only from a template that has or gets the new image.
		getsNewBinary := update.Image != "" || deployment.Image == "" || state.TemplateImage == deployment.Image
		removesHaltHeight := slices.Contains(deployment.HaltHeightsToRemove, state.HaltHeight) ||
			update.BaseRevision != "" && len(deployment.HaltHeightsToRemove) > 0
		if getsNewBinary && removesHaltHeight {
			update.HaltHeight = new(int64(0))
		}
	}
	return slices.DeleteFunc(updates, func(update workload.Update) bool { return update == workload.Update{Ordinal: update.Ordinal} })
}

// requiredChanges returns what a node's StatefulSet needs:
//   - needsImage: its pod template must get deployment.Image.
//   - needsPin: it must be pinned, that is, set to the OnDelete strategy, so that every recreated pod gets the
//     template.
//   - writable: false if it must be skipped, because it is unknown or deleted, or because a Kubernetes operator
//     manages it and would revert the image.
func (f *Planner) requiredChanges(deployment ImageDeployment, node int) (needsImage, needsPin, writable bool) {
	state, halted := f.states.ByOrdinal[node], deployment.HaltedNodes.Has(node)
	mayReplaceImage := !deployment.ChainResumed || deployment.StartedByUser && halted ||
		UpgradeThatOutdates(f.vnet, state.TemplateRevision, state.TemplateImage) != nil
	needsImage = deployment.Image != "" && state.TemplateImage != deployment.Image && mayReplaceImage
	writable = (state.TemplateImage != "" || f.states.SharedStatefulSet != nil && halted) &&
		(state.Controller == "" || !needsImage)
	// A node below the upgrade's height still needs the previous binary. Its template may get the image only if a
	// partition keeps recreating its pod from the previous revision.
	if deployment.NodesBelowHeight.Has(node) && !f.states.SharesStatefulSet(node) {
		keepsPreviousRevision := state.ExpectsPod && state.CurrentRevision != "" && state.OnDeleteReason == ""
		return needsImage && keepsPreviousRevision, false, writable
	}
	return needsImage, halted || state.ExpectsPod && UpgradeThatOutdatesNextPod(f.vnet, state) != nil, writable
}

// chooseBase keeps an untested pending template, which no user has asked to deploy, from reaching the pods. If the
// update would let that happen, chooseBase sets update.BaseRevision, so that the update replaces the template with
// that earlier revision.
func (f *Planner) chooseBase(deployment ImageDeployment, update *workload.Update) {
	state, decision, setsOnDelete := f.states.ByOrdinal[update.Ordinal], f.decisionFor(update.Ordinal), update.Strategy == workload.PinTemplate
	switch {
	// The update writes the image into the template.
	case update.Image != "":
		if !deployment.ChainResumed || setsOnDelete || f.HasFailedTemplate(update.Ordinal) {
			update.BaseRevision = deployment.Bases[state.TemplateRevision]
		}
	// The update writes no image, but nodes of the StatefulSet restart now.
	case slices.ContainsFunc(decision.nodes, deployment.HaltedNodes.Has):
		if deployment.FinishesEarlierUpgrade && deployment.Image != "" &&
			!f.states.SharesStatefulSet(update.Ordinal) && f.HasFailedTemplate(update.Ordinal) {
			update.BaseRevision, update.Image = decision.base, deployment.Image
		}
	// The update sets OnDelete for nodes that are already upgraded, so a lost pod would get the pending template.
	case setsOnDelete && state.NextPodRevision != state.TemplateRevision && slices.ContainsFunc(decision.nodes, deployment.UpgradedNodes.Has):
		if !slices.ContainsFunc(decision.nodes, func(ordinal int) bool { return f.states.ByOrdinal[ordinal].PodRevision == state.TemplateRevision }) {
			update.BaseRevision = decision.base
		}
	}
}

// HaltHeights returns the halt heights of all pods and templates.
func (f *Planner) HaltHeights() []int64 {
	all := sets.New[int64]()
	for _, state := range f.states.ByOrdinal {
		all.Insert(state.HaltHeight, workload.HaltHeight(workload.NodeContainer(state.Pod)))
	}
	return sets.List(all.Delete(0))
}

// RevertedChangeMessage returns the message that a node's pending template change is undone, because an earlier
// revision replaces the template. image is the image that is added to that revision, or empty.
func RevertedChangeMessage(states *workload.NodeStates, node int, image string) string {
	when := "afterwards"
	if image != "" {
		when = "with image " + image
	}
	return fmt.Sprintf("the pending change of the pod template of %s (revision %s) is reverted, not deployed; apply it again %s",
		states.Layout.Workload(node), states.ByOrdinal[node].TemplateRevision, when)
}
