package sim

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file puts the validators behind two sentries, and adds an RPC node. Each follower is a
// validator of the model whose operator never stakes.

// follower is how a follower departs from the usual one.
type follower struct {
	// excluded is true if Rollcall owes it nothing: the spec does not list it, or must not.
	excluded   bool
	otherChain bool
}

func (w *world) isFollower(i int) bool { return w.Followers != "" && i >= history.SentryA }

func (w *world) followers() []*validator {
	if w.Followers == "" {
		return nil
	}
	return w.validators[history.SentryA:]
}

// followerPlace returns the StatefulSet and the ordinal of a follower's pod.
func (w *world) followerPlace(i int) (set string, replica int) {
	switch {
	case i == history.RPCNode:
		return "rpc", 0
	case w.Followers == history.FollowersApart:
		return fmt.Sprint("sentry", i-history.SentryA), 0
	}
	return "sentry", i - history.SentryA
}

// followerKey returns the key that a follower's binary has generated on its volume.
func followerKey(i int) consensusKey { return consensusKeys()[2*history.MaxValidators+i] }

func (w *world) addFollowers() {
	if w.Followers == "" {
		return
	}
	for _, name := range []string{"sentry-a", "sentry-b", "rpc"} {
		i := len(w.validators)
		w.validators = append(w.validators, &validator{
			index: i, name: name, cluster: w.cluster, specified: w.cluster, pod: roster.PodName(w.followerPlace(i)), operator: chainmodel.Operator(operatorKey(i)),
			disk: chainmodel.Disk{Stored: initialHeight, Executed: initialHeight},
		})
	}
}

// describeFollowers adds the followers to the manifest of the ValidatorNetwork, also as witnesses.
func (w *world) describeFollowers(n *unstructured.Unstructured) {
	var entries []any
	witnesses, _, err := unstructured.NestedSlice(n.Object, "spec", "chain", "witnesses")
	w.must(err)
	for _, v := range w.followers() {
		set, replica := w.followerPlace(v.index)
		entries = append(entries, map[string]any{"name": v.name, "statefulSet": set, "replica": int64(replica), "rpc": "http://" + v.pod})
		witnesses = append(witnesses, "http://"+v.pod)
	}
	if len(entries) > 0 {
		w.must(unstructured.SetNestedSlice(n.Object, entries, "spec", "workload", "followers"))
		w.must(unstructured.SetNestedSlice(n.Object, witnesses, "spec", "chain", "witnesses"))
	}
}

// linkedBySentries reports whether two nodes are peers. External validators have no host.
func (w *world) linkedBySentries(a, b *chainmodel.Node) bool {
	sentry := func(n *chainmodel.Node) bool {
		return n.Host == w.validators[history.SentryA].pod || n.Host == w.validators[history.SentryB].pod
	}
	return sentry(a) || sentry(b) || a.Host == "" && b.Host == ""
}

// follows reports whether a node has executed the last block.
func (w *world) follows(v *validator) bool {
	return v.container.running() && v.container.node.Synced && v.disk.Executed == w.chain.Height()
}

// creditFollowers ends the outages of the followers that have a new block.
func (w *world) creditFollowers() {
	for _, v := range w.followers() {
		if w.follows(v) {
			v.container.signed = true
			w.endDowntime(v)
		}
	}
}

func (w *world) followerTransition(v *validator) *v1alpha1.Transition {
	for _, f := range w.network().Status.Followers {
		if f.Name == v.name {
			return f.Transition
		}
	}
	return nil
}

// spared reports whether an operation on all nodes may leave out a follower.
func (w *world) spared(v *validator) bool {
	hit := slices.ContainsFunc(w.followers(), func(f *validator) bool {
		return !f.lastFault.IsZero() && (f == v || f.index != history.RPCNode) // the other sentry has then become the last
	})
	return w.isFollower(v.index) && (v.excluded || w.excused(hit, "result: a follower is left out after a fault of its own or of a sentry"))
}

// checkFollowers checks a command that has exited 0 (I5).
func (w *world) checkFollowers(j *job, began time.Time) {
	for _, v := range w.followers() {
		switch restarted := slices.Contains(j.restarted, v); {
		case restarted && !v.container.signed && !w.faultSince(v, began):
			w.violate(Proven, "%s exits 0, but %s has executed no new block since its restart", j.name, v.name)
		case (j.common.Operation == operation.Upgrade || j.common.Operation == operation.Recover) && !w.follows(v) && !w.spared(v):
			w.violate(Proven, "%s exits 0, but has left %s behind", j.name, v.name)
		}
	}
}

// checkFollowersSettled checks that a follower's pending transition is reported (I6).
func (w *world) checkFollowersSettled() {
	for _, v := range w.followers() {
		if t := w.followerTransition(v); t != nil && (t.Stalled == "" || !w.condition(v1alpha1.ConditionDrifted)) {
			w.violate(Finished, "%s has a pending %s transition that no condition reports", v.name, t.Kind)
		}
	}
}
