//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/leaks"
)

// planted is in a malformed key that the scenes of bad input put into a Secret;
// no error may quote it.
const planted = "planted-in-a-malformed-key"

// kinds are read whole. Pods bring the termination messages with them.
var kinds = []string{
	"pods", "events", "workflows.argoproj.io", "workflowtaskresults.argoproj.io", "workflowtemplates.argoproj.io",
	"validatornetworks", "deploymentlocks", "configmaps", "jobs", "cronjobs", "statefulsets", "controllerrevisions",
	"persistentvolumeclaims",
}

// secrets looks for every key in everything that the run has left behind.
func secrets(t *testing.T, d *demo) {
	if !strings.Contains(d.kubectl(t, "get", "deploymentlocks", "-o", "json"), "e2e") { // no earlier scenario has left anything to search
		d.at(t, 6)
	}
	var stack map[string]string
	d.scene(t, "the search sees what is there", func(t *testing.T) string {
		stack = d.haystack(t)
		n := d.resource(t)
		require.NotEmpty(t, n.Status.Roster)
		address := n.Status.Roster[len(n.Status.Roster)-1].Address
		// What is public must be found, in each kind of place.
		for place, public := range map[string]string{
			"events": n.Name, "validatornetworks": address, "deploymentlocks": "e2e", "workflows.argoproj.io": "scale-up-",
			"pods": "exitCode", "configmaps": n.Spec.Chain.ChainID, "log of ": n.Spec.Chain.ChainID,
		} {
			require.NotEmpty(t, leaks.Find(stack, place, map[string]string{"public": public}), "%q isn't found in %s", public, place)
		}
		needles := d.needles(t)
		for what, key := range needles {
			require.NotEmpty(t, leaks.Find(map[string]string{"a log": "x" + key + "x"}, "", needles), what)
		}
		size := 0
		for _, s := range stack {
			size += len(s)
		}
		return fmt.Sprintf("%d logs and lists, %.1f MB, %d forms of keys", len(stack), float64(size)/1e6, len(needles))
	})

	d.scene(t, "no key in any log, event, workflow, message or record", func(t *testing.T) string {
		require.NotEmpty(t, stack)
		require.Empty(t, leaks.Find(stack, "", d.needles(t)), "keys were found: what, and where")
		return "none"
	})
}

// haystack is everything that people and other programs get to see.
func (d *demo) haystack(t *testing.T) map[string]string {
	t.Helper()
	stack := map[string]string{}
	for _, k := range kinds {
		stack[k] = d.kubectl(t, "get", k, "-o", "json")
	}
	for id, log := range d.logs.all() {
		stack["kept log of "+id] = log
	}
	for _, ns := range []string{namespace, "argo"} {
		l, err := d.kube.CoreV1().Pods(ns).List(request(t), metav1.ListOptions{})
		require.NoError(t, err)
		if ns == namespace {
			require.NotEmpty(t, l.Items)
		}
		for _, p := range l.Items {
			for _, c := range append(slices.Clone(p.Status.InitContainerStatuses), p.Status.ContainerStatuses...) {
				// The kubelet removes the containers of an evicted pod, and their logs with them.
				if c.State.Waiting != nil || c.State.Terminated != nil && c.State.Terminated.ContainerID == "" {
					continue
				}
				log, err := d.kube.CoreV1().Pods(ns).GetLogs(p.Name, &corev1.PodLogOptions{Container: c.Name}).DoRaw(request(t))
				if statusOf(err).Code != 404 { // the genesis Job takes its pod along after ten minutes
					require.NoError(t, err, "log of %s, container %s", p.Name, c.Name)
				}
				stack["log of "+p.Name+" "+c.Name] = string(log)
			}
		}
	}
	return stack
}

// needles are the private parts of all keys, in every form they might be
// written in.
func (d *demo) needles(t *testing.T) map[string]string {
	t.Helper()
	l, err := d.kube.CoreV1().Secrets(namespace).List(request(t), metav1.ListOptions{})
	require.NoError(t, err)
	out := map[string]string{"a malformed key": planted}
	validators := 0
	for _, s := range l.Items {
		if !strings.HasSuffix(s.Name, "-keys") {
			continue
		}
		validators++
		forms := leaks.Forms(s.Name, s.Data)
		require.Len(t, forms, 6+1+5+2*6, "%s: six times four words, and as a Secret has them; the seed; two key files", s.Name)
		maps.Copy(out, forms)
	}
	require.GreaterOrEqual(t, validators, 8)
	return out
}
