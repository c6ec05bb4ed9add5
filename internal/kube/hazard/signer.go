package hazard

import (
	"context"
	"regexp"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// signerSetting matches CometBFT's priv_validator_laddr as a TOML key, a flag or an environment variable. The submatch
// is the scheme of the address, and is empty if no address is set.
var signerSetting = regexp.MustCompile(`(?i)priv[_-]validator[_-]laddr["']?[ \t]*[=: \t][ \t]*\\?["']?(tcp://|unix://)?`)

// UsesRemoteSigner reports whether a pod's settings give its chain node a priv_validator_laddr. CometBFT then signs
// through a remote signer instead of a key file. The result is false if the settings cannot be read.
func UsesRemoteSigner(ctx context.Context, c *kube.Clients, pod *corev1.Pod) bool {
	scan := &search{clients: c, configMaps: map[string]*corev1.ConfigMap{}}
	for _, from := range scan.settingSources(ctx, pod) {
		if matches := signerSetting.FindAllStringSubmatch(from.text, -1); len(matches) > 0 {
			// The first source that has the setting decides, and within that source the last value counts.
			return matches[len(matches)-1][1] != "" && len(scan.findings) == 0
		}
	}
	return false
}
