package gate

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// replacing records transitions for the current pods of nodes.
func replacing(f *steptest.Fake, nodes ...int) roster.Ordinals {
	for _, o := range nodes {
		f.RecordRestart(o).Pod = string(f.Validators[o].Pod.UID)
	}
	return nodes
}

func TestTheQuorumIsCheckedForABatchAsAWhole(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		crashed, kept roster.Ordinals
	}{
		"two that sign stop one at a time":         {kept: roster.Ordinals{1}},
		"a crashed node does not wait for another": {crashed: roster.Ordinals{1}, kept: roster.Ordinals{0}},
		"two crashed nodes stop together":          {crashed: roster.Ordinals{0, 1}},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			for _, o := range c.crashed {
				f.Validators[o].Crash()
				f.Validators[o].Signs = steptest.NeverSigns
			}
			nodes, began := replacing(f, 0, 1), time.Now()
			err := gateOn(t, f).Stop(t.Context(), StopRequest{Purpose: precondition.Rollback, Nodes: nodes})
			require.Equal(t, c.kept, RefusalsIn(err).Nodes(), err)
			require.Len(t, f.DeletedPods, 2-len(c.kept))
			require.Less(t, time.Since(began), time.Second)
		})
	}
}

func TestNoPodStartsWithAForeignKey(t *testing.T) {
	t.Parallel()
	keys := map[string]func(*steptest.Fake){
		"another validator's key": func(f *steptest.Fake) { f.Validators[4].SecretKeyNumber = 1 },
		"a remote signer's key": func(f *steptest.Fake) {
			e := network.RosterEntryOf(f.Network, 4)
			e.RemoteSigner, e.Transition.RemoteSigner = true, true
		},
		"a key that another network still has": func(f *steptest.Fake) {
			f.Validators[4].SecretKeyNumber, network.RosterEntryOf(f.Network, 4).State = steptest.SpareKey, v1alpha1.BondState(chain.Moved)
		},
	}
	for name, put := range keys {
		for _, purpose := range precondition.Purposes {
			steptest.Run(t, string(purpose)+" with "+name, func(t *testing.T, f *steptest.Fake) {
				nodes := replacing(f, 3, 4)
				f.Validators[3].Crash()
				f.Validators[4].Crash()
				put(f)
				g := gateOn(t, f)
				err := g.Stop(t.Context(), StopRequest{Purpose: purpose, Nodes: nodes})
				require.Equal(t, fault.Refused, fault.CodeOf(err))
				require.ErrorContains(t, err, "the Secret of validator-4")
				require.Equal(t, []string{"3 " + steptest.Revision}, f.DeletedPods, "the other node of the batch")

				f.Change(func() { f.Validators[4].Pod, f.Validators[4].ExpectsPod = nil, false })
				require.ErrorContains(t, StartNode(t.Context(), g.session, purpose, 4), "the Secret of validator-4")
			})
		}
	}
}

func TestOnlyTheGateStopsAndStartsNodes(t *testing.T) {
	t.Parallel()
	change := regexp.MustCompile(`Workload\.(Recreate|ScaleTo|SetRunning)\(|workload\.Fence\(`)
	root, callers := os.DirFS("../../.."), map[string]bool{}
	for _, top := range []string{"cmd", "internal", "steps"} {
		require.NoError(t, fs.WalkDir(root, top, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(root, name)
			if change.Match(source) {
				callers[path.Dir(name)] = true
			}
			return err
		}))
	}
	require.Equal(t, map[string]bool{"steps/internal/gate": true}, callers)
}

func TestOnlyAServingPodNeedsAQuorumWithoutIt(t *testing.T) {
	t.Parallel()
	for name, ready := range map[string]bool{"ready": true, "not ready": false} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[3].Signs = steptest.NeverSigns
			f.RecordRestart(0).Pod = string(f.Validators[0].Pod.UID)
			if !ready {
				f.Validators[0].MakeUnready()
			}
			err := gateOn(t, f).Stop(t.Context(), StopRequest{Purpose: precondition.KeyChange, Nodes: roster.Ordinals{0}})
			require.Equal(t, ready, fault.HasCode(err, fault.Refused), "%v", err)
			require.Equal(t, ready, len(f.DeletedPods) == 0)
		})
	}
}

func TestTheGateMeasuresTheGapBetweenBlocks(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "one second", func(t *testing.T, f *steptest.Fake) { require.Equal(t, time.Second, gateOn(t, f).LongestBlockGap) })
}

func TestNoPodIsDeletedWithoutARecord(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "no transition", func(t *testing.T, f *steptest.Fake) {
		g := gateOn(t, f)
		orders := []PodDeletion{{Pod: f.Validators[0].Pod, Revision: steptest.Revision}}
		require.ErrorContains(t, g.Stop(t.Context(), StopRequest{Purpose: precondition.Reconnect, Deletions: orders}), "no transition")
		require.Empty(t, f.DeletedPods)
	})
}

func TestChecksStayValidForALimitedTime(t *testing.T) {
	t.Parallel()
	require.Equal(t, MaxCheckAge, extensionAfter(0, workload.ErrChecksExpired))
	require.Equal(t, MaxCheckAge, extensionAfter(MaxCheckAge, workload.ErrChecksExpired), "after a second expiry")
	require.Zero(t, extensionAfter(MaxCheckAge, nil), "after a deletion")
	require.Zero(t, extensionAfter(0, errors.Join(errChainResuming, workload.ErrChecksExpired)), "the chain has resumed")
}
