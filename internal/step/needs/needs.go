// Package needs observes what a network's bonded validators need, for status.needs. The admission policy in manifests/cluster/guard.yaml denies
// the deletion of those objects.
//
// A node is needed if it runs a bonded validator, or is a follower that connects the validators. What cannot be read stays as it was recorded.
package needs

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// shortKinds has kubectl's short name for each kind of object.
var shortKinds = map[string]string{
	workload.KindClaim: "pvc", workload.KindSecret: "secret", workload.KindConfigMap: "cm", workload.KindService: "svc", workload.KindServiceAccount: "sa",
}

// concurrentReads is how many pod templates are read at once.
const concurrentReads = 16

// Followers returns the names of the needed followers. observed may be nil. Until the nodes' peers are known, every follower counts.
func Followers(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, observed *census.Census) []string {
	isRecorded := func(ordinal int) bool {
		return vnet.Status.Needs == nil || slices.Contains(vnet.Status.Needs.Followers, layout.Name(ordinal))
	}
	isNeeded := isRecorded
	if len(layout.Followers()) > 0 && observed != nil && observed.Mesh != nil {
		if plan.IsConnectedWithoutFollowers(observed) {
			return nil
		}
		// The present connections prove nothing about a follower that has just started, or about any follower while a validator is cut off.
		connecting := plan.ConnectingFollowers(observed)
		isCutOff := observed.IsHalted() || slices.ContainsFunc(observed.Validators, func(validator census.Validator) bool {
			return validator.SetEntry != nil && !observed.CountsAsLive(validator.Identity.Address)
		})
		isNeeded = func(ordinal int) bool {
			return connecting.Has(ordinal) || isRecorded(ordinal) && (isCutOff || len(observed.Mesh[ordinal].Peers) == 0)
		}
	}
	return layout.Names(slices.DeleteFunc(layout.Followers(), func(ordinal int) bool { return !isNeeded(ordinal) }))
}

// Observe returns the needs of the validators in the roster of checker.Network, and of the given followers. After an error, the result also has
// the objects that were recorded before. It also returns the objects that it has read, whose change may change the result.
func Observe(ctx context.Context, checker restartcheck.Checker, followers []string) (*v1alpha1.Needs, []workload.Reference, error) {
	vnet, states := checker.Network.DeepCopy(), checker.NodeStates
	recorded := cmp.Or(vnet.Status.Needs, &v1alpha1.Needs{})
	vnet.Status.Needs = &v1alpha1.Needs{Followers: followers}
	nodes := network.NeededNodes(vnet)
	if len(nodes) == 0 {
		followers = nil
	}
	readable := nodes.Without(states.UnreadableNodes())

	found := list{layout: states.Layout, seen: sets.New[string](), byNode: map[int][]string{}}
	for _, entry := range vnet.Status.Roster { // a jailed validator needs its keys for its return
		if ordinal := int(entry.Ordinal); nodes.Has(ordinal) || chain.Status(entry.State) == chain.Jailed {
			for _, name := range census.KeySecretNames(vnet, ordinal) {
				found.add(ordinal, workload.Reference{Kind: workload.KindSecret, Name: name})
			}
		}
	}
	byNode, err := readNodes(ctx, checker, readable)
	for _, ordinal := range readable {
		found.add(ordinal, byNode[ordinal].Objects...)
	}
	err = cmp.Or(err, addServices(ctx, checker, byNode, &found))
	for _, node := range recorded.Nodes {
		ordinal, isListed := states.Layout.Ordinal(node.Name)
		// Without its pod, a node's Services are unknown, and without its workload, all its objects.
		if isListed && nodes.Has(ordinal) && (err != nil || states.ByOrdinal[ordinal].Pod == nil) {
			found.addNames(ordinal, node.Objects...)
		}
	}

	needs := &v1alpha1.Needs{Nodes: found.nodes(), Followers: followers, OperatedWorkloads: operatedWorkloads(states, recorded)}
	var podsErr error
	needs.WorkloadsWithoutPods, podsErr = WorkloadsWithoutPods(ctx, checker.Clients, states, nodes, recorded)
	return needs, found.read, cmp.Or(err, podsErr)
}

// readNodes returns what each node's pod needs, now and if it is lost. The nodes of a StatefulSet share all but their claims, so only the first
// has the other objects. A Kubernetes operator manages the objects of its nodes itself.
func readNodes(ctx context.Context, checker restartcheck.Checker, nodes roster.Ordinals) (map[int]restartcheck.Needs, error) {
	type read struct {
		ordinal  int
		revision string
	}
	var reads []read
	byNode, seen := map[int]restartcheck.Needs{}, sets.New[string]()
	for _, ordinal := range nodes {
		state := checker.NodeStates.ByOrdinal[ordinal]
		if state.Controller != "" || checker.NodeStates.Layout.Workload(ordinal).Kind == roster.OperatorPod {
			continue
		}
		byNode[ordinal] = restartcheck.Needs{Objects: checker.ClaimsOf(ordinal), HasOtherPeers: true}
		for _, revision := range []string{state.PodRevision, state.NextPodRevision} {
			if key := state.Cluster + "/" + cmp.Or(revision, checker.NodeStates.Layout.Name(ordinal)); !seen.Has(key) && (revision != "" || state.TemplateRevision == "") {
				seen.Insert(key)
				reads = append(reads, read{ordinal, revision})
			}
		}
	}
	type result struct {
		restartcheck.Needs
		err error
	}
	var firstErr error
	for i, r := range concurrent.Map(reads, concurrentReads, func(r read) (res result) {
		res.Needs, res.err = checker.NeedsOf(ctx, r.ordinal, r.revision)
		return res
	}) {
		node := byNode[reads[i].ordinal]
		byNode[reads[i].ordinal] = restartcheck.Needs{
			Objects: append(node.Objects, r.Objects...), PeerServices: append(node.PeerServices, r.PeerServices...), HasOtherPeers: node.HasOtherPeers && r.HasOtherPeers,
		}
		firstErr = cmp.Or(firstErr, r.err)
	}
	return byNode, firstErr
}

// operatedWorkloads returns the workloads that a Kubernetes operator owns.
func operatedWorkloads(states *workload.NodeStates, recorded *v1alpha1.Needs) []string {
	operated := sets.New[string]()
	for ordinal, state := range states.ByOrdinal {
		name := states.Layout.Workload(ordinal).Path()
		if states.Layout.HasPodTemplate(ordinal) && (state.Controller != "" || state.ClusterErr != nil && slices.Contains(recorded.OperatedWorkloads, name)) {
			operated.Insert(name)
		}
	}
	return slices.Sorted(maps.Keys(operated))
}

// list collects the needed objects, each under the first node that needs it.
type list struct {
	layout roster.Layout
	seen   sets.Set[string] // by cluster and name
	byNode map[int][]string
	read   []workload.Reference
}

// add skips the objects without which a pod starts.
func (l *list) add(ordinal int, objects ...workload.Reference) {
	for _, object := range objects {
		if !object.Optional {
			l.addNames(ordinal, shortKinds[object.Kind]+"/"+object.Name)
		}
		if object.Kind == workload.KindConfigMap {
			l.read = append(l.read, object)
		}
	}
}

func (l *list) addNames(ordinal int, names ...string) {
	cluster := l.layout.Cluster(ordinal)
	for _, name := range names {
		if key := cluster + "/" + name; !l.seen.Has(key) {
			l.seen.Insert(key)
			l.byNode[ordinal] = append(l.byNode[ordinal], name)
		}
	}
}

func (l *list) nodes() (all []v1alpha1.NodeNeeds) {
	for _, ordinal := range slices.Sorted(maps.Keys(l.byNode)) {
		all = append(all, v1alpha1.NodeNeeds{Name: l.layout.Name(ordinal), Cluster: l.layout.Cluster(ordinal), Objects: slices.Sorted(slices.Values(l.byNode[ordinal]))})
	}
	return all
}
