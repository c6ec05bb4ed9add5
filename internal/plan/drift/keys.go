package drift

import "github.com/rollcall-dev/rollcall/internal/census"

// KeyMismatch is the kind of drift in which a validator's Secret does not hold the consensus key that is staked on the
// chain.
const KeyMismatch = census.ReasonKeyMismatch

// reportKeyMismatches reports the validators whose Secret lacks their staked key. Their nodes still sign with the
// loaded key, but would lose it at a restart.
func (f *finder) reportKeyMismatches() {
	for _, finding := range f.observed.KeyFindings(f.vnet) {
		f.addForUser(KeyMismatch, finding.Subject(), "cannot be restarted: "+finding.Message, finding)
	}
}
