//go:build !controls

package guardswitch

// DisabledByTest reports whether a test has disabled the named safety check. It is always false in this file, which is
// compiled into every build without the tag "controls".
func DisabledByTest(string) bool { return false }
