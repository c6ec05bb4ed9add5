package nodepod

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// This file finds a chain node's home directory, and the volume that holds it, from the command line of its container.
// The command line may be a shell script.

var (
	homeFlag          = regexp.MustCompile(`(?:^|\s)--?home[=\s]+([^\s;]+)`)
	variableReference = regexp.MustCompile(`\$(?:\(\w+\)|\{\w+\}|\w+)`)
)

// CommandLine returns a container's command and arguments, without a script's comments and line continuations.
func CommandLine(container corev1.Container) string {
	return strings.ReplaceAll(shellComment.ReplaceAllString(strings.Join(slices.Concat(container.Command, container.Args), " "), ""), "\\\n", " ")
}

// HomeFlag returns the value of the last --home flag in commandLine, which is all or a part of the container's command
// line. The value is expanded with ExpandPath.
func HomeFlag(container corev1.Container, commandLine string) (home string, found bool) {
	matches := homeFlag.FindAllStringSubmatch(commandLine, -1)
	if len(matches) == 0 {
		return "", false
	}
	return ExpandPath(container, matches[len(matches)-1][1]), true
}

// ExpandPath expands the variables in a path, using the container's literal environment values and the assignments in
// its script. It returns "" unless the result is an absolute path without variables.
func ExpandPath(container corev1.Container, text string) string {
	const maxNesting = 4
	for range maxNesting {
		text = variableReference.ReplaceAllStringFunc(text, func(reference string) string {
			return cmp.Or(variableValue(container, strings.Trim(reference, "$(){}")), reference)
		})
	}
	text = strings.NewReplacer(`"`, "", "'", "").Replace(text)
	if !path.IsAbs(text) || strings.ContainsAny(text, "$`") {
		return ""
	}
	return path.Clean(text)
}

// variableValue returns the value of a variable in a container, from its environment or its script. It returns "" if the
// variable is set more than once, or may be set conditionally.
func variableValue(container corev1.Container, name string) string {
	line := CommandLine(container)
	assignments := len(regexp.MustCompile(`(?:^|[^\w-])`+name+`\+?=`).FindAllString(line, -1))
	for _, e := range slices.Backward(container.Env) {
		// A variable of the environment counts only if the script does not assign it too.
		if e.Name == name && assignments == 0 {
			return e.Value
		} else if e.Name == name {
			return ""
		}
	}
	// Accept only an assignment at the start of a line or of the script. An assignment that is indented, or follows
	// another command, may be conditional.
	statement := regexp.MustCompile(`(?m)(?:^|\s-\w*c )(?:export )?` + name + `=([^\s;&|]+) *(?:$|;|&&)`).FindStringSubmatch(line)
	if assignments != 1 || statement == nil {
		return ""
	}
	return statement[1]
}

// IsWithinDir reports whether file is dir itself or lies below dir.
func IsWithinDir(file, dir string) bool {
	return strings.HasPrefix(file+"/", strings.TrimSuffix(dir, "/")+"/")
}

// MountOf returns the innermost mount of a container that holds a directory; the zero value for none.
func MountOf(container corev1.Container, dir string) (mount corev1.VolumeMount) {
	for _, m := range container.VolumeMounts {
		if IsWithinDir(dir, m.MountPath) && len(m.MountPath) > len(mount.MountPath) {
			mount = m
		}
	}
	return mount
}
