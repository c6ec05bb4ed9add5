package nodepod

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

var (
	homeFlag = regexp.MustCompile(`(?:^|\s)--?home[=\s]+([^\s;]+)`)
	variable = regexp.MustCompile(`\$(?:\(\w+\)|\{\w+\}|\w+)`)
)

// CommandLine returns a container's command and arguments, without a script's comments and line continuations.
func CommandLine(c corev1.Container) string {
	return strings.ReplaceAll(shellComment.ReplaceAllString(strings.Join(slices.Concat(c.Command, c.Args), " "), ""), "\\\n", " ")
}

// HomeFlag returns the value of the last --home in a part of a container's command line, with the
// container's literal variables expanded. home is empty unless that is an absolute path.
func HomeFlag(c corev1.Container, part string) (home string, found bool) {
	all := homeFlag.FindAllStringSubmatch(part, -1)
	if len(all) == 0 {
		return "", false
	}
	home = variable.ReplaceAllStringFunc(all[len(all)-1][1], func(reference string) string {
		name := strings.Trim(reference, "$(){}")
		for _, e := range slices.Backward(c.Env) {
			if e.Name == name && !strings.Contains(CommandLine(c), name+"=") { // a script may assign another value
				return cmp.Or(e.Value, reference)
			}
		}
		return reference
	})
	home = strings.NewReplacer(`"`, "", "'", "").Replace(home)
	if !path.IsAbs(home) || strings.ContainsAny(home, "$`") {
		return "", true
	}
	return path.Clean(home), true
}

// Within reports whether a path is a directory or lies below it.
func Within(file, dir string) bool {
	return strings.HasPrefix(file+"/", strings.TrimSuffix(dir, "/")+"/")
}

// MountOf returns the innermost mount of a container that holds a directory; the zero value for none.
func MountOf(c corev1.Container, dir string) (mount corev1.VolumeMount) {
	for _, m := range c.VolumeMounts {
		if Within(dir, m.MountPath) && len(m.MountPath) > len(mount.MountPath) {
			mount = m
		}
	}
	return mount
}
