// Command rollcall-node runs a chain binary as its child process in a validator's pod. It is small
// and statically linked, so it can be copied into the chain's own image, even an image without a
// shell.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/version"
	"github.com/rollcall-dev/rollcall/internal/wrapper/node"
)

const usage = `rollcall-node runs a chain binary as a validator node.

Usage:
  rollcall-node install DIR                       copy rollcall-node into a directory
  rollcall-node init [FLAGS] -- BINARY INIT...    generate a new chain's default genesis with the chain binary
  rollcall-node validate [FLAGS] -- BINARY        validate a new chain's complete genesis with the chain binary
  rollcall-node run [FLAGS] -- BINARY START...    prepare the volume and run the chain binary
  rollcall-node version

Set POD_NAME and POD_IP to the pod's name and IP address. ROLLCALL_HALT_HEIGHT sets the chain binary's
halt-height. Flags:
`

func main() {
	code, err := realMain(os.Args[1:])
	if err != nil {
		// Kubernetes shows the log's last line as the reason why the container ended.
		fmt.Fprintln(os.Stderr, "rollcall-node:", strings.ReplaceAll(err.Error(), "\n", "; "))
		code = int(fault.CodeOf(err))
	}
	os.Exit(code)
}

func realMain(args []string) (code int, err error) {
	config := node.Config{Name: os.Getenv("POD_NAME"), IP: os.Getenv("POD_IP")}
	flags := flag.NewFlagSet("rollcall-node", flag.ContinueOnError)
	flags.Usage = func() { fmt.Fprint(flags.Output(), usage); flags.PrintDefaults() }
	config.Join.RegisterFlags(flags)
	flags.StringVar(&config.Home, "home", nodeapi.DefaultHome, "home directory of the chain node, on its volume")
	flags.StringVar(&config.MemoryDir, "memory", "/tmp", "in-memory directory for keys and default files")
	flags.StringVar(&config.SecretsDir, "secrets", "/secrets", "directory with node_key.json and priv_validator_key.json "+
		"(pub_validator_key.json if a remote signer holds the key)")
	flags.StringVar(&config.GenesisDir, "genesis", "/genesis", "directory where ConfigMap chain-genesis is mounted")
	flags.StringVar(&config.SettingsDir, "settings", "/settings", "directory where ConfigMap chain-settings is mounted")
	flags.StringVar(&config.ListenAddress, "listen", "0.0.0.0", "run: address that the chain node listens on")
	flags.StringVar(&config.ReadyAddress, "ready", ":26670", "run: address of /readyz, which reports whether the node follows its chain")
	flags.BoolVar(&config.RouteClients, "route-clients", false,
		"run: forward ports 26671, 26672 and 26673 to the RPC, REST and gRPC of a node that has the whole history")
	flags.DurationVar(&config.PeerTimeout, "wait", time.Minute,
		"maximum wait for the first peer's name to resolve, and for a peer to report whether the key is in use")
	flags.DurationVar(&config.DNSSettleTime, "settle", 10*time.Second, "maximum wait for the other peers' names after the first name resolves")
	doubleSignGuard := flags.Bool("double-sign-guard", true, "run: refuse to start while another process signs with the key; "+
		"disable only if no other process has the key")
	initCommand := flags.String("init", "init", "run: subcommand of the chain binary that writes its default files")
	chainID := flags.String("chain-id", "", "init: ID of the new chain")
	outputDir := flags.String("output", "/work", "init, validate: directory with the genesis files")
	validateCommand := flags.String("validate", "", "validate: subcommand of the chain binary that validates a genesis file, or "+
		node.SkipValidation+"; by default the usual ones are tried")
	if len(args) == 0 {
		args = []string{"--help"}
	}
	command, rest := args[0], args[1:]
	switch command {
	case "version", "--version":
		fmt.Println(version.String())
		return 0, nil
	case "help", "-h", "--help":
		flags.SetOutput(os.Stdout)
		flags.Usage()
		return 0, nil
	case "install":
		if len(rest) != 1 {
			return 0, fault.New(fault.Config, "install requires exactly one directory")
		}
		return 0, node.Install(rest[0])
	case "init", "validate", "run":
	default:
		return 0, fault.New(fault.Config, "unknown command %q", command).WithAdvice("run: rollcall-node --help")
	}
	if err := flags.Parse(rest); err != nil {
		return 0, fault.New(fault.Config, "%w", err)
	}
	lacksSubcommand := flags.NArg() == 1 && command != "validate"
	if flags.NArg() == 0 || lacksSubcommand {
		return 0, fault.New(fault.Config, "specify the chain binary and its subcommand after --").
			WithAdvice("for example: rollcall-node run -- gaiad start")
	}
	config.BinaryName = flags.Arg(0)
	config.StartArgs = flags.Args()[1:]
	config.InitArgs = strings.Fields(*initCommand)
	config.SkipDoubleSignGuard = !*doubleSignGuard
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if command == "init" {
		config.InitArgs = flags.Args()[1:]
		return 0, node.DefaultGenesis(ctx, config, *chainID, *outputDir)
	}
	log := slog.New(slog.NewJSONHandler(os.Stderr, nil))
	if command == "validate" {
		return 0, node.ValidateGenesis(ctx, config, *validateCommand, *outputDir, log)
	}
	if text := strings.TrimSpace(os.Getenv(nodeapi.HaltHeightVariable)); text != "" {
		config.HaltHeight, err = strconv.ParseInt(text, 10, 64)
		if err != nil || config.HaltHeight < 0 {
			return 0, fault.New(fault.Config, "%s is %q, which is not a block height", nodeapi.HaltHeightVariable, text)
		}
	}
	return node.Run(ctx, config, log)
}
