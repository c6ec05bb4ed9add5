package board

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func afterFailure(message string) *Facts {
	f := facts(many(5))
	network.BeginOperation(f.Network, v1alpha1.Operation{Type: "scale-down", Validators: 4, Run: v1alpha1.RunReference{Kind: "Workflow", Name: "down", UID: "a"}}, noon)
	network.FailOperation(f.Network, "a", "plan", fault.Transient.String(), remedy.Text(message), noon)
	return f
}

func TestALongErrorIsShownOnceWithItsAdvice(t *testing.T) {
	t.Parallel()
	const advice = "check the pods and spec.chain.rpc of the ValidatorNetwork"
	for _, nodes := range []int{20, 200} {
		page, err := json.Marshal(Render(afterFailure("no node responded: " + strings.Repeat("connection refused; ", nodes) + advice)))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(page), "no node responded"))
		require.Equal(t, 1, strings.Count(string(page), advice))
	}
}

func TestAnAttemptThatIsRetriedIsNoFailure(t *testing.T) {
	t.Parallel()
	f := afterFailure("no node responded")
	network.ExpectRetry(f.Network)
	p := Render(f)
	require.Empty(t, p.Advice)
	require.Empty(t, p.History)
	require.Contains(t, p.Conditions, Condition{"Reconciling", "Workflow down retries scale-down after a transient failure: no node responded."})
}
