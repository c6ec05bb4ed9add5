//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// withSchema returns a flag with which the plugin sees another OpenAPI document of the CRDs, or no CRDs for
// nil. The tests share the real CRDs.
func withSchema(t *testing.T, schema []byte) string {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	require.NoError(t, err)
	target, err := url.Parse(config.Host)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(config)
	require.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case schema == nil && strings.Contains(r.URL.Path, "/apis/rollcall.dev"):
			http.NotFound(w, r)
		case r.URL.Path == schemaPath:
			_, _ = w.Write(schema) // a failure shows in the adoption
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	const text = "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: %q}}]\n"
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, text, server.URL), 0o600))
	return "--kubeconfig=" + path
}

const schemaPath = "/openapi/v3/apis/rollcall.dev/v1alpha1"

// A user checks a validator and two further nodes before the installation, and the operations agree with the answers.
func adoptPredictsOperations(t *testing.T, s *adoptSite) {
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases("alice"), accounts: 3})
	for i, name := range []string{"alice", "sentry"} {
		s.createSecret(t, name+"-keys", keys[i].files())
		s.deploy(t, adoptHelm4, name, "keys="+name+"-keys")
	}
	s.createConfigMap(t, "rpc-config", keys[2].files())
	s.withChart(t, "deployment").deploy(t, adoptHelm4, "rpc", "keys=rpc-config")
	s.kubectl(t, "patch", "deployment/rpc-validator", "-p", `{"spec":{"strategy":{"type":"RollingUpdate"}}}`)
	s.awaitNodes(t, 3)

	withoutCRDs := withSchema(t, nil)
	out := s.run(t, fault.OK, "adopt", "--dry-run", withoutCRDs)
	t.Log(out)
	for _, line := range []string{`alice +yes \[1\] +yes +yes`, `sentry +yes +yes +yes`, `rpc +no \[\d\] +no \[\d\] +no`, "--allow-pause", "set the strategy Recreate", "Rollcall is not installed"} {
		require.Regexp(t, line, out)
	}
	require.Contains(t, s.run(t, fault.Config, "adopt", "--yes", withoutCRDs), "install the CRDs")
	require.Empty(t, s.adopted(t))

	s.installRollcall(t, adoptHelm4, false)
	older := bytes.ReplaceAll([]byte(s.kubectl(t, "get", "--raw", schemaPath)), []byte(`"followers"`), []byte(`"unrelated"`))
	require.Contains(t, s.run(t, fault.Config, "adopt", "--yes", withSchema(t, older)), "the CRDs are older than this plugin")
	require.Empty(t, s.adopted(t))

	require.Regexp(t, "pause the rollouts of alice-chaind,.* sentry-chaind", s.adopt(t))
	require.Len(t, s.resource(t).Spec.Workload.Followers, 2)
	require.Len(t, s.resource(t).Spec.Chain.Witnesses, 2)
	require.Contains(t, s.adopt(t, "--pause-rollouts"), "Nothing to add")
	s.awaitReady(t, metav1.ConditionTrue)
	report := s.run(t, fault.OK, "doctor", "--verbose")
	for _, row := range []string{`resync +warning +a resync of rpc would fail`, `update strategy +ok`, `followers +ok`} {
		require.Regexp(t, row, report)
	}

	pods := s.podUIDs(t)
	s.deploy(t, adoptHelm4, "sentry", "keys=sentry-keys", "podAnnotations.revision=second")
	require.Contains(t, s.run(t, fault.Refused, "roll", "rpc"), "set the strategy Recreate")
	require.Contains(t, s.run(t, fault.Refused, "roll", "alice"), "--allow-pause")
	require.Equal(t, pods, s.podUIDs(t))
	s.rollcall(t, "roll", "sentry")
	require.NotEqual(t, pods["sentry-chaind-0"], s.podUIDs(t)["sentry-chaind-0"])

	s.helm(t, adoptHelm4, "uninstall", "rpc")
	s.until(t, "the pod of rpc to end", func() bool { return len(s.listPods(t, "app.kubernetes.io/instance=rpc")) == 0 })
	require.Contains(t, s.run(t, fault.OK, "adopt", "--dry-run"), "follower rpc has no pod")
}
