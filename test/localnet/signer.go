package localnet

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// signerPort is where a node waits for its signer.
const signerPort = 26659

// FreshState is the signing state of a key that never signed.
const FreshState = `{"height":"0","round":0,"step":0}`

// Signer is CometBFT's own remote signer, priv_val_server, with the key of one validator. It
// gives up on a node that isn't there within a second, so it is started whenever its node
// begins to listen, as a service manager does.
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

	address := netip.AddrPortFrom(netip.MustParseAddr(n.facts[i].IP), signerPort)
	s := &Signer{process: &node{logPath: filepath.Join(dir, "signer.log")}}
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for before, tick := false, time.Tick(pollEvery/2); ctx.Err() == nil; <-tick {
			now := listens(address)
			if now && !before {
				s.kill()
				if err := s.process.start(program, "-addr", "tcp://"+address.String(), "-chain-id", n.ChainID, "-priv-key", keyPath, "-priv-state", statePath); err != nil {
					t.Errorf("signer of node %d: %v", i, err)
				}
			}
			before = now
		}
		s.kill()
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

func (s *Signer) kill() {
	if s.process.running() {
		_, _ = s.process.stop(syscall.SIGKILL) // it is gone, or was
	}
}

// listens reports whether a process listens at an address, without a connection that it
// would take for its signer's.
func listens(at netip.AddrPort) bool {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return false
	}
	ip := at.Addr().As4()
	local, listening := fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(ip[:]), at.Port()), "0A"
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 3 && f[1] == local && f[3] == listening {
			return true
		}
	}
	return false
}
