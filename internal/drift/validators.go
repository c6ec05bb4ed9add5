package drift

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/workload"
)

// validator compares one validator of the deployment.
func (f *finder) validator(v *census.Validator) {
	name := f.order.Name(v.Ordinal)
	if v.Elsewhere() {
		return // another network looks after it
	}
	if !f.wanted.Has(v.Ordinal) {
		f.leaver(v, name)
		return
	}
	if f.pod(v, name) {
		return
	}
	switch v.Record.Status {
	case chain.Tombstoned:
		const stop = "is tombstoned: its key double-signed and can never be used again"
		f.add(Tombstoned, name, stop, "left alone: give it new keys and an empty volume")
		f.stops = append(f.stops, name+" "+stop)
	case chain.Jailed:
		f.jailed(v, name)
	case chain.Waiting:
		f.add(Waiting, name, "is staked, but the chain's maximum of validators is reached", "left alone: raise the chain's maximum or the stake")
		f.stops = append(f.stops, name+" is outside of the active set")
	case chain.Unstaked, chain.Unstaking:
		f.unstaked(v, name)
	default:
		if v.Member != nil && workload.Ready(v.Pod) && !f.c.Alive(v.Identity.Address) && !f.c.Joined(v.Identity.Address) {
			f.add(Silent, name, "is ready and in consensus, but doesn't sign", "left alone: look at its node's log")
		}
	}
}

func (f *finder) jailed(v *census.Validator, name string) {
	found := "is jailed"
	if e := v.Record.JailedUntil; !e.IsZero() {
		found += " until " + e.UTC().Format("15:04:05")
	}
	switch {
	case !f.n.Spec.Safety.Unjail:
		f.add(Jailed, name, found, "left alone: find out why, then unjail it or set spec.safety.unjail")
		f.stops = append(f.stops, name+" is jailed")
	case v.Record.JailedUntil.After(f.c.BlockTime):
		f.add(Jailed, name, found, "unjailed as soon as the chain allows it")
		f.stops = append(f.stops, name+" can't be unjailed yet")
	default:
		f.up[v.Ordinal] = true
		f.add(Jailed, name, found, f.answer("unjailed"))
	}
}

// pod compares a validator's pod, and reports whether that explains all the rest.
func (f *finder) pod(v *census.Validator, name string) bool {
	if !f.c.Units.Each[v.Ordinal].Asked && f.c.Units.Set != nil {
		return true // the target says so already
	}
	switch trouble := workload.Trouble(v.Pod); {
	case v.Pod == nil && f.c.Units.Each[v.Ordinal].Lacks != "":
		f.add(PodMissing, name, "has no pod: "+f.c.Units.Each[v.Ordinal].Lacks, "left alone: its workload belongs to somebody else")
	case v.Pod == nil:
		f.add(PodMissing, name, "has no pod", "left to Kubernetes, which starts it again")
	case trouble != "":
		f.add(PodStuck, name, trouble, "left alone: mend it (kubectl describe pod "+name+")")
		f.stops = append(f.stops, name+" doesn't start")
	default:
		return false
	}
	return v.Member != nil
}
