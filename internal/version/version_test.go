package version

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStringNamesBuildAndPlatform(t *testing.T) {
	t.Parallel()
	require.Equal(t, "rollcall "+Version+" ("+runtime.Version()+", "+runtime.GOOS+"/"+runtime.GOARCH+")", String())
	require.NotEmpty(t, Version, "a build without a stamp has a version too")
}

func TestVersionOfABuild(t *testing.T) {
	t.Parallel()
	const pseudo = "v1.2.4-0.20261226070000-37c14de00000"
	for name, c := range map[string]struct {
		stamped, module, want string
		hasImage              bool
	}{
		"a stamp wins":                         {"v2.0.0", "v1.2.3", "v2.0.0", true},
		"go install of a release":              {"dev", "v1.2.3", "v1.2.3", true},
		"go install of a commit has no image":  {"dev", pseudo, pseudo, false},
		"a modified release has no image":      {"dev", "v1.2.3+dirty", "v1.2.3+dirty", false},
		"a build without version information":  {"dev", "(devel)", "dev", false},
		"make dist builds an image for itself": {"v0.0.0-12.g37c14de", "(devel)", "v0.0.0-12.g37c14de", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := resolve(c.stamped, c.module)
			require.Equal(t, c.want, got)
			require.Equal(t, c.hasImage, HasImage(got))
		})
	}
}
