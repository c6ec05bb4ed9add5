//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// demoWallet is the chain's own command line, with some of the operators' keys.
type demoWallet struct{ program, home, node, chainID string }

func account(ordinal int) string { return fmt.Sprint("operator", ordinal) }

func (d *demo) wallet(t *testing.T, ordinals ...int) demoWallet {
	t.Helper()
	w := demoWallet{
		program: filepath.Join(d.root, "bin", "demo-chain"), home: t.TempDir(),
		node: strings.Replace(d.rpcHere(t), "http:", "tcp:", 1), chainID: d.resource(t).Spec.Chain.ChainID,
	}
	for _, i := range ordinals {
		s, err := d.kube.CoreV1().Secrets(namespace).Get(request(t), fmt.Sprintf("%s-%d-keys", statefulSet, i), metav1.GetOptions{})
		require.NoError(t, err)
		require.NoError(t, w.run(t.Context(), string(s.Data["operator.mnemonic"])+"\n", "keys", "add", account(i), "--recover", "--keyring-backend", "test"))
	}
	return w
}

func (w demoWallet) run(ctx context.Context, input string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	c := exec.CommandContext(ctx, w.program, append(args, "--home", w.home)...)
	c.Stdin = strings.NewReader(input)
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// send hands an operator's transaction to a node.
func (w demoWallet) send(ctx context.Context, ordinal int, args ...string) error {
	return w.run(ctx, "", append(args, "--from", account(ordinal), "--keyring-backend", "test", "--node", w.node,
		"--chain-id", w.chainID, "--gas", "400000", "--yes")...)
}

// underLoad does something while two accounts that validate nothing each send a payment a second.
func (d *demo) underLoad(t *testing.T, do func() (seen string)) string {
	t.Helper()
	payers := []int{14, 15}
	w, from := d.wallet(t, payers...), d.chain().heightNow(t)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer func() { stop(); all.Wait() }()
	for _, i := range payers {
		all.Go(func() {
			for each := time.Tick(time.Second); ctx.Err() == nil; <-each {
				_ = w.send(ctx, i, "tx", "distribution", "fund-community-pool", "1stake") // their node restarts, too
			}
		})
	}
	seen := do()
	sent, blocks := d.chain().txs(t, from), d.chain().heightNow(t)-from
	require.Positive(t, sent, "transactions in %d blocks", blocks)
	return fmt.Sprintf("%d transactions in %d blocks; %s", sent, blocks, seen)
}
