// Package storedgenesis compares a devnet's stored genesis with the inputs that its manifest has now.
package storedgenesis

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

const settingsConfigMap = "chain-settings"

// State describes the stored genesis, and the pods that have generated it.
type State struct {
	// Pods are those of the genesis Jobs, oldest first. Kubernetes deletes them ten minutes after their end.
	Pods []corev1.Pod
	// StoredAt is zero if there is no genesis, or if it cannot be read.
	StoredAt time.Time
	// Edits describes each input that has changed since the genesis was generated.
	Edits []string
}

// Read returns the state of a network's genesis. It ignores objects that it cannot read, because most networks have
// none of them.
func Read(ctx context.Context, c *kube.Clients, network string) (s State) {
	core := c.Kube.CoreV1()
	jobPods := metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=genesis,rollcall.dev/network=" + network}
	if list, err := core.Pods(c.Namespace).List(ctx, jobPods); err == nil {
		s.Pods = slices.SortedFunc(slices.Values(list.Items), func(a, b corev1.Pod) int {
			return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
		})
	}
	stored, err := core.ConfigMaps(c.Namespace).Get(ctx, genesis.ConfigMap, metav1.GetOptions{})
	if err != nil || cmp.Or(stored.Labels["rollcall.dev/network"], network) != network {
		return s
	}
	s.StoredAt = stored.CreationTimestamp.Time
	if settings, err := core.ConfigMaps(c.Namespace).Get(ctx, settingsConfigMap, metav1.GetOptions{}); err == nil {
		s.Edits = genesis.InputsOf([]byte(settings.Data[nodeapi.GenesisEntry]), s.environment()).Edits(stored.Data)
	}
	return s
}

// environment returns the variables of the newest pod; nil if there is none, or if its spec does not show all values.
func (s State) environment() (all []string) {
	if len(s.Pods) == 0 {
		return nil
	}
	for _, container := range s.Pods[len(s.Pods)-1].Spec.Containers {
		if len(container.EnvFrom) > 0 {
			return nil
		}
		for _, variable := range container.Env {
			if genesis.IsInput(variable.Name) && (variable.ValueFrom != nil || strings.Contains(variable.Value, "$(")) {
				return nil
			}
			all = append(all, variable.Name+"="+variable.Value)
		}
	}
	return all
}

// Author returns the name of the pod that has stored the genesis; empty if that pod is gone.
func (s State) Author() string {
	for _, pod := range slices.Backward(s.Pods) {
		if !pod.CreationTimestamp.After(s.StoredAt) {
			return pod.Name
		}
	}
	return ""
}
