package localnet

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

const (
	// waitLimit bounds every wait for the chain, beside blocksLimit times the pause
	// between blocks; generous, for busy machines.
	waitLimit   = 2 * time.Minute
	blocksLimit = 5
	pollEvery   = 100 * time.Millisecond
	// stopPatience is what a node gets to end by itself.
	stopPatience = 20 * time.Second
	cliTimeout   = time.Minute
	logLines     = 40
)

// kvstore is CometBFT's own application, which the demo chain's program has, too.
const kvstore = "kvstore"

// Options describe a network. Zero values mean the default named at each field.
type Options struct {
	// App is the application: a Cosmos SDK chain's if it is empty, or kvstore.
	App string
	// Daemon runs the nodes; the demo chain's program.
	Daemon *Daemon
	// Genesis is the number of validators in the genesis, which Start starts; 4.
	Genesis int
	// Accounts is the number of nodes with keys and funds, Genesis included;
	// Genesis + 2. Those after the genesis validators are started by StartNode.
	Accounts int
	// ChainID is unique for each network by default.
	ChainID string
	// BlockTime is the pause between blocks; 300 ms. A negative value means no pause.
	BlockTime time.Duration
	// UnbondingTime is the time until undelegated stake is free; 20 s.
	UnbondingTime time.Duration
	// SignedBlocksWindow is the number of blocks of which a validator must sign
	// half, or be jailed for a minute; 200.
	SignedBlocksWindow int
	// MaxValidators limits the validator set; 20.
	MaxValidators int
	// MinGasPrices is what nodes accept; 0stake, or 0 of what the daemon stakes.
	MinGasPrices string
	// Env has more variables for every node, such as a defect of the demo chain.
	Env []string
	// IPs has an address for each account; an unused block of 127.0.0.0/8 by default.
	IPs []string
	// Prepare runs before the first node starts, if it is set.
	Prepare func(*Network)
}

// Daemon is the program of a Cosmos SDK chain.
type Daemon struct {
	Path string
	// Prefix of its addresses, for example wasm.
	Prefix string
	// Denom is what it stakes and takes fees in, for example ustake.
	Denom string
	// Options and KeyType are those of package daemons.
	Options map[string]string
	KeyType string
	// Start are more arguments of its command start, and GenesisFee what each validator's
	// transaction in the genesis pays, on chains that want some.
	Start      []string
	GenesisFee string
	// Modules is a folder, relative to the demo chain's, with the go.mod that its remote signers
	// are built by; the demo chain's own if empty.
	Modules string
}

func (o Options) withDefaults() Options {
	o.Genesis = cmp.Or(o.Genesis, 4)
	o.Accounts = cmp.Or(o.Accounts, o.Genesis+2)
	o.ChainID = cmp.Or(o.ChainID, fmt.Sprintf("localnet-%08x", rand.Uint32()))
	o.BlockTime = cmp.Or(o.BlockTime, 300*time.Millisecond)
	o.UnbondingTime = cmp.Or(o.UnbondingTime, 20*time.Second)
	o.SignedBlocksWindow = cmp.Or(o.SignedBlocksWindow, 200)
	o.MaxValidators = cmp.Or(o.MaxValidators, 20)
	if o.Daemon == nil {
		o.Daemon = &Daemon{Prefix: "cosmos", Denom: "stake"}
	}
	o.MinGasPrices = cmp.Or(o.MinGasPrices, "0"+o.Daemon.Denom)
	return o
}

// Node is what is public about a node.
type Node struct {
	Name             string `json:"name"`
	Ordinal          int    `json:"ordinal"`
	Genesis          bool   `json:"genesis"`
	NodeID           string `json:"nodeID"`
	ConsensusAddress string `json:"consensusAddress"` // upper case hex
	Operator         string `json:"operator"`         // cosmosvaloper1...
	Account          string `json:"account"`          // cosmos1..., the same key

	// Home is its volume. It also has what the node finds in its pod: the Secret in config,
	// and what goes over the program's default files in settings.
	Home string
	IP   string // 127.x.y.z
	RPC  string // http://127.x.y.z:26657
	REST string // http://127.x.y.z:1317
}

// Keys are a node's secrets, in the formats of the files that hold them.
type Keys struct {
	PrivValidatorKey []byte // priv_validator_key.json
	NodeKey          []byte // node_key.json
	Mnemonic         string // 24 words of the operator's account
}

// Network is a running network. Its methods fail the test they belong to, and
// so must be called from the test's own goroutine; RPC, REST and Node may be
// called from any.
type Network struct {
	ChainID string

	t     testing.TB
	limit time.Duration // of every wait for the chain
	dir   string
	// program is the chain's own, and runner is rollcall-node, which runs it.
	program, runner string
	start           []string // more arguments of the program
	signers         string   // see Daemon.Modules
	facts           []Node
	nodes           []*node
	// genesis is how many validators the network began with, and proposals how many the
	// chain has been asked to vote on.
	genesis, proposals int
}

// Start makes a network, starts its genesis validators and waits for the first
// blocks. The network ends with the test.
func Start(t testing.TB, opts Options) *Network {
	t.Helper()
	opts = opts.withDefaults()
	n := &Network{
		ChainID: opts.ChainID, t: t, limit: waitLimit + blocksLimit*opts.BlockTime, dir: t.TempDir(),
		program: opts.Daemon.Path, start: opts.Daemon.Start, signers: opts.Daemon.Modules, genesis: opts.Genesis,
	}
	var err error
	if n.program == "" {
		n.program, err = Binary(t.Context())
		require.NoError(t, err)
	}
	n.runner, err = gobuild.Build(t.Context(), gobuild.Own("cmd/rollcall-node"))
	require.NoError(t, err)
	if opts.IPs == nil {
		block := reserveAddresses(t)
		for i := range opts.Accounts {
			opts.IPs = append(opts.IPs, fmt.Sprintf("%s.%d", block, i+1))
		}
	}
	n.make(opts)
	if opts.Prepare != nil {
		opts.Prepare(n)
	}
	t.Cleanup(n.close)
	for i := range opts.Genesis {
		n.StartNode(i)
	}
	n.awaitFirstBlocks()
	return n
}

// reserveAddresses returns the first three numbers of a block of loopback
// addresses that is this network's own: whoever listens on its last address
// has the block, until the listener is closed or the process ends.
func reserveAddresses(t testing.TB) string {
	t.Helper()
	var last error
	for range 100 {
		prefix := fmt.Sprintf("127.%d.%d", 32+rand.IntN(200), rand.IntN(256))
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp4", prefix+".254:26656")
		if err == nil {
			t.Cleanup(func() { _ = l.Close() })
			return prefix
		}
		last = err
	}
	require.NoError(t, last, "find unused loopback addresses")
	return ""
}

// close kills all nodes, which is quicker than asking them, and shows their
// logs if the test failed.
func (n *Network) close() {
	for i, node := range n.nodes {
		if node.running() {
			if _, err := node.stop(syscall.SIGKILL); err != nil {
				n.t.Errorf("node %d: %v", i, err)
			}
		}
		if n.t.Failed() && node.cmd != nil {
			n.t.Logf("end of the log of node %d:\n%s", i, node.lastWords())
		}
	}
}

// StartNode starts node i as its pod would, by rollcall-node, with its data if it ran before.
// It does not wait: use WaitSynced.
func (n *Network) StartNode(i int) {
	n.t.Helper()
	f := n.facts[i]
	args := append([]string{"run", "--home", f.Home, "--memory", filepath.Join(f.Home, "memory"),
		"--secrets", filepath.Join(f.Home, "config"), "--settings", filepath.Join(f.Home, "settings"), "--genesis", n.dir,
		"--listen", f.IP, "--ready", net.JoinHostPort(f.IP, "26670"), "--route-clients", "--", n.program, "start", "--log_no_color"}, n.start...)
	require.NoError(n.t, n.nodes[i].start(n.runner, args...), "node %d", i)
}

// StopNode sends a signal to node i and waits for its end. SIGTERM and SIGINT
// end a node cleanly, with exit code 0; SIGKILL leaves everything as it is.
func (n *Network) StopNode(i int, sig syscall.Signal) *os.ProcessState {
	n.t.Helper()
	state, err := n.nodes[i].stop(sig)
	require.NoError(n.t, err, "node %d", i)
	return state
}

// EndNode ends node i, whether it still runs, hangs, or ends by itself at this moment.
func (n *Network) EndNode(i int) {
	n.t.Helper()
	if _, err := n.nodes[i].stop(syscall.SIGKILL); err != nil {
		n.WaitExit(i)
	}
}

// Signal sends a signal to node i and returns at once; SIGSTOP makes a node
// hang, SIGCONT wakes it.
func (n *Network) Signal(i int, sig syscall.Signal) {
	n.t.Helper()
	require.True(n.t, n.Running(i), "node %d does not run", i)
	require.NoError(n.t, n.nodes[i].signal(sig), "node %d", i)
}

// Running tells whether the process of node i runs.
func (n *Network) Running(i int) bool { return n.nodes[i].running() }

// WaitExit waits for node i to end by itself.
func (n *Network) WaitExit(i int) *os.ProcessState {
	n.t.Helper()
	require.NotNil(n.t, n.nodes[i].cmd, "node %d was never started", i)
	select {
	case <-n.nodes[i].done:
	case <-time.After(n.limit):
		require.FailNow(n.t, "node goes on running", "node %d after %s", i, n.limit)
	}
	return n.nodes[i].cmd.ProcessState
}

// Size is the number of nodes that have keys, running or not.
func (n *Network) Size() int { return len(n.facts) }

// Node returns the public facts of node i.
func (n *Network) Node(i int) Node { return n.facts[i] }

// RPC is the CometBFT RPC address of node i, http://127.x.y.z:26657.
func (n *Network) RPC(i int) string { return n.facts[i].RPC }

// REST is the Cosmos REST address of node i, http://127.x.y.z:1317.
func (n *Network) REST(i int) string { return n.facts[i].REST }

// LogPath is the file with the output of node i, all its runs in one.
func (n *Network) LogPath(i int) string { return n.nodes[i].logPath }

// Keys reads the secrets of node i.
func (n *Network) Keys(i int) Keys {
	n.t.Helper()
	read := func(name string) []byte {
		raw, err := os.ReadFile(filepath.Join(n.facts[i].Home, "config", name))
		require.NoError(n.t, err)
		return raw
	}
	return Keys{
		PrivValidatorKey: read("priv_validator_key.json"),
		NodeKey:          read("node_key.json"),
		Mnemonic:         strings.TrimSpace(string(read("operator.mnemonic"))),
	}
}

// CLI runs the chain's own command line with the home of node i, which must have been
// started, and with input on its standard input, and returns its standard output.
func (n *Network) CLI(i int, input string, args ...string) string {
	n.t.Helper()
	return n.run(n.program, input, append(args, "--home", n.facts[i].Home)...)
}

// userHome keeps a daemon out of the developer's home directory. Some, such as pocketd, read and
// write their default home despite --home.
func (n *Network) userHome() string { return "HOME=" + n.dir }

func (n *Network) run(program, input string, args ...string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), cliTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	cmd.Env = append(os.Environ(), n.userHome())
	cmd.Stdin = strings.NewReader(input)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	require.NoError(n.t, err, "%s %s: %s", filepath.Base(program), strings.Join(args, " "), tail([]byte(stderr.String()), 10))
	return stdout.String()
}
