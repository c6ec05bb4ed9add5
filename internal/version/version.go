// Package version identifies the running build.
package version

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
)

const devVersion = "dev"

// Version is set by the build (-ldflags -X). Otherwise it is the module version that Go recorded,
// as after go install, or "dev".
var Version = devVersion

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		Version = resolve(Version, info.Main.Version)
	}
}

// resolve returns the version from the linker flags or, if there is none, the module's version.
func resolve(linkerVersion, moduleVersion string) string {
	if linkerVersion == devVersion && strings.HasPrefix(moduleVersion, "v") {
		return moduleVersion
	}
	return linkerVersion
}

// untaggedPattern matches the versions that Go derives for a commit without a tag or for a modified tree.
var untaggedPattern = regexp.MustCompile(`\d{14}-[0-9a-f]{12}$|\+dirty$`)

// HasImage reports whether a container image of Rollcall is expected to exist for a version. Images are published only
// for tagged releases.
func HasImage(version string) bool {
	return strings.HasPrefix(version, "v") && !untaggedPattern.MatchString(version)
}

// String returns the version with the Go version and the platform.
func String() string {
	return fmt.Sprintf("rollcall %s (%s, %s/%s)", Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
