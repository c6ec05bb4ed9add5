package board

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A census is a snapshot of every validator's pod, node, stake and signatures. A full census costs requests for each
// validator, and needs permissions that a viewer may lack. This file builds a partial census from the blocks and
// pods that the board has read, so that package verdict can evaluate both kinds in the same way.

// censusOfBlocks returns the partial census. Its staking states come from the ValidatorNetwork's status or from the
// last full census. It has no status of individual nodes.
func (f *Facts) censusOfBlocks() *census.Census {
	order, entries := roster.OrderOf(f.Network), f.Network.Status.Roster
	if len(entries) > 0 && !order.Named() {
		order = order.StartingAt(int(entries[0].Ordinal))
	}
	c := &census.Census{
		Units: &workload.Units{Order: order}, Height: f.Chain.Height, BlockTime: f.Chain.LastBlockAt, Taken: f.Chain.RespondedAt, Set: f.Chain.Set,
	}
	switch {
	case f.Chain.Stopped && f.Chain.Idle:
		c.Progress = census.AwaitingTx
	case f.Chain.Stopped:
		c.Progress = census.Stopped
	}
	for _, e := range entries {
		o := int(e.Ordinal)
		v := census.Validator{Ordinal: o, Identity: chain.Identity{Address: e.Address}, Record: chain.Record{Status: chain.Status(e.State)}}
		if examined := f.Examined.Get(o); examined.Address == e.Address && examined.Stake != "" {
			v.Record.Status = examined.Stake
		}
		for _, node := range order.NodesOf(roster.Ordinals{o}) {
			if !workload.Ready(v.Pod) {
				v.Pod = f.Pods[node]
			}
		}
		c.Validators = append(c.Validators, v)
	}
	c.SetHistory(f.Chain.Commits)
	c.Tally()
	return c
}

// explain returns the problem, if any, of a validator in the partial census. The pod that the board has read takes
// precedence, because it is newer than the last full census. Only the full census can explain a staking state, or
// the failure of a node whose pod is ready.
func (f *Facts) explain(v verdict.Validator) census.Finding {
	s := census.Subject{Network: f.Network, Order: roster.OrderOf(f.Network), Ordinal: v.Ordinal, Pod: f.Pods[v.Ordinal]}
	examined := f.Examined.Get(v.Ordinal)
	unchanged := examined.Standing == v.Standing
	byPod, podFails := f.podFinding(s, v)
	switch {
	case unchanged && (!podFails || examined.Finding.Reason == census.ReasonDiverged):
		return examined.Finding
	case v.Power == 0 && v.Stake == chain.Bonded:
		const message = "the validator has been jailed, unstaked or displaced since its stake was last read"
		return s.Finding(census.Verdict{State: census.Inactive, Reason: census.ReasonOutsideActiveSet, Message: message})
	case v.Power == 0:
		return s.StakeFinding(v.Stake)
	case podFails:
		if v.Signs() {
			byPod.State = census.Degraded
		}
		return byPod
	case v.Standing == verdict.Silent && f.Pods == nil:
		return s.Finding(census.Verdict{State: census.Down, Reason: census.ReasonSilent, Message: "the pod's status is unknown"})
	case v.Standing == verdict.Silent:
		return s.PodFinding(f.Now)
	}
	if e := network.Entry(f.Network, v.Ordinal); e != nil {
		if key, found := s.KeyFinding(*e); found {
			return key
		}
	}
	return s.Finding(census.Verdict{State: census.Healthy, Reason: census.ReasonSigning})
}

// podFinding returns the problem with the pod of a validator in the active set, if the board has read that pod.
func (f *Facts) podFinding(s census.Subject, v verdict.Validator) (_ census.Finding, fails bool) {
	if v.Power == 0 {
		return census.Finding{}, false
	}
	if f.Unknown.Has(v.Ordinal) {
		message := "the pod is unknown, because cluster " + f.clusterOf(v.Ordinal) + " cannot be read"
		return s.Finding(census.Verdict{State: census.Down, Reason: census.ReasonClusterUnknown, Message: message}), true
	}
	servedByAnotherNode := v.PodReady && !workload.Ready(s.Pod)
	found := s.PodFinding(f.Now)
	return found, f.Pods != nil && !servedByAnotherNode && found.Reason != census.ReasonSilent
}
