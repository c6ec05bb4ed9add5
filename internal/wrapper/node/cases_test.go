package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/nodecases"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// The simulator's model of rollcall-node passes the same table.
func TestTheCasesThatTheSimulatorShares(t *testing.T) {
	t.Parallel()
	for i, name := range slices.Sorted(maps.Keys(nodecases.Table)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newCasePod(t, nodecases.Table[name], i+1)
			for n, s := range nodecases.Table[name].Starts {
				p.arrange(t, s)
				got, log := p.start(t, s)
				require.Equal(t, s.Want, got, "start %d:\n%s", n+1, log)
			}
		})
	}
}

// casePod is a pod with a fake chain binary, a mock of that binary's RPC, and one mock peer.
type casePod struct {
	Config
	keys      [2][]byte // by nodecases.Secret
	addresses [2]string
	// current is the start that the mocks answer for.
	current atomic.Pointer[nodecases.Start]
	// mark and signed describe the volume before the first start.
	mark   string
	signed int64
}

func newCasePod(t *testing.T, c nodecases.Case, host int) *casePod {
	t.Helper()
	p, peer := &casePod{Config: site(t)}, fmt.Sprint("127.77.20.", host)
	const daemon = "testdata/fake-daemon.sh"
	p.BinaryName, p.InitArgs, p.StartArgs, p.ListenAddress = "/bin/sh", []string{daemon, "init"}, []string{daemon, "start"}, fmt.Sprint("127.77.21.", host)
	for i := range p.keys {
		made, err := genesis.NewKeys(rand.Reader)
		require.NoError(t, err)
		public, err := keys.ParseConsensus(made[genesis.ConsensusEntry])
		require.NoError(t, err)
		p.keys[i], p.addresses[i] = made[genesis.ConsensusEntry], keys.Address(public)
	}
	peers := strings.Repeat("0", 40) + "@" + peer + ":26656"
	if !c.Joiner {
		peers += "," + string(read(t, p.GenesisDir, "persistent_peers"))
	}
	write(t, p.GenesisDir+"/persistent_peers", peers)
	p.current.Store(&nodecases.Start{})
	recorded(t, peer, p.answerAsPeer)
	serveMockOffer(t, peer, nodecases.Height-10)
	var blocks atomic.Int64
	recorded(t, p.ListenAddress, func(method, _, _ string) string {
		if method == "abci_query" {
			return mockResult(`{"response":{"code":6,"codespace":"sdk","log":"unknown query path","height":"0"}}`)
		}
		return p.answerAsNode(nodecases.Height + blocks.Add(blocksToConfirmData))
	})
	if !c.NewVolume {
		p.useVolume(t)
	}
	return p
}

// useVolume makes the volume that of a validator that has signed with working settings.
func (p *casePod) useVolume(t *testing.T) {
	t.Helper()
	p.mark, p.signed = "previous", nodecases.Signed
	writeFakeData(t, p.Home, p.mark)
	network, err := readChainInfo(p.GenesisDir, "")
	require.NoError(t, err)
	require.NoError(t, claimVolume(p.Home, volumeIdentity{ConsensusAddress: p.addresses[0], GenesisSHA256: network.genesisSHA256}))
	require.NoError(t, raiseSigningState(p.Home, signingState{Height: p.signed, Step: stepPrecommit}))
	p.arrange(t, nodecases.Start{})
	settings, err := p.chooseSettings(discardLogger)
	require.NoError(t, err)
	require.NoError(t, settings.recordSuccess(time.Second))
}

func (p *casePod) answerAsPeer(method, height, _ string) string {
	s, member := p.current.Load(), p.addresses[0]
	if s.Rotated {
		member = p.addresses[1]
	}
	switch {
	case s.Alone:
		return ""
	case method == "status" && s.Twin:
		return mockStatus(p.addresses[0], nodecases.Height)
	case method == "status":
		return mockStatus(unrelatedKey, nodecases.Height)
	}
	return mockChain(method, height, member, cmp.Or(s.Voted, nodecases.Signed))
}

func (p *casePod) answerAsNode(height int64) string {
	switch s := p.current.Load(); {
	case s.Interrupted || p.daemonID() == 0:
		return ""
	case s.Signer:
		return mockStatus(p.addresses[0], height)
	}
	return mockStatus(unrelatedKey, height)
}

// daemonID returns the process ID of the fake chain binary; 0 unless it runs.
func (p *casePod) daemonID() int {
	text, _ := os.ReadFile(filepath.Join(p.Home, "pid"))
	id, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return id
}

// arrange gives the pod the Secret and the ConfigMap of a start.
func (p *casePod) arrange(t *testing.T, s nodecases.Start) {
	t.Helper()
	p.current.Store(&s)
	private, public := filepath.Join(p.SecretsDir, genesis.ConsensusEntry), filepath.Join(p.SecretsDir, publicKeyEntry)
	for _, path := range []string{private, public, filepath.Join(p.SettingsDir, nodeapi.ResyncEntry(p.Name)), filepath.Join(p.Home, "pid")} {
		require.NoError(t, os.RemoveAll(path))
	}
	switch s.Secret {
	case nodecases.FirstKey, nodecases.SecondKey:
		write(t, private, string(p.keys[s.Secret]))
	case nodecases.PublicKey:
		write(t, public, "{}")
	case nodecases.NoSecret:
	}
	if r := s.Request; r.ID != "" {
		request(t, p.Config, nodeapi.ResyncRequest{ID: r.ID, SnapshotURL: serveArchive(t, r.Source), MinSigningHeight: r.MinSigningHeight})
	}
	level := "info"
	if s.BadSettings {
		level = fatalText
	}
	write(t, p.SettingsDir+"/config.toml", fmt.Sprintf("log_level = %q\n", level))
	p.HaltHeight = s.HaltHeight
	if s.NewPod {
		p.MemoryDir = t.TempDir()
	}
}

// start runs rollcall-node until it exits or has decided everything, and returns the outcome and the log.
func (p *casePod) start(t *testing.T, s nodecases.Start) (nodecases.Outcome, string) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	ended := make(chan error, 1)
	go func() {
		code, err := Run(t.Context(), p.Config, slog.New(slog.NewJSONHandler(file, nil)))
		if err == nil && code != 128+int(syscall.SIGKILL) {
			err = fmt.Errorf("the chain binary exited with code %d", code)
		}
		ended <- err
	}()
	observe.Until(t, time.Minute, 10*time.Millisecond, "rollcall-node exits or decides", func(context.Context) error {
		if len(ended) > 0 {
			return nil
		}
		id, log := p.daemonID(), string(read(t, file.Name()))
		if id <= 0 || !p.decided(t, s, log) {
			return errors.New(log)
		}
		require.NoError(t, syscall.Kill(id, syscall.SIGKILL))
		return nil
	})
	cause := <-ended
	log := string(read(t, file.Name()))
	o := nodecases.Observe(fault.CodeOf(cause), log)
	mark, _ := os.ReadFile(filepath.Join(p.Home, markFile)) // the fake binary restores nothing in a state sync
	o.NewData = string(mark) != p.mark
	signed, _, err := readLastSignedHeight(p.Home)
	require.NoError(t, err)
	if signed != p.signed {
		o.Raised = signed
	}
	return o, fmt.Sprint(log, cause)
}

// decided reports whether rollcall-node has recorded what follows from a running chain binary.
func (p *casePod) decided(t *testing.T, s nodecases.Start, log string) bool {
	t.Helper()
	if s.Signer {
		r, err := readHandover(p.Home)
		require.NoError(t, err)
		return r.SignerConnected
	}
	return s.Request.ID == "" || s.Interrupted || nodecases.Observe(fault.OK, log).Result != ""
}
