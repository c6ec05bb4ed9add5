package chainmodel_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/conformance"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// overHTTP is the transport for the conformance suite, which tampers with HTTP traffic.
func overHTTP(ctx context.Context, e chain.Endpoint, q chainmodel.Query) (a chainmodel.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	body, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, string(e), bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&a); err != nil {
		return a, err
	}
	if a.Node.ChainID == "" {
		return a, errors.New("the response is not a node's")
	}
	return a, nil
}

func TestModelConforms(t *testing.T) {
	const id, height = "model-1", 5
	var all []keys.Validator
	var genesis []chainmodel.Validator
	for i := range 6 {
		private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		k := keys.Validator{Ordinal: i, Consensus: private.Public().(ed25519.PublicKey), Operator: keys.Secret("operator key " + strconv.Itoa(i))}
		all = append(all, k)
		if i < 4 {
			genesis = append(genesis, chainmodel.Validator{Operator: chainmodel.Operator(k.Operator), Key: keys.Address(k.Consensus), Power: 100, Status: chain.Bonded})
		}
	}
	var mu sync.Mutex
	locked := func(f func()) {
		mu.Lock()
		defer mu.Unlock()
		f()
	}
	c := chainmodel.New(id, genesis, height, time.Now(), time.Second)
	var nodes []*chainmodel.Node
	var endpoints []chain.Endpoint
	for i, k := range all {
		n := &chainmodel.Node{Host: strconv.Itoa(i), Disk: &chainmodel.Disk{}, Version: 1, Key: keys.Address(k.Consensus)}
		c.Start(n)
		nodes = append(nodes, n)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var q chainmodel.Query
			if json.NewDecoder(r.Body).Decode(&q) != nil {
				return
			}
			locked(func() {
				a, _ := c.Serve(n.Host, q)
				_ = json.NewEncoder(w).Encode(a) // the suite closes connections on purpose
			})
		}))
		t.Cleanup(server.Close)
		endpoints = append(endpoints, chain.Endpoint(server.URL))
	}

	now := time.Now()
	advance := func() {
		now = now.Add(time.Second)
		c.Advance(now)
	}
	advance()
	go func() {
		for ticks := time.Tick(20 * time.Millisecond); t.Context().Err() == nil; <-ticks {
			locked(advance)
		}
	}()

	conformance.Run(t, conformance.Network{
		Name: "simulator model", ChainID: id, Endpoints: endpoints[:2], UnstakedValidators: [2]keys.Validator{all[4], all[5]},
		StakeAmount: "100000000stake", StatusAfterUnstake: chain.Unstaking,
		New: func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error) {
			return &chainmodel.Adapter{ID: chainID, Nodes: endpoints, Transport: overHTTP, Poll: 5 * time.Millisecond}, nil
		},
		IsBroadcast: func(body []byte) bool { return bytes.Contains(body, []byte(chainmodel.MethodBroadcast)) },
		Jail: func(t *testing.T, v keys.Validator) {
			locked(func() {
				nodes[v.Ordinal].Mute = true
				for range chainmodel.MaxMissed + 1 {
					advance()
				}
				nodes[v.Ordinal].Mute = false
			})
			var status chain.Status
			locked(func() { status = c.Validator(chainmodel.Operator(v.Operator)).Status })
			require.Equal(t, chain.Jailed, status)
		},
	})
}
