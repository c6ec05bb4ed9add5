//go:build integration

package integration

import (
	"cmp"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

// refuseSettings runs scale-ups with settings that don't fit the chain. Each must be
// refused before anything has changed.
func refuseSettings(t *testing.T, n *localnet.Network, g *gateway) {
	t.Helper()
	for name, c := range map[string]struct {
		keys    func(secrets []map[string][]byte)
		options map[string]any
		rpc     string
		code    int
		parts   []string
	}{
		"two validators with one operator key": {
			keys: func(s []map[string][]byte) { s[4]["operator.mnemonic"] = s[1]["operator.mnemonic"] },
			code: 5, parts: []string{"load-keys: validator-1 and validator-4 have the same operator key"},
		},
		"a wrong coin type":         {options: map[string]any{"coinType": "330"}, code: 2, parts: []string{"330", "118"}},
		"one address for all nodes": {rpc: g.URL + "/0", code: 2, parts: []string{"spec.chain.rpc gives every validator the same address"}},
	} {
		t.Run("refused before anything changes: "+name, func(t *testing.T) {
			s := setup{chainID: n.ChainID, rpc: cmp.Or(c.rpc, g.URL+"/{ordinal}"), network: func(spec map[string]any) {
				maps.Copy(spec["chain"].(map[string]any)["options"].(map[string]any), c.options)
			}}
			for i := range n.Size() {
				k := n.Keys(i)
				s.keys = append(s.keys, map[string][]byte{"priv_validator_key.json": k.PrivValidatorKey, "operator.mnemonic": []byte(k.Mnemonic)})
			}
			if c.keys != nil {
				c.keys(s.keys)
			}
			w := newWorld(t, s)
			for o := range 4 {
				w.declareReady(t, o)
			}
			e := w.run(t, "run", "refused", map[string]string{"VALIDATORS": "5"})
			e.is(t, c.code, c.parts...)
			require.Equal(t, 4, w.replicas(t))
			require.Zero(t, g.sent.Load())
		})
	}
}
