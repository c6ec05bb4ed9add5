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

// work identifies a repair by a digest of the inputs that could change its result, so that repeated attempts can
// be counted. It omits what changes with every run or block, such as pod UIDs and the height of a running chain.
func (f *finder) work(r *Repair) network.Work {
	if f.inputs == nil {
		f.inputs = f.digestFacts()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %t", f.inputs, r.Wanted, r.Resume))
	return network.Work{Operation: r.Operation, Validators: r.Wanted, Inputs: fmt.Sprintf("%x", sum[:8])}
}

func (f *finder) digestFacts() []byte {
	digest := sha256.New()
	// Hash the spec instead of using the generation, which differs between clusters and rises with each scaling
	// run.
	spec := f.n.Spec
	spec.Token = 0
	encoded, _ := json.Marshal(spec) // cannot fail: the spec was decoded from JSON
	fmt.Fprintln(digest, string(encoded), f.o.Upgrades.Height, f.o.Upgrades.Due, f.c == nil)
	if f.halted() {
		fmt.Fprintln(digest, "halted", f.c.Height)
	}
	if units := f.units(); units != nil {
		for _, o := range slices.Sorted(maps.Keys(units.Each)) {
			f.describeNode(digest, o, units.Each[o])
		}
	}
	return digest.Sum(nil)
}

func (f *finder) describeNode(w io.Writer, ordinal int, unit workload.Unit) {
	fmt.Fprintln(w, ordinal, unit.Asked, unit.Unknown == nil, unit.Pod != nil, workload.Ready(unit.Pod), unit.Revision, unit.Template)
	if e := network.Entry(f.n, ordinal); e != nil {
		fmt.Fprintln(w, e.KeyMismatch)
	}
	if t := network.Transition(f.n, ordinal); t != nil {
		fmt.Fprintln(w, t.Kind, t.ToRevision, t.Stalled == "")
	}
	if f.c == nil {
		return
	}
	if v := f.c.Get(ordinal); v != nil {
		fmt.Fprintln(w, v.Identity.Address, v.Identity.Operator, v.Record.Status, v.Member != nil, f.c.Alive(v.Identity.Address), v.KeySupplied)
	}
}
