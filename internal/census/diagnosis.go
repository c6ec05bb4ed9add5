package census

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file determines why a chain has halted, and what the user should do. Its input is one nodeReport for each chain
// node, with the node's pod, RPC status and log.

// The causes of a halt. Diagnosis.setCause has the message and the advice for most of them.
const (
	CauseMissedUpgrade   diag.Reason = "MissedUpgrade"            // the nodes lack the binary for an upgrade
	CauseHaltHeight      diag.Reason = "HaltHeight"               // the nodes have reached their configured halt height or halt time
	CauseAppHash         diag.Reason = "AppHashMismatch"          // nodes have computed different app hashes
	CausePreviousHistory diag.Reason = "PreviousHistory"          // a node runs on data from before a chain reset
	CauseBinaryFails     diag.Reason = "BinaryFails"              // the chain binary exits, or cannot execute a block
	CauseProbeFailed     diag.Reason = "ProbeFailed"              // a failing probe restarts the container
	CauseOOMKilled       diag.Reason = "OOMKilled"                // the container runs out of memory
	CauseDiskFull        diag.Reason = "DiskFull"                 // a node's disk is full
	CauseTooLittlePower  diag.Reason = "TooLittlePower"           // too little voting power is online for a quorum
	CauseNoPeers         diag.Reason = "NoPeers"                  // validators have no connected peer
	CausePeersFailed     diag.Reason = "PeersFailed"              // the validators work, but their sentries or other peers do not
	CauseStuckRound      diag.Reason = "StuckRound"               // consensus does not leave the prevote step
	CauseDoubleSignCheck diag.Reason = "DoubleSignCheck"          // double_sign_check_height keeps nodes from starting
	CauseKeyMismatch     diag.Reason = v1alpha1.ReasonKeyMismatch // a node does not have the key that is staked
	CauseStartRefused    diag.Reason = "StartRefused"             // rollcall-node refuses to run the chain binary
	CauseStarting        diag.Reason = "Starting"                 // the nodes run, but do not serve RPC yet
	CauseUnknown         diag.Reason = "Unknown"                  // no fault is visible
)

// causeKeyRemoved means that an unfinished handover has removed a validator's key. Any other cause is reported first:
// if the user repairs the other validators, the chain produces blocks again, and the handover can finish by itself.
const causeKeyRemoved diag.Reason = "Keyless"

// Diagnosis is the finding that explains a halt, with the evidence that operations act on. Its Reason is one of the causes.
type Diagnosis struct {
	diag.Finding
	// Groups are the nodes with equal state, the most voting power first.
	Groups []Group
	Total  int64 // voting power of the consensus set
	// StuckPods are the pods whose nodes cannot leave the current round; see chain.NodeInspection.
	StuckPods []types.UID
	// FailedFollowers are the nodes without a stake, such as sentries, that have failed and so relay no votes. Their
	// height does not show the failure, because on a halted chain they can still have the last block.
	FailedFollowers []string
	// MightResolveItself is true if the halt may end without any action by this network's user. That is the case if the
	// validators lack peers, and those peers are still starting or belong to other operators, who might repair them.
	MightResolveItself bool

	affected affectedNodes // the validators that Message names
}

// AffectsOthersThan reports whether the cause affects a validator that is not in names.
func (d *Diagnosis) AffectsOthersThan(names []string) bool {
	return slices.ContainsFunc(d.affected.names, func(name string) bool { return !slices.Contains(names, name) })
}

// AffectedNames returns the validators that the cause affects.
func (d *Diagnosis) AffectedNames() []string { return d.affected.names }

// Group is a set of validators whose nodes report the same state.
type Group struct {
	HaltState
	Names []string
	Power int64
}

// HaltState is the point at which a node has stopped. Height is 0 for a node that does not respond.
type HaltState struct {
	Height  int64
	Round   int
	AppHash string // empty if the node does not report its app hash
	Version string // the application's version and the container image
}

// DescribeGroup returns a group in one line.
func (d *Diagnosis) DescribeGroup(group Group) string {
	state := "no response"
	if group.Height > 0 {
		state = fmt.Sprintf("height %d, round %d, app hash %.12s", group.Height, group.Round, cmp.Or(group.AppHash, "unknown"))
	}
	return fmt.Sprintf("%s (power %d of %d): %s, %s", listNames(group.Names), group.Power, d.Total, state, group.Version)
}

func listNames(names []string) string {
	const maxListed = 5
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}

func (r nodeReport) state() HaltState {
	s := HaltState{Round: r.inspection.Round, AppHash: r.inspection.AppHash, Version: "no pod"}
	if r.node != nil {
		s.Height = r.node.Height
	}
	if r.clusterUnreachable {
		s.Version = "pod unknown"
	} else if r.pod != nil {
		s.Version = "image " + workload.NodeContainer(r.pod).Image
	}
	if v := r.inspection.Version; v != "" {
		s.Version = fmt.Sprintf("version %+.40q, %s", v, s.Version)
	}
	return s
}

// missedUpgrade returns the upgrade whose binary a node lacks according to its log; empty if none.
func missedUpgrade(log string) string {
	return nodelog.LastMessage(log, nodelog.UpgradeNeeded, nodelog.BinaryTooOld).Upgrade
}

// problem returns why a node cannot vote for the next block. The cause is empty if no problem is visible.
// respondingCount is the number of validator nodes that respond to RPC requests.
func (r nodeReport) problem(respondingCount int) (cause diag.Reason, detail string) {
	if cause, detail := r.symptom(); cause != "" {
		return cause, detail
	}
	switch {
	case r.keyMismatchMessage != "":
		return CauseKeyMismatch, r.keyMismatchMessage
	case r.node != nil:
		// Having no peers is not a fault if this is the only node that runs.
		if r.node.Peers == 0 && respondingCount > 1 {
			return CauseNoPeers, ""
		}
		if r.inspection.Stuck {
			return CauseStuckRound, ""
		}
	case workload.IsReady(r.pod) && respondingCount == 0:
		// No node responds although this pod is ready. The nodes might work, and be hidden from Rollcall by a
		// NetworkPolicy or a wrong address. So report no problem.
	case r.starting && r.keyRemoved:
		return causeKeyRemoved, ""
	case r.starting:
		return CauseStarting, ""
	case workload.IsReady(r.pod): // no problem is visible
	case workload.LastExit(r.pod) != nil && !workload.IsKubernetesNodeLost(r.pod):
		return r.exitCause()
	default:
		return CauseTooLittlePower, workload.StartupProblem(r.pod)
	}
	return "", ""
}

// exitCause returns the cause for a node whose container has exited without a known message.
func (r nodeReport) exitCause() (cause diag.Reason, detail string) {
	exit := workload.LastExit(r.pod)
	if fault.Code(exit.ExitCode) == fault.Refused && nodepod.UsesWrapper(workload.NodeContainer(r.pod)) {
		return CauseStartRefused, nodelog.CrashCause(cmp.Or(exit.Message, r.log))
	}
	return CauseBinaryFails, workload.StartupProblem(r.pod)
}

// symptom returns the cause that a node's state or log shows; empty if there is none.
func (r nodeReport) symptom() (cause diag.Reason, detail string) {
	upgrade := missedUpgrade(r.log)
	switch {
	case r.node == nil && nodelog.HasDoubleSignPanic(r.log):
		return CauseDoubleSignCheck, ""
	case r.hasReachedPlannedUpgrade():
		return CauseMissedUpgrade, r.plannedUpgrade.Name
	case upgrade != "":
		return CauseMissedUpgrade, upgrade
	case nodelog.LastMessage(r.log, nodelog.HaltReached).Kind != nodelog.Unrecognized:
		return CauseHaltHeight, ""
	case r.divergence != "", nodelog.HasAppHashMismatch(r.log):
		return CauseAppHash, r.divergence
	case r.hasUnexecutedBlock():
		return CauseBinaryFails, fmt.Sprintf("block %d is stored but not executed", r.node.Height)
	case nodelog.ConsensusFailed(r.log):
		return CauseBinaryFails, cmp.Or(workload.StartupProblem(r.pod), "the log reports CONSENSUS FAILURE")
	}
	return "", ""
}

// affectedNodes lists the validators that share a problem.
type affectedNodes struct {
	names  []string
	power  int64
	detail string      // from the first validator that has a detail
	pod    *corev1.Pod // of the first validator that has a pod
}

// diagnose groups the nodes by state, and selects one of their problems as the cause.
func diagnose(reports []nodeReport, totalPower int64) *Diagnosis {
	d := &Diagnosis{Finding: diag.Finding{Check: diag.HaltCause, Severity: diag.Failed}, Total: totalPower, Groups: groupByState(reports)}
	responding := countResponding(reports)
	affectedByCause := map[diag.Reason]affectedNodes{}
	healthyPower := quorum.Power{Total: totalPower, Live: totalPower} // Live is the power without a known problem
	var managedPower int64                                            // the power of this network's validators
	for _, report := range reports {
		managedPower += report.power
		cause, detail := report.problem(responding)
		if affected := affectedByCause[cause]; cause != "" && report.power > 0 {
			affectedByCause[cause] = affectedNodes{
				append(affected.names, report.name), affected.power + report.power, cmp.Or(affected.detail, detail), cmp.Or(affected.pod, report.pod),
			}
			healthyPower.Live -= report.power
		}
	}
	starting := affectedByCause[CauseStarting]
	healthyPower.Live += starting.power // starting nodes will vote without any action
	healthyPower.Live -= powerAwaitingPeer(reports)
	causes := []diag.Reason{
		CauseMissedUpgrade,
		CauseHaltHeight,
		CauseAppHash,
		CauseDoubleSignCheck,
		CauseKeyMismatch,
		CauseStartRefused,
		CauseBinaryFails,
		CauseTooLittlePower,
		CauseNoPeers,
		CauseStuckRound,
	}
	// A restart fixes the last two causes in this list, CauseNoPeers and CauseStuckRound. Drop them from the list if
	// the other problems would still prevent a quorum after that restart.
	fixedByRestart := affectedByCause[CauseNoPeers].power + affectedByCause[CauseStuckRound].power
	powerAfterRestart := quorum.Power{Total: totalPower, Live: healthyPower.Live + fixedByRestart}
	if !powerAfterRestart.HasQuorum() {
		causes = causes[:len(causes)-2]
	}
	worst := mainCause(causes, affectedByCause, reports)
	// A wrong app hash also becomes the cause in two more cases:
	//   - The worst problem is a lack of peers. The diverged node might be the only peer of the affected nodes, and the
	//     usual advice, a restart, cannot repair a diverged node.
	//   - Nothing else explains the halt: all voting power is in this network, no node is starting, and the healthy
	//     nodes have a quorum.
	blameDivergedNode := affectedByCause[CauseAppHash].power > 0 &&
		(worst == CauseNoPeers ||
			healthyPower.HasQuorum() && starting.power == 0 && managedPower == totalPower)
	if blameDivergedNode {
		worst = CauseAppHash
	}
	// A problem explains the halt if it prevents a quorum. If external validators hold some of the voting power, their
	// state is unknown, so any problem of this network might explain the halt.
	hasExternalValidators := managedPower < totalPower
	powerWithoutStarting := quorum.Power{Total: totalPower, Live: healthyPower.Live - starting.power}
	switch affected := affectedByCause[worst]; {
	case affected.power > 0 && (!healthyPower.HasQuorum() || hasExternalValidators), blameDivergedNode:
		d.setCauseWithRepairAdvice(worst, affectedByCause, reports)
	case starting.power > 0 && (!powerWithoutStarting.HasQuorum() || hasExternalValidators):
		d.setCause(CauseStarting, starting)
	case affectedByCause[causeKeyRemoved].power > 0 && !healthyPower.HasQuorum():
		d.setCause(causeKeyRemoved, affectedByCause[causeKeyRemoved])
	case !(quorum.Power{Total: totalPower, Live: managedPower}).HasQuorum() && managedPower > 0:
		d.explainMinority(reports, managedPower)
	default:
		d.Reason, d.Message = CauseUnknown, "the nodes with more than two thirds of the voting power show no fault"
		d.Advice, d.Command = remedy.New("read the nodes' logs, %s, then restart the nodes together",
			remedy.FixTemplate.WithText("revert a pod template that has not produced a block yet")), remedy.Recover()
	}
	return d
}

// powerAwaitingPeer returns the power of the only node that responds, if it is in block sync without a peer. Such a node
// has no fault, but cannot vote: CometBFT leaves block sync only after a peer has reported its height.
func powerAwaitingPeer(reports []nodeReport) int64 {
	i := slices.IndexFunc(reports, func(r nodeReport) bool { return r.power > 0 && r.node != nil && r.node.CatchingUp && r.node.Peers == 0 })
	if i < 0 || countResponding(reports) > 1 {
		return 0
	}
	return reports[i].power
}

// mainCause returns the cause that affects the most voting power. An upgrade at which the chain is halted comes first,
// because every repaired node would stop there too, and because recover cannot perform an upgrade.
func mainCause(causes []diag.Reason, affectedByCause map[diag.Reason]affectedNodes, reports []nodeReport) diag.Reason {
	if i := slices.IndexFunc(reports, func(report nodeReport) bool { return report.awaitsUpgrade }); i >= 0 {
		cause, _ := reports[i].symptom()
		return cause
	}
	return slices.MaxFunc(causes, func(a, b diag.Reason) int { return cmp.Compare(affectedByCause[a].power, affectedByCause[b].power) })
}

// groupByState groups the nodes by their state. The group with the most voting power comes first.
func groupByState(reports []nodeReport) (groups []Group) {
	for _, report := range reports {
		i := slices.IndexFunc(groups, func(g Group) bool { return g.HaltState == report.state() })
		if i < 0 {
			i, groups = len(groups), append(groups, Group{HaltState: report.state()})
		}
		groups[i].Names, groups[i].Power = append(groups[i].Names, report.name), groups[i].Power+report.power
	}
	slices.SortStableFunc(groups, func(a, b Group) int { return cmp.Compare(b.Power, a.Power) })
	return groups
}

// setCauseWithRepairAdvice calls setCause, and then refines the advice by naming the nodes to repair.
func (d *Diagnosis) setCauseWithRepairAdvice(cause diag.Reason, affectedByCause map[diag.Reason]affectedNodes, reports []nodeReport) {
	affected := affectedByCause[cause]
	d.setCause(cause, affected)
	switch cause {
	case CauseAppHash:
		d.adviseDataCopy(reports, affected.names)
	case CauseBinaryFails:
		d.adviseDataRepair(reports, affected.names)
	case CauseNoPeers:
		d.adviseFixingOnlyPeer(slices.Concat(affectedByCause[CauseBinaryFails].names, affectedByCause[CauseStartRefused].names))
	}
}

func countResponding(reports []nodeReport) (count int) {
	for _, report := range reports {
		if report.node != nil && !roster.IsFollower(report.ordinal) {
			count++
		}
	}
	return count
}

// explainMinority handles a network whose validators work, but need external validators for a quorum.
func (d *Diagnosis) explainMinority(reports []nodeReport, managedPower int64) {
	const contact = "contact the operators of the other validators"
	if i := slices.IndexFunc(reports, func(report nodeReport) bool { return report.power > 0 && report.node != nil && report.node.Peers == 0 }); i >= 0 {
		d.setCause(CauseNoPeers, affectedNodes{names: []string{reports[i].name}, power: reports[i].power})
		d.Advice, d.Command, d.MightResolveItself = remedy.Text(checkPeersAdvice+", or "+contact), remedy.Command{}, true
		return
	}
	d.Reason, d.Advice = CauseTooLittlePower, remedy.Text(contact)
	d.Message = fmt.Sprintf("this network's validators show no fault, but have only %d of %d voting power", managedPower, d.Total)
}

const checkPeersAdvice = "check the sentries (if any), the NetworkPolicies and the peer settings"

// setCause sets the cause, the message and the standard advice for that cause.
func (d *Diagnosis) setCause(cause diag.Reason, affected affectedNodes) {
	problem, detail := "", fault.Truncate(affected.detail, 500)
	d.Reason, d.affected = cause, affected
	switch cause {
	case CauseMissedUpgrade:
		problem, detail = fmt.Sprintf("the binary for upgrade %q is missing", detail), ""
		d.Advice, d.Command = remedy.Text("deploy the upgrade's image"), remedy.UpgradeTo("IMAGE")
	case CauseHaltHeight:
		problem = "the configured halt height or halt time is reached"
		d.Advice, d.Command = remedy.Text("unless spec.upgrades has an entry for this height, remove the setting and restart the nodes with the next release"),
			remedy.RecoverWith("IMAGE")
	case CauseAppHash:
		problem = "the app hash differs"
		d.Advice, d.Command = remedy.Text("find out which side is right, give all nodes its binary, and replace the data of the other side"),
			remedy.Resync("NAME")
	case CauseBinaryFails:
		problem = "the chain binary fails"
		d.Advice, d.Command = remedy.New("%s, and restart all nodes with a fixed image",
			remedy.FixTemplate.WithText("correct the pod template")), remedy.RecoverWith("IMAGE")
	case CauseProbeFailed:
		problem = "a failing probe restarts the container"
		d.Advice, d.Command = remedy.New("%s, then restart the nodes",
			remedy.FixTemplate.WithText("correct or remove the probe in the pod template")), remedy.Recover()
	case CauseOOMKilled:
		problem = "the container runs out of memory"
		d.Advice, d.Command = remedy.Text("give the container more memory in the pod template, then restart the nodes"), remedy.Recover()
	case CauseDiskFull:
		problem = "the disk is full"
		d.Advice, d.Command = remedy.Text("expand the volumes or free space on them, then restart the nodes"), remedy.Recover()
	case CauseTooLittlePower:
		problem = "too little voting power is online, because no node is running"
		d.Advice, d.Command = remedy.New("%s, and bring back the missing pods",
			remedy.FixNode.WithText("fix the pods that cannot start")), remedy.Recover()
	case causeKeyRemoved:
		d.Reason, problem = CauseTooLittlePower, "too little voting power is online, because a handover has removed the key"
		d.Advice = remedy.Text("the handover cannot continue without blocks: make sure that no other process has the key, then start one signer with the key and the node's priv_validator_state.json")
	case CauseKeyMismatch:
		problem = "the staked key is missing"
		d.Advice = remedy.New("stop any other process that has the key and give the node its priv_validator_state.json, %s, then restart the nodes",
			remedy.RestoreKey.WithText("restore the key in the Secret"))
		d.Command = remedy.Recover()
	case CauseStartRefused:
		problem = "rollcall-node refuses to start the chain binary"
		d.Advice = remedy.New("%s; if the key has signed without this volume, stop any other process that has the key and %s; then restart the nodes",
			remedy.FixNode.WithText("follow the advice at the end of the node's log"),
			remedy.RestoreData.WithText("put the last signer's priv_validator_state.json on the volume"))
		d.Command = remedy.Recover()
	case CauseDoubleSignCheck:
		problem = "double_sign_check_height stops the node at its own signature"
		d.Advice, d.Command = remedy.Text(hazard.DoubleSignAdvice+", then restart the nodes"), remedy.Recover()
	case CauseStarting:
		problem = "the node runs without RPC, so it is starting, migrating or frozen"
		pod := cmp.Or(affected.pod, &corev1.Pod{})
		d.Advice = remedy.New("wait, and follow the logs with %s; only if a node makes no progress, restart it with %s",
			remedy.Kubectl("logs -f %s", pod.Name).InCluster(kube.ClusterOf(pod)), remedy.Kubectl("delete pod %s", pod.Name).InCluster(kube.ClusterOf(pod)))
	case CauseStuckRound:
		problem = "consensus does not leave the prevote step"
		d.Advice, d.Command = remedy.Text("restart the nodes"), remedy.Recover()
	case CauseNoPeers:
		problem = "no peer is connected"
		d.Advice, d.Command = remedy.Text(checkPeersAdvice+", then restart the nodes together"), remedy.Recover()
	}
	d.Message = strings.TrimSuffix(fmt.Sprintf("%s on %s (power %d of %d): %s", problem,
		listNames(affected.names), affected.power, d.Total, detail), ": ")
}
