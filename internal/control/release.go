//go:build !controls

package control

// Disabled reports whether the named guard is disabled, which it never is in this build.
func Disabled(string) bool { return false }
