package proxy

import (
	"net/http"
	"net/url"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http/httpproxy"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func parse(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	require.NoError(t, err)
	return u
}

func TestNamesInsideOfTheClusterGoToNoProxy(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://proxy.example:3128")
	t.Setenv("NO_PROXY", "10.0.0.0/8")
	t.Setenv("no_proxy", "")
	require.NoError(t, extendNoProxy(os.Getenv("NO_PROXY"), []string{".svc", ".cluster.local", "10.96.0.1", ".my-chain"}))
	require.Equal(t, os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))
	way := httpproxy.FromEnvironment().ProxyFunc()
	for address, through := range map[string]bool{
		"http://node-0.node.my-chain:26657":                   false,
		"http://node-0.node.my-chain.svc:26657":               false,
		"http://node-0.node.my-chain.svc.cluster.local:26657": false,
		"http://10.1.2.3:26657":                               false,
		"http://rpc.example.com":                              true,
	} {
		via, err := way(parse(t, address))
		require.NoError(t, err)
		require.Equal(t, through, via != nil, address)
	}
	via, err := Transport().Proxy(&http.Request{URL: parse(t, "http://node-rpc:26657")})
	require.NoError(t, err)
	require.Nil(t, via, "a Service beside the pod")
}

func TestErrorNamesTheProxyAndItsVariable(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://ana:secret@proxy.example:3128")
	t.Setenv("NO_PROXY", "other.example")
	failed := func() *fault.Error { return fault.New(fault.Transient, "ask the node").WithAdvice("look at it") }
	require.Equal(t, "ask the node; the request used the proxy http://ana:xxxxx@proxy.example:3128 (HTTP_PROXY); "+
		"to bypass it, add node.corp.example to NO_PROXY in ConfigMap rollcall-settings",
		AddBypassAdvice(failed(), parse(t, "http://node.corp.example:26657")).Error())
	for _, direct := range []string{"http://other.example", "https://node.corp.example", "http://node-rpc:26657", "http://localhost:1"} {
		require.Equal(t, "ask the node; look at it", AddBypassAdvice(failed(), parse(t, direct)).Error(), direct)
	}
}

func TestOutsideOfAPodNothingIsChanged(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("HTTP_PROXY", "http://proxy.example:3128")
	t.Setenv("NO_PROXY", "mine")
	require.NoError(t, BypassInCluster())
	require.Equal(t, "mine", os.Getenv("NO_PROXY"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
	require.NoError(t, BypassInCluster())
	require.Equal(t, "mine,.svc,.cluster.local,10.96.0.1", os.Getenv("NO_PROXY"))
}
