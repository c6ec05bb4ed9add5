//go:build integration && daemons

package integration

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/test/conformance"
	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// daemonStake is what a validator stakes: 100 of power.
func daemonStake(d daemons.Daemon) string {
	unit := cmp.Or(d.Options["powerReduction"], "1000000")
	return "100" + strings.TrimPrefix(unit, "1") + d.Denom
}

// failedScale stands for a time in the table, unless there is one.
const failedScale = "FAILED"

// outcome is what came of one daemon: a row of the table.
type outcome struct {
	daemon, sdk, comet string
	cases, up, down    string // "-" until it was run
	failed             bool
}

// TestDaemons runs the chains that others wrote through the conformance suite, and
// scales each up and down by the steps. It ends with a table of what came of it.
func TestDaemons(t *testing.T) {
	cases := filepath.Join(t.TempDir(), "cases")
	t.Setenv(conformance.ResultsFileEnv, cases)
	var table outcomes
	t.Cleanup(func() { table.print(t) }) // after the parallel ones
	// One network at a time has the processors. One at a live network's pace needs
	// hardly any.
	var processors sync.Mutex
	for _, d := range daemons.All {
		t.Run(d.Name, func(t *testing.T) {
			t.Parallel()
			processors.Lock()
			defer processors.Unlock()
			row := table.add(d.Name)
			defer func() { row.failed = t.Failed() }()
			o := daemonNetwork(t, d, row)
			t.Run("conformance", func(t *testing.T) {
				defer func() { row.cases = countCases(cases, d.Name) }()
				conformDaemon(t, d, o)
			})
			t.Run("steps", func(t *testing.T) { scaleDaemon(t, d, o, row) })
			if d.Name == "pocketd" || d.Name == "demo-chain" {
				t.Run("offline", func(t *testing.T) { signOffline(t, d, o) })
			}
		})
		if d.LiveBlockTime == 0 {
			continue
		}
		t.Run(d.Name+" at its own pace", func(t *testing.T) {
			t.Parallel()
			row := table.add(fmt.Sprintf("%s, a block in %s", d.Name, d.LiveBlockTime))
			defer func() { row.failed = t.Failed() }()
			o := daemonNetwork(t, d, row)
			o.BlockTime = d.LiveBlockTime
			o.UnbondingTime = 5 * d.LiveBlockTime // a shorter one stops the chain: see checkUnbondingTime in internal/chain/cosmos
			scaleDaemon(t, d, o, row)
		})
	}
}

// daemonNetwork builds the daemon and says what network to make of it.
func daemonNetwork(t *testing.T, d daemons.Daemon, row *outcome) localnet.Options {
	t.Helper()
	program, err := d.Binary(t.Context())
	require.NoError(t, err)
	row.sdk, row.comet, err = daemons.Versions(program)
	require.NoError(t, err)
	o := localnet.Options{
		Daemon:       &localnet.Daemon{Path: program, Prefix: d.Prefix, Denom: d.Denom, Options: d.Options, KeyType: d.KeyType},
		MinGasPrices: "0.001" + d.Denom, // so that transactions have to pay
	}
	if known := profile.ChainWithBinary(d.Name); known != "" {
		p, err := profile.Find(known)
		require.NoError(t, err)
		o.Daemon.GenesisFee = p.GenesisFee
		for _, arg := range p.StartArgs {
			o.Daemon.Start = append(o.Daemon.Start, strings.ReplaceAll(arg, "{blockTime}", "300ms")) // localnet's own
		}
	}
	return o
}

func daemonOptions(d daemons.Daemon) map[string]string {
	options := map[string]string{"bech32Prefix": d.Prefix, "denom": d.Denom}
	maps.Copy(options, d.Options)
	return options
}

func conformDaemon(t *testing.T, d daemons.Daemon, o localnet.Options) {
	_, c := localnet.Conformance(t, o)
	c.Name, c.StakeAmount, c.StatusAfterUnstake = d.Name, daemonStake(d), chain.Unstaking
	c.New = func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error) {
		return cosmos.New(daemonOptions(d), chainID, endpoints)
	}
	conformance.Run(t, *c)
}

// countCases counts the cases that a chain passed, of those that were run.
func countCases(path, name string) string {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "none"
	}
	passed, all := 0, 0
	for line := range strings.Lines(string(raw)) {
		if fields := strings.Split(strings.TrimSpace(line), "\t"); fields[0] == name {
			all++
			if fields[len(fields)-1] == "passed" {
				passed++
			}
		}
	}
	return fmt.Sprintf("%d of %d", passed, all)
}

// scaleDaemon takes a network from 4 validators to 5 and back, as a person does who
// changes no time-out.
func scaleDaemon(t *testing.T, d daemons.Daemon, o localnet.Options, row *outcome) {
	w, n, g := onChain(t, o, func(spec map[string]any) {
		options := map[string]any{}
		for name, value := range daemonOptions(d) {
			options[name] = value
		}
		spec["chain"].(map[string]any)["options"] = options
		spec["stake"] = map[string]any{"amount": daemonStake(d)}
	})
	w.limit += 15 * o.BlockTime
	awaitAllAlive(n)

	began := time.Now()
	row.up = failedScale
	w.scaleUp(t, n)
	require.EqualValues(t, 1, g.sent.Load(), "one transaction")
	require.Contains(t, n.Power(t, n.Height(0)), n.Node(4).ConsensusAddress)
	require.EqualValues(t, 5, w.network(t).Status.Signing)
	row.up = time.Since(began).Round(time.Second).String()

	began = time.Now()
	row.down = failedScale
	p := w.start(t, "run", "down", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"})
	p.awaitPod(t, 4, false)
	require.NotContains(t, n.Power(t, n.Height(0)), n.Node(4).ConsensusAddress, "out of the set before its pod goes")
	n.StopNode(4, syscall.SIGTERM)
	p.succeeds(t)
	require.EqualValues(t, 2, g.sent.Load())
	require.EqualValues(t, 4, w.network(t).Status.Bonded)
	row.down = time.Since(began).Round(time.Second).String()
	w.requireFreeLock(t)
}

// outcomes are the rows of the table.
type outcomes struct {
	mu   sync.Mutex
	rows []*outcome
}

func (o *outcomes) add(daemon string) *outcome {
	o.mu.Lock()
	defer o.mu.Unlock()
	row := &outcome{daemon: daemon, sdk: "-", comet: "-", cases: "-", up: "-", down: "-"}
	o.rows = append(o.rows, row)
	fmt.Fprintf(os.Stderr, "%s %s\n", time.Now().Format(time.TimeOnly), daemon) // progress: the suite is long
	return row
}

func (o *outcomes) print(t *testing.T) {
	t.Helper()
	slices.SortFunc(o.rows, func(a, b *outcome) int { return strings.Compare(a.daemon, b.daemon) })
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(out, "\nDAEMON\tSDK\tCOMETBFT\tCASES\tSCALE-UP\tSCALE-DOWN\tRESULT")
	for _, r := range o.rows {
		result := "passed"
		if r.failed {
			result = "FAILED"
		}
		fmt.Fprintln(out, strings.Join([]string{r.daemon, r.sdk, r.comet, r.cases, r.up, r.down, result}, "\t"))
	}
	require.NoError(t, out.Flush())
	require.NotEmpty(t, o.rows, "no daemon was run: give names of test/daemons")
}
