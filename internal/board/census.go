package board

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A full census costs requests for each validator, and needs permissions that a viewer may lack. This file builds a
// partial census from the blocks and pods that the board has read. Package verdict, which evaluates the network's
// health, can then treat both kinds of census alike.

// partialCensus returns the partial census. Its staking states come from the ValidatorNetwork's status or from the
// last full census. It has no status of individual nodes.
func (f *Facts) partialCensus() *census.Census {
	layout, entries := roster.LayoutOf(f.Network), f.Network.Status.Roster
	if len(entries) > 0 && !layout.HasNamedValidators() {
		layout = layout.WithFirstOrdinal(int(entries[0].Ordinal))
	}
	c := &census.Census{
		NodeStates:   &workload.NodeStates{Layout: layout},
		Height:       f.Chain.Height,
		BlockTime:    f.Chain.LastBlockAt,
		TakenAt:      f.Now, // a slow query must not make the last block seem recent
		ConsensusSet: f.Chain.Set,
	}
	switch {
	case f.Chain.Stopped && f.Chain.Idle:
		c.Progress = census.ChainAwaitingTx
	case f.Chain.Stopped:
		c.Progress = census.ChainHalted
	}
	for _, entry := range entries {
		ordinal := int(entry.Ordinal)
		v := census.Validator{
			Ordinal:       ordinal,
			Identity:      chain.Identity{Address: entry.Address},
			StakingRecord: chain.StakingRecord{Status: chain.Status(entry.State)},
		}
		if fromFullCensus := f.FullVerdict.Get(ordinal); fromFullCensus.Address == entry.Address && fromFullCensus.Stake != "" {
			v.StakingRecord.Status = fromFullCensus.Stake
		}
		// A validator with a remote signer may have several nodes. Use the first ready pod.
		for _, node := range layout.NodesOf(roster.Ordinals{ordinal}) {
			if !workload.IsReady(v.Pod) {
				v.Pod = f.Pods[node]
			}
		}
		c.Validators = append(c.Validators, v)
	}
	c.SetHistory(f.Chain.Commits)
	c.ComputeTotals()
	return c
}

// findProblem returns the finding for a validator in the partial census. It reuses the finding of the last full census as long as the
// validator's signing state is unchanged, because only a full census can explain a staking state, or a node that fails although its pod
// is ready. A failing pod normally takes precedence over that finding, because the board has read the pod more recently. The exception
// is a finding that the node has diverged from the chain.
func (f *Facts) findProblem(v verdict.Validator) diag.Finding {
	subject := census.FindingSubject{Network: f.Network, Layout: roster.LayoutOf(f.Network), Ordinal: v.Ordinal, Pod: f.Pods[v.Ordinal]}
	fromFullCensus := f.FullVerdict.Get(v.Ordinal)
	stateUnchanged := fromFullCensus.SigningState == v.SigningState
	fromPod, podFails := f.podFinding(subject, v)
	switch {
	case stateUnchanged && (!podFails || fromFullCensus.Finding.Reason == census.ReasonDiverged):
		return fromFullCensus.Finding
	case v.Power == 0 && v.Stake == chain.Bonded:
		const message = "the validator has been jailed, unstaked or displaced since its stake was last read"
		return subject.Finding(census.Verdict{State: census.Inactive, Reason: census.ReasonOutsideActiveSet, Message: message})
	case v.Power == 0:
		return subject.StakeFinding(v.Stake)
	case podFails:
		if v.IsSigning() {
			fromPod.Severity = diag.Warning
		}
		return fromPod
	case v.SigningState == verdict.NotSigning && f.Pods == nil:
		return subject.Finding(census.Verdict{State: census.Down, Reason: census.ReasonNotSigning, Message: "the pod's status is unknown"})
	case v.SigningState == verdict.NotSigning:
		return subject.PodFinding(f.Now)
	}
	if entry := network.RosterEntryOf(f.Network, v.Ordinal); entry != nil {
		if key, found := subject.KeyFinding(*entry); found {
			return key
		}
	}
	return subject.Finding(census.Verdict{State: census.Healthy, Reason: census.ReasonSigning})
}

// podFinding returns the problem with the pod of a validator in the active set, if the board has read that pod.
// podFails is false if no problem is known.
func (f *Facts) podFinding(subject census.FindingSubject, v verdict.Validator) (_ diag.Finding, podFails bool) {
	if v.Power == 0 {
		return diag.Finding{}, false
	}
	if f.NodesInUnreadableClusters.Has(v.Ordinal) {
		message := "the pod is unknown, because cluster " + f.clusterOf(v.Ordinal) + " cannot be read"
		return subject.Finding(census.Verdict{State: census.Down, Reason: census.ReasonClusterUnknown, Message: message}), true
	}
	servedByAnotherNode := v.PodReady && !workload.IsReady(subject.Pod)
	found := subject.PodFinding(f.Now)
	return found, f.Pods != nil && !servedByAnotherNode && found.Reason != census.ReasonNotSigning
}
