package census

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/golden"
)

// The plugin's tests print this diagnosis for the runbook.
func TestTheDiagnosisOfMissingPods(t *testing.T) {
	t.Parallel()
	d := diagnose(reportsOf(2, func(r *nodeReport) { r.node, r.pod, r.inspection = nil, nil, chain.NodeInspection{} }), 400)
	text, err := json.MarshalIndent(d, "", "  ")
	require.NoError(t, err)
	golden.Require(t, "missing-pods", string(text)+"\n")
}
