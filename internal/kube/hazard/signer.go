package hazard

import (
	"context"
	"regexp"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// signerSetting matches the setting as a TOML key, a flag or an environment variable, and its scheme if it has one.
var signerSetting = regexp.MustCompile(`(?i)priv[_-]validator[_-]laddr["']?[ \t]*[=: \t][ \t]*\\?["']?(tcp://|unix://)?`)

// UsesRemoteSigner reports whether a pod's visible settings give its node a priv_validator_laddr.
// CometBFT then signs with no key file. It is false if the settings are unknown.
func UsesRemoteSigner(ctx context.Context, c *kube.Clients, pod *corev1.Pod) bool {
	s := &search{clients: c, configMaps: map[string]*corev1.ConfigMap{}}
	for _, from := range s.sources(ctx, pod) {
		if all := signerSetting.FindAllStringSubmatch(from.text, -1); len(all) > 0 {
			return all[len(all)-1][1] != "" && len(s.Unchecked) == 0
		}
	}
	return false
}
