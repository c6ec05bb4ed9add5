//go:build chain && long

package localnet_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// link delays connections in each direction.
type link struct{ delay time.Duration }

// listen returns an address whose connections reach a node's P2P port through the link.
func (k *link) listen(t *testing.T, ip string) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", ip+":0")
	require.NoError(t, err)
	context.AfterFunc(t.Context(), func() { _ = l.Close() })
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			far, err := new(net.Dialer).DialContext(t.Context(), "tcp", ip+":26656")
			if err != nil {
				_ = near.Close() // the node dials again
				continue
			}
			go k.copy(near, far)
			go k.copy(far, near)
		}
	}()
	return l.Addr().String()
}

func (k *link) copy(to, from net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 1024)
	go func() {
		defer close(packets)
		for {
			data := make([]byte, 16<<10)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			packets <- packet{data[:n], time.Now().Add(k.delay)}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // the other direction notices a closed connection
	}
	_ = to.Close()
}

func TestProductionValidatorBehindADelayedLink(t *testing.T) {
	const far, readings = 3, 100
	n := localnet.Start(t, localnet.Options{SignedBlocksWindow: 10000})
	var near []string
	for i := range far + 1 {
		setOption(t, n, i, "config.toml", "consensus.timeout_commit", `"0s"`)
		setOption(t, n, i, "config.toml", "p2p.pex", "false")
		if i < far {
			setOption(t, n, i, "config.toml", "p2p.persistent_peers", strconv.Quote(strings.Join(near, ",")))
			near = append(near, n.Node(i).NodeID+"@"+n.Node(i).IP+":26656")
		}
	}
	slow := link{delay: 40 * time.Millisecond}
	common := filepath.Join(n.Node(far).Home, "..", "persistent_peers") // every node also dials these
	require.NoError(t, os.WriteFile(common, []byte(n.Node(far).NodeID+"@"+slow.listen(t, n.Node(far).IP)), 0o600))
	restart(n, 0, 1, 2, far)
	n.WaitSynced(far)

	client, e, address := comet.New(), chain.Endpoint(n.RPC(0)), n.Node(far).ConsensusAddress
	censusAt := func(height int64) *census.Census {
		n.WaitHeight(0, height+1)
		commits, err := client.Commits(t.Context(), e, height-census.HistoryWindow+1, height)
		require.NoError(t, err)
		set, err := client.Set(t.Context(), e, height)
		require.NoError(t, err)
		c := &census.Census{ConsensusSet: set}
		c.SetHistory(commits)
		return c
	}
	// The share of late votes depends on the host, and every share must pass. The census's
	// TestRecordedVotesAroundTheLowestShare judges the shares at which the verdict changes.
	first, signed, alive := n.Height(0)+census.HistoryWindow, 0, 0
	for height := first; height < first+readings; height++ {
		c := censusAt(height)
		for i := range far {
			require.True(t, c.CountsAsLive(n.Node(i).ConsensusAddress), "node %d at height %d", i, height)
		}
		if c.SignedLastCommit(address) {
			signed++
		}
		if c.CountsAsLive(address) {
			alive++
		}
	}
	t.Logf("the validator is in %d of %d commits, and counts as signing at %d of those heights", signed, readings, alive)
	require.Less(t, signed, readings, "the delay makes no vote late")
	if signed >= readings/4 {
		require.GreaterOrEqual(t, alive, readings*95/100)
	}

	// Without a near node, the quorum needs the delayed votes.
	const stopped = 1
	n.StopNode(stopped, syscall.SIGKILL)
	c := censusAt(n.Height(0) + 2 + census.MaxMissedCommits)
	require.False(t, c.CountsAsLive(n.Node(stopped).ConsensusAddress))
	require.True(t, c.CountsAsLive(address))
}
