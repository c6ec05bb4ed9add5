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
type Batcher struct {
	// AtOnce is the number of concurrent restarts that the user has requested, or operation.AutoRestartLimit.
	AtOnce operation.RestartLimit
	// MayLoseData reports whether a restart might lose a node's chain data, because it is unknown whether that data is
	// on a persistent volume. The function is nil if no node has that risk.
	MayLoseData func(c *census.Census, ordinal int) bool
	// TemplateVerified is true once a restarted validator has signed, which shows that the pod template works.
	TemplateVerified bool
}

// MaxBatchSize returns the size limit of the next batch. The first validator in the consensus set restarts alone, to
// test the pod template. All nodes restart one at a time while any of them might lose its data.
func (p Batcher) MaxBatchSize(observed *census.Census, remaining roster.Ordinals) operation.RestartLimit {
	if !p.TemplateVerified || p.AtOnce == 1 || p.risksData(observed, remaining) {
		return 1
	}
	return p.AtOnce
}

func (p Batcher) risksData(observed *census.Census, remaining roster.Ordinals) bool {
	return p.MayLoseData != nil && slices.ContainsFunc(remaining, func(ordinal int) bool { return p.MayLoseData(observed, ordinal) })
}

// NextBatch returns the next batch on a running chain. The string describes what to wait for if no node may restart yet.
func (p Batcher) NextBatch(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, roll RollingRestart, remaining roster.Ordinals,
) ([]census.Validator, string, error) {
	size := p.MaxBatchSize(observed, remaining)
	inConsensusSet := func(ordinal int) bool { return observed.Get(ordinal) != nil && observed.Get(ordinal).SetEntry != nil }
	if roll.DeploysTemplate && !p.TemplateVerified && slices.ContainsFunc(remaining, inConsensusSet) {
		// The first restart tests the new pod template, so choose a node that is suitable for the test. Suppose that
		// validator-4 has its own StatefulSet, and waits for its consensus key to move here from another
		// ValidatorNetwork. It gets the template first, and the next validator then fails with that template. The
		// rollback does not cover the StatefulSet of validator-4. Its key would move to a pod with a faulty template,
		// and that move cannot be undone. So skip such a validator until the template has passed the test.
		remaining = slices.DeleteFunc(slices.Clone(remaining), func(ordinal int) bool {
			return IsAwaitingKey(vnet, ordinal) && !inConsensusSet(ordinal) &&
				!observed.NodeStates.SharesStatefulSet(ordinal) && workload.IsReady(observed.NodeStates.ByOrdinal[ordinal].Pod)
		})
	}
	return roll.NextBatch(vnet, observed, remaining, size)
}

// RecordSuccess records that a batch has restarted successfully.
func (p *Batcher) RecordSuccess(batch []census.Validator) {
	p.TemplateVerified = p.TemplateVerified || slices.ContainsFunc(batch, ProvesTemplate)
}

// ProvesTemplate reports whether signatures after a node's restart show that its pod template works. They do not if the
// node shares a remote signer with other nodes, because another node may have caused the signatures.
func ProvesTemplate(validator census.Validator) bool {
	return validator.SetEntry != nil && !validator.SharesSigner
}

// warnings explains batches that are smaller than requested.
func (p Batcher) warnings(observed *census.Census, remaining roster.Ordinals) []remedy.Advice {
	if p.AtOnce == 1 || !p.risksData(observed, remaining) {
		return nil
	}
	return []remedy.Advice{remedy.Text("the nodes restart one at a time until a restart has shown that their chain data survives")}
}
