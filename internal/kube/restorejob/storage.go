package restorejob

import (
	"cmp"
	"path"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// homeOf returns the node's home directory: given, or else the one in its command or environment. It is
// never guessed, because a node whose real data stayed would seem to have been resynced.
func homeOf(set *appsv1.StatefulSet, given string) (string, error) {
	node := workload.TemplateNode(set)
	home, found := nodepod.HomeFlag(node, nodepod.CommandLine(node))
	if given != "" || !found {
		home = nodepod.Directory(node, cmp.Or(given, "$DAEMON_HOME")) // Cosmovisor's variable
	}
	if home == "" {
		return "", fault.New(fault.Config, "the home directory of the node in %s %w", title(set), ErrNeedsFlag).
			Hint("specify the absolute path of the directory that contains data/ with --home DIR")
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

func (s *storage) onHost() bool {
	return slices.ContainsFunc(s.volumes, func(v corev1.Volume) bool { return v.HostPath != nil })
}

// storageOf returns the mounts of the node container that hold its data, its home and its settings.
func storageOf(set *appsv1.StatefulSet, home string) (s storage, err error) {
	node, data := workload.TemplateNode(set), path.Join(home, "data")
	m, source := volumeAt(set, data)
	switch {
	case m.SubPathExpr != "":
		return s, fault.New(fault.Config, "%s mounts %s with a subPathExpr, which may name another directory in a Job", title(set), m.MountPath).
			Hint("replace it with the equivalent subPath")
	case !persistent(source):
		return s, fault.New(fault.Config, "no PersistentVolumeClaim or hostPath of %s holds %s", title(set), data).
			Hint("mount a claim there, or specify the node's real home directory with --home DIR")
	}
	for _, inner := range node.VolumeMounts {
		if at := path.Clean(inner.MountPath); path.Dir(at) == data && path.Ext(at) == ".db" {
			return s, fault.New(fault.Config, "%s has the database %s on a mount of its own", title(set), at).
				Hint("keep all databases on the volume at %s", m.MountPath)
		}
	}
	s.add(m, source)
	m, source = volumeAt(set, home)
	if persistent(source) {
		s.add(m, source)
	} else {
		s.dataOnly = true
	}
	// The settings name the signing state and the database backends.
	for _, file := range []string{"config.toml", "app.toml"} {
		m, source = volumeAt(set, path.Join(home, "config", file))
		if persistent(source) || source.ConfigMap != nil {
			s.add(m, source)
		}
	}
	return s, nil
}

func persistent(v corev1.VolumeSource) bool {
	return v.PersistentVolumeClaim != nil || v.HostPath != nil
}

// volumeAt returns the innermost mount of the node container that holds a path. Its source is empty if another
// pod cannot repeat the mount.
func volumeAt(set *appsv1.StatefulSet, file string) (m corev1.VolumeMount, source corev1.VolumeSource) {
	m = nodepod.MountOf(workload.TemplateNode(set), file)
	if m.SubPathExpr != "" {
		return m, source
	}
	for _, t := range set.Spec.VolumeClaimTemplates {
		if t.Name == m.Name {
			return m, corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: t.Name + "-" + roster.PodName(set.Name, 0)},
			}
		}
	}
	for _, v := range set.Spec.Template.Spec.Volumes {
		if v.Name == m.Name {
			source = v.VolumeSource
		}
	}
	return m, source
}
