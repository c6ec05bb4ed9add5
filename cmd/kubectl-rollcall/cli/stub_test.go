package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// typed runs a command line, and returns its standard output and standard error.
func typed(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	var out, log bytes.Buffer
	root := Command()
	root.SetOut(&out)
	root.SetErr(&log)
	root.SetArgs(args)
	err = root.ExecuteContext(t.Context())
	return out.String(), log.String(), err
}

func serve(t *testing.T, handler http.HandlerFunc) (url string) {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.URL
}

// hangUp is the URL of a server that closes every connection without a response.
func hangUp(t *testing.T) string {
	t.Helper()
	return serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
}

// kubeconfig returns the flag that selects an API server and its namespace "chain".
func kubeconfig(t *testing.T, url string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := strings.ReplaceAll(`{"apiVersion":"v1","kind":"Config","current-context":"x",
		"contexts":[{"name":"x","context":{"cluster":"x","user":"x","namespace":"chain"}}],
		"clusters":[{"name":"x","cluster":{"server":"URL"}}],"users":[{"name":"x","user":{}}]}`, "URL", url)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return "--kubeconfig=" + path
}

// nowhere selects an API server that is unavailable. With an empty kubeconfig, client-go would
// connect to whatever listens on localhost:8080.
func nowhere(t *testing.T) string {
	t.Helper()
	return kubeconfig(t, serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
}

// cluster selects an API server with fixed responses, by path. Other paths are not found.
func cluster(t *testing.T, responses map[string]string) string {
	t.Helper()
	return kubeconfig(t, serve(t, func(w http.ResponseWriter, r *http.Request) { respond(w, r, responses) }))
}

func respond(w http.ResponseWriter, r *http.Request, responses map[string]string) {
	text, ok := responses[r.URL.Path]
	w.Header().Set("Content-Type", "application/json")
	if !ok {
		w.WriteHeader(http.StatusNotFound)
		text = `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","code":404,"message":"not found"}`
	}
	_, _ = io.WriteString(w, text)
}

const (
	networksPath = "/apis/rollcall.dev/v1alpha1/namespaces/chain/validatornetworks"
	lockPath     = "/apis/rollcall.dev/v1alpha1/namespaces/chain/deploymentlocks/demo"
)

func encode[T any](t *testing.T, object T) string {
	t.Helper()
	text, err := json.Marshal(object)
	require.NoError(t, err)
	return string(text)
}

// withNetwork returns the responses of a cluster that has one network.
func withNetwork(t *testing.T, n *v1alpha1.ValidatorNetwork) map[string]string {
	t.Helper()
	n.APIVersion, n.Kind = v1alpha1.GroupVersion.String(), v1alpha1.NetworkKind.Kind
	return map[string]string{
		networksPath:                `{"apiVersion":"rollcall.dev/v1alpha1","kind":"ValidatorNetworkList","items":[` + encode(t, n) + `]}`,
		networksPath + "/" + n.Name: encode(t, n),
	}
}
