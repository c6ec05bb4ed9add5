package restorejob

import (
	"cmp"
	"path"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/script"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// homeOf returns the chain node's home directory. It uses homeOverride if that is set, and otherwise the container's
// --home flag or DAEMON_HOME. It never guesses: with a wrong directory, the Job would succeed and leave the real data
// unchanged.
func homeOf(set *appsv1.StatefulSet, homeOverride string) (string, error) {
	node := workload.TemplateNodeContainer(set)
	started := script.Of(node)
	home, found := nodepod.HomeFlag(started.Commands...)
	if homeOverride != "" || !found {
		home = nodepod.KnownPath(cmp.Or(homeOverride, started.Variable("DAEMON_HOME"))) // Cosmovisor's variable
	}
	if home == "" {
		return "", fault.New(fault.Config, "the home directory of the node in %s %w", workloadDisplayName(set), ErrNeedsFlag).
			WithAdvice("specify the absolute path of the directory that contains data/ with --home DIR")
	}
	return home, nil
}

// storage is what a Job mounts. The first volume holds the data directory.
type storage struct {
	volumes []corev1.Volume
	mounts  []corev1.VolumeMount
	// dataOnly is true if no persistent volume holds the rest of the home directory.
	dataOnly bool
}

func (s *storage) add(m corev1.VolumeMount, source corev1.VolumeSource) {
	if !slices.ContainsFunc(s.volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) {
		s.volumes = append(s.volumes, corev1.Volume{Name: m.Name, VolumeSource: source})
	}
	if !slices.ContainsFunc(s.mounts, func(other corev1.VolumeMount) bool { return other.MountPath == m.MountPath }) {
		s.mounts = append(s.mounts, m)
	}
}

func (s *storage) usesHostPath() bool {
	return slices.ContainsFunc(s.volumes, func(v corev1.Volume) bool { return v.HostPath != nil })
}

// storageOf returns the mounts of the chain node's container that hold its data directory, its home directory and its
// settings. It returns an error if a Job cannot replace the data through those mounts.
func storageOf(set *appsv1.StatefulSet, home string) (result storage, err error) {
	node, dataDir := workload.TemplateNodeContainer(set), path.Join(home, "data")
	mount, source := volumeAt(set, dataDir)
	switch {
	case mount.SubPathExpr != "":
		return result, fault.New(fault.Config, "%s mounts %s with a subPathExpr, which may name another directory in a Job",
			workloadDisplayName(set), mount.MountPath).
			WithAdvice("replace it with the equivalent subPath")
	case !isPersistent(source):
		return result, fault.New(fault.Config, "no PersistentVolumeClaim or hostPath of %s holds %s", workloadDisplayName(set), dataDir).
			WithAdvice("mount a claim there, or specify the node's real home directory with --home DIR")
	}
	for _, inner := range node.VolumeMounts {
		if mountPath := path.Clean(inner.MountPath); path.Dir(mountPath) == dataDir && path.Ext(mountPath) == ".db" {
			return result, fault.New(fault.Config, "%s has the database %s on a mount of its own", workloadDisplayName(set), mountPath).
				WithAdvice("keep all databases on the volume at %s", mount.MountPath)
		}
	}
	result.add(mount, source)
	mount, source = volumeAt(set, home)
	if isPersistent(source) {
		result.add(mount, source)
	} else {
		result.dataOnly = true
	}
	// The Job reads these files to find priv_validator_state.json and the database backends.
	for _, file := range []string{"config.toml", "app.toml"} {
		mount, source = volumeAt(set, path.Join(home, "config", file))
		if isPersistent(source) || source.ConfigMap != nil {
			result.add(mount, source)
		}
	}
	return result, nil
}

func isPersistent(v corev1.VolumeSource) bool {
	return v.PersistentVolumeClaim != nil || v.HostPath != nil
}

// volumeAt returns the innermost mount of the chain node's container that holds a path. source is the mount's volume.
// It is empty if no mount holds the path, or if the mount has a subPathExpr, which may name a different directory in
// another pod.
func volumeAt(set *appsv1.StatefulSet, file string) (mount corev1.VolumeMount, source corev1.VolumeSource) {
	mount = nodepod.MountOf(workload.TemplateNodeContainer(set), file)
	if mount.SubPathExpr != "" {
		return mount, source
	}
	for _, claim := range set.Spec.VolumeClaimTemplates {
		if claim.Name == mount.Name {
			return mount, corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + roster.PodName(set.Name, 0)},
			}
		}
	}
	for _, v := range set.Spec.Template.Spec.Volumes {
		if v.Name == mount.Name {
			source = v.VolumeSource
		}
	}
	return mount, source
}
