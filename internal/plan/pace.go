package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Pace divides a roll (a rolling restart) into batches. Planning and execution both use it, so the printed plan
// shows the actual batches.
type Pace struct {
	AtOnce operation.AtOnce
	// DataUnknown reports whether a restart might lose a node's data; nil if none might.
	DataUnknown func(c *census.Census, ordinal int) bool
	// Tried is true once a restarted member has signed.
	Tried bool
}

// Size returns the size limit of the next batch. The first member of the consensus set restarts alone. All nodes
// restart one at a time while any of them might lose its data.
func (p Pace) Size(c *census.Census, left roster.Ordinals) operation.AtOnce {
	if !p.Tried || p.AtOnce == 1 || p.risksData(c, left) {
		return 1
	}
	return p.AtOnce
}

func (p Pace) risksData(c *census.Census, left roster.Ordinals) bool {
	return p.DataUnknown != nil && slices.ContainsFunc(left, func(o int) bool { return p.DataUnknown(c, o) })
}

// Next returns the next batch on a running chain, as Rolling.Next does.
func (p Pace) Next(n *v1alpha1.ValidatorNetwork, c *census.Census, r Rolling, left roster.Ordinals) ([]census.Validator, string, error) {
	size := p.Size(c, left)
	member := func(o int) bool { return c.Get(o) != nil && c.Get(o).Member != nil }
	if r.Fresh && !p.Tried && slices.ContainsFunc(left, member) {
		// A validator that is being handed over to this network waits until another validator has tested the
		// template. A rollback would not reach its own StatefulSet, and its handover cannot be undone.
		left = slices.DeleteFunc(slices.Clone(left), func(o int) bool {
			return Arriving(n, o) && !member(o) &&
				!c.Units.Shared(o) && workload.Ready(c.Units.Each[o].Pod)
		})
	}
	return r.Next(n, c, left, size)
}

// Pass records that a batch has restarted successfully.
func (p *Pace) Pass(batch []census.Validator) {
	p.Tried = p.Tried || slices.ContainsFunc(batch, ProvesTemplate)
}

// ProvesTemplate reports whether signatures after a node's restart show that its pod template works. They do not
// if the node shares a remote signer, because another node may have sent them.
func ProvesTemplate(v census.Validator) bool { return v.Member != nil && !v.SharesSigner }

// warnings explains batches that are smaller than requested.
func (p Pace) warnings(c *census.Census, left roster.Ordinals) []remedy.Advice {
	if p.AtOnce == 1 || !p.risksData(c, left) {
		return nil
	}
	return []remedy.Advice{remedy.Text("the nodes restart one at a time until a restart has shown that their chain data survives")}
}
