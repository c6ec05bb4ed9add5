//go:build sim

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	dropStaking history.Kind = "the chain has neither x/staking nor x/slashing"
	appoint     history.Kind = "the chain's authority gives NAME a power of N"
)

func init() {
	topicActions[dropStaking] = func(w *world, _ history.Action, _ *validator) {
		n := w.network().DeepCopy()
		w.chain.Stakeless, n.Spec.Stake, n.Spec.Chain.Options = true, v1alpha1.StakeSpec{}, map[string]string{"validatorSet": "consensus"}
		for i := range n.Status.Roster {
			n.Status.Roster[i].Operator = ""
		}
		object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(n)
		w.must(err)
		w.cluster.Restore(cluster.Networks, &unstructured.Unstructured{Object: object})
	}
	topicActions[appoint] = func(w *world, a history.Action, v *validator) {
		w.edited()
		record := chainmodel.Validator{Operator: v.operator, Key: consensusKeys()[v.index].address, Power: int64(a.N), Status: chain.Bonded}
		if a.N == 0 {
			record.Status = chain.Unstaked
		}
		w.chain.Appoint(record)
	}
}

// expectedTrace is a history with the exit codes of its commands, and patterns for its trace.
type expectedTrace struct {
	history      history.History
	codes        []fault.Code
	shows, lacks string
}

func (e expectedTrace) check(t *testing.T) {
	t.Helper()
	r := play(t, e.history, false)
	trace := strings.Join(r.Trace, "\n")
	var codes []fault.Code
	for _, command := range r.Commands {
		codes, trace = append(codes, fault.CodeOf(command.Err)), fmt.Sprint(trace, "\nresult: ", command.Err)
	}
	trace += fmt.Sprint("\nReady=", r.Ready)
	require.Nil(t, r.Violation, trace)
	require.Equal(t, e.codes, codes, trace)
	require.Regexp(t, e.shows, trace)
	if e.lacks != "" {
		require.NotRegexp(t, e.lacks, trace)
	}
}

func TestAChainWithoutStaking(t *testing.T) {
	const ok, refused, ready = fault.OK, fault.Refused, "Ready=true"
	with := func(s history.Setup, actions ...action) history.History {
		return scenario(s, append([]action{on(dropStaking, 0)}, actions...)...)
	}
	works := func(s history.Setup, actions ...action) expectedTrace {
		return expectedTrace{history: with(s, actions...), codes: make([]fault.Code, len(actions)), shows: ready}
	}
	plain, resyncs := history.Setup{}, history.Setup{Resyncs: true}
	for name, c := range map[string]expectedTrace{
		"roll and upgrade": works(plain, on(history.RollTemplate, 0), on(history.Upgrade, 0)),
		"halt height":      works(resyncs, action{Kind: history.UpgradeAtHeight, N: 150}),
		"resync":           works(resyncs, on(history.Resync, 2), on(history.ResyncArchive, 1)),
		"handover":         works(plain, on(history.Handover, 2)),
		"handover --out":   works(history.Setup{Each: true}, on(history.HandoverOut, 4), on(history.Remove, 4)),
		"handover --in":    works(history.Setup{Arriving: true}, on(history.HandoverIn, 4), on(history.TakeKey, 4)),
		"rollback":         {history: with(plain, on(history.RollSilent, 0)), codes: []fault.Code{fault.TimedOut}, shows: ready},
		"recover":          {history: with(resyncs, on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(20*time.Second)), codes: []fault.Code{ok}, shows: ready},
		"transactions are refused": {
			history: with(plain, scaleTo(6), scaleTo(4), on(history.Replace, 2), on(history.Rotate, 1)),
			codes:   []fault.Code{refused, refused, refused, refused}, shows: "cannot add.*x/staking", lacks: "is created",
		},
		"reconcile only reports": {history: with(plain, on(appoint, 4), action{Kind: history.Unjail, Validator: 4}.after(5*time.Second)), codes: []fault.Code{refused}, shows: "NotStaked", lacks: "scale-up"},
		"the count follows the authority": {
			history: with(plain, action{Kind: appoint, Validator: 5, N: 50}, scaleTo(6).after(5*time.Second), on(appoint, 2), on(history.Remove, 2).after(5*time.Second)),
			codes:   []fault.Code{ok, ok}, shows: ready,
		},
	} {
		t.Run(name, c.check)
	}
}
