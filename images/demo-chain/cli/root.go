// Package cli is the command line of the demo chain: the node and the usual commands of a
// Cosmos SDK chain.
package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	autocliv1 "cosmossdk.io/api/cosmos/autocli/v1"
	"cosmossdk.io/client/v2/autocli"
	"cosmossdk.io/depinject"
	cmtcfg "github.com/cometbft/cometbft/config"
	"github.com/cosmos/cosmos-sdk/client"
	"github.com/cosmos/cosmos-sdk/client/config"
	"github.com/cosmos/cosmos-sdk/client/flags"
	nodeservice "github.com/cosmos/cosmos-sdk/client/grpc/node"
	"github.com/cosmos/cosmos-sdk/client/keys"
	"github.com/cosmos/cosmos-sdk/client/rpc"
	"github.com/cosmos/cosmos-sdk/codec"
	codectypes "github.com/cosmos/cosmos-sdk/codec/types"
	"github.com/cosmos/cosmos-sdk/server"
	svrcmd "github.com/cosmos/cosmos-sdk/server/cmd"
	serverconfig "github.com/cosmos/cosmos-sdk/server/config"
	servertypes "github.com/cosmos/cosmos-sdk/server/types"
	"github.com/cosmos/cosmos-sdk/types/module"
	"github.com/cosmos/cosmos-sdk/version"
	authcmd "github.com/cosmos/cosmos-sdk/x/auth/client/cli"
	"github.com/cosmos/cosmos-sdk/x/auth/tx"
	authtypes "github.com/cosmos/cosmos-sdk/x/auth/types"
	genutilcli "github.com/cosmos/cosmos-sdk/x/genutil/client/cli"
	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/images/demo-chain/internal/app"
	"github.com/rollcall-dev/rollcall/images/demo-chain/internal/release"
)

// Execute runs the command that the process' arguments name.
func Execute() error {
	version.AppName = app.Name // other chains set it with a linker flag
	home := filepath.Join(os.Getenv("HOME"), "."+app.Name)
	root, err := newRoot(home)
	if err != nil {
		return err
	}
	return svrcmd.Execute(root, "", home)
}

func newRoot(home string) (*cobra.Command, error) {
	var (
		auto   autocli.AppOptions
		basics module.BasicManager
		ctx    client.Context
	)
	wiring := depinject.Configs(app.Config(), depinject.Supply(release.NoLog()), depinject.Provide(ProvideClientContext))
	if err := depinject.Inject(wiring, &auto, &basics, &ctx); err != nil {
		return nil, fmt.Errorf("wire command line: %w", err)
	}
	root := &cobra.Command{
		Use: app.Name, Short: "A small proof-of-stake chain for demonstrations and tests",
		SilenceErrors: true, SilenceUsage: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return prepare(cmd, ctx.WithHomeDir(home)) },
	}
	root.AddCommand(
		genutilcli.InitCmd(basics, home),
		genutilcli.Commands(ctx.TxConfig, basics, home),
		keys.Commands(),
		server.StatusCommand(),
		group("query", "Query the chain", rpc.WaitTxCmd(), server.QueryBlockCmd(), server.QueryBlockResultsCmd(), authcmd.QueryTxCmd(), rpc.ValidatorCommand()),
		group("tx", "Sign and send transactions", authcmd.GetSignCommand(), authcmd.GetMultiSignCommand(), authcmd.GetEncodeCommand(), authcmd.GetBroadcastCommand(), authcmd.GetSimulateCmd()),
	)
	noExport := release.NoExport(errors.New("export state: not supported by the demo chain; start a new network instead"))
	server.AddCommands(root, home, release.Creator(newApplication), noExport, startEither)

	node := nodeservice.NewNodeCommands()
	auto.ModuleOptions = map[string]*autocliv1.ModuleOptions{node.Name(): node.AutoCLIOptions()}
	if err := auto.EnhanceRootCommand(root); err != nil {
		return nil, fmt.Errorf("add module commands: %w", err)
	}
	root.PersistentFlags().String(flags.FlagChainID, "", "the network's chain id")
	return root, nil
}

func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Aliases: []string{use[:1]}, Short: short, RunE: client.ValidateCmd, DisableFlagParsing: true}
	cmd.AddCommand(commands...)
	return cmd
}

// prepare loads the node's and the client's configuration for one command.
func prepare(cmd *cobra.Command, ctx client.Context) error {
	cmd.SetOut(cmd.OutOrStdout())
	cmd.SetErr(cmd.ErrOrStderr())
	ctx, err := client.ReadPersistentCommandFlags(ctx.WithCmdContext(cmd.Context()).WithViper(""), cmd.Flags())
	if err != nil {
		return fmt.Errorf("read flags: %w", err)
	}
	if ctx, err = config.ReadFromClientConfig(ctx); err != nil {
		return fmt.Errorf("read client.toml: %w", err)
	}
	if err = client.SetCmdClientContextHandler(ctx, cmd); err != nil {
		return fmt.Errorf("set client context: %w", err)
	}
	appConfig := serverconfig.DefaultConfig()
	appConfig.MinGasPrices = "0stake"
	return server.InterceptConfigsPreRunHandler(cmd, serverconfig.DefaultConfigTemplate, appConfig, cmtcfg.DefaultConfig())
}

// ProvideClientContext makes the client context that all commands start from.
// Exported because depinject accepts nothing else.
func ProvideClientContext(
	cdc codec.Codec, registry codectypes.InterfaceRegistry, options tx.ConfigOptions, amino *codec.LegacyAmino,
) (client.Context, error) {
	ctx := client.Context{}.WithCodec(cdc).WithInterfaceRegistry(registry).WithLegacyAmino(amino).
		WithInput(os.Stdin).WithAccountRetriever(authtypes.AccountRetriever{}).WithViper("")
	release.AskCoins(&options, ctx)
	txConfig, err := tx.NewTxConfigWithOptions(cdc, options)
	if err != nil {
		return client.Context{}, fmt.Errorf("make transaction codec: %w", err)
	}
	return ctx.WithTxConfig(txConfig), nil
}

// newApplication panics on failure because the SDK's signature has no room for
// an error; the server turns it into a failed start with that message.
func newApplication(logger release.Logger, db release.Database, opts servertypes.AppOptions) servertypes.Application {
	built, err := app.New(logger, db, opts, server.DefaultBaseappOptions(opts)...)
	if err != nil {
		panic(err)
	}
	home, _ := opts.Get(flags.FlagHome).(string)
	application, err := app.WithSlowImport(built, home)
	if err != nil {
		panic(err)
	}
	return application
}
