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

// HomeFlag returns the value of the last --home in a part of a container's command line, as Directory expands it.
func HomeFlag(c corev1.Container, part string) (home string, found bool) {
	all := homeFlag.FindAllStringSubmatch(part, -1)
	if len(all) == 0 {
		return "", false
	}
	return Directory(c, all[len(all)-1][1]), true
}

// Directory returns a path with the literal variables of a container and of its script expanded; empty
// unless the result is an absolute path.
func Directory(c corev1.Container, text string) string {
	const maxNesting = 4
	for range maxNesting {
		text = variable.ReplaceAllStringFunc(text, func(reference string) string {
			return cmp.Or(valueOf(c, strings.Trim(reference, "$(){}")), reference)
		})
	}
	text = strings.NewReplacer(`"`, "", "'", "").Replace(text)
	if !path.IsAbs(text) || strings.ContainsAny(text, "$`") {
		return ""
	}
	return path.Clean(text)
}

// valueOf returns the only value that a container gives a variable; empty if that is unknown.
func valueOf(c corev1.Container, name string) string {
	line := CommandLine(c)
	assignments := len(regexp.MustCompile(`(?:^|[^\w-])`+name+`\+?=`).FindAllString(line, -1))
	for _, e := range slices.Backward(c.Env) {
		if e.Name == name && assignments == 0 {
			return e.Value
		} else if e.Name == name {
			return ""
		}
	}
	// An assignment that is indented, or follows another command, may be conditional.
	statement := regexp.MustCompile(`(?m)(?:^|\s-\w*c )(?:export )?` + name + `=([^\s;&|]+) *(?:$|;|&&)`).FindStringSubmatch(line)
	if assignments != 1 || statement == nil {
		return ""
	}
	return statement[1]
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
