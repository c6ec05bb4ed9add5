//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// wentOn checks that the chain kept its quorum since a height, and that no key signed twice.
func (d *demo) wentOn(t *testing.T, from int64) {
	t.Helper()
	d.scene(t, "the chain went on", func(t *testing.T) string {
		d.requireQuorumKept(t, from)
		return d.auditedSince(t, from)
	})
}

// auditedSince audits the chain, and describes its blocks since a height.
func (d *demo) auditedSince(t *testing.T, from int64) string {
	t.Helper()
	blocks := d.chain().blocks(t, from, d.height(t))
	return fmt.Sprintf("longest pause %.1f s in %d blocks; no evidence of double signing", longestPause(blocks).Seconds(), len(blocks))
}

// requireQuorumKept checks that no pod deletion since a height halted the chain: after each, more
// than two thirds of the voting power had not been stopped, or had signed again. The pause between
// blocks cannot show that, since it also grows with the load on the machine.
func (d *demo) requireQuorumKept(t *testing.T, from int64) {
	t.Helper()
	// A stopped process may still sign the block in progress and the next.
	const lingers = 2
	blocks := d.chain().blocks(t, from, d.chain().heightNow(t))
	down := map[string]int64{} // by address: the height at which the pod was stopped
	for _, s := range d.logs.stopsSince(blocks[0].Time) {
		height, err := heightAt(blocks, s.at)
		require.NoError(t, err)
		set := d.chain().validators(t, height)
		for address, since := range down {
			if _, bonded := set[address]; !bonded {
				continue // it has no power, and the search would read every block since it left
			}
			for h := height; h > since+lingers; h-- {
				if slices.Contains(d.chain().signers(t, h), address) {
					delete(down, address)
					break
				}
			}
		}
		down[d.addressOfPod(t, s.pod)] = height
		var total, running int64
		for address, power := range set {
			total += power
			if _, stopped := down[address]; !stopped {
				running += power
			}
		}
		require.Greater(t, 3*running, 2*total, "deleting pod %s at height %d left power %d of %d; stopped: %v", s.pod, height, running, total, down)
	}
}

// addressOfPod returns the consensus address of a pod's validator, or nothing if the roster has
// no entry for it.
func (d *demo) addressOfPod(t *testing.T, pod string) string {
	t.Helper()
	for _, e := range d.resource(t).Status.Roster {
		if strings.HasPrefix(pod+"-", fmt.Sprintf("%s-%d-", statefulSet, e.Ordinal)) {
			return e.Address
		}
	}
	return ""
}
