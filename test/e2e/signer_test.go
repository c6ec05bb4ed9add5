//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

var signerTarget = gobuild.Target{Name: "priv-val-server", Dir: "images/demo-chain", Package: "github.com/cometbft/cometbft/cmd/priv_val_server"}

// signerBinary builds priv_val_server, CometBFT's own remote signer.
func signerBinary(t *testing.T) string {
	t.Helper()
	path, err := gobuild.Build(t.Context(), signerTarget)
	require.NoError(t, err)
	return path
}

// startSigner runs a remote signer for a validator in the cluster's network namespace, until the
// scenario ends. The signer signs only above minHeight.
func (n *network) startSigner(t *testing.T, path string, ordinal int, key []byte, minHeight int64) {
	t.Helper()
	dir := t.TempDir()
	keyPath, statePath := filepath.Join(dir, "key.json"), filepath.Join(dir, "state.json")
	require.NoError(t, os.WriteFile(keyPath, key, 0o600))
	require.NoError(t, os.WriteFile(statePath, fmt.Appendf(nil, `{"height": "%d", "round": 0, "step": 3}`, minHeight), 0o600))
	t.Logf("height %d: starting the signer above height %d", n.audit.height, minHeight)

	ctx, kubelet := t.Context(), strings.TrimSpace(execute(t, "", "cluster", clusterArgs("pid", "kubelet")...))
	var loop sync.WaitGroup
	t.Cleanup(loop.Wait)
	loop.Go(func() {
		for tick := time.Tick(pollInterval); ctx.Err() == nil; <-tick {
			pod, err := n.kube.CoreV1().Pods(n.namespace).Get(ctx, n.podName(ordinal), metav1.GetOptions{})
			if err != nil || pod.Status.PodIP == "" {
				continue
			}
			if err := runSigner(ctx, kubelet, path, "-addr=tcp://"+pod.Status.PodIP+":26659", "-chain-id="+chainID, "-priv-key="+keyPath, "-priv-state="+statePath); err != nil && ctx.Err() == nil {
				t.Errorf("start the signer: %v", err)
				return
			}
		}
	})
}

// runSigner runs priv_val_server in the network namespace of a process until it stops dialing. It
// does so after a second without a node, but does not exit.
func runSigner(ctx context.Context, pid string, command ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net", "--target", pid}, command...)...)
	log, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if strings.Contains(lines.Text(), "Max retries exceeded") {
			cancel()
		}
	}
	_ = cmd.Wait() // it was killed
	return nil
}
