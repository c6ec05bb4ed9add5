package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
)

func TestADrainKeepsAQuorumConnected(t *testing.T) {
	t.Parallel()
	star := []string{"3", "3", "3", "0 1 2"}
	ring := []string{"6 1", "0 2", "1 3", "2 4", "3 5", "4 6", "5 0"}
	var hundred string
	for o := range 100 {
		hundred += fmt.Sprint(o, " ")
	}
	for name, k := range map[string]struct {
		peers              []string
		covered, evictions int
		want               string
	}{
		"a full mesh":                  {[]string{"1 2 3", "0 2 3", "0 1 3", "0 1 2"}, 4, 1, ""},
		"a sentry for each validator":  {[]string{"a", "b", "c", "d"}, 4, 1, ""},
		"the center of a star":         {star, 4, 1, "no quorum would be connected without validator-3:"},
		"the leaves of a star":         {star, 3, 1, ""},
		"one of a ring":                {ring, 7, 1, ""},
		"two neighbors in a ring":      {ring, 2, 2, ""},
		"any two of three in a ring":   {ring, 3, 2, "without validator-0 and validator-2:"},
		"a node that does not respond": {[]string{"1 2 3", "0 2 3", "0 1 3", "-"}, 4, 1, "the peers of validator-3 are unknown"},
		"two of a hundred":             {slices.Repeat([]string{hundred}, 100), 100, maxCheckedEvictions, ""},
		"too many combinations":        {slices.Repeat([]string{"sentry"}, 30), 30, 9, "too many concurrent evictions"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, c := connected(k.peers...)
			for i := range c.Validators {
				c.Validators[i].Pod = &corev1.Pod{}
			}
			why := connectivityBlocker(c, slices.Repeat([][]census.Validator{c.Validators[:k.covered]}, k.evictions))
			require.Equal(t, k.want == "", why == "", why)
			require.Contains(t, why, k.want)
		})
	}
}
