package gate

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

// This file checks whether a chain node's data has survived its restart, and records the result in the
// ValidatorNetwork's status.storage. Baselines holds each node's height from before the restart, in the node's
// transition.

// dataError is a loss of chain data, or a failure to rule one out.
type dataError struct {
	error
	advice remedy.Advice
}

func (e *dataError) Unwrap() error { return e.error }

// dataState classifies the chain data with which a new pod has started.
type dataState int

const (
	nodeNotStarted       dataState = iota // the node has reported no height yet
	dataKept                              // the node has started with the data of the old pod
	dataLost                              // the node has started without data, or well below its previous height
	dataPossiblyResynced                  // the node has the blocks, but it might have downloaded them again since it started
)

// maxSyncRate is an upper bound for the number of blocks that any node can download and execute in a second.
const maxSyncRate = 2000

// classifyData compares the height at which a new pod started with the height of its data before the restart.
// logHead is the beginning of the pod's log. status is nil while the node does not respond.
func classifyData(heightBefore int64, logHead string, status *chain.Node, podAge time.Duration) (_ dataState, startHeight int64) {
	startHeight, inLog := nodelog.HeightAtStartup(logHead)
	if !inLog && status != nil {
		startHeight = status.Height
	}
	switch {
	case !inLog && status == nil:
		return nodeNotStarted, 0
	// A node can be a few blocks (census.CommitWindow) below its previous height without having lost its data.
	case startHeight == 0 || startHeight < heightBefore-census.CommitWindow:
		return dataLost, startHeight
	// A height from the log proves that the data was kept, because the node logs it before it syncs any block. The
	// current height does not: the node might have started empty, and downloaded the blocks again. So the current
	// height counts only if the node has more blocks than it could have downloaded since its pod was created.
	case inLog || float64(startHeight-status.Earliest) > maxSyncRate*max(1, podAge.Seconds()):
		return dataKept, startHeight
	}
	return dataPossiblyResynced, startHeight
}

// awaitsDataCheck reports whether a node's pod was deleted, and the data of its replacement is not checked yet.
func (b *Baselines) awaitsDataCheck(ordinal int, node workload.NodeState) bool {
	t := b.gate.PendingTransition(ordinal)
	hadData := t != nil && t.Before != nil && t.Before.DataHeight > 0
	if !hadData || transition.TraitsOf(t).IsRollback {
		return false
	}
	deleted := node.ExpectsPod && !OldPodStillExists(node, t)
	return deleted && (node.Pod == nil || !b.dataChecked[node.Pod.UID])
}

// CheckDataSurvived is called on each poll of a wait for new pods. It returns a fault.TimedOut error if a new pod has
// started without its data. The RPC statuses in nodes must have been queried after nodeStates was listed, so that they
// are not from the old pods.
func (b *Baselines) CheckDataSurvived(ctx context.Context, nodeStates *workload.NodeStates, nodes map[int]chain.Node, ordinals roster.Ordinals) error {
	for _, ordinal := range ordinals {
		if pod := nodeStates.ByOrdinal[ordinal].Pod; !b.awaitsDataCheck(ordinal, nodeStates.ByOrdinal[ordinal]) ||
			pod == nil || pod.DeletionTimestamp != nil {
			continue
		}
		var status *chain.Node
		if nodeStatus, responds := nodes[ordinal]; responds {
			status = &nodeStatus
		}
		if err := b.checkNodeData(ctx, nodeStates, ordinal, status); err != nil {
			return err
		}
	}
	return nil
}

func (b *Baselines) checkNodeData(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, status *chain.Node) error {
	session, restart, node := b.gate.session, b.gate.PendingTransition(ordinal), nodeStates.ByOrdinal[ordinal]
	record, knownToBeKept, err := session.RestartChecker(nodeStates).StorageStatus(ctx, ordinal, restart.FromRevision, node.PodRevision)
	if err != nil && !fault.HasCode(err, fault.Config) {
		return err
	}
	// record.Layout identifies the pod's volume mounts. It is empty if the pod specs alone prove that the data is kept.
	var logHead string
	if record.Layout != "" && !workload.IsBeingCreated(node.Pod) {
		logHead, _ = workload.LogHead(ctx, session.Clients, node.Pod) // without the log, the node's height is the evidence
	}
	result, startHeight := classifyData(restart.Before.DataHeight, logHead, status, session.Now().Sub(node.Pod.CreationTimestamp.Time))
	if result == dataLost && b.hasSetAsideOutdatedData(ctx, node.Pod, restart.Before.DataHeight) {
		result = dataKept
	}
	switch {
	case result == dataLost:
		accepted := restartcheck.IsDataLossAccepted(session.Network, nodeStates.Layout.Name(ordinal))
		// If a user has reset this node on purpose, the loss says nothing about its mounts, so status.storage is not changed.
		if accepted && knownToBeKept || record.Layout != "" && b.hasNewClaim(ctx, ordinal, node) {
			record, accepted = v1alpha1.StorageStatus{}, true
		}
		return b.reportLoss(ctx, ordinal, record, startHeight, accepted)
	case result == dataKept && !knownToBeKept:
		record.KeptSince = new(node.Pod.CreationTimestamp)
		if err := b.recordStorageStatus(ctx, record, func(*v1alpha1.ValidatorNetwork) {}); err != nil {
			return err
		}
		session.Log.Info("the chain data of " + nodeStates.Layout.Name(ordinal) + " has survived the restart")
	}
	b.dataChecked[node.Pod.UID] = result != nodeNotStarted
	return nil
}

// hasNewClaim reports whether the StatefulSet has created a claim with a node's new pod, because the previous claim was deleted.
func (b *Baselines) hasNewClaim(ctx context.Context, ordinal int, node workload.NodeState) bool {
	clients, pod, previous := b.gate.session.ClientsOf(ordinal), node.Pod, b.gate.PendingTransition(ordinal).Before.PodCreated
	return previous != nil && slices.ContainsFunc(node.VolumeClaimNames, func(name string) bool {
		claim, err := clients.Kube.CoreV1().PersistentVolumeClaims(clients.Namespace).Get(ctx, name+"-"+pod.Name, metav1.GetOptions{})
		return err == nil && pod.CreationTimestamp.Sub(claim.CreationTimestamp.Time) < claim.CreationTimestamp.Sub(previous.Time)
	})
}

// hasSetAsideOutdatedData reports whether the node has started without its data on purpose. If the data is far behind the
// chain, rollcall-node sets it aside, because a state sync is faster than replaying the missing blocks. The data has
// then survived the restart, and is not lost.
func (b *Baselines) hasSetAsideOutdatedData(ctx context.Context, pod *corev1.Pod, heightBefore int64) bool {
	if !nodepod.UsesWrapper(workload.NodeContainer(pod)) {
		return false
	}
	log, _ := workload.LogHead(ctx, b.gate.session.Clients, pod) // without the log, the data counts as lost
	prepared := nodeapi.ParseReports(log).Prepared
	return prepared != nil && prepared.SetAsideHeight >= max(1, heightBefore-census.CommitWindow)
}

// reportLoss records a data loss, and returns it as an error unless a user has accepted the loss. It clears the data
// height in the node's baseline, so that a later run does not report the loss again, and can verify the node once it
// has synced.
func (b *Baselines) reportLoss(ctx context.Context, ordinal int, record v1alpha1.StorageStatus, startHeight int64, accepted bool) error {
	session, restart, name := b.gate.session, b.gate.PendingTransition(ordinal), b.gate.session.Layout.Name(ordinal)
	loss := fault.New(fault.TimedOut, "%s has lost its chain data in the restart: its node started again at height %d", name, startHeight)
	advice := remedy.New("delete no other pod; check that the start script keeps the data, and %s", restartcheck.PersistDataAdvice(session.Network, name))
	if record.Layout == "" {
		advice = remedy.New("find out why its volume was empty; %s once the node has synced, or run: %s",
			remedy.Wait.WithText("reconcile completes the restart"), remedy.Resync(name))
	}
	record.LostBy, record.KeptSince, restart.Before.DataHeight = name, nil, 0
	err := b.recordStorageStatus(ctx, record, func(n *v1alpha1.ValidatorNetwork) {
		network.SetTransition(n, ordinal, restart)
		if !accepted && !transition.CanRollBack(restart) {
			// Mark the restart as stalled (in need of a user) in the same write that clears the data height. If this
			// run died between two writes, the next run would have no height to compare with, and would miss the loss.
			network.MarkTransitionsStalled(n, []int{ordinal}, remedy.New("%s; %s", loss, advice))
		}
	})
	if err != nil {
		return err
	}
	session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventDataLost, loss.Error())
	if accepted {
		session.Warn(fault.Message(loss))
		return nil
	}
	return &dataError{loss, advice}
}

// recordStorageStatus writes record to status.storage, and applies change in the same status update. A record without a
// Layout is not written.
func (b *Baselines) recordStorageStatus(ctx context.Context, record v1alpha1.StorageStatus, change func(*v1alpha1.ValidatorNetwork)) error {
	return b.gate.UpdateStatus(ctx, func(n *v1alpha1.ValidatorNetwork) {
		change(n)
		if record.Layout != "" {
			network.SetStorage(n, record)
		}
	})
}
