package diag

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACrashComesBeforeTheChecksThatItFails(t *testing.T) {
	t.Parallel()
	pods, lock := Finding{Check: ValidatorPods, Severity: Failed}, Finding{Check: Lock, Severity: Failed}
	crash, pastCrash := Finding{Check: ContainerRestarts, Severity: Failed}, Finding{Check: ContainerRestarts, Severity: Warning}
	require.Equal(t, []Finding{crash, {Check: ValidatorPods, Severity: Failed, CausedBy: ContainerRestarts}, lock}, Rank([]Finding{pods, lock, crash}))
	require.Equal(t, []Finding{pods, pastCrash}, Rank([]Finding{pods, pastCrash}), "a node that runs again explains nothing")
}
