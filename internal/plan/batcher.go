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

// Batcher divides a roll (a rolling restart) into batches. Planning and execution both use it, so the printed plan
// shows the actual batches.
type Pace struct {
	// AtOnce is the number of concurrent restarts that the user has requested, or operation.Auto.
	AtOnce operation.AtOnce
	// MayLoseData reports whether a restart might lose a node's chain data, because it is unknown whether that data is
	// on a persistent volume. It is nil if there is no such risk.
	DataUnknown func(c *census.Census, ordinal int) bool
	// TemplateVerified is true once a restarted validator has signed, which shows that the pod template works.
	Tried bool
}

// MaxBatchSize returns the size limit of the next batch. The first validator in the consensus set restarts alone, to
// test the pod template. All nodes restart one at a time while any of them might lose its data.
func (p Pace) Size(observed *census.Census, remaining roster.Ordinals) operation.AtOnce {
	if !p.Tried || p.AtOnce == 1 || p.risksData(observed, remaining) {
		return 1
	}
	return p.AtOnce
}

func (p Pace) risksData(observed *census.Census, remaining roster.Ordinals) bool {
	return p.DataUnknown != nil && slices.ContainsFunc(remaining, func(ordinal int) bool { return p.DataUnknown(observed, ordinal) })
}

// NextBatch returns the next batch on a running chain. The string describes what to wait for if no node may restart yet.
func (p Pace) Next(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, roll Rolling, remaining roster.Ordinals,
) ([]census.Validator, string, error) {
	size := p.Size(observed, remaining)
	inConsensusSet := func(ordinal int) bool { return observed.Get(ordinal) != nil && observed.Get(ordinal).Member != nil }
	if roll.Fresh && !p.Tried && slices.ContainsFunc(remaining, inConsensusSet) {
		// A validator whose key is being handed over to this network must not be the first to test the template, so it
		// waits until another validator has done so. A rollback would not reach its separate StatefulSet, and its
		// handover cannot be undone.
		remaining = slices.DeleteFunc(slices.Clone(remaining), func(ordinal int) bool {
			return Arriving(vnet, ordinal) && !inConsensusSet(ordinal) &&
				!observed.Units.Shared(ordinal) && workload.Ready(observed.Units.Each[ordinal].Pod)
		})
	}
	return roll.Next(vnet, observed, remaining, size)
}

// RecordSuccess records that a batch has restarted successfully.
func (p *Pace) Pass(batch []census.Validator) {
	p.Tried = p.Tried || slices.ContainsFunc(batch, ProvesTemplate)
}

// ProvesTemplate reports whether signatures after a node's restart show that its pod template works. They do not if the
// node shares a remote signer with other nodes, because another node may have caused the signatures.
func ProvesTemplate(validator census.Validator) bool {
	return validator.Member != nil && !validator.SharesSigner
}

// warnings explains batches that are smaller than requested.
func (p Pace) warnings(observed *census.Census, remaining roster.Ordinals) []remedy.Advice {
	if p.AtOnce == 1 || !p.risksData(observed, remaining) {
		return nil
	}
	return []remedy.Advice{remedy.Text("the nodes restart one at a time until a restart has shown that their chain data survives")}
}
