package localnet

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// signerPort is where a node waits for its signer.
const signerPort = "26659"

// FreshState is the signing state of a key that never signed.
const FreshState = `{"height":"0","round":0,"step":0}`

// Signer is CometBFT's own remote signer, priv_val_server, with the key of one validator. Unlike a
// production signer it cannot reconnect: it spins on a closed connection, and leaves a failed one
// open, so that its node waits for a handshake on that one while the next attempt times out. The
// node then blocks in consensus. So a relay starts a new process for each connection.
type Signer struct {
	process *node
	stop    func()
}

// StartSigner starts a signer for node i with a key file and a signing state. It ends with the
// test, or by Stop.
func (n *Network) StartSigner(t testing.TB, i int, key []byte, state string) *Signer {
	t.Helper()
	target := gobuild.Target{Name: "priv-val-server", Dir: sourceDir, Package: "github.com/cometbft/cometbft/cmd/priv_val_server"}
	if n.signers != "" { // of the chain's own CometBFT
		target.Name, target.Flags = "priv-val-server-"+filepath.Base(n.signers), []string{"-modfile=" + filepath.Join(n.signers, "go.mod")}
		target.Sources = []string{n.signers}
	}
	program, err := gobuild.Build(t.Context(), target)
	require.NoError(t, err)
	dir := t.TempDir()
	keyPath, statePath := filepath.Join(dir, "key.json"), filepath.Join(dir, "state.json")
	require.NoError(t, os.WriteFile(keyPath, key, 0o600))
	require.NoError(t, os.WriteFile(statePath, []byte(state), 0o600))

	address := net.JoinHostPort(n.facts[i].IP, signerPort)
	s := &Signer{process: &node{logPath: filepath.Join(dir, "signer.log")}}
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for tick := time.Tick(pollEvery / 2); ctx.Err() == nil; <-tick {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp4", address)
			if err != nil {
				continue // the node is not listening yet
			}
			if err := s.serve(ctx, conn, program, "-chain-id", n.ChainID, "-priv-key", keyPath, "-priv-state", statePath); err != nil && ctx.Err() == nil {
				t.Errorf("signer of node %d: %v", i, err)
				return
			}
		}
	})
	s.stop = func() { cancel(); loop.Wait() }
	t.Cleanup(func() {
		s.stop()
		if t.Failed() {
			t.Logf("end of the log of a signer of node %d:\n%s", i, s.process.lastWords())
		}
	})
	return s
}

// Stop ends the signer for good.
func (s *Signer) Stop() { s.stop() }

// serve runs a signer process on a connection to its node, until either side gives it up or ctx ends.
func (s *Signer) serve(ctx context.Context, toNode net.Conn, program string, args ...string) error {
	defer func() { _ = toNode.Close() }()
	relay, err := new(net.ListenConfig).Listen(ctx, "tcp4", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer func() { _ = relay.Close() }()
	if err := s.process.start(program, append(args, "-addr", "tcp://"+relay.Addr().String())...); err != nil {
		return err
	}
	defer func() { _, _ = s.process.stop(syscall.SIGKILL) }() // it may have exited already
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	go func(exited <-chan struct{}) {
		select {
		case <-ctx.Done():
		case <-exited:
		}
		_ = relay.Close()
	}(s.process.done)
	toSigner, err := relay.Accept()
	if err != nil {
		return fmt.Errorf("the process exited before it connected: %w", err)
	}
	defer func() { _ = toSigner.Close() }()
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // any end of the stream ends the process
		disconnect()
	}
	go forward(toNode, toSigner)
	go forward(toSigner, toNode)
	if again, err := relay.Accept(); err == nil { // the process has abandoned its connection
		_ = again.Close()
	}
	return nil
}
