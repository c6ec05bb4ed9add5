package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACrashComesBeforeTheChecksThatItFails(t *testing.T) {
	t.Parallel()
	pods, lock := Check{Name: podsCheck, Result: Failed}, Check{Name: "lock", Result: Failed}
	crash, pastCrash := Check{Name: restartsCheck, Result: Failed}, Check{Name: restartsCheck, Result: Warning}
	require.Equal(t, []Check{crash, {Name: podsCheck, Result: Failed, Cause: restartsCheck}, lock}, rankByCause([]Check{pods, lock, crash}))
	require.Equal(t, []Check{pods, pastCrash}, rankByCause([]Check{pods, pastCrash}), "a node that runs again explains nothing")
}
