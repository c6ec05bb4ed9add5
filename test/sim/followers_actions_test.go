//go:build sim

package sim

import (
	"encoding/json"
	"fmt"
	"maps"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/steps/run"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	editFollower    history.Kind = "edit the template of NAME"
	breakFollower   history.Kind = "give NAME a template that crashes"
	useOtherImage   history.Kind = "give NAME an image from another repository"
	useOtherTag     history.Kind = "give NAME another tag of the image"
	stopFollower    history.Kind = "scale the pod of NAME away"
	startFollower   history.Kind = "scale the StatefulSet of NAME to 1"
	dropFollower    history.Kind = "remove the first follower from the spec"
	doNothing       history.Kind = "do nothing"
	joinOtherChain  history.Kind = "NAME serves another chain"
	runStakedKey    history.Kind = "NAME reports the key of an external validator"
	unlistFollowers history.Kind = "remove the followers from the spec"
	listFollowers   history.Kind = "add the followers to the spec"
	stageImage      history.Kind = "put the new image into the templates; vote for upgrade v2; upgrade"
)

func (w *world) setTemplateOf(v *validator, t template) {
	w.edited()
	containers, err := json.Marshal(w.containers(w.setName(v.index), t))
	w.must(err)
	w.patch(cluster.StatefulSets, w.setName(v.index), cluster.Options{Manager: "kubectl-edit"}, `{"spec":{"template":{"spec":{"containers":%s}}}}`, containers)
}

func init() {
	maps.Copy(topicActions, map[history.Kind]func(*world, history.Action, *validator){
		editFollower: func(w *world, _ history.Action, v *validator) {
			w.setTemplateOf(v, template{image: w.currentImage(), edits: 8})
		},
		breakFollower: func(w *world, _ history.Action, v *validator) {
			w.setTemplateOf(v, template{image: w.currentImage(), behavior: crashes, edits: 7})
		},
		useOtherImage: func(w *world, _ history.Action, v *validator) {
			for _, f := range w.followers() {
				f.excluded = f.excluded || w.setName(f.index) == w.setName(v.index)
			}
			w.setTemplateOf(v, template{image: fmt.Sprint("other:v", w.currentVersion())})
		},
		useOtherTag: func(w *world, _ history.Action, v *validator) { w.setTemplateOf(v, template{image: oldImage + ".1"}) },
		stopFollower: func(w *world, _ history.Action, v *validator) {
			set, replica := w.followerPlace(v.index)
			w.stoppedByFault(v, 0, visibleInAPI)
			v.recordWhile(removedPod, (*validator).lacksPod)
			w.patch(cluster.StatefulSets, set, cluster.Options{Manager: "kubectl", Subresource: "scale"}, `{"spec":{"replicas":%d}}`, replica)
		},
		startFollower: func(w *world, _ history.Action, v *validator) {
			w.extendFaults(comeback)
			w.patch(cluster.StatefulSets, w.setName(v.index), cluster.Options{Manager: "kubectl", Subresource: "scale"}, `{"spec":{"replicas":1}}`)
		},
		dropFollower: func(w *world, _ history.Action, _ *validator) {
			rest, err := json.Marshal(w.network().Spec.Workload.Followers[1:])
			w.must(err)
			w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{"workload":{"followers":%s}}}`, rest)
		},
		doNothing:      func(*world, history.Action, *validator) {},
		joinOtherChain: func(_ *world, _ history.Action, v *validator) { v.excluded, v.otherChain = true, true },
		runStakedKey: func(_ *world, _ history.Action, v *validator) {
			v.excluded, v.container.node.Key, v.container.node.Mute = true, consensusKeys()[initialValidators-1].address, true
		},
		unlistFollowers: func(w *world, _ history.Action, _ *validator) {
			w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{"workload":{"followers":null},"chain":{"witnesses":null}}}`)
			for _, v := range w.followers() {
				v.excluded = true
			}
		},
		listFollowers: func(w *world, _ history.Action, _ *validator) {
			w.must(w.cluster.Apply(cluster.Networks, w.networkManifest(w.names), gitOps))
			for _, v := range w.followers() {
				v.excluded = false
			}
		},
		stageImage: func(w *world, _ history.Action, _ *validator) {
			a := history.Action{Kind: history.Upgrade}
			w.setTemplate(template{image: newImage})
			w.planUpgrade(a, 2)
			w.clock.After(2*w.blockTime(), func() {
				j := &job{work: runStep(run.Step), action: a, variables: map[string]any{"Image": ""}}
				j.common.Operation = operation.Upgrade
				w.startCommand(j)
			})
		},
	})
}
