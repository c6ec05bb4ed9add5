package restartcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// StaleSetting is a ConfigMap that was changed after some nodes had started with it.
type StaleSetting struct {
	ConfigMap string   `json:"configMap"`
	Nodes     []string `json:"nodes"`
}

func (s StaleSetting) String() string {
	return fmt.Sprintf("%s started before the last change of ConfigMap %s, and may run older settings", fault.Names(s.Nodes), s.ConfigMap)
}

// maxRevisions bounds the requests of StaleSettings in a network with a StatefulSet for each node.
const maxRevisions = 32

// StaleSettings finds the nodes that need a restart although their pod template is unchanged. It omits what it cannot read.
// Kubernetes records only when a writer last changed an object, so a change of a label counts too.
func (c Checker) StaleSettings(ctx context.Context) (all []StaleSetting) {
	read, changed, nodes := map[string][]string{}, map[string]time.Time{}, map[string][]string{}
	for _, o := range c.Units.AskedNodes() {
		unit := c.Units.Each[o]
		if unit.Pod == nil || unit.Old || unit.Revision == "" || firstStart(unit.Pod).IsZero() {
			continue
		}
		if _, known := read[unit.Revision]; !known && len(read) < maxRevisions {
			read[unit.Revision] = c.configMapsOf(ctx, o)
		}
		for _, name := range read[unit.Revision] {
			key := unit.Cluster + "/" + name
			if _, known := changed[key]; !known {
				changed[key] = lastEdit(ctx, c.Clients.In(unit.Cluster), name)
			}
			if changed[key].After(firstStart(unit.Pod)) {
				nodes[name] = append(nodes[name], c.Units.Order.Name(o))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, StaleSetting{name, nodes[name]})
	}
	return all
}

// configMapsOf returns the ConfigMaps of a node's container and of the init containers. A sidecar may reload its own.
func (c Checker) configMapsOf(ctx context.Context, ordinal int) []string {
	pod, err := c.Template(ctx, ordinal, c.Units.Each[ordinal].Revision)
	if err != nil {
		return nil
	}
	used := corev1.PodSpec{Containers: append(slices.Clone(pod.Spec.InitContainers), workload.NodeContainer(pod))}
	for _, container := range used.Containers {
		for _, v := range pod.Spec.Volumes {
			if slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name }) {
				used.Volumes = append(used.Volumes, v)
			}
		}
	}
	return workload.ReferencedNames(&used, workload.KindConfigMap)
}

// lastEdit returns when a ConfigMap's data was last written; zero if that is unknown. Rollcall's own requests to a node do not count.
func lastEdit(ctx context.Context, c *kube.Clients, name string) time.Time {
	m, err := c.Kube.CoreV1().ConfigMaps(c.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return time.Time{}
	}
	others := slices.DeleteFunc(m.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return strings.HasSuffix(e.Manager, fieldmanager.Rollcall) })
	_, at := fieldmanager.LastWrite(others, "data")
	return at
}

// firstStart returns when a pod first read its settings: an init container may copy them. It is zero unless the node runs.
func firstStart(p *corev1.Pod) time.Time {
	node := workload.NodeStatus(p).State.Running
	if node == nil {
		return time.Time{}
	}
	if all := p.Status.InitContainerStatuses; len(all) > 0 && all[0].State.Terminated != nil {
		return all[0].State.Terminated.StartedAt.Time
	}
	return node.StartedAt.Time
}
