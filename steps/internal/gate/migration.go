package gate

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// CompleteMigrations completes the restarts without rollback whose new pods have signed the last blocks of a
// halted chain. An upgrade or a recovery would otherwise give their migrated data the previous binary.
func (g *Gate) CompleteMigrations(ctx context.Context) error {
	open := slices.DeleteFunc(network.InTransition(g.s.Network), func(o int) bool {
		t := g.Pending(o)
		return t.Kind != v1alpha1.TransitionRestart || !t.NoRollback || t.FromRevision == t.ToRevision
	})
	if len(open) == 0 || control.Disabled("migration-before-a-halt") {
		return nil
	}
	c, _ := g.Census(ctx) // without a census they stay unproven, and the chain needs its remedy regardless
	if c == nil {
		return nil
	}
	blocks := NewProof(g.s, g.Patience).Blocks
	signed := slices.DeleteFunc(open, func(o int) bool {
		v := c.Get(o)
		if v == nil || v.SharesSigner || c.Units.Each[o].Revision != g.Pending(o).ToRevision {
			return true
		}
		started := workload.Started(v.Pod)
		return started.IsZero() || !c.Proven(v.Identity.Address, started, blocks)
	})
	if len(signed) == 0 {
		return nil
	}
	return g.Complete(ctx, signed, true)
}
