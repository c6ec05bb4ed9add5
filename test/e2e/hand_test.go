//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/census"
	chainapi "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// rpcHere is the address of the first validator's RPC on this machine, through the API
// server's proxy.
func (d *demo) rpcHere(t *testing.T) string {
	t.Helper()
	transport, err := rest.TransportFor(d.config)
	require.NoError(t, err)
	target, _, err := rest.DefaultServerUrlFor(d.config)
	require.NoError(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.URL.Path = fmt.Sprintf("/api/v1/namespaces/%s/pods/%s-0:26657/proxy/", namespace, statefulSet)
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// hand is an adapter that speaks to the chain from outside of the cluster.
func (d *demo) hand(t *testing.T) chainapi.Adapter {
	t.Helper()
	a, err := adapters.New(d.resource(t).Spec.Chain, []chainapi.Endpoint{chainapi.Endpoint(d.rpcHere(t))})
	require.NoError(t, err)
	return a
}

// tx stakes or unstakes a validator by hand, past Rollcall's lock and record.
func (d *demo) tx(t *testing.T, ordinal int, what string) {
	t.Helper()
	n := d.resource(t)
	s, err := d.kube.CoreV1().Secrets(namespace).Get(request(t), fmt.Sprintf("%s-%d-keys", statefulSet, ordinal), metav1.GetOptions{})
	require.NoError(t, err)
	if name := census.OperatorSecretName(n, ordinal); name != "" {
		operator, err := d.kube.CoreV1().Secrets(namespace).Get(request(t), name, metav1.GetOptions{})
		require.NoError(t, err)
		maps.Copy(s.Data, operator.Data)
	}
	k, err := keys.Load(s.Data, "the Secret", ordinal, keys.Entries{Consensus: n.Spec.Keys.ConsensusEntry, Operator: n.Spec.Keys.OperatorEntry})
	require.NoError(t, err)
	o := chainapi.Origin{Run: "hand", CheckLock: func(context.Context) error { return nil }}
	a := d.hand(t)
	if what == "stake" {
		_, err = a.Stake(request(t), chainapi.StakeRequest{Keys: k, Moniker: "hand", Amount: n.Spec.Stake.Amount, Origin: o})
	} else {
		_, err = a.Unstake(request(t), chainapi.OperatorRequest{Keys: k, Origin: o})
	}
	require.NoError(t, err)
}

// raceAHand compares the time from kubectl scale to the fifth validator's first
// signature: by a hand that stakes as soon as the node has caught up, and by the
// watcher.
func (d *demo) raceAHand(t *testing.T) string {
	const rounds = 2
	var hand, watcher []time.Duration
	for range rounds {
		d.at(t, 4)
		d.settled(t)
		d.kubectl(t, "scale", "deployment/rollcall-watch", "--replicas=0")
		d.patch(t, "cronjob/reconcile", m{"spec": m{"suspend": true}})
		d.kubectl(t, "wait", "--for=delete", "pod", "-l", "rollcall.dev/component=watch", "--timeout=1m")
		start := time.Now()
		d.scaleSet(t, 5)
		d.synced(t, 4)
		d.tx(t, 4, "stake")
		hand = append(hand, d.firstSignature(t, 4).Sub(start))

		// The network takes the hand's work over, and goes back.
		d.patch(t, "cronjob/reconcile", m{"spec": m{"suspend": false}})
		d.kubectl(t, "scale", "deployment/rollcall-watch", "--replicas=1")
		d.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=2m")
		d.awaitConverged(t, convergeLimit, 5)
		d.at(t, 4)
		d.settled(t)
		start = time.Now()
		d.scaleSet(t, 5)
		watcher = append(watcher, d.firstSignature(t, 4).Sub(start))
		d.awaitConverged(t, convergeLimit, 5)
	}
	slices.Sort(hand)
	slices.Sort(watcher)
	round := func(ds []time.Duration) (out []string) {
		for _, d := range ds {
			out = append(out, d.Round(100*time.Millisecond).String())
		}
		return out
	}
	return fmt.Sprintf("from kubectl scale to the first signature: hand %v, watcher %v; best against best: %s more (goal: 3 s or less)",
		round(hand), round(watcher), (watcher[0] - hand[0]).Round(100*time.Millisecond))
}

// synced waits until a node has caught up, as fast as it can be asked.
func (d *demo) synced(t *testing.T, ordinal int) {
	t.Helper()
	node := d.chainAt(fmt.Sprintf("%s-%d", statefulSet, ordinal))
	eventuallyEvery(t, 100*time.Millisecond, convergeLimit, "sync", func(ctx context.Context) (bool, string) {
		head, err := d.chain().Height(ctx)
		if err != nil {
			return false, err.Error()
		}
		h, err := node.Height(ctx)
		return err == nil && h > 0 && head-h <= 2, fmt.Sprintf("at %d of %d (%v)", h, head, err)
	})
}

// firstSignature waits for a validator's next signature in a canonical commit and
// returns when it was seen.
func (d *demo) firstSignature(t *testing.T, ordinal int) time.Time {
	t.Helper()
	address, from := d.address(t, ordinal), d.chain().heightNow(t)
	eventuallyEvery(t, 100*time.Millisecond, convergeLimit, "the first signature", func(ctx context.Context) (bool, string) {
		head, err := d.chain().Height(ctx)
		if err != nil {
			return false, err.Error()
		}
		for ; from < head; from++ {
			if slices.Contains(d.chain().signers(t, from), address) {
				return true, ""
			}
		}
		return false, fmt.Sprintf("none up to height %d", head)
	})
	return time.Now()
}

// address is a validator's consensus address, by the record.
func (d *demo) address(t *testing.T, ordinal int) string {
	t.Helper()
	for _, e := range d.resource(t).Status.Roster {
		if int(e.Ordinal) == ordinal {
			return e.Address
		}
	}
	require.Fail(t, "not in the roster", "validator %d", ordinal)
	return ""
}
