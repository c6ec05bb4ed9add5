package drift

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// If a repair has run twice with the same inputs and is still needed, Rollcall asks a user for help, and retries less
// often. This file defines those inputs, and hashes them.

// identifyRepair identifies a repair by a digest of the inputs that could change its result, so that repeated attempts can
// be counted. It omits what changes with every run or block, such as pod UIDs and the height of a running chain.
func (f *finder) identifyRepair(repair *Repair) network.RepairID {
	if f.inputsDigest == nil {
		f.inputsDigest = f.digestInputs()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %t", f.inputsDigest, repair.DesiredCount, repair.IsResumption))
	return network.RepairID{Operation: repair.Operation, Validators: repair.DesiredCount, InputsDigest: fmt.Sprintf("%x", sum[:8])}
}

// digestInputs hashes the spec, and the state of the chain and of each node.
func (f *finder) digestInputs() []byte {
	digest := sha256.New()
	// Hash the spec instead of using metadata.generation, which differs between the copies of a network in several
	// clusters. Omit spec.token, the lock's fencing token, which every scaling run changes.
	spec := f.vnet.Spec
	spec.Token = 0
	encoded, _ := json.Marshal(spec) // cannot fail: the spec was decoded from JSON
	fmt.Fprintln(digest, string(encoded), f.options.Upgrades.Height, f.options.Upgrades.IsDue, f.observed == nil)
	if f.isHalted() {
		fmt.Fprintln(digest, "halted", f.observed.Height)
	}
	if states := f.nodeStates(); states != nil {
		for _, ordinal := range slices.Sorted(maps.Keys(states.ByOrdinal)) {
			f.describeNode(digest, ordinal, states.ByOrdinal[ordinal])
		}
	}
	return digest.Sum(nil)
}

// describeNode writes the state of one node into the digest.
func (f *finder) describeNode(w io.Writer, ordinal int, state workload.NodeState) {
	fmt.Fprintln(w, ordinal, state.ExpectsPod, state.ClusterErr == nil, state.Pod != nil, workload.IsReady(state.Pod),
		state.PodRevision, state.TemplateRevision)
	if entry := network.RosterEntryOf(f.vnet, ordinal); entry != nil {
		fmt.Fprintln(w, entry.KeyMismatch)
	}
	if pending := network.TransitionOf(f.vnet, ordinal); pending != nil {
		fmt.Fprintln(w, pending.Kind, pending.ToRevision, pending.Stalled == "")
	}
	if f.observed == nil {
		return
	}
	if validator := f.observed.Get(ordinal); validator != nil {
		fmt.Fprintln(w, validator.Identity.Address, validator.Identity.Operator, validator.StakingRecord.Status, validator.SetEntry != nil,
			f.observed.CountsAsLive(validator.Identity.Address), validator.HasSuppliedKey)
	}
}
