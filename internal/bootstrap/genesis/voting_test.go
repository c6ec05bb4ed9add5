package genesis

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheStandardModuleGetsAShortVote(t *testing.T) {
	t.Parallel()
	const fork, legacy = `{"params": {"voting_period": "1814400s", "law_quorum": "0.25"}}`, `{"voting_params": {"voting_period": "172800s"}}`
	for before, after := range map[string]string{
		`{"params": {"voting_period": "172800s", "expedited_voting_period": "86400s"}}`: `{"params": {"voting_period": "30s", "expedited_voting_period": "7.5s"}}`,
		`{"params": {"voting_period": "172800s"}}`:                                      `{"params": {"voting_period": "30s"}}`,
		fork: fork, legacy: legacy, "null": "null",
	} {
		g, err := Parse([]byte(`{"app_state": {"auth": {}, "bank": {}, "staking": {}, "genutil": {}, "gov": ` + before + `}}`))
		require.NoError(t, err)
		g.SetVotingPeriod(30 * time.Second)
		got, err := json.Marshal(g.appState["gov"])
		require.NoError(t, err)
		require.JSONEq(t, after, string(got))
	}
}
