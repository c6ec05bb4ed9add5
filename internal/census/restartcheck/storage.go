package restartcheck

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/script"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// This file determines from a pod spec where a chain node keeps its data directory, and whether that directory outlives
// the pod.

// persistence is what a pod's spec shows about whether the node's data directory outlives the pod.
type persistence int

const (
	undetermined persistence = iota // a script or the image chooses the directory
	persistent                      // the directory is on a volume that outlives the pod
	ephemeral                       // the directory is deleted with the pod
)

// storage is where a revision keeps the chain data.
type storage struct {
	persistence
	// problem explains why the storage is ephemeral, if it is.
	problem string
	// locationID identifies the data's location. Two pods have the same layout if their specs keep the data in the
	// same place.
	locationID string
	// startedByRollcallNode is true if rollcall-node starts the node, so that no script can move or reset the data.
	startedByRollcallNode bool
	// hasScratchVolume is true if the node can write to a volume that is deleted with the pod.
	hasScratchVolume bool
}

var (
	// dataRelocationPattern matches the ways to keep the data outside the home directory: a symbolic link, and the
	// settings db_dir and priv_validator_state_file.
	dataRelocationPattern = regexp.MustCompile(`(?i)\bln\s+-\w*s|db[_-]dir|priv[_-]validator[_-]state[_-]file`)
	// defaultLocationPattern matches those settings with their defaults, which a whole config.toml has.
	defaultLocationPattern = regexp.MustCompile(`(?m)^\s*(?:db[_-]dir\s*=\s*["']data|priv_validator_state_file\s*=\s*["']data/[\w.]+)["']`)
)

// homeOf returns the home directory of a node; empty if its container does not show it.
func homeOf(container corev1.Container) string {
	commands := script.Of(container).Commands
	if nodepod.UsesWrapper(container) {
		if home, found := nodepod.HomeFlag(commands...); found {
			return home
		}
		return nodeapi.DefaultHome
	}
	var homes []string
	for _, words := range commands {
		if home, _ := nodepod.HomeFlag(words); slices.Contains(words, "start") {
			homes = append(homes, home)
		}
	}
	homes = slices.Compact(homes)
	if len(homes) != 1 {
		return ""
	}
	return homes[0]
}

// mightRelocateData reports whether a command or a variable of a pod may put the data outside the home directory.
func mightRelocateData(pod *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		return dataRelocationPattern.MatchString(script.Of(c).Text()) || slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool {
			return dataRelocationPattern.MatchString(e.Name)
		})
	})
}

// storageOfRevision locates the chain data of a node's pod with a revision.
func (c Checker) storageOfRevision(ctx context.Context, ordinal int, revision string) (storage, error) {
	pod, err := c.PodFromRevision(ctx, ordinal, revision)
	if err != nil {
		return storage{}, err
	}
	return c.storageOfPod(ctx, ordinal, pod)
}

// storageOfPod adds what the pod's ConfigMaps show to the result of storageOf. rollcall-node keeps the data in the home directory,
// whatever its settings are.
func (c Checker) storageOfPod(ctx context.Context, ordinal int, pod *corev1.Pod) (storage, error) {
	result := storageOf(pod, c.NodeStates.ByOrdinal[ordinal].VolumeClaimNames)
	if result.persistence != persistent || result.startedByRollcallNode {
		return result, nil
	}
	for _, name := range workload.ReferencedNames(&pod.Spec, workload.KindConfigMap) {
		info, err := c.referencedObject(ctx, ordinal, workload.Reference{Kind: workload.KindConfigMap, Name: name})
		if err != nil {
			return storage{}, err
		}
		if info.mayRelocateData {
			result.persistence = undetermined
		}
	}
	return result, nil
}

// storageOf locates the chain data of a pod. claims are the names of the volume claim templates of its StatefulSet.
func storageOf(pod *corev1.Pod, claims []string) storage {
	container := workload.NodeContainer(pod)
	home := homeOf(container)
	dataDir := path.Join(home, "data")
	result := storage{startedByRollcallNode: nodepod.UsesWrapper(container)}
	var persistentMounts []string
	// If the exact location cannot be determined, the layout consists of every setting that could affect the location.
	layoutParts := []string{home, container.WorkingDir}
	for _, mount := range container.VolumeMounts {
		writable, outlives := classifyVolume(pod, claims, mount.Name)
		if writable && !mount.ReadOnly {
			layoutParts = append(layoutParts, fmt.Sprint(mount.Name, mount.MountPath, outlives, mount.SubPath, mount.SubPathExpr))
			if outlives {
				persistentMounts = append(persistentMounts, mount.MountPath)
			}
			result.hasScratchVolume = result.hasScratchVolume || !outlives
		}
	}
	for _, variable := range container.Env {
		if strings.Contains(variable.Name, "HOME") {
			layoutParts = append(layoutParts, variable.Name+"="+variable.Value)
		}
	}
	slices.Sort(layoutParts)
	result.locationID = strings.Join(layoutParts, "\n")
	switch mount := nodepod.MountOf(container, dataDir); {
	case len(persistentMounts) == 0:
		result.persistence, result.problem = ephemeral, "container "+container.Name+" mounts no persistent volume"
	case home == "" || mightRelocateData(pod): // the location is undetermined
	case slices.Contains(persistentMounts, mount.MountPath):
		result.persistence, result.locationID = persistent, path.Join(mount.Name, mount.SubPath,
			mount.SubPathExpr, strings.TrimPrefix(dataDir, mount.MountPath))
	// The data directory is not on a persistent volume. If such a volume is mounted below the data directory, the
	// result stays undetermined.
	case !slices.ContainsFunc(persistentMounts, func(dir string) bool { return nodepod.IsWithinDir(dir, dataDir) }):
		result.persistence, result.problem = ephemeral, fmt.Sprintf("the data directory %s is outside the persistent volume at %s",
			dataDir, strings.Join(persistentMounts, " and "))
	}
	return result
}

// classifyVolume reports whether a volume can hold data, and whether that data outlives the pod.
func classifyVolume(pod *corev1.Pod, claims []string, name string) (writable, outlivesPod bool) {
	if slices.Contains(claims, name) { // a claim template overrides a volume of the same name
		return true, true
	}
	for _, volume := range pod.Spec.Volumes {
		holdsData := volume.ConfigMap == nil && volume.Secret == nil &&
			volume.Projected == nil && volume.DownwardAPI == nil && volume.Image == nil
		if volume.Name == name && holdsData {
			return true, volume.EmptyDir == nil && volume.Ephemeral == nil && volume.CSI == nil
		}
	}
	return false, false
}
