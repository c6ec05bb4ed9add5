// Package forget removes Rollcall's records of a chain that was reset or relaunched.
//
// It starts and stops no pod, and changes no key, volume or signing state. The ValidatorNetwork's status is cleared last, because it
// identifies the previous chain. If the command is interrupted earlier, a repeated command can still use the status to prove the reset.
package forget

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/storedgenesis"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Operation is the command's name in the lock and in the history.
const Operation = "forget-chain"

// Plan lists the changes that forget-chain makes.
type Plan struct {
	census.Reset // the new chain's ID, and the evidence that the previous chain is gone
	// Changes has a line for each change.
	Changes []string
	// Warnings concern the new chain. They do not block the command.
	Warnings []string
	// Next is what the user should do afterwards.
	Next remedy.Advice
	// Voting is the desired validator count for the new chain, or 0 if it is unknown. It is the number of validators with voting power, or
	// the replicas of the shared StatefulSet if that number is higher.
	Voting int

	workloadEdits  []workload.Update
	resyncRequests []resyncRequest
}

// Prepare reads the network and plans the changes. It fails unless it can prove that the chain in the ValidatorNetwork's status no longer
// exists.
func Prepare(ctx context.Context, s *step.Session) (*Plan, error) {
	if err := s.ReadNetwork(ctx); err != nil {
		return nil, err
	}
	workloads, err := workload.New(s.Clients, s.Network).List(ctx) // fails unless all of the network's clusters respond
	if err != nil {
		return nil, err
	}
	sets, err := readWorkloads(ctx, s, workloads.Layout)
	if err != nil {
		return nil, err
	}
	p := &Plan{Next: remedy.Verify().Advice()}
	if p.Reset, err = proveReset(ctx, s, workloads, sets); err != nil {
		return nil, err
	}
	validatorCount, err := countValidators(ctx, s, workloads, p.ChainID)
	if err != nil {
		return nil, err
	}
	p.Voting = int(validatorCount)
	afterReset := s.Network.DeepCopy()
	network.ResetForNewChain(afterReset, validatorCount)
	p.describeChanges(s.Network, afterReset)
	p.planWorkloads(s.Network, workloads, sets)
	p.setNextStep(workloads, afterReset.Spec.Wanted)
	if edits := storedgenesis.Read(ctx, s.Clients, s.Network.Name).ChangedInputs; len(edits) > 0 {
		p.Warnings = append(p.Warnings, genesis.DescribeEdits(edits)+"; "+genesis.EditAdvice)
	}
	if p.ChainID != s.Network.Spec.Chain.ChainID {
		p.addChange("recreate the ValidatorNetwork with chain ID %s; also change the ID in your manifest", p.ChainID)
		return p, checkRecreate(ctx, s, p.ChainID)
	}
	return p, nil
}

// countValidators returns the desired validator count for the new chain, or 0 if it is unknown.
func countValidators(ctx context.Context, s *step.Session, workloads *workload.NodeStates, chainID string) (int32, error) {
	var replicas int
	if workloads.SharedStatefulSet != nil { // the user may have started more pods than the genesis has validators
		replicas = workload.Replicas(workloads.SharedStatefulSet)
	}
	if allNodesStopped(workloads) {
		return int32(replicas), nil
	}
	relaunched := s.Network.DeepCopy()
	relaunched.Spec.Chain.ChainID = chainID
	collector, err := live.Taker(ctx, s, relaunched)
	if err != nil {
		return 0, err
	}
	voting, err := collector.CountValidatorsInSet(ctx, workloads)
	return int32(max(voting, replicas)), err
}

func (p *Plan) addChange(format string, args ...any) {
	p.Changes = append(p.Changes, fmt.Sprintf(format, args...))
}

// describeChanges adds a line to p.Changes for each change of the ValidatorNetwork.
func (p *Plan) describeChanges(before, after *v1alpha1.ValidatorNetwork) {
	p.addChange("forget the recorded height, members, upgrades, revisions, transactions and operations")
	if pending := network.DescribeTransitions(before); pending != "" {
		p.addChange("abandon the %s", pending)
	}
	for _, upgrade := range before.Spec.Upgrades {
		switch {
		case slices.Contains(after.Spec.Upgrades, upgrade):
		case upgrade.HaltHeight > 0:
			p.addChange("remove %s from spec.upgrades; also remove it from your manifest, if that has it", upgrade.Name)
		default:
			p.addChange("remove %s from spec.upgrades", upgrade.Name)
		}
	}
	if len(before.Spec.Retired) > 0 {
		p.addChange("remove %s from spec.retired", fault.JoinNames(before.Spec.Retired))
	}
	if previousCount := network.TargetCount(before, network.CountInputs{}); previousCount != after.Spec.Wanted {
		p.addChange("change the desired count from %d to %d", previousCount, after.Spec.Wanted)
	}
}

// setNextStep sets p.Next if the user must start or restart the chain nodes.
func (p *Plan) setNextStep(workloads *workload.NodeStates, count int32) {
	if allNodesStopped(workloads) {
		p.Next = remedy.New("start the nodes, then run %s", remedy.Verify())
		if workloads.SharedStatefulSet != nil {
			p.Next = remedy.Kubectl("scale statefulset/%s --replicas=%d", workloads.SharedStatefulSet.Name, count).
				InCluster(workloads.Layout.Cluster(0)).Advice()
		}
	}
	for _, pod := range workloads.Pods() {
		if height := workload.HaltHeight(workload.NodeContainer(pod)); height > 0 {
			p.Next = remedy.New("the running pods still halt at height %d; restart them before that: %s", height, remedy.RollOutdated())
		}
	}
}

// Apply takes the lock, proves the reset again, and forgets the chain.
func (p *Plan) Apply(ctx context.Context, s *step.Session, lockWait time.Duration) error {
	s.Common.Operation = Operation
	return s.WithLock(ctx, lockWait, func(ctx context.Context) error { return p.applyLocked(ctx, s) })
}

func (p *Plan) applyLocked(ctx context.Context, s *step.Session) error {
	current, err := Prepare(ctx, s)
	if err != nil {
		return err
	}
	if !slices.Equal(current.Changes, p.Changes) {
		return fault.New(fault.Transient, "the network has changed since the changes were shown; nothing was forgotten").
			WithAdvice("%s", remedy.RunCommandAgain)
	}
	if err := current.cleanWorkloads(ctx, s); err != nil {
		return err
	}
	return current.resetStatus(ctx, s)
}

// resetStatus removes the previous chain from the ValidatorNetwork, and records the command in its history. If the chain ID has changed, it
// then recreates the object.
func (p *Plan) resetStatus(ctx context.Context, s *step.Session) error {
	if err := s.LockHold.Check(ctx); err != nil {
		return err
	}
	message := "forgot the previous chain: " + p.Evidence
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	n, err := s.Store.Replace(ctx, s.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.ResetForNewChain(n, int32(p.Voting))
		op := s.OperationRecord(n.Spec.Wanted, s.LockHold.Token())
		network.BeginOperation(n, op, s.Now())
		network.CompleteOperation(n, op.Run.UID, op.Step, message, s.Now())
		return true
	})
	if err == nil && p.ChainID != n.Spec.Chain.ChainID {
		n, err = recreate(ctx, s, p.ChainID, n.Status)
	}
	if err != nil {
		return err
	}
	s.Network = n
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventChainForgotten, message)
	return nil
}
