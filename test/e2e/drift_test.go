//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// driftKind is a row of the table: what a hand does, and what must come of it.
type driftKind struct {
	name string
	from int // validators that the network has before
	// break makes the drift. It returns how to undo what a repair doesn't, or nil.
	cause func(t *testing.T, d *demo) (mend func())
	// kind that must be detected; empty when it is gone before it can be drift.
	kind string
	// to is how many validators sign when it has converged.
	to int
	// reported: the condition Drifted must say the kind, until it is mended.
	reported bool
}

// repairDrift causes every kind of drift while the watcher and the CronJob run.
func repairDrift(t *testing.T, d *demo) {
	d.at(t, 4)
	d.watched(t)
	// A pod that was stuck for long has its validator jailed, too.
	d.patch(t, "vnet/"+networkName, m{"spec": m{"safety": m{"unjail": true}}})
	t.Cleanup(func() { d.patch(t, "vnet/"+networkName, m{"spec": m{"safety": m{"unjail": false}}}) })
	from := d.chain().heightNow(t)

	kinds := newTable(t, "DRIFT", "DETECTED", "DONE", "TXS", "CONVERGED OR REPORTED AFTER")
	for _, k := range driftKinds() {
		d.scene(t, k.name, func(t *testing.T) string { return d.drift(t, k, kinds) })
	}
	d.scene(t, "the watcher is as fast as a hand", d.raceAHand)
	d.scene(t, "reconcile by hand beside the watcher: as wanted, nothing written", func(t *testing.T) string {
		d.settled(t)
		before := d.resource(t).ResourceVersion
		o := d.createJob(t, "reconcile").wait(t)
		require.Equal(t, "Complete", o.phase, o.message)
		r := o.step(t, "reconcile")
		require.Contains(t, r.Message, "no drift")
		require.Equal(t, before, d.resource(t).ResourceVersion)
		return r.Message
	})
	d.scene(t, "no key signed twice, and the chain produces blocks", func(t *testing.T) string {
		d.settledChain(t, int(d.resource(t).Spec.Validators))
		return d.auditedSince(t, from)
	})
}

// drift makes one kind of drift and waits until the network has converged.
func (d *demo) drift(t *testing.T, k driftKind, kinds *table) string {
	d.at(t, k.from)
	d.settled(t)
	height := d.chain().heightNow(t)
	before := d.resource(t)
	seen := d.watchDrift(t)
	start := time.Now()
	mend := k.cause(t, d)
	if k.reported {
		eventually(t, convergeLimit, "the report of "+k.kind, func(context.Context) (bool, string) {
			return seen.has(k.kind), "seen so far: " + seen.String()
		})
	}
	reported := time.Since(start)
	if mend != nil {
		mend()
	}
	var took time.Duration
	eventually(t, convergeLimit, "convergence", func(ctx context.Context) (bool, string) {
		if k.kind != "" && !seen.has(k.kind) { // first: what is as wanted now may not have drifted yet
			return false, "seen so far: " + seen.String()
		}
		missing := d.notConverged(ctx, t, k.to)
		took = time.Since(start)
		return missing == "", missing
	})
	signing := d.requireSigning(t, k.to)
	if k.reported {
		took = reported
	}
	done := "left alone"
	after := d.resource(t)
	if op := after.Status.LastOperation; op != nil && (before.Status.LastOperation == nil || op.Token != before.Status.LastOperation.Token) {
		done = fmt.Sprintf("%s to %d by %s", op.Type, op.Validators, op.User)
	}
	txs := d.chain().txs(t, height)
	kinds.add(took, k.name, seen.String(), done, fmt.Sprint(txs))
	return fmt.Sprintf("%s; %s; %d transactions; %s", seen, done, txs, signing)
}

// driftSeen collects the kinds that the condition Drifted has told.
type driftSeen struct {
	mu    sync.Mutex
	kinds []string
}

// watchDrift follows the condition Drifted until the test ends.
func (d *demo) watchDrift(t *testing.T) *driftSeen {
	t.Helper()
	s := &driftSeen{}
	start := metav1.NewTime(time.Now().Truncate(time.Second))
	ctx, cancel := context.WithCancel(t.Context())
	w, err := d.dynamic.Resource(v1alpha1.NetworkResource).Namespace(namespace).Watch(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + networkName})
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for e := range w.ResultChan() {
			u, ok := e.Object.(*unstructured.Unstructured)
			if !ok {
				continue
			}
			conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
			for _, c := range conditions {
				c, _ := c.(map[string]any)
				at, _ := time.Parse(time.RFC3339, fmt.Sprint(c["lastTransitionTime"]))
				if c["type"] == v1alpha1.ConditionDrifted && c["status"] == "True" && !at.Before(start.Time) {
					s.note(fmt.Sprint(c["message"]))
				}
			}
		}
	}()
	t.Cleanup(func() { cancel(); w.Stop(); <-done })
	return s
}

// note takes the kinds out of a message: "KIND: subject found; KIND: ...".
func (s *driftSeen) note(message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for part := range strings.SplitSeq(message, "; ") {
		if kind, _, ok := strings.Cut(part, ": "); ok && !strings.Contains(kind, " ") && !slices.Contains(s.kinds, kind) {
			s.kinds = append(s.kinds, kind)
		}
	}
}

func (s *driftSeen) has(kind string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.kinds, kind)
}

func (s *driftSeen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.kinds) == 0 {
		return "-"
	}
	return strings.Join(s.kinds, ", ")
}

func driftKinds() []driftKind {
	by := func(n int) func(*testing.T, *demo) func() {
		return func(t *testing.T, d *demo) func() { d.scaleSet(t, n); return nil }
	}
	return []driftKind{
		{name: "hand scales up", from: 4, to: 5, kind: "ReplicasChanged", cause: by(5)},
		{name: "hand scales down", from: 5, to: 4, kind: "ReplicasChanged", cause: by(4)},
		{name: "hand scales below the minimum", from: 4, to: 4, kind: "OutOfBounds", cause: by(3)},
		{name: "ValidatorNetwork scaled", from: 4, to: 6, kind: "WishChanged", cause: func(t *testing.T, d *demo) func() {
			d.kubectl(t, "scale", "vnet/"+networkName, "--replicas=6")
			return nil
		}},
		{name: "replicas edited during a run", from: 6, to: 5, kind: "ReplicasChanged", cause: func(t *testing.T, d *demo) func() {
			w := d.submit(t, "scale-up", 7, "network="+networkName, "lockWait=0s")
			eventually(t, runLimit, "pod 6", func(ctx context.Context) (bool, string) {
				return *d.set(t).Spec.Replicas == 7, "not scaled yet"
			})
			d.scaleSet(t, 5)
			return func() { w.wait(t) } // it fails or is taken by surprise; either is right
		}},
		{name: "pod deleted", from: 5, to: 5, cause: func(t *testing.T, d *demo) func() {
			d.kubectl(t, "delete", "pod", statefulSet+"-4", "--wait=true")
			return nil
		}},
		{name: "pod stuck Pending", from: 5, to: 5, kind: "PodStuck", reported: true, cause: func(t *testing.T, d *demo) func() {
			return d.stuck(t, m{"nodeSelector": m{"nowhere": "yes"}}, m{"nodeSelector": nil})
		}},
		{name: "unstaked but running", from: 5, to: 5, kind: "NotStaked", cause: func(t *testing.T, d *demo) func() {
			d.tx(t, 4, "unstake")
			return nil
		}},
		{name: "staked but gone", from: 4, to: 4, kind: "StakedButGone", cause: func(t *testing.T, d *demo) func() {
			d.tx(t, 4, "stake")
			return nil
		}},
		{name: "state deleted", from: 4, to: 4, kind: "StateLost", cause: func(t *testing.T, d *demo) func() {
			n := d.resource(t)
			d.kubectl(t, "delete", "vnet", networkName)
			n.ObjectMeta = metav1.ObjectMeta{Name: n.Name, Annotations: n.Annotations} // without them, reconcile pauses the rollouts
			n.Status, n.Spec.Token = v1alpha1.ValidatorNetworkStatus{}, 0
			o := object(t, n)
			o.SetGroupVersionKind(v1alpha1.NetworkKind)
			delete(o.Object, "status")
			_, err := d.dynamic.Resource(v1alpha1.NetworkResource).Namespace(namespace).Create(request(t), o, metav1.CreateOptions{})
			require.NoError(t, err)
			return nil
		}},
		{name: "lock left by a dead run", from: 4, to: 5, kind: "RunDied", cause: func(t *testing.T, d *demo) func() {
			w := d.submit(t, "scale-up", 5, "network="+networkName, "lockWait=0s")
			eventually(t, runLimit, "the lock", func(ctx context.Context) (bool, string) {
				l, err := d.lock(ctx, networkName)
				return err == nil && l.Spec.Holder != nil && l.Spec.Holder.Run.UID == w.uid && int(d.resource(t).Spec.Validators) == 5, "not held"
			})
			d.killWorkflow(t, w)
			return nil
		}},
		{name: "image missing", from: 5, to: 5, kind: "PodStuck", reported: true, cause: func(t *testing.T, d *demo) func() {
			image := d.set(t).Spec.Template.Spec.Containers[0].Image
			return stuckBy(t, d, func(image string) {
				d.kubectl(t, "set", "image", "statefulset/"+statefulSet, d.set(t).Spec.Template.Spec.Containers[0].Name+"="+image)
			}, "local.test/no-such-image:dev", image)
		}},
		{name: "jailed", from: 5, to: 5, kind: "Jailed", cause: func(t *testing.T, d *demo) func() {
			d.jail(t, 4)
			return nil
		}},
		{name: "foreign validator in the set", from: 5, to: 5, kind: "ForeignValidator", reported: true, cause: func(t *testing.T, d *demo) func() {
			d.tx(t, 9, "stake")
			return func() { d.tx(t, 9, "unstake") }
		}},
	}
}

// stuck changes the pod template so that the highest pod can't be scheduled.
func (d *demo) stuck(t *testing.T, broken, whole m) (mend func()) {
	t.Helper()
	return stuckBy(t, d, func(spec m) {
		d.patch(t, "statefulset/"+statefulSet, m{"spec": m{"template": m{"spec": spec}}})
	}, broken, whole)
}

// stuckBy is stuck with any change of the pod template. Mended, the pod that is
// stuck is deleted: the StatefulSet's controller waits for it otherwise.
func stuckBy[T any](t *testing.T, d *demo, change func(T), broken, whole T) (mend func()) {
	t.Helper()
	d.audit.plannedJails = append(d.audit.plannedJails, d.address(t, int(*d.set(t).Spec.Replicas)-1))
	change(broken)
	return func() {
		change(whole)
		// Without waiting for its end: the pod of the same name that follows is
		// what counts.
		d.kubectl(t, "delete", "pod", fmt.Sprintf("%s-%d", statefulSet, *d.set(t).Spec.Replicas-1), "--ignore-not-found", "--wait=false")
		d.kubectl(t, "rollout", "status", "statefulset/"+statefulSet, "--timeout=3m")
	}
}

// jail keeps a validator's pod from running until the chain has jailed it.
func (d *demo) jail(t *testing.T, ordinal int) {
	t.Helper()
	address := d.address(t, ordinal)
	whole := d.stuck(t, m{"nodeSelector": m{"nowhere": "yes"}}, m{"nodeSelector": nil})
	eventually(t, convergeLimit, "the jail", func(context.Context) (bool, string) {
		_, in := d.chain().validators(t, d.chain().heightNow(t))[address]
		return !in, "still in the set"
	})
	whole()
}
