package census

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file collects the data from which a chain halt is diagnosed: the pod, RPC status, app hash and log of each chain
// node.

// nodeReport is the data on one node from which a halt is diagnosed.
type nodeReport struct {
	ordinal            int
	name               string
	power              int64
	pod                *corev1.Pod
	clusterUnreachable bool                 // its Kubernetes cluster cannot be read
	node               *chain.Node          // nil if it does not respond
	inspection         chain.NodeInspection // the height and app hash of its application, and its consensus state
	divergence         string               // how its app hash differs from the chain's; empty if it does not
	plannedUpgrade     chain.Upgrade        // the x/upgrade plan; queried only if the node has not executed its last block
	awaitsUpgrade      bool                 // it has stopped for the upgrade at which the chain is halted
	starting           bool                 // its process runs and shows no sign of failing, but does not answer RPC yet
	hasPreResetData    bool                 // its data is from before a chain reset
	keyRemoved         bool                 // an unfinished move to another signer has removed its key
	keyMismatchMessage string               // why it lacks its staked key
	log                string               // the tail of the log, and the last termination message
}

// survey holds the reports on all chain nodes of a network.
type survey struct {
	nodeStates *workload.NodeStates
	ordinals   roster.Ordinals // of the nodes in reports
	reports    []nodeReport
	total      int64 // voting power of the consensus set
	// leftoversAhead are nodes that run on data from before a chain reset, with blocks above the current height.
	leftoversAhead roster.Ordinals
}

// DiagnoseHalt finds the likely cause of a halt. Unlike TakeCensus, which observes a working network, it needs no
// synced node and no Secret. It does not check that the chain is halted.
func (col *Collector) DiagnoseHalt(ctx context.Context) (*Diagnosis, error) {
	surveyed, err := col.surveyNodes(ctx)
	if err != nil {
		return nil, err
	}
	diagnosis := diagnose(surveyed.reports, surveyed.total)
	col.addContainerFailures(ctx, diagnosis, surveyed.reports)
	for _, report := range surveyed.reports {
		if report.inspection.Stuck && report.power > 0 && report.pod != nil {
			diagnosis.StuckPods = append(diagnosis.StuckPods, report.pod.UID)
		}
	}
	diagnosis.adaptAdvice(col.Network, surveyed.nodeStates.Layout, roster.WithoutFollowers(surveyed.ordinals), surveyed.reports)
	col.addPeerDiagnosis(ctx, diagnosis, surveyed)
	if len(surveyed.leftoversAhead) > 0 {
		diagnosis.attributeToLeftoverNodes(surveyed.nodeStates, surveyed.leftoversAhead)
	}
	if unknownNodes := surveyed.nodeStates.UnreadableNodes(); len(unknownNodes) > 0 && !diagnosis.Command.HasSameTypeAndName(remedy.Upgrade()) {
		// Every command except upgrade refuses to run while a cluster is unreachable, so suggest no other command.
		cluster := surveyed.nodeStates.ByOrdinal[unknownNodes[0]].Cluster
		diagnosis.Advice = remedy.Text("restore access to cluster " + cluster + ", whose validators may still be signing, then run doctor again")
		diagnosis.Command = remedy.Command{}
	}
	return diagnosis, nil
}

func (col *Collector) surveyNodes(ctx context.Context) (*survey, error) {
	nodeStates, err := col.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	pods := nodeStates.Pods()
	running := roster.Ordinals(slices.Sorted(maps.Keys(pods))).Without(ValidatorsWithMovedKey(col.Network))
	nodes, _ := col.QueryNodeStatus(ctx, running) // errors are ignored: a node without a response is reported as such
	witnesses, _ := col.QueryWitnesses(ctx)       // TakeCensus reports a misconfigured witness
	currentNodes, leftovers, ahead := col.separateLeftoverNodes(ctx, nodes, len(running))
	power, total := col.votingPower(ctx, currentNodes, witnesses)
	inspected := col.inspect(ctx, slices.Sorted(maps.Keys(nodes)))
	diverged := col.findDivergences(ctx, col.referenceNodes(currentNodes, witnesses), inspected, power)
	ordinals := running.Union(slices.Collect(maps.Keys(power))).Union(nodeStates.Layout.Followers())
	recorded := map[int]v1alpha1.RosterEntry{}
	for _, entry := range col.Network.Status.Roster {
		recorded[int(entry.Ordinal)] = entry
	}
	reports := concurrent.Map(ordinals, maxConcurrentRequests, func(o int) nodeReport {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		report := nodeReport{
			ordinal:            o,
			name:               nodeStates.Layout.Name(o),
			power:              power[o],
			pod:                pods[o],
			clusterUnreachable: nodeStates.ByOrdinal[o].ClusterErr != nil,
			inspection:         inspected[o],
			divergence:         diverged[o],
		}
		report.keyRemoved, report.hasPreResetData = recorded[o].Transition.AwaitsRelease(), leftovers.Has(o)
		if status, responds := nodes[o]; responds {
			report.node = &status
		}
		if upgrader, ok := col.Adapter.(chain.UpgradePlanReporter); ok && report.hasUnexecutedBlock() {
			report.plannedUpgrade, _ = upgrader.PlannedUpgradeAt(ctx, col.endpoint(o)) // if this fails, the log may still name the upgrade
		}
		var logTail string
		if report.pod != nil &&
			(!workload.IsReady(report.pod) || report.node == nil || report.hasUnexecutedBlock()) {
			// Without permission to read logs, the diagnosis is less specific.
			logTail, _ = workload.LogTail(ctx, col.Clients, report.pod)
		}
		report.setLogAndStarting(logTail, time.Now())
		report.keyMismatchMessage = report.describeMissingKey(col.Network, recorded[o], nodeStates.Layout.SharesSigner(o))
		return report
	})
	markUpgradeHalt(col.Network, reports)
	return &survey{nodeStates: nodeStates, ordinals: ordinals, reports: reports, total: total, leftoversAhead: ahead}, nil
}

// markUpgradeHalt sets awaitsUpgrade on the validators that have stopped for an upgrade which Rollcall has not started,
// and which the chain has not passed. A node that has missed an earlier upgrade is only behind.
func markUpgradeHalt(vnet *v1alpha1.ValidatorNetwork, reports []nodeReport) {
	chainHeight := vnet.Status.Height // the nodes that are further may all have crashed
	for _, report := range reports {
		chainHeight = max(chainHeight, report.state().Height)
	}
	for i, report := range reports {
		height := report.upgradeHeight(vnet)
		started := slices.ContainsFunc(vnet.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool { return u.Height >= height })
		reports[i].awaitsUpgrade = height > 0 && height >= chainHeight && !started && report.power > 0
	}
}

// upgradeHeight returns the height at which a node has stopped for an x/upgrade plan or an entry of spec.upgrades; 0 if
// it has not, or if the height is unknown.
func (r nodeReport) upgradeHeight(vnet *v1alpha1.ValidatorNetwork) int64 {
	cause, _ := r.symptom()
	loggedHeight := nodelog.LastMessage(r.log, nodelog.UpgradeNeeded, nodelog.HaltReached).Height
	switch {
	case cause == CauseMissedUpgrade && r.hasReachedPlannedUpgrade():
		return r.plannedUpgrade.Height
	case cause == CauseMissedUpgrade, cause == CauseHaltHeight && declaresHalt(vnet, loggedHeight):
		return loggedHeight
	}
	return 0
}

// describeMissingKey returns why a node lacks the key of its validator; empty if it might have that key.
func (r nodeReport) describeMissingKey(vnet *v1alpha1.ValidatorNetwork, entry v1alpha1.RosterEntry, sharesSigner bool) string {
	switch {
	case r.mightRunWithKey(entry.Address):
		return ""
	case describeKeyMismatch(entry) != "":
		return describeKeyMismatch(entry)
	case !sharesSigner && r.hasStartedWithoutKey(vnet, entry):
		return "its node has started without the private key, and needs a restart to load it"
	case r.node != nil && dependsOnSecret(entry) && !transition.TraitsOf(entry.Transition).ChangesKey:
		return fmt.Sprintf("its node runs with consensus key %s instead of %s", r.node.Address, entry.Address)
	}
	return ""
}

// mightRunWithKey reports whether a node might be running with the key that has the given address. That is possible even if
// its Secret now holds another key, because a node loads its key only when it starts.
func (r nodeReport) mightRunWithKey(address string) bool {
	if r.node != nil {
		return r.node.MightUseKey(address)
	}
	return workload.IsReady(r.pod)
}

// hasStartedWithoutKey reports whether a node waits for a remote signer that its validator does not have. The node keeps
// waiting after a user has restored the private key in the Secret.
func (r nodeReport) hasStartedWithoutKey(vnet *v1alpha1.ValidatorNetwork, entry v1alpha1.RosterEntry) bool {
	awaitsSigner, _ := nodelog.KeyReport(r.log)
	needsPrivateKey := dependsOnSecret(entry) && !entry.RemoteSigner && !transition.TraitsOf(entry.Transition).ChangesKey
	return r.starting && awaitsSigner && needsPrivateKey && remoteSignersAreRecorded(vnet)
}

// startMargin separates a slow start from a crash loop. A restarted container counts as starting once it has run for
// startMargin longer than its previous attempt did.
const startMargin = 30 * time.Second

// setLogAndStarting sets r.log and r.starting from the pod's status and the end of the node's log.
func (r *nodeReport) setLogAndStarting(tail string, now time.Time) {
	r.log = tail
	if r.node != nil {
		return
	}
	// Cosmovisor starts the new binary in the same container, so the log still has the old binary's message that it
	// halts for the upgrade. Keep only the part from the migration on.
	var migrating bool
	r.log, migrating = nodelog.SinceMigration(tail)
	startedAt, isRunning := runningSince(r.pod)
	exit := workload.LastExit(r.pod)
	r.starting = isRunning
	if exit == nil {
		return
	}
	// A container in a crash loop also runs for a while, but not much longer than in its previous attempt.
	outlastsLastAttempt := now.Sub(startedAt) > exit.FinishedAt.Sub(exit.StartedAt.Time)+startMargin
	// A node that last exited for an upgrade, and now runs the migration, is starting too.
	r.starting = isRunning &&
		(outlastsLastAttempt || migrating && missedUpgrade(exit.Message) != "")
	if !r.starting {
		r.log = exit.Message + "\n" + r.log
	}
}

// runningSince returns when a pod's node container started, and whether it is known to run.
func runningSince(pod *corev1.Pod) (time.Time, bool) {
	if pod == nil || pod.DeletionTimestamp != nil || workload.IsKubernetesNodeLost(pod) {
		return time.Time{}, false
	}
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == workload.NodeContainer(pod).Name && c.State.Running != nil {
			return c.State.Running.StartedAt.Time, true
		}
	}
	return time.Time{}, false
}

// hasUnexecutedBlock reports whether the node has a block that its application has not committed.
func (r nodeReport) hasUnexecutedBlock() bool {
	return r.node != nil && r.inspection.Height > 0 && r.inspection.Height < r.node.Height
}

// hasReachedPlannedUpgrade reports whether the block that the node has not executed is that of the x/upgrade plan.
func (r nodeReport) hasReachedPlannedUpgrade() bool {
	return r.hasUnexecutedBlock() && r.plannedUpgrade.Height == r.node.Height
}

// votingPower returns the power of this network's validators by ordinal, and the power of the whole set. If no
// node reports the set, both come from status.roster.
func (col *Collector) votingPower(ctx context.Context, nodes map[int]chain.Node, witnesses []Witness) (power map[int]int64, total int64) {
	var set chain.Set
	if len(nodes) > 0 {
		highest := slices.MaxFunc(slices.Sorted(maps.Keys(nodes)), func(a, b int) int {
			return cmp.Compare(nodes[a].Height, nodes[b].Height)
		})
		set, _ = col.Adapter.Set(ctx, col.endpoint(highest), nodes[highest].Height)
	}
	for _, witness := range witnesses {
		if len(set.Members) == 0 && witness.Node != nil {
			set, _ = col.Adapter.Set(ctx, witness.Endpoint, witness.Node.Height)
		}
	}
	power, total = map[int]int64{}, set.TotalPower()
	layout := roster.LayoutOf(col.Network)
	for _, entry := range col.Network.Status.Roster {
		setEntry, _ := set.Find(entry.Address)
		if len(set.Members) == 0 {
			setEntry.Power, total = entry.Power, total+entry.Power
		}
		if setEntry.Power > 0 && chain.Status(entry.State) != chain.Moved {
			// Several nodes may sign for one validator through a remote signer. Count its power once, for the node with
			// the highest block.
			validatorNodes := layout.NodesOf(roster.Ordinals{int(entry.Ordinal)})
			power[slices.MaxFunc(validatorNodes, func(a, b int) int { return cmp.Compare(nodes[a].Height, nodes[b].Height) })] = setEntry.Power
		}
	}
	return power, total
}
