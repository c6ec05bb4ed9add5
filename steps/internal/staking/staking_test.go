package staking

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestAnIdleChainNeedsAResponseFromEveryMember(t *testing.T) {
	t.Parallel()
	member, pod, down := &chain.SetMember{}, &corev1.Pod{}, fault.New(fault.Transient, "no response")
	for name, c := range map[string]struct {
		last census.Validator
		want bool
	}{
		"every member responds":         {census.Validator{SetEntry: member, Pod: pod}, true},
		"a member has no pod":           {census.Validator{SetEntry: member}, false},
		"a member does not respond":     {census.Validator{SetEntry: member, Pod: pod, NodeErr: down}, false},
		"a non-member has no pod":       {census.Validator{}, true},
		"a non-member does not respond": {census.Validator{Pod: pod, NodeErr: down}, true},
	} {
		require.Equal(t, c.want, allNodesResponded(&census.Census{Validators: []census.Validator{{SetEntry: member, Pod: pod}, c.last}}), name)
	}
}

// offlineChain supports offline signing.
type offlineChain struct {
	chain.Adapter
	chain.OfflineSigner
}

func (offlineChain) Identity(k keys.Validator) (chain.Identity, error) {
	return chain.Identity{Operator: k.OperatorAddress}, nil
}

func TestWhichOperatorSignsOffline(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ declared, onChain, want string }{
		"a new validator":                {declared: "alice", want: "alice"},
		"only the chain has the address": {onChain: "bob", want: "bob"},
		"a declared address is kept":     {declared: "alice", onChain: "bob", want: "alice"},
		"no address":                     {},
	} {
		s := &step.Session{}
		s.Network, s.Adapter = &v1alpha1.ValidatorNetwork{}, offlineChain{}
		s.Network.Spec.Keys.Offline = true
		var signer string
		move := BatchAction{Send: func(_ context.Context, _ *Sender, _ census.Validator, k keys.Validator) (chain.Receipt, error) {
			signer = k.OperatorAddress
			return chain.Receipt{Sent: true}, nil
		}}
		v, k := census.Validator{StakingRecord: chain.StakingRecord{Operator: c.onChain}}, keys.Validator{Consensus: []byte("public"), OperatorAddress: c.declared}
		receipt, err := sendOne(t.Context(), NewSender(s, 0), move, v, k)
		require.Equal(t, c.want == "", fault.HasCode(err, fault.Config), "%s: %v", name, err)
		require.Equal(t, c.want != "", receipt.Sent, name)
		require.Equal(t, c.want, signer, name)
	}
}
