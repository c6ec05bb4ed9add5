package restartcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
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

// The limits of the requests for the settings that the nodes run with.
const (
	parallelNodes = 16
	nodeTimeout   = 2 * time.Second
)

// StaleSettings finds the nodes that need a restart although their pod template is unchanged. It omits what it cannot read.
// Kubernetes records only when a writer last changed an object. A change of a label or of genesis.yaml therefore counts
// too, unless the node reports that it runs the current settings.
func (c Checker) StaleSettings(ctx context.Context) (all []StaleSetting) {
	nodes, suspects := map[string][]string{}, c.startedBeforeEdits(ctx)
	current := concurrent.Map(suspects, parallelNodes, func(s suspect) bool { return c.runsCurrent(ctx, s) })
	for i, s := range suspects {
		if !current[i] {
			nodes[s.configMap.Name] = append(nodes[s.configMap.Name], c.Units.Order.Name(s.ordinal))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, StaleSetting{name, nodes[name]})
	}
	return all
}

// suspect is a node that started before the last write to one of its ConfigMaps.
type suspect struct {
	ordinal   int
	configMap *corev1.ConfigMap
}

func (c Checker) startedBeforeEdits(ctx context.Context) (all []suspect) {
	read, configMaps := map[string][]string{}, map[string]*corev1.ConfigMap{}
	for _, o := range c.Units.AskedNodes() {
		unit := c.Units.Each[o]
		if unit.Pod == nil || unit.Old ||
			unit.Revision == "" || firstStart(unit.Pod).IsZero() {
			continue
		}
		if _, known := read[unit.Revision]; !known && len(read) < maxRevisions {
			read[unit.Revision] = c.configMapsOf(ctx, o)
		}
		for _, name := range read[unit.Revision] {
			key := unit.Cluster + "/" + name
			if _, known := configMaps[key]; !known {
				configMaps[key] = readConfigMap(ctx, c.Clients.In(unit.Cluster), name)
			}
			if m := configMaps[key]; m != nil && lastEdit(m).After(firstStart(unit.Pod)) {
				all = append(all, suspect{o, m})
			}
		}
	}
	return all
}

// runsCurrent reports whether rollcall-node, the wrapper that starts the chain binary, confirms that it runs with
// the ConfigMap's current settings.
func (c Checker) runsCurrent(ctx context.Context, s suspect) bool {
	unit := c.Units.Each[s.ordinal]
	if !nodepod.Runs(workload.NodeContainer(unit.Pod)) || hasOtherFiles(s.configMap) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	clients := c.Clients.In(unit.Cluster)
	digest, err := clients.Kube.CoreV1().Pods(clients.Namespace).ProxyGet("http", unit.Pod.Name, strconv.Itoa(nodeapi.Port), nodeapi.SettingsPath, nil).DoRaw(ctx)
	return err == nil && string(digest) == nodeapi.SettingsDigest(s.configMap.Data)
}

// hasOtherFiles reports whether a ConfigMap has entries that the chain binary may read without rollcall-node.
func hasOtherFiles(m *corev1.ConfigMap) bool {
	for entry := range m.Data {
		needsNoRestart := nodeapi.IsRequest(entry) || entry == nodeapi.GenesisEntry || entry == nodeapi.SyncModeEntry
		if !nodeapi.IsSetting(entry) && !needsNoRestart {
			return true
		}
	}
	return len(m.BinaryData) > 0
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

// readConfigMap returns nil if the ConfigMap cannot be read.
func readConfigMap(ctx context.Context, c *kube.Clients, name string) *corev1.ConfigMap {
	m, err := c.Kube.CoreV1().ConfigMaps(c.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil
	}
	return m
}

// lastEdit returns when a ConfigMap's data was last written; zero if that is unknown. Rollcall's own requests to a node do not count.
func lastEdit(m *corev1.ConfigMap) time.Time {
	others := slices.DeleteFunc(slices.Clone(m.ManagedFields), func(e metav1.ManagedFieldsEntry) bool {
		return strings.HasSuffix(e.Manager, fieldmanager.Rollcall)
	})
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
