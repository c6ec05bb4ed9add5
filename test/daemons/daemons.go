// Package daemons has the programs of chains that others wrote, so that the Cosmos
// SDK adapter is tested on more than our own chain. Each is built from its
// publisher's Go module, which the go.mod in the folder of its name pins, and runs
// as a network by package localnet.
//
// To add one: a folder with a go.mod that names the program as a tool and repeats
// the publisher's own replacements, `go mod tidy`, and an entry in All.
package daemons

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"path"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// Daemon is a chain's program.
type Daemon struct {
	// Name of the program, and of its folder here.
	Name string
	// Package is what to build; empty for our own demo chain on a newer SDK.
	Package string
	// Cgo is for a program that needs a C library.
	Cgo bool
	// Tags of its build. With netgo and osusergo only what can't do without C is compiled
	// otherwise than for the others.
	Tags string
	// Prefix of its addresses, and what it stakes.
	Prefix, Denom string
	// Options are more of the chain adapter's, and KeyType the chain's name for its operators'
	// type of key, where they have Ethereum accounts.
	Options map[string]string
	KeyType string
	// LiveBlockTime is the pause between blocks of its live network, if a run with
	// that pause is part of the suite.
	LiveBlockTime time.Duration
}

// ethereum is for chains with Ethereum accounts, whose coins have 18 decimals.
var ethereum = map[string]string{"operatorKey": "ethsecp256k1", "powerReduction": "1000000000000000000"}

// All are the daemons of the suite.
var All = []Daemon{
	{Name: "pocketd", Package: "github.com/pokt-network/poktroll/cmd/pocketd", Prefix: "pokt", Denom: "upokt", LiveBlockTime: time.Minute},
	{Name: "celestia-appd", Package: "github.com/celestiaorg/celestia-app/v6/cmd/celestia-appd", Prefix: "celestia", Denom: "utia"},
	{Name: "atomoned", Package: "github.com/atomone-hub/atomone/cmd/atomoned", Prefix: "atone", Denom: "uatone"},
	{Name: "wasmd", Package: "github.com/CosmWasm/wasmd/cmd/wasmd", Cgo: true, Prefix: "wasm", Denom: "stake"},
	{Name: "evmd", Package: "github.com/cosmos/evm/cmd/evmd", Cgo: true, Tags: "netgo,osusergo", Prefix: "cosmos", Denom: "atest", Options: ethereum, KeyType: "/cosmos.evm.crypto.v1.ethsecp256k1.PubKey"},
	{Name: "demo-chain", Prefix: "cosmos", Denom: "stake"},
}

// Earlier are earlier releases of daemons in All. Tests only upgrade from them.
var Earlier = []Daemon{
	{Name: "wasmd-0.55", Package: "github.com/CosmWasm/wasmd/cmd/wasmd", Cgo: true, Prefix: "wasm", Denom: "stake"},
}

// Find returns the daemon of a name.
func Find(name string) (Daemon, error) {
	names := make([]string, 0, len(All))
	for _, d := range slices.Concat(All, Earlier) {
		if d.Name == name {
			return d, nil
		}
		names = append(names, d.Name)
	}
	return Daemon{}, fmt.Errorf("no daemon %q: choose from %s", name, strings.Join(names, ", "))
}

// Binary returns the path of the daemon's program. The first build takes some
// minutes; later it comes from the cache.
func (d Daemon) Binary(ctx context.Context) (string, error) {
	target := gobuild.Target{Name: "daemon-" + d.Name, Dir: "test/daemons/" + d.Name, Package: d.Package, Cgo: d.Cgo}
	if d.Tags != "" {
		target.Flags = []string{"-tags=" + d.Tags}
	}
	if d.Package == "" {
		// The demo chain's sources, with the module files and the one source of the folder here.
		here := "../../test/daemons/" + d.Name
		target.Dir, target.Package, target.Sources = "images/"+d.Name, ".", []string{here}
		target.Flags = []string{"-modfile=" + here + "/go.mod", "-overlay=" + here + "/overlay.json"}
	}
	return gobuild.Build(ctx, target)
}

// version of a module in a program; of a fork with the name of who has made it.
func version(m *debug.Module) string {
	if m.Replace == nil {
		return m.Version
	}
	return m.Replace.Version + " of " + path.Base(path.Dir(m.Replace.Path))
}

// Versions are those of the Cosmos SDK and of CometBFT in a program, by what the
// linker wrote into it.
func Versions(program string) (sdk, comet string, err error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return "", "", fmt.Errorf("read versions: %w", err)
	}
	for _, m := range info.Deps {
		switch m.Path {
		case "github.com/cosmos/cosmos-sdk":
			sdk = version(m)
		case "github.com/cometbft/cometbft":
			comet = version(m)
		}
	}
	if sdk == "" || comet == "" {
		return "", "", errors.New("read versions: " + program + " isn't built with the Cosmos SDK and CometBFT")
	}
	return sdk, comet, nil
}
