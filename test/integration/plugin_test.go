//go:build integration

package integration

import (
	"bufio"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// plugin builds kubectl rollcall.
func plugin(t *testing.T) string {
	t.Helper()
	path, err := gobuild.Build(t.Context(), gobuild.Own("cmd/kubectl-rollcall"))
	require.NoError(t, err)
	return path
}

// serveBoard runs kubectl rollcall board, and returns the page's address and a function
// that ends it.
func (w *world) serveBoard(t *testing.T, program, kubeconfig string, port string) (address string, end func()) {
	t.Helper()
	c := exec.CommandContext(t.Context(), program, "board", "-n", w.NS, "--open=false", "--port", port)
	c.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	_, rest, found := strings.Cut(line, " is at ")
	require.True(t, found, line)
	address, _, _ = strings.Cut(rest, " ")
	return address, func() {
		require.NoError(t, c.Process.Signal(syscall.SIGINT))
		require.NoError(t, c.Wait(), "Ctrl-C is how it ends")
	}
}

// toPod is the address of the API server's proxy to a port of a validator's pod.
var toPod = regexp.MustCompile(`^/api/v1/namespaces/[^/]+/pods/http:[a-z-]+-\d+:\d+/proxy(/.*)?$`)

// front returns a kubeconfig of the account for an API server whose pods have addresses:
// requests to the proxy of a pod go to nodes, which know by the path whose they are,
// everything else to the real one. Without a kubelet there is no pod to reach.
func (w *world) front(t *testing.T, account, nodes string) string {
	t.Helper()
	config := rest.AnonymousClientConfig(w.Config())
	server, err := url.Parse(config.Host)
	require.NoError(t, err)
	others := httputil.NewSingleHostReverseProxy(server)
	others.Transport, err = rest.TransportFor(config)
	require.NoError(t, err)
	target, err := url.Parse(nodes)
	require.NoError(t, err)
	pods := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.URL.Path = toPod.FindStringSubmatch(r.In.URL.Path)[1]
		},
		ModifyResponse: func(a *http.Response) error {
			if a.StatusCode == http.StatusBadGateway { // the gateway's word for a node that is down
				return errors.NewServiceUnavailable("error trying to reach service: connection refused")
			}
			return nil
		},
		ErrorHandler: func(rw http.ResponseWriter, _ *http.Request, err error) {
			status := errors.NewServiceUnavailable(err.Error()).Status()
			status.Kind, status.APIVersion = "Status", "v1"
			rw.Header().Set("Content-Type", "application/json")
			rw.WriteHeader(http.StatusServiceUnavailable)
			_ = json.NewEncoder(rw).Encode(status)
		},
	}
	s := httptest.NewTLSServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if toPod.MatchString(r.URL.Path) {
			pods.ServeHTTP(rw, r)
			return
		}
		others.ServeHTTP(rw, r)
	}))
	t.Cleanup(s.Close)
	path := w.login(t, account)
	login, err := clientcmd.LoadFromFile(path)
	require.NoError(t, err)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	for name := range login.Clusters {
		login.Clusters[name] = &clientcmdapi.Cluster{Server: s.URL, CertificateAuthorityData: authority}
	}
	require.NoError(t, clientcmd.WriteToFile(*login, path))
	return path
}
