// Command network makes the keys and the genesis of a new network for tests without a cluster,
// and for the demos of other adapters than cosmos. It prints Kubernetes objects: a Secret validator-<i>-keys for
// each validator, and the ConfigMap chain-genesis.
//
// Apply them with "kubectl apply --server-side", since the plain apply would copy the Secrets
// into an annotation.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/steps/makegenesis"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func main() {
	var o options
	flag.StringVar(&o.app, "app", "", "kvstore for CometBFT's own application, whose validators have power but no funds; authority for the demo chain without x/staking")
	flag.StringVar(&o.program, "program", "", "the chain's; the demo chain if empty, which is built")
	flag.StringVar(&o.prefix, "prefix", "cosmos", "of the chain's addresses")
	flag.StringVar(&o.denom, "denom", "stake", "what the chain stakes")
	flag.Func("options", "more of the chain adapter's, in JSON", func(text string) error { return json.Unmarshal([]byte(text), &o.options) })
	flag.StringVar(&o.keyType, "key-type", "", "the chain's name for Ethereum-style keys, if operators have those")
	flag.StringVar(&o.fee, "genesis-fee", "", "what each validator's transaction in the genesis pays, on chains that want some")
	flag.StringVar(&o.chainID, "chain-id", "rollcall-demo-1", "the network's chain id")
	flag.IntVar(&o.validators, "validators", 4, "validators staked in the genesis")
	flag.StringVar(&o.powers, "powers", "", "voting power of each staked validator, such as 40,25,20,15; equal if empty")
	flag.IntVar(&o.accounts, "accounts", 16, "validators with keys and funds, those of the genesis included")
	flag.IntVar(&o.maxValidators, "max-validators", 20, "size limit of the validator set")
	flag.DurationVar(&o.unbondingTime, "unbonding-time", 20*time.Second, "time until undelegated stake is free")
	// Half of 120 blocks of a second: a pod has a minute to restart, there and back.
	flag.IntVar(&o.signedBlocksWindow, "signed-blocks-window", 120, "blocks of which a validator must sign half")
	flag.StringVar(&o.seed, "seed", "", "make the same network every time, for tests; whoever knows the seed has the keys")
	flag.StringVar(&o.quorum, "quorum", "", "share of the stake that must vote on a proposal; the chain's default if empty")
	flag.Func("hosts", "peer addresses of the first validators, separated by commas; pod names by default", func(text string) error {
		o.hosts = strings.Split(text, ",")
		return nil
	})
	flag.StringVar(&o.directory, "directory", "", "write each object to NAME.json in this directory, and print nothing")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := printNetwork(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "network:", err)
		os.Exit(1)
	}
}

func printNetwork(ctx context.Context, o options) (err error) {
	if o.program == "" {
		if o.program, err = localnet.Binary(ctx); err != nil {
			return err
		}
	}
	made, err := o.make(ctx)
	if err != nil {
		return err
	}
	all, err := objects(made, o.hosts...)
	if err != nil {
		return err
	}
	if o.directory != "" {
		return writeEach(o.directory, all)
	}
	return json.NewEncoder(os.Stdout).Encode(map[string]any{"apiVersion": "v1", "kind": "List", "items": all})
}

func writeEach(directory string, all []metav1.Object) error {
	for _, o := range all {
		text, err := json.Marshal(o)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(directory, o.GetName()+".json"), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// objects are the network's, the Secrets first: where there is a genesis, nothing is made again.
func objects(made *network, hosts ...string) (all []metav1.Object, err error) {
	const name = "demo"
	host := map[string]string{}
	for i, v := range made.summary.Nodes {
		host[v.Name] = v.Name + ".validator"
		if i < len(hosts) {
			host[v.Name] = hosts[i]
		}
		all = append(all, makegenesis.Secret(v.Name+"-keys", name, v, made.keys[i]))
	}
	public, err := makegenesis.ConfigMap(name, func(v genesis.Node) string { return host[v.Name] }, made.summary, made.genesis)
	return append(all, public), err
}
