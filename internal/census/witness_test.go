package census

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const liveHead = 1000

// fakeNode is a node of a chain with a block each second, whose members are A and a large external validator.
type fakeNode struct {
	height, earliest int64
	key              string
	fork             bool
	err, commitErr   error
	hangs            bool
}

// fakeChain has nodes by endpoint. Its block liveHead has the time headAt.
type fakeChain struct {
	chain.Adapter
	nodes  map[chain.Endpoint]fakeNode
	headAt time.Time
}

func (f fakeChain) timeOf(height int64) time.Time {
	return f.headAt.Add(time.Duration(height-liveHead) * time.Second)
}

func (f fakeChain) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	n := f.nodes[e]
	if n.hangs {
		<-ctx.Done()
		return chain.Node{}, context.Cause(ctx)
	}
	return chain.Node{Height: n.height, Earliest: n.earliest, BlockTime: f.timeOf(n.height), Address: n.key, Peers: 1}, n.err
}

func (fakeChain) Set(_ context.Context, _ chain.Endpoint, height int64) (chain.Set, error) {
	return chain.Set{Height: height, Members: []chain.SetMember{{Address: "A", Power: 1}, {Address: "X", Power: 99}}}, nil
}

func (f fakeChain) Commits(_ context.Context, e chain.Endpoint, from, to int64) (all []chain.Commit, _ error) {
	n := f.nodes[e]
	if from < n.earliest {
		return nil, fault.New(fault.Chain, "query: %w", chain.PrunedError{Lowest: n.earliest})
	}
	for h := from; h <= to; h++ {
		k := chain.Commit{Height: h, Time: f.timeOf(h), Votes: map[string]chain.Vote{"A": chain.VoteAbsent, "X": chain.VoteForBlock}}
		if h <= f.nodes["http://v-0"].height {
			k.Votes["A"] = chain.VoteForBlock
		}
		if n.fork {
			k.Time = k.Time.Add(time.Millisecond)
		}
		all = append(all, k)
	}
	return all, n.commitErr
}

func TestWhatWitnessesShowOfASoleValidator(t *testing.T) {
	t.Parallel()
	synced, frozen, down := fakeNode{height: liveHead}, fakeNode{height: liveHead - 120}, fakeNode{err: fault.New(fault.Transient, "connection refused")}
	for name, c := range map[string]struct {
		own       fakeNode
		witnesses []fakeNode
		age       time.Duration // of the head
		reason    diag.Reason
		message   string // of the chain's verdict, or of the error
		code      fault.Code
		observed  bool // another node could prove the key's silence
	}{
		"all is well":                          {own: synced, witnesses: []fakeNode{synced}, reason: ReasonSigning, observed: true},
		"the node is stuck":                    {own: frozen, witnesses: []fakeNode{synced}, reason: ReasonStuck, observed: true},
		"the node is down":                     {own: down, witnesses: []fakeNode{down, synced}, reason: ReasonNodeUnreachable, observed: true},
		"the chain is halted":                  {own: synced, witnesses: []fakeNode{synced}, age: time.Hour, reason: ReasonHalted, observed: true},
		"without witnesses a halt is in doubt": {own: frozen, reason: ReasonHalted, message: "without spec.chain.witnesses"},
		"and so it is if they are down":        {own: frozen, witnesses: []fakeNode{down}, reason: ReasonHalted, message: "no witness confirms"},
		"a witness hangs":                      {own: synced, witnesses: []fakeNode{{hangs: true}, synced}, reason: ReasonSigning, observed: true},
		"the only witness is frozen":           {own: synced, witnesses: []fakeNode{frozen}, reason: ReasonSigning},
		"it keeps too few blocks":              {own: synced, witnesses: []fakeNode{{height: liveHead, earliest: liveHead - 3}}, reason: ReasonSigning},
		"it serves no commits":                 {own: synced, witnesses: []fakeNode{{height: liveHead, commitErr: fault.New(fault.Chain, "403")}}, reason: ReasonSigning},
		"it is the validator's own node":       {own: synced, witnesses: []fakeNode{{height: liveHead, key: "A"}}, reason: ReasonSigning},
		"it has pruned the stuck node's block": {own: frozen, witnesses: []fakeNode{{height: liveHead, earliest: liveHead - 20}}, reason: ReasonStuck, observed: true},
		"no node responds":                     {own: down, witnesses: []fakeNode{down}, code: fault.Transient, message: "no witness is available: witness 1 (http://w-0): connection refused"},
		"only outdated nodes respond":          {own: down, witnesses: []fakeNode{{height: 500}}, code: fault.Transient, message: "are behind the chain"},
		"a witness is on another chain":        {own: synced, witnesses: []fakeNode{synced, {err: fault.New(fault.Config, "other chain")}}, code: fault.Config, message: "witness 2"},
		"two witnesses disagree":               {own: down, witnesses: []fakeNode{synced, {height: liveHead, fork: true}}, code: fault.Refused, message: "disagree about block 999"},
		"a fork is ahead of the node":          {own: frozen, witnesses: []fakeNode{{height: liveHead, fork: true}}, code: fault.Refused, message: "disagree about block 879"},
		"they disagree below the node's first block": {
			own: fakeNode{height: liveHead, earliest: 900}, witnesses: []fakeNode{synced, {height: 50, fork: true}}, code: fault.Refused, message: "disagree about block 49",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := fakeChain{nodes: map[chain.Endpoint]fakeNode{"http://v-0": c.own}, headAt: time.Now().Add(-c.age)}
				k, found := taker(a, 0)
				found.Validators[0].Node, k.Network.Status.Height = nil, liveHead-130
				found.Validators[0].Pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
				for i, w := range c.witnesses {
					e := fmt.Sprint("http://w-", i)
					a.nodes[chain.Endpoint(e)], k.Network.Spec.Chain.Witnesses = w, append(k.Network.Spec.Chain.Witnesses, e)
				}
				k.Witnesses, _ = WitnessesOf(k.Network)
				err := k.observe(t.Context(), found, Options{})
				if c.code != fault.OK {
					require.ErrorContains(t, err, c.message)
					require.Equal(t, c.code, fault.CodeOf(err))
					return
				}
				require.NoError(t, err)
				require.Equal(t, c.reason, found.Health(found.Validators[0]).Reason)
				require.Contains(t, found.ChainHealth().Message, c.message)
				require.Equal(t, c.observed, found.RequireOtherObserver(0, "it is silent") == nil)
			})
		})
	}
}

func TestAWitnessTakesItsCredentialsFromTheEnvironment(t *testing.T) {
	t.Setenv("ROLLCALL_RPC_1", "https://a.example.com/s3cret\n")
	t.Setenv("ROLLCALL_RPC_KEY", "s3cret")
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Chain.Witnesses = []string{"{ROLLCALL_RPC_1}", "https://b.example.com?key={ROLLCALL_RPC_KEY}", "{ROLLCALL_RPC_UNSET}", "https://c.example.com/{HOME}"}
	all, usable := WitnessesOf(n)
	require.Equal(t, []chain.Endpoint{"https://a.example.com/s3cret", "https://b.example.com?key=s3cret", "https://c.example.com/{HOME}"}, usable)
	require.Equal(t, "witness 1 (https://a.example.com/...)", all[0].DisplayName())
	require.ErrorContains(t, all[2].Err, "add the entry ROLLCALL_RPC_UNSET to Secret rollcall-settings")
}
