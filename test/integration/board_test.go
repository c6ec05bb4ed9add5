//go:build integration && browser

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/localnet"
	"github.com/rollcall-dev/rollcall/test/viewer"
)

// declareUnready says what the kubelet says of a validator that was killed.
func (w *world) declareUnready(t *testing.T, ordinal int) {
	t.Helper()
	patch := `{"status":{"conditions":[{"type":"Ready","status":"False"}],"containerStatuses":[{"name":"node","image":"i","imageID":"i","ready":false,"restartCount":3,` +
		`"state":{"waiting":{"reason":"CrashLoopBackOff","message":"back-off 10s restarting failed container"}}}]}}`
	_, err := w.Admin().CoreV1().Pods(w.NS).Patch(t.Context(), fmt.Sprintf("validator-%d", ordinal), types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{}, "status")
	require.NoError(t, err)
}

// visit is a person at the board.
type visit struct {
	*viewer.Viewer
	t       *testing.T
	address string
}

const headline = `document.getElementById("headline").textContent`

func (v *visit) awaits(seconds float64, text string) {
	v.t.Helper()
	v.Until(seconds, fmt.Sprintf("%s === %q", headline, text))
}

// photograph makes pictures of what there is now, on a telephone and on a wall.
func (v *visit) photograph(name string) {
	v.t.Helper()
	for _, width := range []int{360, 1600} {
		for _, dark := range []bool{false, true} {
			v.Open(v.address, width, dark)
			v.Until(20, `!document.getElementById("main").hidden && `+headline+` !== "Loading"`)
			var wide int
			v.Read("document.documentElement.scrollWidth", &wide)
			require.LessOrEqual(v.t, wide, width, "%s scrolls sideways", name)
			v.Picture(filepath.Join(root, "out", "board", fmt.Sprintf("chain: %s %d %s.png", name, width, map[bool]string{true: "dark", false: "light"}[dark])))
		}
	}
}

// TestBoard looks at the page of a real chain while it is changed, and while validators are
// killed.
func TestBoard(t *testing.T) {
	w, n, g := onChain(t, localnet.Options{BlockTime: time.Second}, nil)
	program, account := plugin(t), w.front(t, "rollcall", g.URL)
	address, end := w.serveBoard(t, program, account, "0")
	v := &visit{viewer.Start(t), t, address}

	v.Open(address, 1600, false)
	v.awaits(20, "No validators recorded yet")
	w.must(t, "run", "first", map[string]string{"VALIDATORS": "4"})
	v.awaits(20, "All 4 validators are signing")
	v.photograph("all sign")
	if os.Getenv("RECORD") != "" {
		v.Open(address, 1200, false)
		v.awaits(20, "All 4 validators are signing")
		v.Picture(filepath.Join(root, "docs", "board.png"))
	}

	// A reason and a name that want to be more than text.
	who, why := strings.Repeat("x", 200), "<img src=x onerror=document.title='bad'>"
	p := w.start(t, "run", "up", map[string]string{"VALIDATORS": "5", "USER": who, "REASON": why})
	p.awaitPod(t, 4, true)
	v.Until(20, `[...document.querySelectorAll("#rows tr")].some(r => r.textContent.includes("validator-4") && r.textContent.includes("joining"))`)
	v.awaits(20, "All 4 validators are signing, 1 is joining")
	v.Until(20, fmt.Sprintf(`document.getElementById("work").textContent.includes(%q) && document.getElementById("work").textContent.includes(%q)`, who, why))
	var images int
	v.Read("document.images.length", &images)
	require.Zero(t, images, "a reason is text")
	v.photograph("1 is joining")
	n.StartNode(4)
	w.declareReady(t, 4)
	require.Zero(t, p.wait(t).code)
	v.awaits(20, "All 5 validators are signing")

	// One is killed: its row says so.
	before := n.Height(0)
	n.StopNode(3, syscall.SIGKILL)
	w.declareUnready(t, 3)
	v.Until(20, fmt.Sprintf(`[...document.querySelectorAll("#rows tr")].some(r => r.textContent.includes("validator-3") &&
		Math.max(...((r.querySelector(".heard").textContent.split("missed")[1] ?? "").match(/\d+/g) ?? [0])) > %d)`, before))
	seen, missed := n.Height(0), before+1
	for n.Signed(t, n.Node(3).ConsensusAddress, missed) {
		missed++
	}
	bench.Report(t, bench.AtMost("the board shows a missed block", bench.Time, float64(seen-missed), 3, "blocks later", ""))
	v.awaits(20, "4 of 5 validators are signing, and no other may fail")
	v.Until(20, `document.getElementById("advice").textContent.includes("CrashLoopBackOff")`)
	v.photograph("one is killed")

	n.StopNode(2, syscall.SIGKILL)
	w.declareUnready(t, 2)
	v.awaits(60, "The chain is halted")
	v.Until(20, `document.getElementById("advice").textContent.includes("Recover validator-2 or validator-3: one is enough")`)
	v.photograph("the chain stands still")

	n.StartNode(2)
	w.declareReady(t, 2)
	v.awaits(60, "4 of 5 validators are signing, and no other may fail")
	require.Empty(t, v.Console(), "nothing on the console")

	// The board ends, and comes back at the same address: the tab goes on.
	end()
	v.awaits(20, "The board is disconnected")
	v.Picture(filepath.Join(root, "out", "board", "chain: the board has stopped 1600 dark.png"))
	_, end = w.serveBoard(t, program, account, address[strings.LastIndex(address, ":")+1:])
	v.awaits(20, "4 of 5 validators are signing, and no other may fail")
	end()
}
