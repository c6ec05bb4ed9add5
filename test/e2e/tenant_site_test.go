//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// mirror is the prefix that testdata/shared-policies.yaml adds to the images of pods.
const mirror = "mirror.test/"

// sharedSite is a team's namespace with a running chain. Its user ann has only the role admin.
type sharedSite struct {
	recorder
	release chartRelease
}

func newSharedSite(t *testing.T, n *network) *sharedSite {
	t.Helper()
	s := &sharedSite{recorder{n, []string{"--as=ann"}}, chartPackage(t)}
	fillMirror(t)
	manifest := n.manifest(t)
	for i, o := range manifest { // the team's own pods meet the LimitRange
		text, err := json.Marshal(o)
		require.NoError(t, err)
		manifest[i] = kubetest.Decode(t, regexp.MustCompile(`"memory":"(16|24|32)Mi"`).ReplaceAll(text, []byte(`"memory":"64Mi"`)))[0]
	}
	require.Equal(t, "restricted", manifest[0].GetLabels()["pod-security.kubernetes.io/enforce"])
	n.apply(t, manifest[:1])
	execute(t, strings.ReplaceAll(readFile(t, "testdata/shared-policies.yaml"), "NAMESPACE", n.namespace), "kubectl", "-n", n.namespace, "apply", "-f", "-")
	n.until(t, "the API server to load the policy", func() bool {
		image, err := tryExecute(t, "", "kubectl", "-n", n.namespace, "run", "probe", "--image=probe", "--dry-run=server", "-o=jsonpath={.spec.containers[0].image}",
			"--override-type=strategic", `--overrides={"spec": {"containers": [{"name": "probe", "securityContext": {"runAsNonRoot": true,
			"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}}]}}`)
		if err != nil {
			t.Log(err)
		}
		return image == mirror+"probe"
	})
	chartChain(t, n, manifest)
	n.requireImage(t, mirror+n.image)

	values := regexp.MustCompile("(?s)## Pod settings.*?```yaml\n(.*?)```").FindStringSubmatch(readFile(t, "../../docs/guides/cluster-requirements.md"))
	require.NotNil(t, values)
	require.NoError(t, os.WriteFile(filepath.Join(s.release.dir, "values.yaml"), []byte(values[1]), 0o600))
	return s
}

// fillMirror gives every loaded image its name in the mirror, because the cluster has no registry.
func fillMirror(t *testing.T) {
	t.Helper()
	execute(t, "", "cluster", clusterArgs("exec", "--", "sh", "-ec", `
		for image in $(ctr -n k8s.io images ls -q | grep -E '^(local|rollcall)[.]test/'); do
			ctr -n k8s.io images tag --force "$image" "$0$image"
		done`, mirror)...)
}

// mirroredImage returns an image of the chain with these variables.
func mirroredImage(t *testing.T, tag string, env ...string) string {
	t.Helper()
	var flags []string
	for _, variable := range env {
		flags = append(flags, "--env", variable)
	}
	image := loadImage(t, tag, binary(t, "demo-chain"), flags...)
	fillMirror(t)
	return image
}

func (s *sharedSite) helm(t *testing.T, version, args string) {
	t.Helper()
	s.release.shell(s.network, version)(t, "helm --kube-as-user=ann "+args)
}

func (s *sharedSite) asAdmin(t *testing.T, input string, args ...string) {
	t.Helper()
	execute(t, input, "kubectl", append([]string{"--as=ann", "-n", s.namespace}, args...)...)
}

// requireOnlyRollcallRemoved compares the keys, the volumes, the pods and the status across an uninstall.
func (s *sharedSite) requireOnlyRollcallRemoved(t *testing.T, uninstall func()) {
	t.Helper()
	installed := func() string {
		return s.kubectl(t, "get", "-o", "name", "-l", "app.kubernetes.io/name=rollcall", "cronjobs,deployments,roles,serviceaccounts,workflowtemplates")
	}
	require.NotEmpty(t, installed())
	data, before := s.chartData(t), s.resource(t).Status
	uninstall()
	require.Empty(t, installed())
	require.Equal(t, data, s.chartData(t))
	after := s.resource(t).Status
	require.Len(t, after.Roster, s.validators)
	require.Equal(t, before.LastOperation, after.LastOperation)
	require.Equal(t, before.Upgrades, after.Upgrades)
	s.awaitHealthy(t)
}
