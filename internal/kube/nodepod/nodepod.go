// Package nodepod inspects pods that start their chain binary through rollcall-node, Rollcall's wrapper for the node
// process.
package nodepod

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/script"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// UsesWrapper reports whether a container starts its chain binary through the wrapper rollcall-node.
func UsesWrapper(container corev1.Container) bool {
	isWrapper := func(word string) bool { return strings.HasSuffix("/"+word, "/rollcall-node") }
	container.Args = nil // a listed pod has none
	return slices.ContainsFunc(slices.Concat(script.Of(container).Commands...), isWrapper)
}

// CheckWrapper returns a fault.Refused error if the startup report of a node's rollcall-node shows that it is outdated.
// The report is nil if the log does not have it.
func CheckWrapper(name string, report *nodeapi.Prepared) error {
	if report == nil || report.IsSupported {
		return nil
	}
	return fault.New(fault.Refused, "the rollcall-node of %s is too old for this version of Rollcall", name).
		WithAdvice("%s, then run: %s", remedy.UpdateRollcallNode.WithText("update the rollcall-node image in the pod template"), remedy.RollOutdated(name))
}

// SettingsConfigMap returns the name of the ConfigMap from which rollcall-node in the given container reads both its
// settings and Rollcall's requests.
func SettingsConfigMap(pod corev1.PodSpec, container corev1.Container) (string, error) {
	dir := "/settings"
	args := slices.Concat(container.Command, container.Args)
	for i, arg := range args {
		if arg == "--" {
			break
		}
		switch name, value, hasValue := strings.Cut(arg, "="); {
		case name != "--settings" && name != "-settings":
		case hasValue:
			dir = value
		case i+1 < len(args):
			dir = args[i+1]
		}
	}
	for _, m := range container.VolumeMounts {
		for _, v := range pod.Volumes {
			if m.MountPath == dir && m.SubPath == "" && v.Name == m.Name && v.ConfigMap != nil && len(v.ConfigMap.Items) == 0 {
				return v.ConfigMap.Name, nil
			}
		}
	}
	return "", fmt.Errorf("container %s does not mount a whole ConfigMap at %s", container.Name, dir)
}

// RequireSnapshots returns a fault.Refused error if the logs of the pods show that none of their nodes offers state
// sync snapshots. It returns nil in case of doubt, such as for a log that is unreadable or rotated. It also returns nil
// if a node has joined a chain that already existed, because that chain's public nodes supply the snapshots.
func RequireSnapshots(ctx context.Context, clients *kube.Clients, pods []*corev1.Pod) error {
	var snapshotsDisabled []string
	for _, pod := range pods {
		if !UsesWrapper(workload.NodeContainer(pod)) {
			return nil
		}
		log, _ := workload.LogHead(ctx, clients, pod)
		switch prepared := nodeapi.ParseReports(log).Prepared; {
		case prepared == nil || prepared.JoinedExistingChain:
			return nil
		case prepared.SnapshotInterval == 0:
			snapshotsDisabled = append(snapshotsDisabled, pod.Name)
		default:
			return nil
		}
	}
	if len(snapshotsDisabled) > 0 {
		return fault.New(fault.Refused, "no node offers state sync snapshots: the settings of %s disable them",
			strings.Join(snapshotsDisabled, ", ")).
			WithAdvice(`in app.toml of ConfigMap chain-settings, set state-sync.snapshot-interval above 0 and a pruning other than "everything", then run: %s`,
				remedy.RollOutdated())
	}
	return nil
}
