//go:build e2e

package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// recoveryBehindProxy returns the URL of a server that only the namespace's proxy reaches, and that only its
// private certificate authority certifies.
func recoveryBehindProxy(t *testing.T, n *network, serve http.HandlerFunc) string {
	t.Helper()
	const host = "archives.invalid"
	certificates, key, err := cert.GenerateSelfSignedCertKey(host, nil, nil)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair(certificates, key)
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(serve)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		to, err := new(net.Dialer).DialContext(r.Context(), "tcp", server.Listener.Addr().String())
		if !assert.NoError(t, err) {
			return
		}
		defer func() { _ = to.Close() }()
		from, _, err := http.NewResponseController(w).Hijack()
		if !assert.NoError(t, err) {
			return
		}
		defer func() { _ = from.Close() }()
		fmt.Fprint(from, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(from, to) }()
		_, _ = io.Copy(to, from)
	}))
	t.Cleanup(proxy.Close)
	address := execute(t, "", "cluster", clusterArgs("reach", fmt.Sprint(proxy.Listener.Addr().(*net.TCPAddr).Port))...)
	n.kubectl(t, "create", "configmap", "rollcall-ca", "--from-literal=ca.crt="+string(certificates))
	n.kubectl(t, "create", "secret", "generic", "rollcall-settings", "--from-literal=HTTPS_PROXY=http://"+strings.TrimSpace(address))
	return "https://" + host
}

// Both pods start the chain binary themselves. One has a claim at data/, no runAsUser, and a home that a
// variable names. The other has a hostPath.
func resyncOnCommonVolumes(t *testing.T, n *network) {
	const onHost, atData = 2, 3
	n.installReconcile(t, "resync-job")
	n.kubectl(t, "label", "--overwrite", "namespace", n.namespace, "pod-security.kubernetes.io/enforce=privileged", "pod-security.kubernetes.io/warn=privileged")
	plain := func(ordinal int, home, spec, mounts string) {
		n.kubectl(t, "patch", "statefulset", validator(ordinal)+"-node", "-p", fmt.Sprintf(`{"spec": {"template": {"spec": {%s, "containers": [{
			"name": "node", "command": ["demo-chain", "start", "--home", %q], "readinessProbe": {"httpGet": {"path": "/health", "port": 26657}},
			"volumeMounts": [{"name": "secrets", "mountPath": "/tmp/keys", "readOnly": true}, %s]}]}}}}`, spec, home, mounts))
	}
	plain(atData, "$(HOME)", `"securityContext": {"runAsUser": null, "runAsGroup": null}`,
		`{"name": "data", "mountPath": "/tmp/data", "subPath": "data"}, {"name": "data", "mountPath": "/tmp/config", "subPath": "config"}`)
	plain(onHost, "/host", fmt.Sprintf(`"volumes": [{"name": "host", "hostPath": {"path": %q}}]`, n.hostPath(t, "data-"+n.podName(onHost))),
		`{"name": "host", "mountPath": "/host"}`)
	// No spec shows that the hostPath is the claim's directory.
	n.kubectl(t, "annotate", "vnet", "--all", "rollcall.dev/accept-data-loss="+validator(onHost))
	n.rollcall(t, "roll", "--without-argo")
	n.kubectl(t, "annotate", "vnet", "--all", "rollcall.dev/accept-data-loss-")

	archive := recoveryArchive(t, n, 0)
	var downloads atomic.Int64
	url := recoveryBehindProxy(t, n, func(w http.ResponseWriter, r *http.Request) {
		if downloads.Add(1) > 1 {
			_, _ = w.Write(archive)
			return
		}
		_, _ = w.Write(archive[:len(archive)/2])
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})

	recoveryKeepsState(t, n, atData)
	recoveryRolledBack(t, n, atData, "--run-as 65532", "--snapshot", url, "--run-as", "1000")
	run := recoveryResync(t, n, atData, "--snapshot", url, "--run-as", "65532")
	n.during(t, run, "the download", func() bool { return downloads.Load() > 0 })
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: n.listPods(t, "app.kubernetes.io/component=resync")[0].Name}}
	require.NoError(t, n.kube.CoreV1().Pods(n.namespace).EvictV1(t.Context(), eviction))
	n.requireExit(t, run, fault.OK)
	recoveryShell(t, n, atData, "test ! -e data/application.db/previous && test -e data/rollcall-resync/resync.json")
	recoveryRequireRebuilt(t, n, atData)

	recoveryKeepsState(t, n, onHost)
	n.requireExit(t, recoveryResync(t, n, onHost, "--snapshot", url, "--keep-old"), fault.OK)
	recoveryShell(t, n, onHost, "test -d old-data/*/data/application.db")
	recoveryRequireRebuilt(t, n, onHost)
}
