// Command rollcall-node is the process of a validator's pod, in the image of the chain's own
// program, and runs that program as its child. It is small and static, so that it can be
// copied into any image, even one without a shell.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/node"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/version"
)

const usage = `rollcall-node runs a chain's own program as a validator's node.

Usage:
  rollcall-node install DIR                        copy this program into a folder
  rollcall-node init [FLAGS] -- PROGRAM INIT...    have the program write a new chain's default genesis
  rollcall-node run [FLAGS] -- PROGRAM START...    prepare the volume, and run the program
  rollcall-node version

The pod's name and address are in POD_NAME and POD_IP. Flags of init and run:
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
	f.StringVar(&c.Home, "home", "/data", "the node's home, on its volume")
	f.StringVar(&c.Memory, "memory", "/tmp", "folder in memory, for keys and default files")
	f.StringVar(&c.Secrets, "secrets", "/secrets", "folder with priv_validator_key.json (or pub_validator_key.json: a remote signer has the key) and node_key.json")
	f.StringVar(&c.Genesis, "genesis", "/genesis", "folder with what the ConfigMap chain-genesis has")
	f.StringVar(&c.Settings, "settings", "/settings", "folder with what the ConfigMap chain-settings has")
	f.StringVar(&c.Listen, "listen", "0.0.0.0", "run: address that the node's ports are opened at")
	f.StringVar(&c.Ready, "ready", ":26670", "run: address of /readyz, which reports whether the node follows its chain")
	f.DurationVar(&c.Wait, "wait", time.Minute, "longest wait for the first peer's name, and for a peer that tells whether the key is in use")
	f.DurationVar(&c.Settle, "settle", 10*time.Second, "longest wait for the other peers' names once one resolves")
	guard := f.Bool("double-sign-guard", true, "run: refuse to start while the key signs elsewhere; switch it off only if nothing else has the key")
	writes := f.String("init", "init", "run: the program's command that writes its default files")
	chainID := f.String("chain-id", "", "init: id of the new chain")
	out := f.String("output", "/work", "init: folder for its genesis.json")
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
			return 0, fault.New(fault.Config, "install takes one folder")
		}
		return 0, node.Install(rest[0])
	case "init", "run":
	default:
		return 0, fault.New(fault.Config, "there is no command %q", command).Hint("see rollcall-node --help")
	}
	if err := f.Parse(rest); err != nil {
		return 0, fault.New(fault.Config, "%w", err)
	}
	if f.NArg() < 2 {
		return 0, fault.New(fault.Config, "give the chain's program and its command after --").Hint("for example: rollcall-node run -- gaiad start")
	}
	c.Program, c.Start, c.Init, c.Unguarded = f.Arg(0), f.Args()[1:], strings.Fields(*writes), !*guard
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if command == "init" {
		c.Init = f.Args()[1:]
		return 0, node.DefaultGenesis(ctx, c, *chainID, *out)
	}
	return node.Run(ctx, c, slog.New(slog.NewJSONHandler(os.Stderr, nil)))
}
