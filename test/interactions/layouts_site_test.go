//go:build e2e && layouts

package interactions

import "testing"

// pauseRollout applies the fix that adopt prints. Without it Kubernetes itself deploys a new pod template.
func (s *adoptSite) pauseRollout(t *testing.T) {
	t.Helper()
	s.kubectl(t, "patch", "statefulset", "validator", "-p", `{"spec":{"updateStrategy":{"rollingUpdate":{"partition":1000}}}}`)
}
