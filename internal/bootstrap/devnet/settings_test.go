package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// settingsOf returns an entry of the manifest's ConfigMap chain-settings.
func settingsOf(t *testing.T, o *Options, entry string) string {
	t.Helper()
	_, all := file(t, o)
	return as[corev1.ConfigMap](t, all["ConfigMap chain-settings"]).Data[entry]
}

func TestADevnetGossipsWithoutTheDelaysOfAPublicNetwork(t *testing.T) {
	t.Parallel()
	settings := settingsOf(t, options(t), "config.toml")
	require.Contains(t, settings, `p2p.flush_throttle_timeout = "10ms"`)
	require.Contains(t, settings, `consensus.peer_gossip_sleep_duration = "10ms"`)
	require.NotContains(t, settingsOf(t, options(t, joining(Join{})), "config.toml"), "10ms")
}
