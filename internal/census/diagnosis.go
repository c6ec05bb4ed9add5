package census

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Cause is the likely cause of a halt.
type Cause string

// The causes.
const (
	CauseMissedUpgrade   Cause = "MissedUpgrade"
	CauseHaltHeight      Cause = "HaltHeight"
	CauseAppHash         Cause = "AppHashMismatch"
	CausePreviousHistory Cause = "PreviousHistory" // a node runs on data from before a reset
	CauseBinaryFails     Cause = "BinaryFails"
	CauseProbeFailed     Cause = "ProbeFailed"
	CauseOOMKilled       Cause = "OOMKilled"
	CauseDiskFull        Cause = "DiskFull"
	CauseTooLittlePower  Cause = "TooLittlePower"
	CauseNoPeers         Cause = "NoPeers"
	CausePeersFailed     Cause = "PeersFailed" // the validators work, but their sentries or other peers do not
	CauseStuckRound      Cause = "StuckRound"
	CauseDoubleSignCheck Cause = "DoubleSignCheck"
	CauseKeyMismatch     Cause = "KeyMismatch"
	CauseStarting        Cause = "Starting" // the nodes run, but do not serve RPC yet
	CauseUnknown         Cause = "Unknown"
)

// causeKeyless is a validator whose key an unfinished handover has removed. It is reported last, because the
// handover can continue once the other validators are repaired.
const causeKeyless Cause = "Keyless"

// Diagnosis explains a halt.
type Diagnosis struct {
	Cause Cause
	// Message names the cause and the validators that it affects.
	Message string
	// Remedy is what a user must do. Command is an optional command to run as part of it.
	Remedy  remedy.Advice
	Command remedy.Command
	// Groups are the nodes with equal state, the most voting power first.
	Groups []Group
	Total  int64 // voting power of the consensus set
	// Stuck are the pods whose nodes cannot leave the current round; see chain.Inspection.
	Stuck []types.UID `json:"-"`
	// FailedFollowers are the nodes without a stake, such as sentries, that relay no votes. On a halted chain they
	// may still have the last block.
	FailedFollowers []string `json:"-"`
	// MayPass is true if the halt may end without action here: the validators lack peers that are starting, or
	// that other operators may repair.
	MayPass bool `json:"-"`

	blamed affectedNodes // the validators in Message
}

// Next returns Remedy followed by Command.
func (d *Diagnosis) Next() remedy.Advice { return Fix{d.Remedy, d.Command}.Next() }

// Group is the validators whose nodes report the same state.
type Group struct {
	NodeState
	Names []string
	Power int64
}

// NodeState is where a node has stopped. Height is 0 for a node that does not respond.
type NodeState struct {
	Height  int64
	Round   int
	AppHash string // empty if the node does not report its own
	Version string // of the application, with the image
}

// Describe returns a group in one line.
func (d *Diagnosis) Describe(g Group) string {
	state := "no response"
	if g.Height > 0 {
		state = fmt.Sprintf("height %d, round %d, app hash %.12s", g.Height, g.Round, cmp.Or(g.AppHash, "unknown"))
	}
	return fmt.Sprintf("%s (power %d of %d): %s, %s", listNames(g.Names), g.Power, d.Total, state, g.Version)
}

func listNames(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

func (r nodeReport) state() NodeState {
	s := NodeState{Round: r.inspection.Round, AppHash: r.inspection.AppHash, Version: "no pod"}
	if r.node != nil {
		s.Height = r.node.Height
	}
	if r.unknown {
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
	return nodelog.Last(log, nodelog.UpgradeNeeded, nodelog.BinaryTooOld).Upgrade
}

// problem returns why a node cannot vote for the next block. The cause is empty if no problem is visible.
// responding is the number of validator nodes that respond to RPC requests.
func (r nodeReport) problem(responding int) (cause Cause, detail string) {
	if cause, detail := r.symptom(); cause != "" {
		return cause, detail
	}
	switch {
	case r.wrongKey != "":
		return CauseKeyMismatch, r.wrongKey
	case r.node != nil:
		// The last node of a network has no peers because the others are down.
		if r.node.Peers == 0 && responding > 1 {
			return CauseNoPeers, ""
		}
		if r.inspection.Stuck {
			return CauseStuckRound, ""
		}
	case workload.Ready(r.pod) && responding == 0: // a NetworkPolicy or a wrong address may hide all nodes
	case r.starting && r.keyless:
		return causeKeyless, ""
	case r.starting:
		return CauseStarting, ""
	case workload.Ready(r.pod):
	case workload.LastExit(r.pod) != nil && !workload.NodeLost(r.pod):
		return CauseBinaryFails, workload.Trouble(r.pod)
	default:
		return CauseTooLittlePower, workload.Trouble(r.pod)
	}
	return "", ""
}

// symptom returns the cause that a node's state or log shows; empty if there is none.
func (r nodeReport) symptom() (cause Cause, detail string) {
	upgrade := missedUpgrade(r.log)
	switch {
	case r.node == nil && nodelog.DoubleSignPanic(r.log):
		return CauseDoubleSignCheck, ""
	case r.unexecuted() && r.planned.Height == r.node.Height:
		return CauseMissedUpgrade, r.planned.Name
	case upgrade != "":
		return CauseMissedUpgrade, upgrade
	case nodelog.Last(r.log, nodelog.HaltReached).Kind != nodelog.None:
		return CauseHaltHeight, ""
	case r.divergence != "", nodelog.WrongAppHash(r.log):
		return CauseAppHash, r.divergence
	case r.unexecuted():
		return CauseBinaryFails, fmt.Sprintf("block %d is stored but not executed", r.node.Height)
	case nodelog.ConsensusFailed(r.log):
		return CauseBinaryFails, cmp.Or(workload.Trouble(r.pod), "the log reports CONSENSUS FAILURE")
	}
	return "", ""
}

// affectedNodes lists the validators that share a problem.
type affectedNodes struct {
	names  []string
	power  int64
	detail string // from the first validator that has a detail
}

// diagnose groups the nodes by state, and selects as the cause the problem that affects the most voting power.
func diagnose(reports []nodeReport, total int64) *Diagnosis {
	d := &Diagnosis{Total: total, Groups: groupByState(reports)}
	responding := countResponding(reports)
	findings := map[Cause]affectedNodes{}
	able := quorum.Power{Total: total, Live: total} // Live is the power without a known problem
	var ours int64                                  // the power of this network's validators
	for _, r := range reports {
		ours += r.power
		cause, detail := r.problem(responding)
		if f := findings[cause]; cause != "" && r.power > 0 {
			findings[cause] = affectedNodes{append(f.names, r.name), f.power + r.power, cmp.Or(f.detail, detail)}
			able.Live -= r.power
		}
	}
	starting := findings[CauseStarting]
	able.Live += starting.power // these nodes need no remedy
	causes := []Cause{
		CauseMissedUpgrade,
		CauseHaltHeight,
		CauseAppHash,
		CauseDoubleSignCheck,
		CauseKeyMismatch,
		CauseBinaryFails,
		CauseTooLittlePower,
		CauseNoPeers,
		CauseStuckRound,
	}
	// A restart fixes the last two causes. Ignore them if the other problems would still prevent a quorum.
	if restarted := (quorum.Power{Total: total, Live: able.Live + findings[CauseNoPeers].power + findings[CauseStuckRound].power}); !restarted.OK() {
		causes = causes[:len(causes)-2]
	}
	worst := slices.MaxFunc(causes, func(a, b Cause) int { return cmp.Compare(findings[a].power, findings[b].power) })
	// A restart cannot repair a node with a wrong app hash, and that node may be the only peer of the others.
	divergedRelay := findings[CauseAppHash].power > 0 &&
		(worst == CauseNoPeers ||
			able.OK() && starting.power == 0 && ours == total)
	if divergedRelay {
		worst = CauseAppHash
	}
	switch f := findings[worst]; {
	case f.power > 0 && (!able.OK() || ours < total), divergedRelay:
		d.blame(worst, findings, reports)
	case starting.power > 0 && (!(quorum.Power{Total: total, Live: able.Live - starting.power}).OK() || ours < total):
		d.explain(CauseStarting, starting)
	case findings[causeKeyless].power > 0 && !able.OK():
		d.explain(causeKeyless, findings[causeKeyless])
	case !(quorum.Power{Total: total, Live: ours}).OK() && ours > 0:
		d.explainMinority(reports, ours)
	default:
		d.Cause, d.Message = CauseUnknown, "the nodes with more than two thirds of the voting power show no fault"
		d.Remedy, d.Command = remedy.New("read the nodes' logs, %s, then restart the nodes together",
			remedy.FixTemplate.As("revert a pod template that has not produced a block yet")), remedy.Recover()
	}
	return d
}

// groupByState returns the groups, the strongest first.
func groupByState(reports []nodeReport) (groups []Group) {
	for _, r := range reports {
		i := slices.IndexFunc(groups, func(g Group) bool { return g.NodeState == r.state() })
		if i < 0 {
			i, groups = len(groups), append(groups, Group{NodeState: r.state()})
		}
		groups[i].Names, groups[i].Power = append(groups[i].Names, r.name), groups[i].Power+r.power
	}
	slices.SortStableFunc(groups, func(a, b Group) int { return cmp.Compare(b.Power, a.Power) })
	return groups
}

// blame sets the cause of the halt, and adds the advice that is specific to that cause.
func (d *Diagnosis) blame(cause Cause, findings map[Cause]affectedNodes, reports []nodeReport) {
	f := findings[cause]
	d.explain(cause, f)
	switch cause {
	case CauseAppHash:
		d.adviseCopy(reports, f.names)
	case CauseBinaryFails:
		d.adviseRepair(reports, f.names)
	case CauseNoPeers:
		d.adviseHub(findings[CauseBinaryFails].names)
	}
}

func countResponding(reports []nodeReport) (count int) {
	for _, r := range reports {
		if r.node != nil && !roster.IsFollower(r.ordinal) {
			count++
		}
	}
	return count
}

// explainMinority handles a network whose validators work, but need external validators for a quorum.
func (d *Diagnosis) explainMinority(reports []nodeReport, ours int64) {
	const contact = "contact the operators of the other validators"
	if i := slices.IndexFunc(reports, func(r nodeReport) bool { return r.power > 0 && r.node != nil && r.node.Peers == 0 }); i >= 0 {
		d.explain(CauseNoPeers, affectedNodes{names: []string{reports[i].name}, power: reports[i].power})
		d.Remedy, d.Command, d.MayPass = remedy.Text(checkPeers+", or "+contact), remedy.Command{}, true
		return
	}
	d.Cause, d.Remedy = CauseTooLittlePower, remedy.Text(contact)
	d.Message = fmt.Sprintf("this network's validators show no fault, but have only %d of %d voting power", ours, d.Total)
}

const checkPeers = "check the sentries (if any), the NetworkPolicies and the peer settings"

func (d *Diagnosis) explain(cause Cause, f affectedNodes) {
	what, detail := "", fault.Clip(f.detail, 500)
	d.Cause, d.blamed = cause, f
	switch cause {
	case CauseMissedUpgrade:
		what, detail = fmt.Sprintf("the binary for upgrade %q is missing", detail), ""
		d.Remedy, d.Command = remedy.Text("deploy the upgrade's image"), remedy.UpgradeTo("IMAGE")
	case CauseHaltHeight:
		what = "the configured halt height or halt time is reached"
		d.Remedy, d.Command = remedy.Text("unless spec.upgrades has an entry for this height, remove the setting and restart the nodes with the next release"), remedy.RecoverWith("IMAGE")
	case CauseAppHash:
		what = "the app hash differs"
		d.Remedy, d.Command = remedy.Text("find out which side is right, give all nodes its binary, and replace the data of the other side"), remedy.Resync("NAME")
	case CauseBinaryFails:
		what = "the chain binary fails"
		d.Remedy, d.Command = remedy.New("%s, and restart all nodes with a fixed image",
			remedy.FixTemplate.As("correct the pod template")), remedy.RecoverWith("IMAGE")
	case CauseProbeFailed:
		what = "a failing probe restarts the container"
		d.Remedy, d.Command = remedy.New("%s, then restart the nodes",
			remedy.FixTemplate.As("correct or remove the probe in the pod template")), remedy.Recover()
	case CauseOOMKilled:
		what = "the container runs out of memory"
		d.Remedy, d.Command = remedy.Text("give the container more memory in the pod template, then restart the nodes"), remedy.Recover()
	case CauseDiskFull:
		what = "the disk is full"
		d.Remedy, d.Command = remedy.Text("expand the volumes or free space on them, then restart the nodes"), remedy.Recover()
	case CauseTooLittlePower:
		what = "too little voting power is online, because no node is running"
		d.Remedy, d.Command = remedy.New("%s, and bring back the missing pods",
			remedy.FixNode.As("fix the pods that cannot start")), remedy.Recover()
	case causeKeyless:
		d.Cause, what = CauseTooLittlePower, "too little voting power is online, because a handover has removed the key"
		d.Remedy = remedy.Text("the handover cannot continue without blocks: make sure that no other process has the key, then start one signer with the key and the node's priv_validator_state.json")
	case CauseKeyMismatch:
		what = "the staked key is missing"
		d.Remedy = remedy.New("stop any other process that has the key and give the node its priv_validator_state.json, %s, then restart the nodes",
			remedy.RestoreKey.As("restore the key in the Secret"))
		d.Command = remedy.Recover()
	case CauseDoubleSignCheck:
		what = "double_sign_check_height stops the node at its own signature"
		d.Remedy, d.Command = remedy.Text(hazard.DoubleSignAdvice+", then restart the nodes"), remedy.Recover()
	case CauseStarting:
		what = "the node runs without RPC, so it is starting or migrating"
		d.Remedy = remedy.New("wait, and follow the logs with %s; only if a node makes no progress, restart it with %s",
			remedy.Kubectl("logs -f POD"), remedy.Kubectl("delete pod POD"))
	case CauseStuckRound:
		what = "consensus does not leave the prevote step"
		d.Remedy, d.Command = remedy.Text("restart the nodes"), remedy.Recover()
	case CauseNoPeers:
		what = "no peer is connected"
		d.Remedy, d.Command = remedy.Text(checkPeers+", then restart the nodes together"), remedy.Recover()
	}
	d.Message = strings.TrimSuffix(fmt.Sprintf("%s on %s (power %d of %d): %s", what, listNames(f.names), f.power, d.Total, detail), ": ")
}
