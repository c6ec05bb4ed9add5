package board

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestTheBoardAdvisesOnTheCauseOfAHalt(t *testing.T) {
	t.Parallel()
	f := facts([]string{all, all, all, all})
	f.Diagnosis = &census.Diagnosis{
		Finding: diag.Finding{Reason: census.CauseBinaryFails, Message: "the chain binary fails", Advice: remedy.Text("restart all nodes with a fixed image"), Command: remedy.RecoverWith("IMAGE")}, Total: 400,
		Groups: []census.Group{{HaltState: census.HaltState{Version: "image chain:v1"}, Names: []string{"validator-0"}, Power: 100}},
	}
	require.Empty(t, f.adviseFromDiagnosis(f.pageState()), "the chain has resumed")
	require.Equal(t, []Advice{{
		Title: "Likely cause", Command: "kubectl rollcall -n ns recover --image IMAGE",
		Reason: "The chain binary fails. Restart all nodes with a fixed image.",
	}}, f.halted().adviseFromDiagnosis(f.pageState()))
}
