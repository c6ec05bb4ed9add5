package workload

import (
	"path"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// ReadsSecretEntry reports whether a container of a pod gets an entry of a Secret, as a file or as a variable.
func ReadsSecretEntry(pod *corev1.PodSpec, secret, entry string) bool {
	files := map[string][]string{} // the entry's paths in each volume, by the volume's name
	for _, v := range pod.Volumes {
		volumeReferences(v, func(kind, name string, _ *bool, items ...corev1.KeyToPath) {
			if kind == KindSecret && name == secret {
				files[v.Name] = append(files[v.Name], pathsOf(entry, items)...)
			}
		})
	}
	found := false
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		variableReferences(c, func(kind, name string, _ *bool, items ...corev1.KeyToPath) {
			found = found || kind == KindSecret && name == secret && len(pathsOf(entry, items)) > 0
		})
		for _, m := range c.VolumeMounts {
			found = found || slices.ContainsFunc(files[m.Name], func(file string) bool { return mountIncludesFile(m, file) })
		}
	}
	return found
}

// pathsOf returns the paths of an entry in a volume. A volume without items has every entry.
func pathsOf(entry string, items []corev1.KeyToPath) (paths []string) {
	if len(items) == 0 {
		return []string{entry}
	}
	for _, item := range items {
		if item.Key == entry {
			paths = append(paths, item.Path)
		}
	}
	return paths
}

var variableInPath = regexp.MustCompile(`\$\([^)]*\)`)

// mountIncludesFile reports whether a mount may expose a file of its volume. A variable in subPathExpr is assumed to
// match any name.
func mountIncludesFile(m corev1.VolumeMount, file string) bool {
	pattern := path.Join("/", m.SubPath, variableInPath.ReplaceAllString(m.SubPathExpr, "*"))
	for dir := path.Join("/", file); dir != "/"; dir = path.Dir(dir) {
		if matches, _ := path.Match(pattern, dir); matches { // a malformed pattern matches nothing
			return true
		}
	}
	return pattern == "/"
}
