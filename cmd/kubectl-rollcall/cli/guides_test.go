package cli

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/test/golden"
)

// The guides quote the golden files of this file's tests.

func TestStatusOfAHaltedChain(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../internal/census/testdata/missing-pods.golden")
	require.NoError(t, err)
	p := statusView{Network: recorded()}
	p.Network.Status.LastOperation, p.Network.Status.Conditions, p.Network.Status.Roster = nil, nil, nil
	require.NoError(t, json.Unmarshal(text, &p.fullDiagnosis))
	golden.Require(t, "status-halted", statusText(t, p))
}

func TestStatusOfAJailedValidator(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Spec.Validators, n.Status.LastOperation, n.Status.Conditions = 5, nil, nil
	c := inZones(n, "a", "a", "b", "c", "d")
	for i := range c.Validators {
		c.Validators[i].StakingRecord.Status = chain.Bonded
		c.Validators[i].Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	c.Validators[2].SetEntry, c.Validators[2].StakingRecord.Status = nil, chain.Jailed
	c.Height, c.Power = 42, quorum.Power{Total: 400, Live: 400}
	n.Status.Roster = nil
	for _, v := range c.Validators {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(v.Ordinal), Address: v.Identity.Address, State: v1alpha1.BondBonded, JoinedHeight: 1})
	}
	n.Status.Roster[2].LeftHeight = 40
	golden.Require(t, "status-jailed", statusText(t, statusView{Network: n, census: c}))
}

func TestStatusOfAZoneThatTheChainCannotLose(t *testing.T) {
	t.Parallel()
	n := recorded()
	var out strings.Builder
	require.NoError(t, statusView{Network: n, census: inZones(n, "a", "b", "c", "d", "a")}.writeDomains(&out))
	golden.Require(t, "status-zones", out.String())
}

func TestTheCommandsThatSignATransaction(t *testing.T) {
	t.Parallel()
	var transaction, commands strings.Builder
	require.NoError(t, showPreparedTx(&transaction, &commands, remedy.Caller{}, networkWithUnjail(t), nil))
	golden.Require(t, "tx-show", commands.String())
}
