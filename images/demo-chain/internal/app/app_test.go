package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	dbm "github.com/cosmos/cosmos-db"
	"github.com/cosmos/cosmos-sdk/client/flags"
	"github.com/cosmos/cosmos-sdk/runtime"
	servertypes "github.com/cosmos/cosmos-sdk/server/types"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/images/demo-chain/internal/release"
)

type options map[string]any

func (o options) Get(name string) any { return o[name] }

// The stores of a chain can't be more than it began with: its nodes would not start, or not
// agree with each other.
func TestChainsThatBeganWithoutVotesStayWithoutThem(t *testing.T) {
	t.Parallel()
	// In this order, because an application without gov must not affect the next one.
	for _, state := range []string{`{"staking":{}}`, `{"gov":{}}`} {
		votes := strings.Contains(state, "gov")
		home := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(home, "config"), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(home, "config", "genesis.json"), []byte(`{"app_state":`+state+`}`), 0o600))
		var a *runtime.App
		release.Creator(func(l release.Logger, db release.Database, o servertypes.AppOptions) servertypes.Application {
			var err error
			a, err = New(l, db, o)
			require.NoError(t, err)
			return a
		})(release.NoLog(), dbm.NewMemDB(), nil, options{flags.FlagHome: home})
		for _, module := range []string{"gov", "upgrade"} {
			_, has := a.ModuleManager.Modules[module]
			require.Equal(t, votes, has, "module %s of a chain with %s", module, state)
		}
		require.Contains(t, a.ModuleManager.Modules, "staking")
	}
}
