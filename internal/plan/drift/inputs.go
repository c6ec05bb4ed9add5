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

// Rollcall stops retrying a repair that has failed twice with the same inputs. This file defines those inputs, and
// hashes them.

// identifyWork identifies a repair by a digest of the inputs that could change its result, so that repeated attempts can
// be counted. It omits what changes with every run or block, such as pod UIDs and the height of a running chain.
func (f *finder) work(repair *Repair) network.Work {
	if f.inputs == nil {
		f.inputs = f.digestFacts()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %t", f.inputs, repair.Wanted, repair.Resume))
	return network.Work{Operation: repair.Operation, Validators: repair.Wanted, Inputs: fmt.Sprintf("%x", sum[:8])}
}

// digestFacts hashes the spec, and the state of the chain and of each node.
func (f *finder) digestFacts() []byte {
	digest := sha256.New()
	// Hash the spec instead of using metadata.generation, which differs between the copies of a network in several
	// clusters. Omit spec.token, which every scaling run changes.
	spec := f.n.Spec
	spec.Token = 0
	encoded, _ := json.Marshal(spec) // cannot fail: the spec was decoded from JSON
	fmt.Fprintln(digest, string(encoded), f.o.Upgrades.Height, f.o.Upgrades.Due, f.c == nil)
	if f.halted() {
		fmt.Fprintln(digest, "halted", f.c.Height)
	}
	if states := f.units(); states != nil {
		for _, ordinal := range slices.Sorted(maps.Keys(states.Each)) {
			f.describeNode(digest, ordinal, states.Each[ordinal])
		}
	}
	return digest.Sum(nil)
}

// describeNode writes the state of one node into the digest.
func (f *finder) describeNode(w io.Writer, ordinal int, state workload.Unit) {
	fmt.Fprintln(w, ordinal, state.Asked, state.Unknown == nil, state.Pod != nil, workload.Ready(state.Pod), state.Revision, state.Template)
	if entry := network.Entry(f.n, ordinal); entry != nil {
		fmt.Fprintln(w, entry.KeyMismatch)
	}
	if pending := network.Transition(f.n, ordinal); pending != nil {
		fmt.Fprintln(w, pending.Kind, pending.ToRevision, pending.Stalled == "")
	}
	if f.c == nil {
		return
	}
	if validator := f.c.Get(ordinal); validator != nil {
		fmt.Fprintln(w, validator.Identity.Address, validator.Identity.Operator, validator.Record.Status, validator.Member != nil,
			f.c.Alive(validator.Identity.Address), validator.KeySupplied)
	}
}
