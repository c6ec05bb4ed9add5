package localnet

import (
	"bytes"
	"context"
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/conformance"
)

// jailWindow is the number of blocks of which a validator must sign half.
const jailWindow = 20

// Conformance starts a network and two nodes more, for a run of the conformance
// suite. What depends on the adapter is left to the caller.
func Conformance(t *testing.T, o Options) (*Network, *conformance.Network) {
	t.Helper()
	o.SignedBlocksWindow = jailWindow
	o = o.withDefaults()
	n := Start(t, o)
	c := &conformance.Network{
		ChainID: n.ChainID,
		// JSON-RPC names the method.
		IsBroadcast: func(body []byte) bool { return bytes.Contains(body, []byte("broadcast_tx")) },
	}
	if o.App == kvstore {
		c.NoJailReason = "this chain jails nobody"
	}
	c.Jail = func(t *testing.T, v keys.Validator) {
		t.Helper()
		a, err := c.New(c.ChainID, c.Endpoints)
		require.NoError(t, err)
		id, err := a.Identity(v)
		require.NoError(t, err)
		n.StopNode(v.Ordinal, syscall.SIGTERM)
		n.Eventually("validator is jailed", func(ctx context.Context) error {
			r, err := a.Record(ctx, id)
			if err == nil && r.Status != chain.Jailed {
				err = fmt.Errorf("status %s", r.Status)
			}
			return err
		})
		n.StartNode(v.Ordinal)
		n.WaitSynced(v.Ordinal)
	}
	for i := range o.Genesis {
		c.Endpoints = append(c.Endpoints, chain.Endpoint(n.RPC(i)))
	}
	for i := range c.UnstakedValidators {
		n.StartNode(o.Genesis + i)
		n.WaitSynced(o.Genesis + i)
		c.UnstakedValidators[i] = n.Validator(o.Genesis + i)
	}
	return n, c
}

// Validator loads the keys of node i.
func (n *Network) Validator(i int) keys.Validator {
	n.t.Helper()
	k := n.Keys(i)
	v, err := keys.Load(map[string][]byte{"c": k.PrivValidatorKey, "o": []byte(k.Mnemonic)}, fmt.Sprintf("Secret test/validator-%d-keys", i), i, keys.Entries{Consensus: "c", Operator: "o"})
	require.NoError(n.t, err)
	return v
}
