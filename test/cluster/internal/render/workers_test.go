package render

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWorkersShareNothingThatIdentifiesANode(t *testing.T) {
	t.Parallel()
	s := fullSpec()
	s.Workers, s.Zones = 3, 2
	d, files := renderedFor(t, s)
	seen := map[string]bool{}
	var zones []string
	for _, n := range s.Nodes() {
		own := d.Of(n)
		for _, path := range []string{kubeletConfig(own), kubeProxyConfig(own), cniConfig(own), kubeconfigOf(own, kubeletCert)} {
			require.NotEmpty(t, files[path], path)
			require.False(t, seen[string(files[path])], "another node has the same %s", path)
			seen[string(files[path])] = true
		}
		zones = append(zones, n.Zone)
	}
	require.Equal(t, []string{"", "zone-a", "zone-b", "zone-a"}, zones)
	require.Equal(t, NodeIP, Address(s.Nodes()[0]))
	require.Contains(t, string(files[kubeletConfig(d)]), ControlPlaneTaint)
}

func TestASingleNodeRunsAllPodsWithTheDefaultTimes(t *testing.T) {
	t.Parallel()
	d, files := rendered(t)
	require.NotContains(t, string(files[kubeletConfig(d)]), ControlPlaneTaint)
	for _, c := range NodeCommands(d, fullSpec()) {
		for _, arg := range c.Args {
			require.NotRegexp(t, "^--(node-monitor|default-.*-toleration|node-labels)", arg)
		}
	}
}
