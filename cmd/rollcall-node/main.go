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

	"github.com/rollcall-dev/rollcall/internal/bootstrap/node"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/version"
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
	c := node.Config{Name: os.Getenv("POD_NAME"), IP: os.Getenv("POD_IP")}
	f := flag.NewFlagSet("rollcall-node", flag.ContinueOnError)
	f.Usage = func() { fmt.Fprint(f.Output(), usage); f.PrintDefaults() }
	c.Join.Flags(f)
	f.StringVar(&c.Home, "home", nodeapi.DefaultHome, "home directory of the chain node, on its volume")
	f.StringVar(&c.Memory, "memory", "/tmp", "in-memory directory for keys and default files")
	f.StringVar(&c.Secrets, "secrets", "/secrets", "directory with node_key.json and priv_validator_key.json "+
		"(pub_validator_key.json if a remote signer holds the key)")
	f.StringVar(&c.Genesis, "genesis", "/genesis", "directory where ConfigMap chain-genesis is mounted")
	f.StringVar(&c.Settings, "settings", "/settings", "directory where ConfigMap chain-settings is mounted")
	f.StringVar(&c.Listen, "listen", "0.0.0.0", "run: address that the chain node listens on")
	f.StringVar(&c.Ready, "ready", ":26670", "run: address of /readyz, which reports whether the node follows its chain")
	f.DurationVar(&c.Wait, "wait", time.Minute,
		"maximum wait for the first peer's name to resolve, and for a peer to report whether the key is in use")
	f.DurationVar(&c.Settle, "settle", 10*time.Second, "maximum wait for the other peers' names after the first name resolves")
	guard := f.Bool("double-sign-guard", true, "run: refuse to start while another process signs with the key; "+
		"disable only if no other process has the key")
	initCommand := f.String("init", "init", "run: subcommand of the chain binary that writes its default files")
	chainID := f.String("chain-id", "", "init: ID of the new chain")
	out := f.String("output", "/work", "init, validate: directory with the genesis files")
	validateCommand := f.String("validate", "", "validate: subcommand of the chain binary that validates a genesis file, or "+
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
		f.SetOutput(os.Stdout)
		f.Usage()
		return 0, nil
	case "install":
		if len(rest) != 1 {
			return 0, fault.New(fault.Config, "install requires exactly one directory")
		}
		return 0, node.Install(rest[0])
	case "init", "validate", "run":
	default:
		return 0, fault.New(fault.Config, "unknown command %q", command).Hint("run: rollcall-node --help")
	}
	if err := f.Parse(rest); err != nil {
		return 0, fault.New(fault.Config, "%w", err)
	}
	lacksSubcommand := f.NArg() == 1 && command != "validate"
	if f.NArg() == 0 || lacksSubcommand {
		return 0, fault.New(fault.Config, "specify the chain binary and its subcommand after --").
			Hint("for example: rollcall-node run -- gaiad start")
	}
	c.Program = f.Arg(0)
	c.Start = f.Args()[1:]
	c.Init = strings.Fields(*initCommand)
	c.Unguarded = !*guard
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if command == "init" {
		c.Init = f.Args()[1:]
		return 0, node.DefaultGenesis(ctx, c, *chainID, *out)
	}
	log := slog.New(slog.NewJSONHandler(os.Stderr, nil))
	if command == "validate" {
		return 0, node.ValidateGenesis(ctx, c, *validateCommand, *out, log)
	}
	if text := strings.TrimSpace(os.Getenv(nodeapi.HaltHeightVariable)); text != "" {
		c.HaltHeight, err = strconv.ParseInt(text, 10, 64)
		if err != nil || c.HaltHeight < 0 {
			return 0, fault.New(fault.Config, "%s is %q, which is not a block height", nodeapi.HaltHeightVariable, text)
		}
	}
	return node.Run(ctx, c, log)
}
