//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// A sole validator is left alone while its witnesses are missing or wrong, and is handed to a
// remote signer on the evidence of an unreliable provider.
func unreliableWitnesses(t *testing.T, l *live) {
	signer := signerBinary(t)
	l.stake(t)
	n := l.ours
	good, down := "http://"+liveHost(l.strangers, 0)+":26657", "http://"+liveHost(l.strangers, 0)+":1"
	before := n.podUIDs(t)
	refused := func(witnesses []string, code fault.Code, cause string, command ...string) {
		t.Helper()
		liveSetWitnesses(t, n, witnesses)
		l.expect(t, code, cause, append(command, "--without-argo")...)
		require.Equal(t, before, n.podUIDs(t))
		require.Nil(t, n.rosterEntry(t, 0).Transition)
	}

	fork, other := liveOtherChain(t, "fork", chainID), liveOtherChain(t, "other", "other-1")
	for _, c := range []*network{fork, other} {
		n.until(t, "blocks of "+c.namespace, func() bool {
			height, err := c.node(c.podName(0)).Height(t.Context())
			return err == nil && height > 3
		})
	}
	refused([]string{good, "http://" + liveHost(other, 0) + ":26657"}, fault.Config, `is a node of chain "other-1"`, "roll")
	other.close(t)
	refused([]string{good, "http://" + liveHost(fork, 0) + ":26657"}, fault.Refused, "disagree about block", "roll")
	fork.close(t)

	key := n.secret(t, 0).Data[privateEntry]
	n.replaceKey(t, 0, publicEntry, parseKey(t, key).Public)
	refused(nil, fault.Refused, "spec.chain.witnesses", "handover", validator(0))
	refused([]string{down}, fault.Refused, "connection refused", "handover", validator(0))

	provider := liveStartProvider(t, l.strangers)
	n.kubectl(t, "create", "secret", "generic", "rollcall-settings", "--from-literal=ROLLCALL_RPC_KEY="+liveAPIKey)
	liveSetWitnesses(t, n, []string{down, "http://" + provider.address + "/{ROLLCALL_RPC_KEY}"})
	p := n.submit(t, "handover", validator(0), "--without-argo")
	var floor int64
	n.during(t, p, "the release of the key", func() bool {
		if transition := n.rosterEntry(t, 0).Transition; transition != nil {
			floor = transition.MinSigningHeight
		}
		return floor > 0
	})
	l.strangers.requireSilentFrom(t, parseKey(t, key).Address, floor)
	n.startSigner(t, signer, 0, key, floor)
	n.requireExit(t, p, fault.OK)
	require.True(t, n.rosterEntry(t, 0).RemoteSigner)
	require.Positive(t, provider.limited.Load(), "requests that met the rate limit")
	require.NotContains(t, p.output.String()+n.kubectl(t, "get", "vnet,pods,events", "-o", "json"), liveAPIKey)
}

func liveSetWitnesses(t *testing.T, n *network, witnesses []string) {
	t.Helper()
	list, err := json.Marshal(witnesses)
	require.NoError(t, err)
	n.patchResource(t, `{"spec":{"chain":{"witnesses":`+string(list)+`}}}`)
}

// liveOtherChain starts a chain with one validator.
func liveOtherChain(t *testing.T, name, id string) *network {
	t.Helper()
	n := newNetwork(t, options{name: name, validators: 1, candidates: 1}, t.TempDir())
	t.Cleanup(func() { n.close(t) })
	objects := n.manifest(t)
	for _, o := range objects {
		text, err := o.MarshalJSON()
		require.NoError(t, err)
		require.NoError(t, o.UnmarshalJSON(bytes.ReplaceAll(text, []byte(chainID), []byte(id))))
	}
	n.apply(t, objects)
	return n
}

const liveAPIKey = "provider-api-key"

// liveProvider is a proxy in front of real nodes that behaves as an RPC provider's does. It demands
// an API key, blocks net_info, answers every fifth request with status 429, and balances the others.
type liveProvider struct {
	address           string // for pods
	requests, limited atomic.Int64
}

func liveStartProvider(t *testing.T, backends *network) *liveProvider {
	t.Helper()
	p := &liveProvider{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, err := io.ReadAll(r.Body)
		count := int(p.requests.Add(1))
		switch {
		case err != nil || r.URL.Path != "/"+liveAPIKey || bytes.Contains(request, []byte("net_info")):
			w.WriteHeader(http.StatusForbidden)
		case count%5 == 0:
			p.limited.Add(1)
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			answer, _ := backends.kube.CoreV1().RESTClient().Post().Namespace(backends.namespace).Resource("pods").SubResource("proxy").
				Name(backends.podName(count%backends.validators)+":26657").SetHeader("Content-Type", "application/json").Body(request).DoRaw(r.Context())
			_, _ = w.Write(answer) // a node's error is in the body, too
		}
	}))
	t.Cleanup(server.Close)
	at, err := url.Parse(server.URL)
	require.NoError(t, err)
	p.address = strings.TrimSpace(execute(t, "", "cluster", clusterArgs("reach", at.Port())...))
	return p
}
