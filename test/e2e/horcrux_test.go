//go:build e2e

package e2e

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/gobuild"
	"github.com/rollcall-dev/rollcall/test/observe"
)

const cosigners, firstCosignerPort = 3, 22200

// cosignerPorts counts the ports in use, because the cosigners of all tests share a network namespace.
var cosignerPorts atomic.Int32

// horcrux is a remote signer that needs two of its three cosigners for a signature.
type horcrux struct {
	binary, chainID string
	homes           []string
}

var horcruxTarget = gobuild.Target{Name: "horcrux", Dir: "test/horcrux", Package: "github.com/strangelove-ventures/horcrux/v3/cmd/horcrux"}

func buildHorcrux(t *testing.T) *horcrux {
	t.Helper()
	path, err := gobuild.Build(t.Context(), horcruxTarget)
	require.NoError(t, err)
	return &horcrux{binary: path}
}

// configure splits a key among the cosigners, and assigns each of them one of the nodes' hosts.
func (h *horcrux) configure(t *testing.T, chainID string, key []byte, hosts ...string) {
	t.Helper()
	h.chainID = chainID
	dir := t.TempDir()
	keyFile := filepath.Join(dir, privateEntry)
	require.NoError(t, os.WriteFile(keyFile, key, 0o600))
	execute(t, "", h.binary, "create-ed25519-shards", "--home", dir, "--out", dir, "--chain-id", chainID, "--key-file", keyFile, "--threshold=2", "--shards", fmt.Sprint(cosigners))
	var peers []string
	for i := range cosigners {
		h.homes = append(h.homes, filepath.Join(dir, fmt.Sprint("cosigner_", i+1)))
		peers = append(peers, fmt.Sprint("tcp://127.0.0.1:", firstCosignerPort+cosignerPorts.Add(1)))
	}
	for i, home := range h.homes {
		// With the default timeouts of 500ms, a busy machine could make the cosigners drop their leader.
		execute(t, "", h.binary, "config", "init", "--home", home, "--threshold=2", "--cosigner", strings.Join(peers, ","), "--node", "tcp://"+hosts[i%len(hosts)]+":26659",
			"--raft-timeout=2s", "--grpc-timeout=2s")
	}
	h.writeTransportKeys(t)
}

// writeTransportKeys writes the keys that encrypt the messages between cosigners. Horcrux's ECIES keys
// need cgo, and the 4096-bit keys of create-rsa-shards cost several times the CPU for each vote.
func (h *horcrux) writeTransportKeys(t *testing.T) {
	t.Helper()
	var private, public [][]byte
	for range h.homes {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		require.NoError(t, err)
		private, public = append(private, x509.MarshalPKCS1PrivateKey(key)), append(public, x509.MarshalPKCS1PublicKey(&key.PublicKey))
	}
	for i, home := range h.homes {
		content, err := json.Marshal(struct {
			ID     int      `json:"id"`
			Key    []byte   `json:"rsaKey"`
			Public [][]byte `json:"rsaPubs"`
		}{i + 1, private[i], public})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(home, "rsa_keys.json"), content, 0o600))
	}
}

// importState gives every cosigner a signing state, and checks that both of its files have the height.
func (h *horcrux) importState(t *testing.T, state string, height int64) {
	t.Helper()
	for _, home := range h.homes {
		execute(t, state+"\n", h.binary, "state", "import", h.chainID, "--home", home)
		require.Regexp(t, fmt.Sprintf(`(?s)(Height: +%d\n.*){2}`, height), execute(t, "", h.binary, "state", "show", h.chainID, "--home", home))
	}
}

// start runs the cosigners in the cluster's network namespace until the test ends.
func (h *horcrux) start(t *testing.T) {
	t.Helper()
	kubelet := strings.TrimSpace(execute(t, "", "cluster", clusterArgs("pid", "kubelet")...))
	for _, home := range h.homes {
		var output observe.Output
		cmd := exec.CommandContext(t.Context(), "nsenter", "--net", "--target", kubelet, h.binary, "start", "--home", home)
		cmd.Stdout, cmd.Stderr = &output, &output
		// Linux divides CPU time among sessions, so a cosigner does not wait behind the test's other processes.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			err := cmd.Wait()
			if lines := strings.Split(output.String(), "\n"); t.Failed() {
				t.Logf("%s: %v\n%s", filepath.Base(home), err, strings.Join(lines[max(0, len(lines)-100):], "\n"))
			}
		})
	}
}
