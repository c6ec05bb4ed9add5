package drift

import "github.com/rollcall-dev/rollcall/internal/census"

// KeyMismatch is the kind for a validator whose Secret does not hold its staked key.
const KeyMismatch = Kind(census.ReasonKeyMismatch)

func (f *finder) keys() {
	for _, finding := range f.c.KeyFindings(f.n) {
		f.report(KeyMismatch, finding.Node, "cannot be restarted: "+finding.Message, finding)
	}
}
