package acquirelock_test

import (
	"testing"

	"github.com/kelseyhightower/envconfig"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/steps/acquirelock"
)

func TestAConfigReportsARepair(t *testing.T) {
	var cfg acquirelock.Config
	t.Setenv("ROLLCALL_REASON", "drift: a user's own text")
	require.NoError(t, envconfig.Process("rollcall", &cfg))
	require.False(t, cfg.Repair)

	t.Setenv("ROLLCALL_REPAIR", "true")
	require.NoError(t, envconfig.Process("rollcall", &cfg))
	require.True(t, cfg.Repair)
}
