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
// upgrades but never stakes. A follower also serves as a witness, whose RPC shows whether the chain produces blocks.

// The CRD's limits of spec.workload.followers and spec.chain.witnesses.
const maxFollowers, maxWitnesses = 256, 8

// assignFollowers makes the remaining nodes followers. A node that cannot be a follower causes a warning, or an
// error if the user has named it with --follower.
func (a *adoption) assignFollowers(context.Context) error {
	named := map[*node]bool{}
	for _, name := range a.Followers {
		v := a.find(name)
		if v == nil {
			return a.unknownNodeError("--follower", name)
		}
		named[v] = true
		isValidatorOrSpare := v.role != Ignored && v.role != Follower
		if isValidatorOrSpare || a.inSharedSet(v) {
			return fault.New(fault.Config, "%s is a validator or a candidate, so it cannot be a follower", v.name).
				Hint("omit --follower %s", name)
		}
	}
	onlyNamed := a.NoFollowers || a.outdatedReason != ""
	for _, v := range a.nodesWith(Ignored) {
		if a.inSharedSet(v) || onlyNamed && !named[v] {
			continue
		}
		switch why, fix := a.whyNotFollower(v, named[v]); {
		case why == "":
			v.role = Follower
		case named[v]:
			return fault.New(fault.Config, "%s cannot be a follower", v.name).Because("%s", why).Hint("%s", fix)
		default:
			a.warn(fmt.Sprintf("%s is left out, so an upgrade leaves it behind: %s", v.name, why), fix)
		}
	}
	return nil
}

func (a *adoption) inSharedSet(v *node) bool { return a.shared != nil && v.set == a.shared }

// whyNotFollower returns why a node without a stake cannot become a follower, and how to fix that. why is empty if
// the node can. named is true if the user has named the node with --follower.
func (a *adoption) whyNotFollower(v *node, named bool) (why string, fix remedy.Advice) {
	manually, include := remedy.Text("upgrade it with its own tool"), remedy.Text("to include it, add --follower "+v.name)
	switch owner := metav1.GetControllerOf(v.pod); {
	case a.outdatedReason != "":
		return a.outdatedReason, upgradeRollcall()
	case v.status.VotingPower > 0:
		return "its key still has voting power", remedy.New("%s when it has left the consensus set", remedy.CommandAgain)
	case len(v.extraNodes) > 0:
		return "it shares a remote signer with other nodes", remedy.Text("to make it a candidate, add --spare " + v.name)
	case owner != nil && owner.Kind == "Job":
		return "a Job runs it", manually
	case a.nameTaken(v):
		return "another node has its name, or a workload of the same name",
			remedy.Text("unless it is the destination of a move, install it under a name that is unique across the clusters")
	case len(a.network.Spec.Workload.Followers)+len(a.newFollowers()) >= maxFollowers:
		return fmt.Sprintf("a network has at most %d followers", maxFollowers), manually
	case named: // --follower overrides the two checks below
	case v.record.Operator != "":
		return fmt.Sprintf("its key belongs to validator %s, which is %s", v.record.Operator, v.record.Status), include
	case a.imageDiffers(v, workload.Repository):
		return "it runs " + v.image() + ", which is not from the repository of a validator's image", include
	}
	scratch := *a // a copy, because locate may add a Service to the proposal
	if _, err := scratch.locate(v, v1alpha1.NodeSpec{}); err != nil {
		r := fault.Describe(err)
		return r.Summary, r.Advice()
	}
	return "", remedy.None
}

// nameTaken reports whether a node could be confused with another node, which need not be running.
func (a *adoption) nameTaken(v *node) bool {
	if a.existing != nil {
		order := a.orderOf(a.existing)
		_, taken := order.Ordinal(v.name)
		elsewhere := func(o int) bool { return order.Workload(o).Path() == v.workload() && !v.inCluster(order.Cluster(o)) }
		if taken || slices.ContainsFunc(order.Separate(), elsewhere) {
			return true
		}
	}
	return strings.Contains(v.name, "@") || slices.ContainsFunc(slices.Concat(a.nodes, a.validatorNodes()), func(w *node) bool {
		return w != v && (w.name == v.name || v.sharesWorkloadName(w))
	})
}

// imageDiffers reports whether a node's image differs from the image of every validator. part selects what is
// compared, such as the repository.
func (a *adoption) imageDiffers(v *node, part func(image string) string) bool {
	validators := a.validatorNodes()
	return len(validators) > 0 && !slices.ContainsFunc(validators, func(w *node) bool { return part(w.image()) == part(v.image()) })
}

func (a *adoption) newFollowers() []*node {
	return slices.DeleteFunc(a.nodesWith(Follower), func(v *node) bool { return v.listedAsFollower })
}

// releaseFollowers removes the entries of followers that become a validator, a spare, or an additional node behind
// a validator's remote signer.
func (a *adoption) releaseFollowers(context.Context) error {
	spec := &a.network.Spec
	for _, v := range a.validatorNodes() {
		if !v.listedAsFollower {
			continue
		}
		i := slices.IndexFunc(spec.Workload.Followers, func(f v1alpha1.FollowerSpec) bool { return f.Name == v.name })
		witness := a.witnessURL(v)
		spec.Chain.Witnesses = slices.DeleteFunc(spec.Chain.Witnesses, func(w string) bool { return w == witness })
		spec.Workload.Followers = slices.Delete(spec.Workload.Followers, i, i+1)
		why := "its key has a stake"
		if v.role == Spare {
			why = "it becomes a spare"
		}
		a.edits = append(a.edits, fmt.Sprintf("remove %s from the followers, because %s", v.name, why))
	}
	return nil
}

// describeFollowers adds the entries of the new followers. Only new followers become witnesses, so a witness that a
// user has removed stays removed.
func (a *adoption) describeFollowers(context.Context) error {
	spec, added := &a.network.Spec, a.newFollowers()
	var witnesses []string
	for _, v := range added {
		entry, err := a.locate(v, v1alpha1.NodeSpec{Name: v.name})
		if err != nil {
			return err
		}
		spec.Workload.Followers = append(spec.Workload.Followers, followerOf(entry))
		if url := a.witnessURL(v); len(spec.Chain.Witnesses) < maxWitnesses && !slices.Contains(spec.Chain.Witnesses, url) {
			spec.Chain.Witnesses = append(spec.Chain.Witnesses, url)
			witnesses = append(witnesses, v.name)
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
func (a *adoption) witnessURL(v *node) string {
	order := a.order()
	ordinal, _ := order.Ordinal(v.name)
	return order.Expand(order.Node(ordinal).RPC, ordinal)
}

// checkFollowers reports the followers that are gone, or that run another chain or another image.
func (a *adoption) checkFollowers() {
	order := a.units.Order
	remove := remedy.New("restore it, or remove it from spec.workload.followers and spec.chain.witnesses: %s", edit.Network(a.network))
	for _, o := range order.Followers() {
		if v := nodeAt(order, o, a.otherChains); v != nil {
			a.warn(fmt.Sprintf("%s now runs chain %+q", order.Title(o), v.status.ChainID), remove)
		} else if a.units.Each[o].Pod == nil {
			a.warn(order.Title(o)+" has no pod", remove)
		}
	}
	whole := func(image string) string { return image }
	for _, v := range a.nodesWith(Follower) {
		ordinal, _ := order.Ordinal(v.name)
		if order.Editable(ordinal) && !a.imageDiffers(v, workload.Repository) && a.imageDiffers(v, whole) {
			a.warn(fmt.Sprintf("follower %s runs %s, unlike the validators, and an upgrade gives it their new image", v.name, v.image()),
				remedy.Text("if it needs a build of its own, exclude it with --selector, or remove it from spec.workload.followers"))
		}
	}
}
