package restartcheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds chain nodes that run with outdated settings, because a ConfigMap was edited after they started.

// StaleSetting is a ConfigMap that was changed after some nodes had started with it.
type StaleSetting struct {
	ConfigMap string   `json:"configMap"`
	Nodes     []string `json:"nodes"`
	// FailedNodes crash with the present content, or have returned to their previous settings after such a crash.
	FailedNodes []string `json:"failedNodes,omitempty"`

	cause       string // the error of the first failed node
	fellBack    bool   // the first failed node runs with its previous settings
	holdsDrains bool   // the eviction of one of Nodes waits
}

func (s StaleSetting) String() string {
	if len(s.FailedNodes) == 0 {
		text := fmt.Sprintf("%s started before the last change of ConfigMap %s, and may run older settings", fault.JoinNames(s.Nodes), s.ConfigMap)
		if s.holdsDrains {
			text += ", so a drain waits"
		}
		return text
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
		return remedy.New("run: %s", remedy.RollOutdated())
	}
	return remedy.New("%s, then run: %s", remedy.FixTemplate.WithText("fix or revert ConfigMap %s", s.ConfigMap), remedy.RollOutdated(s.FailedNodes...))
}

// The concurrency and the timeout of the requests that ask rollcall-node which settings it runs with.
const (
	parallelNodes = 16
	nodeTimeout   = 2 * time.Second
)

// StaleSettings finds the nodes that need a restart although their pod template is unchanged. It skips objects that
// it cannot read.
func (c Checker) StaleSettings(ctx context.Context) (all []StaleSetting) {
	uses, isStale, _ := c.settingsUses(ctx)
	byConfigMap := map[string]StaleSetting{}
	for i, use := range uses {
		setting, name := byConfigMap[use.configMap], c.NodeStates.Layout.Name(use.ordinal)
		setting.ConfigMap = use.configMap
		switch exit := use.failure(); {
		case exit != nil:
			setting.FailedNodes = append(setting.FailedNodes, name)
			if len(setting.FailedNodes) == 1 {
				setting.cause = nodelog.CrashCause(exit.Message)
				setting.fellBack = exit.ExitCode == nodeapi.ExitCodeBadSettings && isStale[i]
			}
		case isStale[i]:
			setting.Nodes = append(setting.Nodes, name)
			setting.holdsDrains = setting.holdsDrains || !configmaps.IsWrapperSettings(use.pod, use.configMap) && !use.info.hasController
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

// NodesWithStaleSettings returns the nodes that have their pod template, but not the present content of a ConfigMap.
func (c Checker) NodesWithStaleSettings(ctx context.Context) (nodes roster.Ordinals, _ error) {
	uses, isStale, err := c.settingsUses(ctx)
	for i, use := range uses {
		if isStale[i] {
			nodes = append(nodes, use.ordinal)
		}
	}
	return nodes.Union(nil), err
}

// settingsUses returns the ConfigMaps of each node, and whether the node runs with other content. The error is that of the first ConfigMap
// that it has skipped, because it could not be read.
func (c Checker) settingsUses(ctx context.Context) (uses []settingsUse, isStale []bool, firstErr error) {
	for _, ordinal := range c.NodeStates.ExpectedNodes() {
		node := c.NodeStates.ByOrdinal[ordinal]
		for _, name := range configmaps.Names(node.Pod) {
			isEdited, info, err := c.isEdited(ctx, ordinal, name)
			if info.forbidden {
				err = fault.New(fault.Config, "cannot read ConfigMap %s, which may have changed", name).WithAdvice("%s", remedy.ApplyRBAC())
			}
			firstErr = cmp.Or(firstErr, err)
			// IsOutdated means that the pod template has changed, so the node needs a restart in any case.
			if err == nil && info.digest != "" && !node.IsOutdated {
				uses = append(uses, settingsUse{ordinal, node.Pod, name, info, isEdited})
			}
		}
	}
	return uses, concurrent.Map(uses, parallelNodes, func(use settingsUse) bool { return c.isStale(ctx, use) }), firstErr
}

// settingsUse is a ConfigMap of one node.
type settingsUse struct {
	ordinal   int
	pod       *corev1.Pod
	configMap string
	info      objectInfo
	isEdited  bool
}

// failure returns the exit with which the node may have failed on the present content, or nil. A crashing container loads that content
// at each of its starts.
func (use settingsUse) failure() *corev1.ContainerStateTerminated {
	exit := workload.LastExit(use.pod)
	switch {
	case exit == nil:
		return nil
	case exit.ExitCode == nodeapi.ExitCodeBadSettings:
		if use.isEdited || !configmaps.IsWrapperSettings(use.pod, use.configMap) {
			return nil
		}
	case workload.IsReady(use.pod):
		return nil
	}
	return exit
}

// isStale reports whether a node runs with other content than a ConfigMap has. rollcall-node knows that best: it may have returned to
// its previous settings, or have loaded the edit when its container restarted.
func (c Checker) isStale(ctx context.Context, use settingsUse) bool {
	if !configmaps.IsWrapperSettings(use.pod, use.configMap) {
		return use.isEdited
	}
	exit := workload.LastExit(use.pod)
	fellBack := exit != nil && exit.ExitCode == nodeapi.ExitCodeBadSettings
	// The chain binary might read other files of the ConfigMap directly, so rollcall-node cannot confirm that they are in effect.
	hasOtherFiles := slices.ContainsFunc(use.info.keys, func(entry string) bool { return nodeapi.NeedsRestart(entry) && !nodeapi.IsSetting(entry) })
	if !workload.IsReady(use.pod) || hasOtherFiles && use.isEdited {
		return use.isEdited || fellBack
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	clients := c.Clients.ForPod(use.pod)
	digest, err := clients.Kube.CoreV1().Pods(clients.Namespace).ProxyGet("http", use.pod.Name, strconv.Itoa(nodeapi.Port), nodeapi.SettingsPath, nil).DoRaw(ctx)
	if err != nil {
		return use.isEdited || fellBack
	}
	return string(digest) != nodeapi.SettingsDigest(use.info.texts)
}
