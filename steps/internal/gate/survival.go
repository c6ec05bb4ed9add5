package gate

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks whether a node's chain data has survived its restart, and records the result in status.storage.

// dataError is a loss of chain data, or a failure to rule one out.
type dataError struct {
	error
	advice remedy.Advice
}

func (e *dataError) Unwrap() error { return e.error }

// survival classifies the chain data with which a new pod has started.
type survival int

const (
	notStarted survival = iota
	kept
	lost
	caughtUp // the node has the blocks, but it had the time to download them
)

// maxSyncRate is more blocks than any node downloads and executes in a second.
const maxSyncRate = 2000

// classifySurvival compares the height at which a new pod started with before, the height of its data before the
// restart. log is the beginning of the pod's log. status is nil while the node does not respond.
func classifySurvival(before int64, log string, status *chain.Node, age time.Duration) (_ survival, start int64) {
	start, logged := nodelog.StartHeight(log)
	if !logged && status != nil {
		start = status.Height
	}
	switch {
	case !logged && status == nil:
		return notStarted, 0
	case start == 0 || start < before-census.Window:
		return lost, start
	case logged || float64(start-status.Earliest) > maxSyncRate*max(1, age.Seconds()):
		return kept, start
	}
	return caughtUp, start
}

// awaitsDataCheck reports whether a node's pod was deleted, and the data of its replacement is not checked yet.
func (b *Baselines) awaitsDataCheck(ordinal int, unit workload.Unit) bool {
	t := b.g.Pending(ordinal)
	hadData := t != nil && t.Before != nil && t.Before.DataHeight > 0
	if !hadData || transition.Of(t).Returns {
		return false
	}
	deleted := unit.Asked && !Untouched(unit, t)
	return deleted && (unit.Pod == nil || !b.keptData[unit.Pod.UID])
}

// CompareData is one poll of a wait for new pods. It returns a fault.TimedOut if one of them has started
// without its data. nodes must have been queried after u was listed.
func (b *Baselines) CompareData(ctx context.Context, u *workload.Units, nodes map[int]chain.Node, ordinals roster.Ordinals) error {
	for _, o := range ordinals {
		if pod := u.Each[o].Pod; !b.awaitsDataCheck(o, u.Each[o]) || pod == nil || pod.DeletionTimestamp != nil {
			continue
		}
		var status *chain.Node
		if n, responds := nodes[o]; responds {
			status = &n
		}
		if err := b.compareData(ctx, u, o, status); err != nil {
			return err
		}
	}
	return nil
}

func (b *Baselines) compareData(ctx context.Context, u *workload.Units, ordinal int, status *chain.Node) error {
	s, t, unit := b.g.s, b.g.Pending(ordinal), u.Each[ordinal]
	record, settled, err := s.Checks(u).Record(ctx, ordinal, t.FromRevision, unit.Revision)
	if err != nil && !fault.Is(err, fault.Config) {
		return err
	}
	var head string
	if record.Layout != "" && !workload.Creating(unit.Pod) {
		head, _ = workload.LogHead(ctx, s.Clients, unit.Pod) // without the log, the node's height is the evidence
	}
	result, start := classifySurvival(t.Before.DataHeight, head, status, s.Now().Sub(unit.Pod.CreationTimestamp.Time))
	if result == lost && b.replacesOutdatedData(ctx, unit.Pod, t.Before.DataHeight) {
		result = kept
	}
	switch {
	case result == lost && settled && restartcheck.Consents(s.Network, u.Order.Name(ordinal)): // a user has reset this node on purpose
		return b.reportLoss(ctx, ordinal, v1alpha1.StorageStatus{}, start)
	case result == lost:
		return b.reportLoss(ctx, ordinal, record, start)
	case result == kept && !settled:
		record.KeptSince = new(unit.Pod.CreationTimestamp)
		if err := b.store(ctx, record, func(*v1alpha1.ValidatorNetwork) {}); err != nil {
			return err
		}
		s.Log.Info("the chain data of " + u.Order.Name(ordinal) + " has survived the restart")
	}
	b.keptData[unit.Pod.UID] = result != notStarted
	return nil
}

// replacesOutdatedData reports whether rollcall-node has found the node's data, and has set it aside because a state
// sync is faster than a replay.
func (b *Baselines) replacesOutdatedData(ctx context.Context, pod *corev1.Pod, before int64) bool {
	if !nodepod.Runs(workload.NodeContainer(pod)) {
		return false
	}
	log, _ := workload.LogHead(ctx, b.g.s.Clients, pod) // without the log, the data counts as lost
	prepared := nodeapi.ReadLog(log).Prepared
	return prepared != nil && prepared.SetAsideHeight >= max(1, before-census.Window)
}

// reportLoss records a data loss and clears the expected height, so that a later run can verify the node after it
// has synced again.
func (b *Baselines) reportLoss(ctx context.Context, ordinal int, record v1alpha1.StorageStatus, start int64) error {
	s, t, name := b.g.s, b.g.Pending(ordinal), b.g.s.Order.Name(ordinal)
	loss := fault.New(fault.TimedOut, "%s has lost its chain data in the restart: its node started again at height %d", name, start)
	advice := remedy.New("delete no other pod; check that the start script keeps the data, and %s", restartcheck.DataAdvice(s.Network, name))
	if record.Layout == "" {
		advice = remedy.New("find out why its volume was empty; %s once the node has synced, or run: %s",
			remedy.Wait.As("reconcile completes the restart"), remedy.Resync(name))
	}
	accepted := restartcheck.Consents(s.Network, name)
	record.LostBy, record.KeptSince, t.Before.DataHeight = name, nil, 0
	err := b.store(ctx, record, func(n *v1alpha1.ValidatorNetwork) {
		network.SetTransition(n, ordinal, t)
		if !accepted && !transition.Revertible(t) { // in the same write, because no later run would find the loss again
			network.Stall(n, []int{ordinal}, remedy.New("%s; %s", loss, advice))
		}
	})
	if err != nil {
		return err
	}
	b.g.begun[ordinal] = t
	s.Event(ctx, network.Warning, v1alpha1.EventDataLost, loss.Error())
	if accepted {
		s.Warn(fault.Message(loss))
		return nil
	}
	return &dataError{loss, advice}
}

// store writes an entry of status.storage and another change in one status update.
func (b *Baselines) store(ctx context.Context, record v1alpha1.StorageStatus, change func(*v1alpha1.ValidatorNetwork)) error {
	err := b.g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		change(n)
		if record.Layout != "" {
			network.SetStorage(n, record)
		}
	})
	if s := b.g.s; err == nil && record.Layout != "" && len(s.Network.Status.Storage) == 0 {
		s.Checks(nil).Cache.Remember(record)
		s.Warn(remedy.New("the ValidatorNetwork CRD lacks status.storage, so only this run knows whether the data survives a restart; %s", updateCRDs))
	}
	return err
}
