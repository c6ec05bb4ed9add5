package cli

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	cmtcfg "github.com/cometbft/cometbft/config"
	"github.com/cometbft/cometbft/libs/log"
	"github.com/cometbft/cometbft/node"
	"github.com/cometbft/cometbft/p2p"
	"github.com/cometbft/cometbft/privval"
	"github.com/cometbft/cometbft/proxy"
	cmttypes "github.com/cometbft/cometbft/types"
	"github.com/cosmos/cosmos-sdk/server"
	servercmtlog "github.com/cosmos/cosmos-sdk/server/log"
	genutiltypes "github.com/cosmos/cosmos-sdk/x/genutil/types"
	"github.com/spf13/cobra"
)

// startEither makes `start` run the application that the genesis is for: this chain's, or
// CometBFT's own example, the kvstore, whose transactions may change the validator set.
func startEither(start *cobra.Command) {
	run := start.RunE
	start.RunE = func(cmd *cobra.Command, args []string) error {
		s := server.GetServerContextFromCmd(cmd)
		genesis, err := genutiltypes.AppGenesisFromFile(s.Config.GenesisFile())
		if err != nil {
			return fmt.Errorf("start node: %w", err)
		}
		if genesis.AppName != "kvstore" {
			return run(cmd, args)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		return runKVStore(ctx, s.Config, genesis.ToGenesisDoc, servercmtlog.CometLoggerWrapper{Logger: s.Logger})
	}
}

// runKVStore runs a node until the context ends, or the node does.
func runKVStore(ctx context.Context, cfg *cmtcfg.Config, genesis func() (*cmttypes.GenesisDoc, error), logger log.Logger) error {
	nodeKey, err := p2p.LoadNodeKey(cfg.NodeKeyFile())
	if err != nil {
		return fmt.Errorf("read node key: %s is missing or not a CometBFT node key", cfg.NodeKeyFile())
	}
	key := privval.LoadOrGenFilePV(cfg.PrivValidatorKeyFile(), cfg.PrivValidatorStateFile())
	defects := peerDefects(cfg)
	application := kvstore.NewPersistentApplication(filepath.Join(cfg.RootDir, "data"))
	n, err := node.NewNode(cfg, key, nodeKey, proxy.NewLocalClientCreator(application), genesis,
		cmtcfg.DefaultDBProvider, node.DefaultMetricsProvider(cfg.Instrumentation), logger, defects...)
	if err == nil {
		err = n.Start()
	}
	if err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	select {
	case <-ctx.Done():
		err = n.Stop()
		n.Wait()
	case <-n.Quit():
		err = errors.New("the node stopped by itself")
	}
	return errors.Join(err, application.Close())
}
