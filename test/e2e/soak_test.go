//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// soak is how long hands change the network at random.
var soak = flag.Duration("soak", 3*time.Minute, "how long TestDrift changes the network at random")

// soakScene lets hands change the network at random, and looks what is left.
func (d *demo) soakScene(t *testing.T) string {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	done := map[string]int{}
	for end := time.Now().Add(*soak); time.Now().Before(end); {
		name, act := d.randomChange(t, r)
		done[name]++
		act()
		select {
		case <-time.After(5*time.Second + time.Duration(r.Int64N(int64(15*time.Second)))):
		case <-t.Context().Done():
		}
	}
	var n int
	eventually(t, 2*convergeLimit, "the end of all repairs", func(ctx context.Context) (bool, string) {
		n = int(*d.set(t).Spec.Replicas)
		missing := d.notConverged(ctx, t, n)
		return missing == "", missing
	})
	d.settled(t)
	// A hand that changes something in the middle of a run may make it fail.
	for _, op := range append([]v1alpha1.Operation{*d.network(t, networkName).Status.LastOperation}, d.network(t, networkName).Status.History...) {
		if op.Phase == v1alpha1.OperationFailed {
			t.Logf("%s to %d failed at %s in step %s: %s", op.Type, op.Validators, op.FinishedAt.UTC().Format(time.TimeOnly), op.Step, op.Message)
		}
	}
	signing := d.requireConverged(t, n)
	// The schedule may be at work this very moment: what is left is left for long.
	eventually(t, convergeLimit, "nothing at work", func(ctx context.Context) (bool, string) {
		left, err := d.atWork(ctx)
		return err == nil && len(left) == 0, fmt.Sprintf("%v (%v)", left, err)
	})
	return fmt.Sprintf("%v; %s; nothing left at work", done, signing)
}

// atWork lists the Jobs and the pods, other than the validators' and the
// watcher's, that haven't ended.
func (d *demo) atWork(ctx context.Context) (left []string, err error) {
	pods, err := d.kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for _, p := range pods.Items {
		if p.Labels["app.kubernetes.io/component"] != "validator" && p.Labels["rollcall.dev/component"] != "watch" &&
			(p.Status.Phase == corev1.PodRunning || p.Status.Phase == corev1.PodPending) {
			left = append(left, "pod "+p.Name)
		}
	}
	jobs, err := d.kube.BatchV1().Jobs(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for _, j := range jobs.Items {
		if j.Status.Active > 0 {
			left = append(left, "job "+j.Name)
		}
	}
	return left, nil
}

// randomChange picks something that a hand may do to the network: what takes
// power away only while everybody signs.
func (d *demo) randomChange(t *testing.T, r *rand.Rand) (string, func()) {
	t.Helper()
	n := int(*d.set(t).Spec.Replicas)
	head := d.chain().heightNow(t)
	set := d.chain().validators(t, head-1)
	whole := len(d.chain().signers(t, head-1)) == len(set) && len(set) >= n
	switch k := r.IntN(7); {
	case k == 0 && whole && n > 4:
		return "scale down", func() { d.scaleSet(t, n-1) }
	case k == 1 && whole:
		pod := fmt.Sprintf("%s-%d", statefulSet, r.IntN(n))
		return "delete a pod", func() { d.kubectl(t, "delete", "pod", pod, "--wait=false") }
	case k == 2 && whole && n > 4:
		return "unstake", func() { d.tx(t, n-1, "unstake") }
	case k == 3:
		to := 4 + r.IntN(4)
		return "scale the network", func() { d.kubectl(t, "scale", "vnet/"+networkName, fmt.Sprintf("--replicas=%d", to)) }
	case k == 4:
		return "restart the watcher", func() {
			d.kubectl(t, "delete", "pod", "-l", "rollcall.dev/component=watch", "--wait=false")
		}
	case k == 5:
		return "kill the API server", func() { d.killAPIServer(t) }
	default:
		return "scale up", func() { d.scaleSet(t, min(n+1+r.IntN(2), 7)) }
	}
}
