// Package app assembles the demo chain's application: a Cosmos SDK chain with
// the modules that make up proof of stake (auth, bank, staking, slashing,
// distribution, mint, evidence, genutil, consensus), with gov and upgrade, so
// that it can be upgraded by a vote, and nothing else.
//
// It guarantees the behaviour of those modules as released; its only state machine code is the
// optional defects for tests of recovery, and the genesis of its proof-of-authority variant.
// It does not guarantee that its state can be exported or
// read by another release: demo networks are made, used and thrown away.
package app

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	runtimev1alpha1 "cosmossdk.io/api/cosmos/app/runtime/v1alpha1"
	appv1alpha1 "cosmossdk.io/api/cosmos/app/v1alpha1"
	authmodulev1 "cosmossdk.io/api/cosmos/auth/module/v1"
	bankmodulev1 "cosmossdk.io/api/cosmos/bank/module/v1"
	consensusmodulev1 "cosmossdk.io/api/cosmos/consensus/module/v1"
	distrmodulev1 "cosmossdk.io/api/cosmos/distribution/module/v1"
	evidencemodulev1 "cosmossdk.io/api/cosmos/evidence/module/v1"
	genutilmodulev1 "cosmossdk.io/api/cosmos/genutil/module/v1"
	govmodulev1 "cosmossdk.io/api/cosmos/gov/module/v1"
	mintmodulev1 "cosmossdk.io/api/cosmos/mint/module/v1"
	slashingmodulev1 "cosmossdk.io/api/cosmos/slashing/module/v1"
	stakingmodulev1 "cosmossdk.io/api/cosmos/staking/module/v1"
	txconfigv1 "cosmossdk.io/api/cosmos/tx/config/v1"
	upgrademodulev1 "cosmossdk.io/api/cosmos/upgrade/module/v1"
	"cosmossdk.io/core/appconfig"
	"cosmossdk.io/depinject"
	"github.com/cosmos/cosmos-sdk/baseapp"
	"github.com/cosmos/cosmos-sdk/client/flags"
	"github.com/cosmos/cosmos-sdk/codec"
	"github.com/cosmos/cosmos-sdk/runtime"
	servertypes "github.com/cosmos/cosmos-sdk/server/types"
	"github.com/cosmos/cosmos-sdk/types/module"
	"github.com/cosmos/cosmos-sdk/x/genutil"
	genutiltypes "github.com/cosmos/cosmos-sdk/x/genutil/types"

	"github.com/rollcall-dev/rollcall/images/demo-chain/internal/release"

	// The modules register themselves with depinject.
	_ "github.com/cosmos/cosmos-sdk/x/auth"
	_ "github.com/cosmos/cosmos-sdk/x/auth/tx/config"
	_ "github.com/cosmos/cosmos-sdk/x/bank"
	_ "github.com/cosmos/cosmos-sdk/x/consensus"
	_ "github.com/cosmos/cosmos-sdk/x/distribution"
	_ "github.com/cosmos/cosmos-sdk/x/gov"
	_ "github.com/cosmos/cosmos-sdk/x/mint"
	_ "github.com/cosmos/cosmos-sdk/x/slashing"
	_ "github.com/cosmos/cosmos-sdk/x/staking"
)

// Name is the program's, too.
const Name = "demo-chain"

// Config is the wiring of the modules, for depinject.
func Config() depinject.Config { return wiring(modules("")) }

func wiring(modules []*appv1alpha1.ModuleConfig) depinject.Config {
	basics := map[string]module.AppModuleBasic{
		// Without a validator for genesis transactions the genesis commands panic.
		genutiltypes.ModuleName: genutil.NewAppModuleBasic(genutiltypes.DefaultMessageValidator),
	}
	return depinject.Configs(depinject.Supply(basics), appconfig.Compose(&appv1alpha1.Config{Modules: modules}))
}

// modules are those of a chain, but for the ones that it lacks. authority plans the upgrades; x/gov if empty.
func modules(authority string, lacks ...string) []*appv1alpha1.ModuleConfig {
	without := func(all ...string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(lacks, name) })
	}
	accounts := append(release.ModuleAccounts(), []*authmodulev1.ModuleAccountPermission{
		{Account: "fee_collector"},
		{Account: "distribution"},
		{Account: "gov", Permissions: []string{"burner"}},
		{Account: "mint", Permissions: []string{"minter"}},
		{Account: "bonded_tokens_pool", Permissions: []string{"burner", "staking"}},
		{Account: "not_bonded_tokens_pool", Permissions: []string{"burner", "staking"}},
	}...)
	// A program that the chain has left behind, or isn't up to yet, stops here.
	before := []string{"upgrade", "auth"}
	if slices.Contains(lacks, "upgrade") {
		before = nil // as when such chains began
	}
	all := []*appv1alpha1.ModuleConfig{
		{Name: "runtime", Config: appconfig.WrapAny(&runtimev1alpha1.Module{
			AppName:     Name,
			PreBlockers: before,
			// Slashing counts the last block's signatures before staking
			// computes the next validator set.
			BeginBlockers: without("mint", "distribution", "slashing", "evidence", "staking"),
			EndBlockers:   without(release.EndBlockers...),
			// genutil delivers the genesis transactions: after the accounts,
			// balances and parameters they need.
			InitGenesis: without(
				"auth", "bank", "distribution", "staking", "slashing", "gov", "mint", "genutil", "evidence", "consensus", "upgrade",
			),
			OverrideStoreKeys: []*runtimev1alpha1.StoreKeyConfig{{ModuleName: "auth", KvStoreKey: "acc"}},
		})},
		{Name: "auth", Config: appconfig.WrapAny(&authmodulev1.Module{
			Bech32Prefix:             "cosmos",
			ModuleAccountPermissions: slices.DeleteFunc(accounts, func(a *authmodulev1.ModuleAccountPermission) bool { return slices.Contains(lacks, a.Account) }),
		})},
		{Name: "bank", Config: appconfig.WrapAny(&bankmodulev1.Module{})},
		{Name: "staking", Config: appconfig.WrapAny(&stakingmodulev1.Module{})},
		{Name: "slashing", Config: appconfig.WrapAny(&slashingmodulev1.Module{})},
		{Name: "distribution", Config: appconfig.WrapAny(&distrmodulev1.Module{})},
		{Name: "evidence", Config: appconfig.WrapAny(&evidencemodulev1.Module{})},
		{Name: "gov", Config: appconfig.WrapAny(&govmodulev1.Module{})},
		{Name: "mint", Config: appconfig.WrapAny(&mintmodulev1.Module{})},
		{Name: "genutil", Config: appconfig.WrapAny(&genutilmodulev1.Module{})},
		{Name: "consensus", Config: appconfig.WrapAny(&consensusmodulev1.Module{})},
		{Name: "upgrade", Config: appconfig.WrapAny(&upgrademodulev1.Module{Authority: authority})},
		{Name: "tx", Config: appconfig.WrapAny(&txconfigv1.Config{})},
	}
	return slices.DeleteFunc(all, func(m *appv1alpha1.ModuleConfig) bool { return slices.Contains(lacks, m.Name) })
}

// lacking are the modules that the chain of this home began without: its blocks have no room
// for their state. Networks of earlier releases have no votes, and so no upgrades.
// authority is the account that governs a proof-of-authority chain.
func lacking(home string) (lacks []string, authority string) {
	var genesis struct {
		State struct {
			Gov       json.RawMessage
			Authority struct{ Address string }
		} `json:"app_state"`
	}
	raw, err := os.ReadFile(filepath.Join(home, "config", "genesis.json"))
	if err != nil || json.Unmarshal(raw, &genesis) != nil || genesis.State.Gov != nil {
		return nil, "" // the node itself tells what is wrong with the file
	}
	authority = genesis.State.Authority.Address
	if authority != "" {
		return stakeModules, authority
	}
	return []string{"gov", "upgrade"}, ""
}

// New builds the application on db and loads its last state.
func New(logger release.Logger, db release.Database, opts servertypes.AppOptions, baseOpts ...func(*baseapp.BaseApp)) (*runtime.App, error) {
	var builder *runtime.AppBuilder
	var cdc codec.Codec
	var upgrades *release.Upgrades
	home, _ := opts.Get(flags.FlagHome).(string)
	lacks, authority := lacking(home)
	made := []any{&builder, &cdc}
	if !slices.Contains(lacks, "upgrade") {
		made = append(made, &upgrades)
	}
	if err := depinject.Inject(depinject.Configs(wiring(modules(authority, lacks...)), depinject.Supply(logger, opts)), made...); err != nil {
		return nil, fmt.Errorf("wire application modules: %w", err)
	}
	if upgrades != nil {
		// So a new version of the program is the same one with another environment, in an image
		// of its own.
		for _, name := range strings.Fields(os.Getenv("DEMO_CHAIN_UPGRADES")) {
			release.Know(upgrades, name)
		}
	}
	built := release.Build(builder, db, baseOpts...)
	if err := built.RegisterStreamingServices(opts, nil); err != nil {
		return nil, fmt.Errorf("register streaming services: %w", err)
	}
	if authority != "" {
		appointValidators(built, cdc)
	}
	err := built.Load(false)
	if err == nil {
		err = addDefects(built) // loading the state seals the application
	}
	if err == nil {
		err = built.LoadLatestVersion()
	}
	if err != nil {
		return nil, fmt.Errorf("load application state: %w", err)
	}
	return built, nil
}
