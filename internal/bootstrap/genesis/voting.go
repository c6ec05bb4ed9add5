package genesis

import (
	"fmt"
	"slices"
	"time"
)

// govParams are the fields of cosmos.gov.v1.Params.
var govParams = []string{
	"min_deposit", "max_deposit_period", "voting_period", "quorum", "threshold", "veto_threshold", "min_initial_deposit_ratio",
	"proposal_cancel_ratio", "proposal_cancel_dest", "expedited_voting_period", "expedited_threshold", "expedited_min_deposit",
	"burn_vote_quorum", "burn_proposal_deposit_prevote", "burn_vote_veto", "min_deposit_ratio",
}

// SetVotingPeriod changes the voting period of the standard x/gov. It does nothing if the module has a parameter that
// govParams lacks. Such a module is a fork with its own limits: AtomOne, for example, refuses a genesis with a period
// below three weeks.
func (g *Genesis) SetVotingPeriod(period time.Duration) {
	gov, _ := g.appState["gov"].(map[string]any)
	params, _ := gov["params"].(map[string]any)
	for field := range params {
		if !slices.Contains(govParams, field) {
			return
		}
	}
	// x/gov requires that the expedited period is shorter than the regular period. The expedited period is set to a quarter, so that
	// the genesis stays valid if the user's settings shorten only the regular period.
	for field, value := range map[string]time.Duration{"voting_period": period, "expedited_voting_period": period / 4} {
		if _, known := params[field]; known && period > 0 {
			params[field] = fmt.Sprintf("%gs", value.Seconds())
		}
	}
}
