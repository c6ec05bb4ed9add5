// Package restartcheck decides whether a chain node would start again after the deletion of its pod. A node is
// identified by its ordinal, its number in the network.
//
// The package has one list of named checks. Every restart, dry run and diagnostic command uses that list, so they
// cannot disagree. Whether the chain can continue without the node is a separate question, which package plan
// decides.
package restartcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// CheckName identifies a check. The doctor command prints it.
type CheckName string

// The names of the checks.
const (
	DataCheck              CheckName = "data directory"     // whether the chain data outlives the pod
	WorkloadOwnerCheck     CheckName = "workload owner"     // whether a Kubernetes operator controls the workload
	ReplacementCheck       CheckName = "pod replacement"    // whether the old pod stops before the new pod starts
	UnguardedRestartsCheck CheckName = "unguarded restarts" // whether Kubernetes restarts the pod without Rollcall's quorum check
	ReferencesCheck        CheckName = "references"         // whether the ConfigMaps, Secrets and claims of the new pod exist
	KeyMountCheck          CheckName = "key mount"          // whether the new pod gets the consensus key
	SchedulingCheck        CheckName = "scheduling"         // whether a Kubernetes node would accept the new pod
	AdmissionCheck         CheckName = "pod creation"       // whether the API server would admit the new pod
	RollbackCheck          CheckName = "rollback"           // whether the previous revision could be restored
	LivenessCheck          CheckName = "liveness probe"     // whether the probes leave time for a slow start
	VolumeOwnershipCheck   CheckName = "volume ownership"   // whether fsGroup makes the kubelet change the owner of every file
	PullPolicyCheck        CheckName = "pull policy"        // whether the pod can start without its image registry
	DigestsCheck           CheckName = "image digests"      // whether an image tag has the same digest on all nodes
)

var checks = []struct {
	name CheckName
	run  func(*checkInput, context.Context) (Result, error)
	// passed is the message for a check that finds no problem; empty to print nothing.
	passed string
	// refuses is true if a failure of the check prevents the restart, and false if the check only warns.
	refuses bool
}{
	{DataCheck, (*checkInput).checkDataSurvives, "the chain data outlives the pods", true},
	{ReplacementCheck, (*checkInput).checkPodReplacement, "", true},
	{WorkloadOwnerCheck, (*checkInput).checkWorkloadOwner, "no operator controls the StatefulSets", true},
	{ReferencesCheck, (*checkInput).checkReferences, "the objects that new pods need exist", true},
	{KeyMountCheck, (*checkInput).checkKeyMount, "", true},
	{SchedulingCheck, (*checkInput).checkScheduling, "a Kubernetes node would accept each new pod", true},
	{AdmissionCheck, (*checkInput).checkPodAdmission, "", true},
	{RollbackCheck, (*checkInput).checkRollback, "nothing prevents a rollback", true},
	{LivenessCheck, (*checkInput).checkLivenessProbe, "no probe would interrupt a migration", false},
	{VolumeOwnershipCheck, (*checkInput).checkVolumeOwnership, "", false},
	{PullPolicyCheck, (*checkInput).checkPullPolicy, "", false},
	{UnguardedRestartsCheck, (*checkInput).checkUnguardedRestarts, "", false},
	{DigestsCheck, (*checkInput).checkImageDigests, "nodes with the same image have the same digest", false},
}

// Verdict is the outcome of a check.
type Verdict int

// The verdicts.
const (
	OK      Verdict = iota // the check has found no problem
	Unknown                // the pod's spec or missing permissions prevent a decision
	Warning                // the restart is allowed, but has a risk
	Refused                // the restart must not happen
)

// Result is the outcome of one check, with an explanation and advice for the user.
type Result struct {
	Check   CheckName
	Verdict Verdict
	Message string
	Advice  remedy.Advice
	// NeedsInspection is true if an inspection of the pod's volumes is due, which may change the verdict.
	NeedsInspection bool
	// Nodes are the names of the nodes with this result.
	Nodes []string

	onlyStops bool
}

// Text returns the message with the nodes that it applies to.
func (r Result) Text() string {
	const maxListed = 4
	nodes := strings.Join(r.Nodes[:min(len(r.Nodes), maxListed)], ", ")
	if len(r.Nodes) > maxListed {
		nodes += fmt.Sprintf(" and %d more", len(r.Nodes)-maxListed)
	}
	return nodes + ": " + r.Message
}

// Err returns a fault.Refused for the verdict Refused, and otherwise nil.
func (r Result) Err() error {
	if r.Verdict != Refused {
		return nil
	}
	action := "restarted"
	if r.onlyStops {
		action = "stopped"
	}
	return fault.New(fault.Refused, "%s is not %s, because the check %q has failed", r.Nodes[0], action, r.Check).
		Because("%s", r.Message).WithAdvice("%s", r.Advice)
}

// Restart is the replacement of one node's pod.
type Restart struct {
	Ordinal int
	// Revision is the revision of the new pod; empty for the current pod template.
	Revision string
	// RollbackRevision is the revision to roll back to if the new pod fails; empty if there is no rollback.
	RollbackRevision string
	// Image replaces the chain node's image in Revision; empty if the image does not change.
	Image string
	// EditsWorkload is true if the operation changes the pod template or the replicas.
	EditsWorkload bool
	// OnlyStops is true if no next pod matters. It is only for DataCheck, which then checks what the deletion would erase.
	OnlyStops bool
	// SkippedChecks lists the checks whose results do not matter to the operation.
	SkippedChecks []CheckName
}

// PossibleRestarts returns the restarts that can happen without another edit of the workloads. A node has up to two:
// Kubernetes may recreate a lost pod, or Rollcall may deploy a pod template that the pod does not run yet.
func PossibleRestarts(nodeStates *workload.NodeStates, ordinals roster.Ordinals) (all []Restart) {
	for _, ordinal := range ordinals {
		node := nodeStates.ByOrdinal[ordinal]
		all = append(all, Restart{Ordinal: ordinal, Revision: node.NextPodRevision})
		if node.NextPodRevision != node.TemplateRevision {
			all = append(all, Restart{Ordinal: ordinal, Revision: node.TemplateRevision})
		}
	}
	return all
}

// Checker checks the nodes of a network.
type Checker struct {
	Clients    *kube.Clients
	Network    *v1alpha1.ValidatorNetwork
	NodeStates *workload.NodeStates
	Now        time.Time
	Cache      *Cache

	// images caches the image IDs of all pods during Report.
	images imageIDs
}

// checkInput is the input of the checks for one restart.
type checkInput struct {
	Checker
	Restart
	nodeState workload.NodeState // the workload and pod of the node that restarts
}

// RequireRestartable runs the blocking checks for the restarts. It returns a fault.Refused error for the first check
// that refuses a restart. Any other error means that a check could not be completed, and that a retry might succeed.
func (c Checker) RequireRestartable(ctx context.Context, restarts ...Restart) error {
	for _, restart := range restarts {
		for _, check := range checks {
			if !check.refuses {
				continue
			}
			result, err := c.Check(ctx, check.name, restart)
			if err := cmp.Or(err, result.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

// Check runs one check. A node that Rollcall only monitors passes every check, because Rollcall never deletes its
// pod.
func (c Checker) Check(ctx context.Context, name CheckName, restart Restart) (result Result, err error) {
	for _, check := range checks {
		if check.name == name && c.appliesTo(restart) && !slices.Contains(restart.SkippedChecks, name) {
			result, err = check.run(&checkInput{c, restart, c.NodeStates.ByOrdinal[restart.Ordinal]}, ctx)
		}
	}
	if fault.HasCode(err, fault.Config) { // a permission or a ControllerRevision is missing
		result, err = notChecked(err), nil
	}
	result.Check, result.Nodes, result.onlyStops = name, []string{c.NodeStates.Layout.Name(restart.Ordinal)}, restart.OnlyStops
	return result, err
}

// appliesTo reports whether the restarted node has a pod template that can be checked.
func (c Checker) appliesTo(restart Restart) bool {
	return c.NodeStates.ByOrdinal[restart.Ordinal].TemplateRevision != ""
}

func notChecked(err error) Result {
	return Result{Verdict: Unknown, Message: "not checked: " + fault.Message(err).String()}
}

// Report runs all checks. Nodes with the same problem share one Result. A check that every node has passed yields one
// Result with the verdict OK, or none if the check has no message for that case.
func (c Checker) Report(ctx context.Context, restarts []Restart) (all []Result) {
	if !slices.ContainsFunc(restarts, c.appliesTo) {
		return nil
	}
	c.images = c.runningImages()
	for _, check := range checks {
		indexByMessage := map[string]int{}
		for _, restart := range restarts {
			result, err := c.Check(ctx, check.name, restart)
			if err != nil {
				result.Verdict, result.Message = Unknown, notChecked(err).Message
			}
			switch i, repeated := indexByMessage[result.Message]; {
			case result.Verdict == OK:
			case repeated:
				all[i].Nodes = slices.Compact(append(all[i].Nodes, result.Nodes...))
			default:
				indexByMessage[result.Message], all = len(all), append(all, result)
			}
		}
		if len(indexByMessage) == 0 && check.passed != "" {
			all = append(all, Result{Check: check.name, Message: check.passed})
		}
	}
	return all
}

// Warnings returns the warnings to show to a user before the restarts. It omits SchedulingCheck and AdmissionCheck,
// which never warn and need optional permissions. It also omits UnguardedRestartsCheck and PullPolicyCheck, which
// concern restarts that Rollcall does not make.
func (c Checker) Warnings(ctx context.Context, restarts []Restart, skip ...CheckName) (lines []remedy.Advice) {
	restarts = slices.Clone(restarts)
	for i := range restarts {
		restarts[i].SkippedChecks = slices.Concat(restarts[i].SkippedChecks, skip,
			[]CheckName{SchedulingCheck, AdmissionCheck, UnguardedRestartsCheck, PullPolicyCheck})
	}
	for _, r := range c.Report(ctx, restarts) {
		if r.Verdict != OK {
			lines = append(lines, remedy.Join("; ", remedy.Text(r.Text()), r.Advice))
		}
	}
	return lines
}
