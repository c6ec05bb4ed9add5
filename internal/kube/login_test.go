package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

func TestALoginPrecedesTheFirstRequest(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization")+" "+r.URL.RawQuery)
	}))
	t.Cleanup(server.Close)
	with := func(script string) *rest.Config {
		return &rest.Config{Host: server.URL, Timeout: time.Minute, ExecProvider: &clientcmdapi.ExecConfig{
			APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.NeverExecInteractiveMode, Command: "sh", Args: []string{"-ec", script},
		}}
	}
	once := t.TempDir() + "/once" // a second login fails
	config := with(`mkdir ` + once + `; echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"t"}}'`)
	require.NoError(t, Login(config, LoginTimeout))
	require.DirExists(t, once)
	c, err := New(config, "ns")
	require.NoError(t, err)
	got, err := c.Kube.CoreV1().RESTClient().Get().DoRaw(t.Context())
	require.NoError(t, err)
	require.Equal(t, "Bearer t timeout=1m0s", string(got))

	failing := with("exit 3")
	require.ErrorContains(t, Login(failing, LoginTimeout), "exit code 3")
	failing.BearerToken = "from the command line"
	require.NoError(t, Login(failing, LoginTimeout))
}
