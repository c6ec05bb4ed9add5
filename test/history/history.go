// Package history describes and generates sequences of commands, edits and faults. The simulator
// (test/sim) plays them on models, and the soak test (test/e2e) on a real cluster.
package history

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// InitialValidators is the number of validators with which a history starts, unless it sets Stakes.
const InitialValidators = 5

// History is a network and what happens to it.
type History struct {
	// Seed determines the delays of pods and the jitter of retries.
	Seed    uint64
	Setup   Setup
	Actions []Action
}

// Setup describes the network. The zero value is the demo.
type Setup struct {
	Each         bool // one StatefulSet for each validator
	Watcher      bool // with the drain guard; otherwise reconcile runs only after the last action
	OnDelete     bool // the owner's update strategy, in place of a partition
	DriftRoll    bool // spec.drift.roll
	DriftReport  bool // spec.drift.policy is report, as after adopt
	Restores     bool // spec.drift.policy is restore
	NoBudget     bool // spec.safety.faultBudget is 0, and minValidators 1
	JobPolicy    bool // a run is also retried after a timeout, and its back-off doubles; otherwise it is retried much like a workflow
	Unjail       bool // spec.safety.unjail
	Immutable    bool // immutable Secrets, and two pods on each Kubernetes node
	Unguarded    bool // the nodes do not run under rollcall-node, so nothing refuses a key in use
	ExitsAtHalt  bool // the node process ends at the upgrade height
	Sidecar      bool // another container precedes the node's
	ByOrdinal    bool // spec.keys.secret uses {ordinal}
	Sole         bool // the network manages only the first validator; the other four are external
	NodeStatus   bool // the conditions of a pod show that its Kubernetes node is lost
	NodeReader   bool // Rollcall may read Nodes and PersistentVolumes
	SlowStop     bool // a pod uses up its grace period of 60 seconds
	Witnesses    bool // spec.chain.witnesses has two entries
	Keyless      bool // no Secret has an operator key
	Offline      bool // spec.keys.offline
	Protected    bool // spec.safety.protectDelegations
	Resyncs      bool // the pods mount a settings ConfigMap, and rollcall-node carries out its requests
	Large        bool // up to LargeValidators, two pods on each Kubernetes node, and rolls with --at-once auto
	Ordered      bool // podManagementPolicy: OrderedReady
	BlockProbe   bool // a pod is ready only once its node has seen a new block
	LateHalt     bool // a node executes the block at its halt height, as with Cosmos SDK 0.50.0 to 0.50.9
	InternalWAL  bool // a node that restarts within a round is stuck in it, as with only_internal_wal of celestia-core
	LateTx       bool // a transaction waits 15 blocks in the mempool
	LostTx       bool // the first broadcast is lost
	FullSet      bool // max_validators is the number with which the chain starts
	BlindPlans   bool // no node answers a plan's check of a stake, so a refusal comes only at the transaction
	Survive      bool // spec.safety.survive: a cluster or a zone if there are any, and otherwise a Kubernetes node
	Arriving     bool // the last validator runs in another network, and can move into this one
	SilentCuts   bool // a request across a partition of member clusters times out; otherwise it is refused
	PrunedEnv    bool // each edit of the template replaces a ConfigMap with a hashed name
	Deployments  bool // with Each: Deployments in place of the StatefulSets
	Listed       bool // without Each: spec.workload.nodes lists each pod of the shared StatefulSet
	Production   bool // the network is not disposable, so a change has a trial
	MountedFlags bool // the nodes read their flags from a ConfigMap that the user edits in place

	World
}

// Options returns the fields of a setup with their names.
func (s *Setup) Options() []Option {
	return []Option{
		{"each", &s.Each}, {"watcher", &s.Watcher}, {"on-delete", &s.OnDelete}, {"drift.roll", &s.DriftRoll}, {"unjail", &s.Unjail},
		{"immutable", &s.Immutable}, {"unguarded", &s.Unguarded}, {"exits-at-halt", &s.ExitsAtHalt}, {"sidecar", &s.Sidecar},
		{"by-ordinal", &s.ByOrdinal}, {"sole", &s.Sole}, {"witnesses", &s.Witnesses},
		{"node-status", &s.NodeStatus}, {"node-reader", &s.NodeReader}, {"slow-stop", &s.SlowStop},
		{"keyless", &s.Keyless}, {"offline", &s.Offline}, {"protected", &s.Protected}, {"resyncs", &s.Resyncs}, {"large", &s.Large},
		{"internal-wal", &s.InternalWAL}, {"ordered-ready", &s.Ordered}, {"block-probe", &s.BlockProbe}, {"late-halt", &s.LateHalt}, {"late-tx", &s.LateTx}, {"lost-tx", &s.LostTx},
		{"full-set", &s.FullSet}, {"blind-plans", &s.BlindPlans}, {"survive", &s.Survive}, {"arriving", &s.Arriving}, {"silent-cuts", &s.SilentCuts}, {"drift-report", &s.DriftReport},
		{"drift-restore", &s.Restores}, {"no-fault-budget", &s.NoBudget}, {"job-policy", &s.JobPolicy}, {"pruned-env", &s.PrunedEnv},
		{"deployments", &s.Deployments}, {"listed", &s.Listed}, {"production", &s.Production}, {"mounted-flags", &s.MountedFlags},
	}
}

// ResyncsByJob reports whether a Job replaces the data of a validator.
func (s Setup) ResyncsByJob() bool { return s.Resyncs && s.Unguarded && s.Each }

// Option is one field of a Setup.
type Option struct {
	Name string
	On   *bool
}

// Kind is the kind of an action. In its text, NAME stands for the validator and N for the count.
type Kind string

// Commands, with the edits that their documentation requires first.
const (
	Scale           Kind = "scale N"
	Remove          Kind = "remove NAME"
	Replace         Kind = "replace NAME"
	Reinstate       Kind = "reinstate NAME"
	Roll            Kind = "roll"
	RollOne         Kind = "roll NAME"
	RollOneKept     Kind = "roll NAME --no-rollback"
	RollOutdated    Kind = "roll --outdated"
	RollTemplate    Kind = "edit the template; roll"
	RollCrashing    Kind = "set a template that crashes; roll"
	RollSilent      Kind = "set a template that is ready and does not sign; roll"
	RollUnpullable  Kind = "set an image that cannot be pulled; roll"
	RollNoRollback  Kind = "set a template that crashes; roll --no-rollback"
	RollMigrating   Kind = "set a binary that migrates the data; roll --no-rollback"
	RollBadSettings Kind = "set bad node settings; roll"
	Upgrade         Kind = "vote for upgrade v2; upgrade IMAGE"
	Rotate          Kind = "put a new key into the Secret; rotate NAME"
	Handover        Kind = "put the public key into the Secret; handover NAME"
	HandoverOut     Kind = "put the public key into the Secret; handover NAME --out"
)

// RollStarved is a command that the generators leave out, so that each seed keeps its history.
const RollStarved Kind = "set a template that signs one block in N; roll"

// Edits and votes. The generator leaves out ReorderAndForget, BreakImage and ResetManagers.
const (
	ScaleNetwork     Kind = "kubectl scale vnet --replicas=N"
	ScaleSet         Kind = "kubectl scale statefulset --replicas=N"
	ClearRetired     Kind = "clear spec.retired"
	MoveName         Kind = "move the last of spec.workload.names to the front"
	ReorderAndForget Kind = "move the last of spec.workload.names to the front, and recreate the network"
	EditTemplate     Kind = "edit the template"
	BreakTemplate    Kind = "set a template that crashes"
	BreakImage       Kind = "set an image that cannot be pulled"
	ResetManagers    Kind = "reset the managedFields of the StatefulSets"
	Reapply          Kind = "reapply the manifests"
	PrepareHandover  Kind = "put the public key into the Secret of NAME"
	DeleteSecret     Kind = "delete the Secret of NAME if it is retired"
	DeclareUpgrade   Kind = "vote for upgrade v2; add it to spec.upgrades"
	StageUpgrade     Kind = "vote for upgrade v2; add it to spec.upgrades and to the template"
	PostponeUpgrade  Kind = "vote to postpone the upgrade"
	CancelUpgrade    Kind = "vote to cancel the upgrade"
)

// Faults.
const (
	DeletePod   Kind = "delete the pod of NAME"
	Drain       Kind = "evict the pods of NAME and the next validator, as the budget allows"
	CrashNode   Kind = "crash the process of NAME"
	LoseNode    Kind = "power off the Kubernetes node of NAME for N s"
	Isolate     Kind = "isolate NAME from its peers for N s"
	KillWatcher Kind = "kill the watcher"
	ForceUnlock Kind = "force-unlock the lock, although its holder is running"
	// StraySigner has an effect only in a handover.
	StraySigner Kind = "let a forgotten standby of NAME sign once its pod has been without the key for N s"
)

// Interruption is what happens to a command at one of its effects.
type Interruption string

// The interruptions. A retry is a new pod of the same Job.
const (
	KillBefore Interruption = "killed before"
	KillAfter  Interruption = "killed after"
	Retried    Interruption = "killed and retried after"
	Terminated Interruption = "terminated after"
	Evicted    Interruption = "evicted and retried after"
	LostReply  Interruption = "loses the reply to"
)

// Nothing only waits. In a stored history, it keeps the timing of a fault that had no target.
const Nothing Kind = "do nothing"

// Effect names a write or a transaction of a command, such as "delete the pod of validator-2". Its
// repetitions end with " #2", " #3" and so on. The simulator's trace shows the names.
type Effect string

// Action is one step of a history.
type Action struct {
	Kind      Kind
	Validator int
	N         int
	// Cluster is the index of the member in which the user acts, or which a fault hits. Other is a second member.
	Cluster, Other int
	// AllowPause adds --allow-pause to a command.
	AllowPause bool
	// DryRun adds --dry-run to a command, and AndNext the name of the next validator.
	DryRun, AndNext bool
	// NoRetry ends a command after its first pod, even with an error that a Job would retry. Terminated implies it.
	NoRetry bool
	// During is the effect of the previous command after which the action starts; 0 waits for
	// that command's end. Delay is added in both cases.
	During int
	Delay  time.Duration
	// Interruption happens at the command's effect number At, counted from 1.
	Interruption Interruption
	At           int
	// DuringEffect and AtEffect replace the numbers During and At in a stored history. A generator cannot know them.
	DuringEffect, AtEffect Effect
}

// CountsEffects reports whether an action of the history is placed by the number of an effect.
func (h History) CountsEffects() bool {
	return slices.ContainsFunc(h.Actions, func(a Action) bool { return a.During > 0 || a.At > 0 })
}

func (a Action) String() string {
	text := strings.NewReplacer("NAME", fmt.Sprint("validator-", a.Validator), "N", fmt.Sprint(a.N),
		"CLUSTER", ClusterName(a.Cluster), "OTHER", ClusterName(a.Other)).Replace(string(a.Kind))
	if a.Kind.IsClusterFault() {
		text = strings.Replace(text, "for 0 s", "until the commands have ended", 1)
	} else if a.Cluster > 0 && !a.Kind.IsFault() {
		text = "in cluster " + ClusterName(a.Cluster) + ": " + text
	}
	if a.AndNext {
		text += fmt.Sprint(" validator-", a.Validator+1)
	}
	if a.DryRun {
		text += " --dry-run"
	}
	if a.AllowPause {
		text += " --allow-pause"
	}
	if a.NoRetry {
		text += ", without a retry"
	}
	if a.Delay > 0 {
		text = fmt.Sprintf("wait %s; %s", a.Delay, text)
	}
	if a.During > 0 {
		text = fmt.Sprintf("after effect %d of the previous command: %s", a.During, text)
	}
	if a.DuringEffect != "" {
		text = fmt.Sprintf("after %q: %s", a.DuringEffect, text)
	}
	if a.Interruption != "" && a.AtEffect != "" {
		text += fmt.Sprintf(" (%s %q)", a.Interruption, a.AtEffect)
	} else if a.Interruption != "" {
		text += fmt.Sprintf(" (%s effect %d)", a.Interruption, a.At)
	}
	return text
}

func (s Setup) summary() string {
	text := s.describe()
	for _, o := range s.Options() {
		if *o.On {
			text += ", " + o.Name
		}
	}
	return text
}

func (h History) String() string {
	text := "  network: " + h.Setup.summary()
	for i, a := range h.Actions {
		text += fmt.Sprintf("\n  %d. %s", i+1, a)
	}
	return text
}
