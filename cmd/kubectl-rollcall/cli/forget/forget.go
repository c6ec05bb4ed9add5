// Package forget removes Rollcall's records of a chain that was reset or relaunched.
//
// It starts and stops no pod, and changes no key, volume or signing state. The ValidatorNetwork's status is cleared last. The status
// identifies the previous chain, so a repeated command needs it to prove the reset again after an interruption.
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
	// NextStep is what the user should do afterwards.
	Next remedy.Advice

	validators int32 // the validator count of the new chain; 0 if unknown
	workloads  []workload.SetPlan
	requests   []resyncRequest
}

// NewPlan reads the network and plans the changes. It fails unless it can prove that the chain in the ValidatorNetwork's status no longer
// exists.
func Prepare(ctx context.Context, s *step.Session) (*Plan, error) {
	if err := s.Read(ctx); err != nil {
		return nil, err
	}
	workloads, err := workload.New(s.Clients, s.Network).List(ctx) // fails unless all of the network's clusters respond
	if err != nil {
		return nil, err
	}
	sets, err := readWorkloads(ctx, s, workloads.Order)
	if err != nil {
		return nil, err
	}
	p := &Plan{Next: remedy.Verify().Advice()}
	if p.Reset, err = prove(ctx, s, workloads, sets); err != nil {
		return nil, err
	}
	p.validators, err = countValidators(ctx, s, workloads, p.ChainID)
	if err != nil {
		return nil, err
	}
	afterReset := s.Network.DeepCopy()
	network.ForgetChain(afterReset, p.validators)
	p.describe(s.Network, afterReset)
	p.planWorkloads(s.Network, workloads, sets)
	p.advise(workloads, afterReset.Spec.Wanted)
	if edits := storedgenesis.Read(ctx, s.Clients, s.Network.Name).Edits; len(edits) > 0 {
		p.Warnings = append(p.Warnings, genesis.DescribeEdits(edits)+"; "+genesis.EditAdvice)
	}
	if p.ChainID != s.Network.Spec.Chain.ChainID {
		p.add("recreate the ValidatorNetwork with chain ID %s; also change the ID in your manifest", p.ChainID)
		return p, checkRecreate(ctx, s, p.ChainID)
	}
	return p, nil
}

// countValidators returns the desired validator count for the new chain, or 0 if it is unknown.
func countValidators(ctx context.Context, s *step.Session, workloads *workload.Units, chainID string) (int32, error) {
	var replicas int
	if workloads.Set != nil { // the user may have started more pods than the genesis has validators
		replicas = workload.Replicas(workloads.Set)
	}
	if stopped(workloads) {
		return int32(replicas), nil
	}
	relaunched := s.Network.DeepCopy()
	relaunched.Spec.Chain.ChainID = chainID
	taker, err := live.Taker(ctx, s, relaunched)
	if err != nil {
		return 0, err
	}
	voting, err := taker.CountVoting(ctx, workloads)
	return int32(max(voting, replicas)), err
}

func (p *Plan) add(format string, args ...any) {
	p.Changes = append(p.Changes, fmt.Sprintf(format, args...))
}

// describeChanges adds a line to p.Changes for each change of the ValidatorNetwork.
func (p *Plan) describe(before, after *v1alpha1.ValidatorNetwork) {
	p.add("forget the recorded height, members, upgrades, revisions, transactions and operations")
	if pending := network.DescribeTransitions(before); pending != "" {
		p.add("abandon the %s", pending)
	}
	for _, upgrade := range before.Spec.Upgrades {
		switch {
		case slices.Contains(after.Spec.Upgrades, upgrade):
		case upgrade.HaltHeight > 0:
			p.add("remove %s from spec.upgrades; also remove it from your manifest, if that has it", upgrade.Name)
		default:
			p.add("remove %s from spec.upgrades", upgrade.Name)
		}
	}
	if len(before.Spec.Retired) > 0 {
		p.add("remove %s from spec.retired", fault.Names(before.Spec.Retired))
	}
	if previousCount := network.Target(before, network.Facts{}); previousCount != after.Spec.Wanted {
		p.add("change the desired count from %d to %d", previousCount, after.Spec.Wanted)
	}
}

// setNextStep sets p.NextStep if the user must start or restart the chain nodes.
func (p *Plan) advise(workloads *workload.Units, count int32) {
	if stopped(workloads) {
		p.Next = remedy.New("start the nodes, then run %s", remedy.Verify())
		if workloads.Set != nil {
			p.Next = remedy.Kubectl("scale statefulset/%s --replicas=%d", workloads.Set.Name, count).InCluster(workloads.Order.Cluster(0)).Advice()
		}
	}
	for _, pod := range workloads.Pods() {
		if height := workload.HaltHeight(workload.NodeContainer(pod)); height > 0 {
			p.Next = remedy.New("the running pods still halt at height %d; restart them before that: %s", height, remedy.Roll())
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
			Hint("%s", remedy.CommandAgain)
	}
	if err := current.cleanWorkloads(ctx, s); err != nil {
		return err
	}
	return current.record(ctx, s)
}

// resetStatus removes the previous chain from the ValidatorNetwork, and records the command in its history. If the chain ID has changed, it
// then recreates the object.
func (p *Plan) record(ctx context.Context, s *step.Session) error {
	if err := s.Held.Check(ctx); err != nil {
		return err
	}
	message := "forgot the previous chain: " + p.Evidence
	n, err := s.Store.Replace(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.ForgetChain(n, p.validators)
		op := s.Operation(n.Spec.Wanted, s.Held.Token())
		network.Begin(n, op, s.Now())
		network.Succeed(n, op.Run.UID, op.Step, message, s.Now())
		return true
	})
	if err == nil && p.ChainID != n.Spec.Chain.ChainID {
		n, err = recreate(ctx, s, p.ChainID, n.Status)
	}
	if err != nil {
		return err
	}
	s.Network = n
	s.Event(ctx, network.Normal, v1alpha1.EventChainForgotten, message)
	return nil
}
