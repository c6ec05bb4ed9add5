//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// convergeLimit bounds the repair of one kind of drift.
const convergeLimit = 3 * time.Minute

// watched installs the schedule and the watcher, and takes them away at the end.
func (d *demo) watched(t *testing.T) {
	t.Helper()
	d.watchedBy(t, "manifests/overlays/demo-drift")
}

// watchedBy is watched by another kustomization.
func (d *demo) watchedBy(t *testing.T, kustomization string) {
	t.Helper()
	d.ok(t, "kubectl", "apply", "--server-side", "--force-conflicts", "-k", kustomization)
	t.Cleanup(func() { d.unwatched(t) })
	d.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=2m")
}

// unwatched removes the schedule and the watcher with their pods, and waits for a repair that they have submitted.
func (d *demo) unwatched(t *testing.T) {
	t.Helper()
	d.kubectl(t, "delete", "cronjob/reconcile", "deployment/rollcall-watch", "--ignore-not-found", "--cascade=foreground")
	for repair := range strings.FieldsSeq(d.kubectl(t, "get", "workflows", "-o", "name", "-l", "workflows.argoproj.io/completed!=true")) {
		if strings.Contains(repair, "/repair-") {
			d.kubectl(t, "wait", repair, "--for=condition=Completed", "--timeout="+convergeLimit.String())
		}
	}
}

// settled waits until nothing runs and nothing has drifted.
func (d *demo) settled(t *testing.T) {
	t.Helper()
	eventually(t, convergeLimit, "nothing to do", func(ctx context.Context) (bool, string) {
		n, err := d.readResource(ctx, networkName)
		if err != nil {
			return false, err.Error()
		}
		if l, err := d.lock(ctx, networkName); err != nil || l.Spec.Holder != nil {
			return false, fmt.Sprintf("lock held (%v)", err)
		}
		running, err := d.unfinished(ctx)
		if err != nil || len(running) > 0 {
			return false, fmt.Sprintf("workflows %v (%v)", running, err)
		}
		if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionDrifted); c != nil && c.Status == metav1.ConditionTrue {
			return false, c.Message
		}
		if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled); c != nil && c.Status == metav1.ConditionTrue {
			return false, c.Message
		}
		return true, ""
	})
}

// unfinished lists the workflows that haven't ended.
func (d *demo) unfinished(ctx context.Context) (names []string, err error) {
	l, err := d.dynamic.Resource(workflowResource).Namespace(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for _, w := range l.Items {
		if at, _, _ := unstructured.NestedString(w.Object, "status", "finishedAt"); at == "" {
			names = append(names, w.GetName())
		}
	}
	return names, nil
}

// awaitConverged waits until n validators are in the desired state.
func (d *demo) awaitConverged(t *testing.T, limit time.Duration, n int) {
	t.Helper()
	eventually(t, limit, "convergence", func(ctx context.Context) (bool, string) {
		missing := d.notConverged(ctx, t, n)
		return missing == "", missing
	})
}

// notConverged reports what is missing until n validators are in the desired state.
func (d *demo) notConverged(ctx context.Context, t *testing.T, n int) string {
	net, err := d.readResource(ctx, networkName)
	if err != nil {
		return err.Error()
	}
	s := net.Status
	if int(net.Spec.Validators) != n || int(s.Bonded) != n || int(s.Signing) != n || int(d.set(t).Status.ReadyReplicas) != n {
		return fmt.Sprintf("wanted %d, %d bonded, %d signing, %d pods ready", net.Spec.Validators, s.Bonded, s.Signing, d.set(t).Status.ReadyReplicas)
	}
	if c := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionDrifted); c != nil && c.Status == metav1.ConditionTrue {
		return "drifted: " + c.Message
	}
	if l, err := d.lock(ctx, networkName); err != nil || l.Spec.Holder != nil {
		return fmt.Sprintf("lock held (%v)", err)
	}
	// The record may be older than what a hand did to the chain.
	head := d.chain().heightNow(t)
	for h := max(1, head-5); h < head; h++ {
		if signed := len(d.chain().signers(t, h)); signed != n {
			return fmt.Sprintf("%d of %d signed block %d", signed, n, h)
		}
	}
	return ""
}

func (d *demo) scaleSet(t *testing.T, n int) {
	t.Helper()
	forceScale(t, namespace, "statefulset/"+statefulSet, n)
}

// patch an object with a merge patch.
func (d *demo) patch(t *testing.T, object string, patch any, more ...string) {
	t.Helper()
	b, err := json.Marshal(patch)
	require.NoError(t, err)
	d.kubectl(t, append([]string{"patch", object, "--type=merge", "-p", string(b)}, more...)...)
}

type m = map[string]any
