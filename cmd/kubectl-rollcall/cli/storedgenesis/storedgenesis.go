// Package storedgenesis detects settings of a devnet that have changed since its genesis was generated. A Job generates the genesis once and
// stores it in a ConfigMap, so later changes of the Job's inputs have no effect on the chain.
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

// State describes the stored genesis, and the pods that have generated it.
type State struct {
	// Pods are the pods of the genesis Jobs, oldest first. Kubernetes deletes them ten minutes after they end.
	Pods []corev1.Pod
	// StoredAt is when the genesis was stored. It is zero if there is no genesis, or if it cannot be read.
	StoredAt time.Time
	// ChangedInputs describes each input that has changed since the genesis was generated.
	ChangedInputs []string
}

// Read returns the state of a network's genesis. Only a devnet has a genesis Job and a stored genesis, so Read treats an object that it
// cannot read as absent.
func Read(ctx context.Context, clients *kube.Clients, networkName string) (state State) {
	core := clients.Kube.CoreV1()
	jobPods := metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=genesis,rollcall.dev/network=" + networkName}
	if list, err := core.Pods(clients.Namespace).List(ctx, jobPods); err == nil {
		state.Pods = slices.SortedFunc(slices.Values(list.Items), func(a, b corev1.Pod) int {
			return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
		})
	}
	stored, err := core.ConfigMaps(clients.Namespace).Get(ctx, nodeapi.GenesisConfigMap, metav1.GetOptions{})
	if err != nil || cmp.Or(stored.Labels["rollcall.dev/network"], networkName) != networkName {
		return state
	}
	state.StoredAt = stored.CreationTimestamp.Time
	if settings, err := core.ConfigMaps(clients.Namespace).Get(ctx, nodeapi.SettingsConfigMap, metav1.GetOptions{}); err == nil {
		state.ChangedInputs = genesis.InputsOf([]byte(settings.Data[nodeapi.GenesisEntry]), state.environment()).EditsSince(stored.Data)
	}
	return state
}

// environment returns the environment variables of the newest pod. It returns nil if there is no pod, or if the pod's spec does not show all
// values, for example because they come from a ConfigMap.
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

// GeneratingPod returns the name of the pod that has stored the genesis, or "" if that pod is gone.
func (s State) GeneratingPod() string {
	for _, pod := range slices.Backward(s.Pods) {
		if !pod.CreationTimestamp.After(s.StoredAt) {
			return pod.Name
		}
	}
	return ""
}

// IsPending reports whether a genesis Job has a pod, but has not stored the genesis yet.
func (s State) IsPending() bool {
	return len(s.Pods) > 0 && s.Pods[len(s.Pods)-1].Status.Phase != corev1.PodSucceeded && s.StoredAt.IsZero()
}
