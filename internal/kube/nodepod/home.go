package nodepod

import (
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// This file finds a chain node's home directory, and the volume that holds it, from the command line of its container.

// HomeFlag returns the value of the last --home flag in some commands. It is empty unless it is a known, absolute path.
func HomeFlag(commands ...[]string) (home string, found bool) {
	home, found = HomeArgument(commands...)
	return KnownPath(home), found
}

// HomeArgument is like HomeFlag, but also returns a relative path, or one with an unknown variable.
func HomeArgument(commands ...[]string) (home string, found bool) {
	for _, words := range commands {
		for i, word := range words {
			switch name, value, hasValue := strings.Cut(word, "="); {
			case name != "--home" && name != "-home":
			case hasValue:
				home, found = value, true
			case i+1 < len(words):
				home, found = words[i+1], true
			}
		}
	}
	return home, found
}

// KnownPath returns a path of package script in its shortest form; empty if it is relative, or has an unknown part.
func KnownPath(text string) string {
	if !path.IsAbs(text) || strings.ContainsAny(text, "$`") {
		return ""
	}
	return path.Clean(text)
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
