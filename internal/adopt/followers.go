package adopt

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// This file adopts followers: nodes without a stake, such as sentries and RPC nodes, that Rollcall restarts and
// upgrades but never stakes. A follower is also listed as a witness: a node whose RPC Rollcall queries to find out whether the chain
// produces blocks.

// The CRD's limits of spec.workload.followers and spec.chain.witnesses.
const maxFollowers, maxWitnesses = 256, 8

// assignFollowers gives the role Follower to the nodes that are neither validators nor spares (unstaked nodes that a later scale-up can
// stake). A node that cannot be a follower causes a warning, or an error if the user has named it with --follower.
func (a *adoption) assignFollowers(context.Context) error {
	named := map[*node]bool{}
	for _, name := range a.Followers {
		chainNode := a.nodeNamed(name)
		if chainNode == nil {
			return a.unknownNodeError("--follower", name)
		}
		named[chainNode] = true
		isValidatorOrSpare := chainNode.role != Ignored && chainNode.role != Follower
		if isValidatorOrSpare || a.inSharedSet(chainNode) {
			return fault.New(fault.Config, "%s is a validator or a candidate, so it cannot be a follower", chainNode.name).
				WithAdvice("omit --follower %s", name)
		}
	}
	for _, chainNode := range a.nodesWithRole(Ignored) {
		if a.inSharedSet(chainNode) || a.NoFollowers && !named[chainNode] {
			continue
		}
		switch reason, fix := a.reasonNotFollower(chainNode, named[chainNode]); {
		case reason == "":
			chainNode.role = Follower
		case named[chainNode]:
			return fault.New(fault.Config, "%s cannot be a follower", chainNode.name).Because("%s", reason).WithAdvice("%s", fix)
		default:
			a.warn(fmt.Sprintf("%s is left out, so an upgrade leaves it behind: %s", chainNode.name, reason), fix)
		}
	}
	return nil
}

func (a *adoption) inSharedSet(chainNode *node) bool {
	return a.sharedSet != nil && chainNode.statefulSet == a.sharedSet
}

// reasonNotFollower returns why a node without a stake cannot become a follower, and advice on how to fix that. The reason is empty if the
// node can become a follower. named is true if the user has named the node with --follower.
func (a *adoption) reasonNotFollower(chainNode *node, named bool) (reason string, fix remedy.Advice) {
	upgradeManually, includeAdvice := remedy.Text("upgrade it with its own tool"), remedy.Text("to include it, add --follower "+chainNode.name)
	switch owner := metav1.GetControllerOf(chainNode.pod); {
	case chainNode.status.VotingPower > 0:
		return "its key still has voting power", remedy.New("%s when it has left the consensus set", remedy.RunCommandAgain)
	case len(chainNode.extraNodes) > 0:
		return "it shares a remote signer with other nodes", remedy.Text("to make it a candidate, add --spare " + chainNode.name)
	case owner != nil && owner.Kind == "Job":
		return "a Job runs it", upgradeManually
	case a.isNameTaken(chainNode):
		return "another node has its name, or a workload of the same name",
			remedy.Text("unless it is the destination of a move, install it under a name that is unique across the clusters")
	case len(a.network.Spec.Workload.Followers)+len(a.newFollowers()) >= maxFollowers:
		return fmt.Sprintf("a network has at most %d followers", maxFollowers), upgradeManually
	case named: // --follower overrides the two checks below
	case chainNode.stakingRecord.Operator != "":
		return fmt.Sprintf("its key belongs to validator %s, which is %s", chainNode.stakingRecord.Operator, chainNode.stakingRecord.Status), includeAdvice
	case a.imageDiffers(chainNode, workload.Repository):
		return "it runs " + chainNode.image() + ", which is not from the repository of a validator's image", includeAdvice
	}
	scratch := *a // a copy, because withLocation may add a Service to the proposal
	if _, err := scratch.withLocation(chainNode, v1alpha1.NodeSpec{}); err != nil {
		described := fault.Describe(err)
		return described.Summary, described.Advice()
	}
	return "", remedy.None
}

// isNameTaken reports whether another node has this node's name, or has a workload of the same name in another cluster. The check
// includes the nodes that the existing network lists but that are not running. A name contains "@" if checkNamesAcrossClusters has
// already found a conflict.
func (a *adoption) isNameTaken(chainNode *node) bool {
	if a.existing != nil {
		layout := a.layoutOf(a.existing)
		_, taken := layout.Ordinal(chainNode.name)
		sameWorkloadElsewhere := func(o int) bool {
			return layout.Workload(o).Path() == chainNode.workload() && !chainNode.inCluster(layout.Cluster(o))
		}
		if taken || slices.ContainsFunc(layout.NamedNodes(), sameWorkloadElsewhere) {
			return true
		}
	}
	return strings.Contains(chainNode.name, "@") || slices.ContainsFunc(slices.Concat(a.nodes, a.validatorNodes()), func(other *node) bool {
		return other != chainNode && (other.name == chainNode.name || chainNode.sharesWorkloadName(other))
	})
}

// imageDiffers reports whether a node's image differs from the image of every validator. imagePart extracts what is compared, such as the
// repository.
func (a *adoption) imageDiffers(chainNode *node, imagePart func(image string) string) bool {
	validators := a.validatorNodes()
	return len(validators) > 0 && !slices.ContainsFunc(validators, func(other *node) bool { return imagePart(other.image()) == imagePart(chainNode.image()) })
}

func (a *adoption) newFollowers() []*node {
	return slices.DeleteFunc(a.nodesWithRole(Follower), func(chainNode *node) bool { return chainNode.listedAsFollower })
}

// removePromotedFollowers removes from the spec the followers that become a validator, a spare (a node that a later scale-up may stake), or an
// additional node behind a validator's remote signer.
func (a *adoption) removePromotedFollowers(context.Context) error {
	spec := &a.network.Spec
	for _, chainNode := range a.validatorNodes() {
		if !chainNode.listedAsFollower {
			continue
		}
		i := slices.IndexFunc(spec.Workload.Followers, func(f v1alpha1.FollowerSpec) bool { return f.Name == chainNode.name })
		witness := a.witnessURL(chainNode)
		spec.Chain.Witnesses = slices.DeleteFunc(spec.Chain.Witnesses, func(w string) bool { return w == witness })
		spec.Workload.Followers = slices.Delete(spec.Workload.Followers, i, i+1)
		reason := "its key has a stake"
		if chainNode.role == Spare {
			reason = "it becomes a spare"
		}
		a.edits = append(a.edits, fmt.Sprintf("remove %s from the followers, because %s", chainNode.name, reason))
	}
	return nil
}

// writeFollowers adds the new followers to the spec. Only new followers become witnesses, so a witness that a user has removed stays removed.
func (a *adoption) writeFollowers(context.Context) error {
	spec, added := &a.network.Spec, a.newFollowers()
	var witnesses []string
	for _, chainNode := range added {
		entry, err := a.withLocation(chainNode, v1alpha1.NodeSpec{Name: chainNode.name})
		if err != nil {
			return err
		}
		spec.Workload.Followers = append(spec.Workload.Followers, followerOf(entry))
		if url := a.witnessURL(chainNode); len(spec.Chain.Witnesses) < maxWitnesses && !slices.Contains(spec.Chain.Witnesses, url) {
			spec.Chain.Witnesses = append(spec.Chain.Witnesses, url)
			witnesses = append(witnesses, chainNode.name)
		}
	}
	if len(added) > 0 {
		a.edits = append(a.edits, "list as followers, which are never staked: "+strings.Join(namesOf(added), ", "))
	}
	if len(witnesses) > 0 {
		a.edits = append(a.edits, "list as witnesses: "+strings.Join(witnesses, ", "))
	}
	return nil
}

func followerOf(e v1alpha1.NodeSpec) v1alpha1.FollowerSpec {
	return v1alpha1.FollowerSpec{
		Name: e.Name, Cluster: e.Cluster, StatefulSet: e.StatefulSet, Replica: e.Replica,
		Deployment: e.Deployment, Pod: e.Pod, Selector: e.Selector, RPC: e.RPC, PodPort: e.PodPort,
	}
}

// witnessURL returns a follower's RPC URL with all placeholders expanded, because spec.chain.witnesses does not
// support them.
func (a *adoption) witnessURL(chainNode *node) string {
	layout := a.layout()
	ordinal, _ := layout.Ordinal(chainNode.name)
	return layout.ExpandPlaceholders(layout.NodeSpec(ordinal).RPC, ordinal)
}

// checkFollowers reports the followers that are gone, or that run another chain or another image.
func (a *adoption) checkFollowers() {
	layout := a.workloads.Layout
	removeAdvice := remedy.New("restore it, or remove it from spec.workload.followers and spec.chain.witnesses: %s", edit.Network(a.network))
	for _, o := range layout.Followers() {
		if chainNode := nodeAt(layout, o, a.otherChains); chainNode != nil {
			a.warn(fmt.Sprintf("%s now runs chain %+q", layout.DisplayName(o), chainNode.status.ChainID), removeAdvice)
		} else if a.workloads.ByOrdinal[o].Pod == nil {
			a.warn(layout.DisplayName(o)+" has no pod", removeAdvice)
		}
	}
	wholeImage := func(image string) string { return image }
	for _, chainNode := range a.nodesWithRole(Follower) {
		ordinal, _ := layout.Ordinal(chainNode.name)
		if layout.HasPodTemplate(ordinal) && !a.imageDiffers(chainNode, workload.Repository) && a.imageDiffers(chainNode, wholeImage) {
			a.warn(fmt.Sprintf("follower %s runs %s, unlike the validators, and an upgrade gives it their new image", chainNode.name, chainNode.image()),
				remedy.Text("if it needs a build of its own, exclude it with --selector, or remove it from spec.workload.followers"))
		}
	}
}
