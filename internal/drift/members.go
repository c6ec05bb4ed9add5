package drift

import (
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/network"
)

// unstaked reports a desired validator that has no stake.
func (f *finder) unstaked(v *census.Validator, name string) {
	if v.Member != nil || v.Pod == nil { // leaves the set within two blocks, or isn't started yet
		return
	}
	found := "runs without a stake"
	if e := network.Entry(f.n, v.Ordinal); e != nil && e.JoinedHeight > 0 && e.LeftHeight == 0 {
		found = "runs, but somebody else withdrew its stake"
	}
	f.up[v.Ordinal] = true
	f.add(Unstaked, name, found, f.answer("staked"))
}

func (f *finder) leaver(v *census.Validator, name string) {
	switch v.Record.Status {
	case chain.Bonded, chain.Waiting, chain.Jailed:
	default:
		return
	}
	found := fmt.Sprintf("is %s on the chain, though only %d validators are wanted", strings.ToLower(string(v.Record.Status)), f.Target)
	if f.order.IsRetired(v.Ordinal) {
		found = fmt.Sprintf("is %s on the chain, though it is retired", strings.ToLower(string(v.Record.Status)))
	}
	if v.Pod == nil {
		found += " and its pod is gone"
	}
	f.down[v.Ordinal] = true
	f.add(Staked, name, found, f.answer("unstaked with its own key"))
}
