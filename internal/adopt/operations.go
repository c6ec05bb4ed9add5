package adopt

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Operations predicts whether a rolling restart, an upgrade and a resync will work on a node after the adoption.
type Operations struct {
	Roll, Upgrade, Resync capability.Verdict
	// ResyncByJob is true if a resync needs an archive, and the permission to create a Job.
	ResyncByJob bool
}

// listUnits reads the pods and workloads of the proposed network, in the same way as an operation does.
func (a *adoption) listUnits(ctx context.Context) (err error) {
	a.units, err = workload.New(a.clients, a.network).List(ctx)
	a.checker = restartcheck.Checker{
		Clients: a.clients,
		Network: a.network,
		Units:   a.units,
		Now:     time.Now(),
		Cache:   &restartcheck.Cache{},
	}
	return err
}

// readPower reads the voting power of the whole chain, which includes other operators' validators.
func (a *adoption) readPower(ctx context.Context) error {
	set, err := a.adapter.Set(ctx, a.adapter.Endpoints()[0], 0)
	if err != nil {
		return fmt.Errorf("read the consensus set: %w", err)
	}
	a.totalPower = set.Power()
	return nil
}

// predictOperations sets the Operations of each node of the proposed network.
func (a *adoption) predictOperations(ctx context.Context) error {
	for _, v := range a.managedNodes() {
		if !v.future {
			v.operations = a.operationsOf(ctx, v)
		}
	}
	var obstacle capability.Verdict // one obstacle prevents the upgrade of all nodes
	for _, v := range a.validatorNodes() {
		if v.operations != nil && v.operations.Upgrade.Answer == capability.No && v.status.VotingPower > 0 {
			obstacle = v.operations.Upgrade
			obstacle.Reason = "an upgrade must include validator " + v.name
		}
	}
	if f, blocks := a.recoveryHazards.Blocking(false); blocks {
		obstacle = capability.Verdict{Answer: capability.No, Reason: f.Message, Fix: f.Fix}
	}
	for _, v := range a.managedNodes() {
		if v.operations != nil && v.operations.Upgrade.Answer == capability.Yes && obstacle.Reason != "" {
			v.operations.Upgrade = obstacle
		}
	}
	return nil
}

func (a *adoption) operationsOf(ctx context.Context, v *node) *Operations {
	ordinal, _ := a.units.Order.Ordinal(v.name)
	if why, fix := a.whyWatchOnly(v); why != "" && a.units.Order.WatchOnly(ordinal) {
		no := capability.Verdict{Answer: capability.No, Reason: why, Fix: fix}
		return &Operations{Roll: no, Upgrade: no, Resync: no}
	}
	o := &Operations{Roll: capability.Roll(ctx, a.checker, ordinal), Upgrade: capability.Upgrade(ctx, a.checker, ordinal)}
	o.Resync, o.ResyncByJob = capability.Resync(ctx, a.checker, ordinal)
	if v.role == Follower && o.Upgrade.Answer == capability.Yes && a.imageDiffers(v, workload.Repository) {
		o.Upgrade = capability.Verdict{
			Answer: capability.No, Reason: v.image() + " is not from the repository of a validator's image",
			Fix: remedy.Text("run the validators' image, or upgrade the node with its own tool"),
		}
	}
	all := quorum.Power{Total: a.totalPower, Live: a.totalPower}
	if len(v.signerGroup) == 0 && !all.MayStop(v.status.VotingPower) {
		for _, verdict := range []*capability.Verdict{&o.Roll, &o.Resync} {
			if verdict.Reason == "" {
				verdict.Reason = "the validator has a third of the voting power or more, so blocks pause while it restarts"
				verdict.Fix = remedy.Text("add --allow-pause to the operation")
			}
		}
	}
	return o
}
