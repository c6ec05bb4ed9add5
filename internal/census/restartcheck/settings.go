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

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/configcopy"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file finds chain nodes that run with outdated settings, because a ConfigMap was edited after they started.

// StaleSetting is a ConfigMap that was changed after some nodes had started with it.
type StaleSetting struct {
	ConfigMap string   `json:"configMap"`
	Nodes     []string `json:"nodes"`
	// FailedNodes crash with the present content, or have returned to their previous settings after such a crash.
	FailedNodes []string `json:"failedNodes,omitempty"`

	cause    string // the error of the first failed node
	fellBack bool   // the first failed node runs with its previous settings
}

func (s StaleSetting) String() string {
	if len(s.FailedNodes) == 0 {
		return fmt.Sprintf("%s started before the last change of ConfigMap %s, and may run older settings", fault.JoinNames(s.Nodes), s.ConfigMap)
	}
	text := fmt.Sprintf("%s failed with the last change of ConfigMap %s", fault.JoinNames(s.FailedNodes), s.ConfigMap)
	if s.fellBack {
		text += ", and returned to the previous settings"
	}
	return strings.TrimSuffix(text+": "+s.cause, ": ")
}

// Advice returns how to give every node the ConfigMap. It never spreads content with which a node has failed.
func (s StaleSetting) Advice() remedy.Advice {
	if len(s.FailedNodes) == 0 {
		return remedy.New("run: %s", remedy.Roll(s.Nodes...))
	}
	return remedy.New("%s, then run: %s", remedy.FixTemplate.WithText("fix or revert ConfigMap %s", s.ConfigMap), remedy.Roll(s.FailedNodes...))
}

// maxRevisions limits how many pod template revisions StaleSettings reads. Without the limit, a network with a
// StatefulSet for each node would need one request per node.
const maxRevisions = 32

// The concurrency and the timeout of the requests that ask rollcall-node which settings it runs with.
const (
	parallelNodes = 16
	nodeTimeout   = 2 * time.Second
)

// StaleSettings finds the nodes that need a restart although their pod template is unchanged. It skips objects that
// it cannot read.
//
// Kubernetes records only when a writer last changed an object, and not what changed. So after a harmless edit, such as
// a new label or a change of genesis.yaml, a node seems stale too. The function leaves such a node out only if
// rollcall-node confirms that it runs with the current settings.
func (c Checker) StaleSettings(ctx context.Context) (all []StaleSetting) {
	suspects := c.findPossiblyStaleNodes(ctx)
	isCurrent := concurrent.Map(suspects, parallelNodes, func(candidate possiblyStaleNode) bool {
		return candidate.failure == nil && c.runsCurrentSettings(ctx, candidate)
	})
	byConfigMap := map[string]StaleSetting{}
	for i, candidate := range suspects {
		setting, name := byConfigMap[candidate.configMap.Name], c.NodeStates.Layout.Name(candidate.ordinal)
		setting.ConfigMap = candidate.configMap.Name
		switch exit := candidate.failure; {
		case exit != nil:
			setting.FailedNodes = append(setting.FailedNodes, name)
			if len(setting.FailedNodes) == 1 {
				setting.cause = nodelog.CrashCause(exit.Message)
				setting.fellBack = exit.ExitCode == nodeapi.ExitCodeBadSettings
			}
		case !isCurrent[i]:
			setting.Nodes = append(setting.Nodes, name)
		}
		byConfigMap[setting.ConfigMap] = setting
	}
	for _, name := range slices.Sorted(maps.Keys(byConfigMap)) {
		// A crash points to the ConfigMap only if other nodes work with its earlier content.
		if setting := byConfigMap[name]; len(setting.Nodes) > 0 || setting.fellBack {
			all = append(all, setting)
		}
	}
	return all
}

// possiblyStaleNode is a node that started before the last write to one of its ConfigMaps, or has failed since that write.
type possiblyStaleNode struct {
	ordinal   int
	configMap *corev1.ConfigMap
	failure   *corev1.ContainerStateTerminated // nil unless it has failed
}

func (c Checker) findPossiblyStaleNodes(ctx context.Context) (all []possiblyStaleNode) {
	namesByRevision, configMaps := map[string][]string{}, map[string]*corev1.ConfigMap{}
	for _, ordinal := range c.NodeStates.ExpectedNodes() {
		node := c.NodeStates.ByOrdinal[ordinal]
		// IsOutdated means that the pod template has changed, so the node needs a restart in any case.
		if node.Pod == nil || node.IsOutdated || node.PodRevision == "" {
			continue
		}
		if _, known := namesByRevision[node.PodRevision]; !known && len(namesByRevision) < maxRevisions {
			namesByRevision[node.PodRevision] = c.configMapsOf(ctx, ordinal)
		}
		for _, name := range namesByRevision[node.PodRevision] {
			key := node.Cluster + "/" + name
			if _, known := configMaps[key]; !known {
				configMaps[key] = readEditedConfigMap(ctx, c.Clients.ForCluster(node.Cluster), node.Pod, name)
			}
			configMap, started := configMaps[key], firstStart(node.Pod)
			if configMap == nil {
				continue
			}
			if failure := failureSinceEdit(node.Pod, configMap); failure != nil || !started.IsZero() && lastEdit(configMap).After(started) {
				all = append(all, possiblyStaleNode{ordinal, configMap, failure})
			}
		}
	}
	return all
}

// failureSinceEdit returns the exit with which a node has failed after the last edit of a ConfigMap, or nil.
func failureSinceEdit(pod *corev1.Pod, configMap *corev1.ConfigMap) *corev1.ContainerStateTerminated {
	exit := workload.LastExit(pod)
	if exit == nil || exit.FinishedAt.Time.Before(lastEdit(configMap)) {
		return nil
	}
	if exit.ExitCode == nodeapi.ExitCodeBadSettings {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(configMap.Data)), nodeapi.IsSetting) {
			return nil
		}
	} else if workload.IsReady(pod) {
		return nil
	}
	return exit
}

// runsCurrentSettings reports whether rollcall-node confirms that it runs with the ConfigMap's current settings.
func (c Checker) runsCurrentSettings(ctx context.Context, candidate possiblyStaleNode) bool {
	node := c.NodeStates.ByOrdinal[candidate.ordinal]
	if !nodepod.UsesWrapper(workload.NodeContainer(node.Pod)) || hasOtherFiles(candidate.configMap) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	clients := c.Clients.ForCluster(node.Cluster)
	digest, err := clients.Kube.CoreV1().Pods(clients.Namespace).ProxyGet("http", node.Pod.Name,
		strconv.Itoa(nodeapi.Port), nodeapi.SettingsPath, nil).DoRaw(ctx)
	return err == nil && string(digest) == nodeapi.SettingsDigest(candidate.configMap.Data)
}

// hasOtherFiles reports whether a ConfigMap has entries that rollcall-node does not know. The chain binary might read
// those files directly, so rollcall-node cannot confirm that they are in effect.
func hasOtherFiles(configMap *corev1.ConfigMap) bool {
	for entry := range configMap.Data {
		needsNoRestart := nodeapi.IsWrittenByRollcall(entry) || entry == nodeapi.GenesisEntry || entry == nodeapi.SyncModeEntry
		if !nodeapi.IsSetting(entry) && !needsNoRestart {
			return true
		}
	}
	return len(configMap.BinaryData) > 0
}

// configMapsOf returns the ConfigMaps that a node loads at its start.
func (c Checker) configMapsOf(ctx context.Context, ordinal int) []string {
	pod, err := c.PodFromRevision(ctx, ordinal, c.NodeStates.ByOrdinal[ordinal].PodRevision)
	if err != nil {
		return nil
	}
	return workload.NodeConfigMaps(pod)
}

// readEditedConfigMap returns nil if the ConfigMap cannot be read, or has the content with which the nodes were seen to work, as after a rollback.
func readEditedConfigMap(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, name string) *corev1.ConfigMap {
	m, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil || slices.Contains(configcopy.Names(pod), name) && configcopy.IsWorking(ctx, clients, m) {
		return nil
	}
	return m
}

// lastEdit returns when a ConfigMap's data was last written; zero if that is unknown. Rollcall's own writes do not
// count: they pass requests to a running node, and need no restart.
func lastEdit(configMap *corev1.ConfigMap) time.Time {
	otherWriters := slices.DeleteFunc(slices.Clone(configMap.ManagedFields), func(e metav1.ManagedFieldsEntry) bool {
		return strings.HasSuffix(e.Manager, fieldmanager.RollcallName)
	})
	_, writtenAt := fieldmanager.LastWrite(otherWriters, "data")
	return writtenAt
}

// firstStart returns when a pod first read its settings. That is the start of the first init container, if there is
// one, because an init container may copy the settings. The result is zero unless the chain node runs.
func firstStart(pod *corev1.Pod) time.Time {
	running := workload.NodeContainerStatus(pod).State.Running
	if running == nil {
		return time.Time{}
	}
	if initStatuses := pod.Status.InitContainerStatuses; len(initStatuses) > 0 && initStatuses[0].State.Terminated != nil {
		return initStatuses[0].State.Terminated.StartedAt.Time
	}
	return running.StartedAt.Time
}
