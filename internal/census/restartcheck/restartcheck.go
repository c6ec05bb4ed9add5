// Package restartcheck decides whether a chain node would start again after the deletion of its pod. A node is
// identified by its ordinal, its number in the network.
//
// The package has one list of named checks. Every restart, the drain guard, and every dry run and diagnostic command use that list, so
// they cannot disagree. Whether the chain can continue without the node is a separate question, which package plan
// decides.
package restartcheck

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

var checks = []struct {
	name diag.Check
	run  func(*checkInput, context.Context) (diag.Finding, error)
	// passed is the message for a check that finds no problem; empty to print nothing.
	passed string
	// refuses is true if a failure of the check prevents the restart, and false if the check only warns.
	refuses bool
}{
	{diag.ClaimDeletion, (*checkInput).checkClaimDeletion, "", true},
	{diag.StartScript, (*checkInput).checkStartScript, "", true},
	{diag.DataDirectory, (*checkInput).checkDataSurvives, "the chain data outlives the pods", true},
	{diag.PodReplacement, (*checkInput).checkPodReplacement, "", true},
	{diag.WorkloadOwner, (*checkInput).checkWorkloadOwner, "no operator controls the StatefulSets", true},
	{diag.References, (*checkInput).checkReferences, "the objects that new pods need exist", true},
	{diag.PeerServices, (*checkInput).checkPeerServices, "", true},
	{diag.KeyMount, (*checkInput).checkKeyMount, "", true},
	{diag.Scheduling, (*checkInput).checkScheduling, "a Kubernetes node would accept each new pod", true},
	{diag.PodCreation, (*checkInput).checkPodAdmission, "", true},
	{diag.Rollback, (*checkInput).checkRollback, "nothing prevents a rollback", true},
	{diag.UntriedChange, (*checkInput).checkNothingUntried, "", true},
	{diag.LivenessProbe, (*checkInput).checkLivenessProbe, "no probe would interrupt a migration", false},
	{diag.VolumeOwnership, (*checkInput).checkVolumeOwnership, "", false},
	{diag.PullPolicy, (*checkInput).checkPullPolicy, "", false},
	{diag.UnguardedRestarts, (*checkInput).checkUnguardedRestarts, "", false},
	{diag.ImageDigests, (*checkInput).checkImageDigests, "nodes with the same image have the same digest", false},
}

// RefusingChecks returns the checks that can prevent a stop.
func RefusingChecks() (names []diag.Check) {
	for _, check := range checks {
		if check.refuses {
			names = append(names, check.name)
		}
	}
	return names
}

// ReasonInspectionDue means that an inspection of the pod's volumes may change the finding.
const ReasonInspectionDue diag.Reason = "InspectionDue"

// Refusal returns a fault.Refused for a failed check, and otherwise nil. action is what is refused, such as "restarted".
func Refusal(f diag.Finding, action string) error {
	if f.Severity != diag.Failed {
		return nil
	}
	return &RefusalError{f, fault.New(fault.Refused, "%s is not %s, because the check %q has failed", f.Subject(), action, f.Check).
		Because("%s", f.Message).WithAdvice("%s", f.Advice)}
}

// RefusalError is a refusal with the finding on which it rests.
type RefusalError struct {
	Finding diag.Finding
	err     error
}

func (e *RefusalError) Error() string { return e.err.Error() }

func (e *RefusalError) Unwrap() error { return e.err }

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
	// OnlyStops is true if no next pod matters. It is only for diag.DataDirectory, which then checks what the deletion would erase.
	OnlyStops bool
	// IsEviction is true if Kubernetes replaces the pod, so that no run watches the new pod or rolls it back.
	IsEviction bool
	// KeepsSettings is true if the operation could not undo an edited ConfigMap, and so must not deploy one.
	KeepsSettings bool
	// SkippedChecks lists the checks whose results do not matter to the operation.
	SkippedChecks []diag.Check
}

func (r Restart) action() string {
	if r.OnlyStops {
		return "stopped"
	}
	return "restarted"
}

// EvictionOf returns the restart that the eviction of a node's pod causes.
func EvictionOf(nodeStates *workload.NodeStates, ordinal int) Restart {
	// A drain cordons the Kubernetes node itself, and a pod with a local volume returns when the drain has ended.
	return Restart{Ordinal: ordinal, Revision: nodeStates.ByOrdinal[ordinal].NextPodRevision, IsEviction: true, SkippedChecks: []diag.Check{diag.Scheduling}}
}

// PossibleRestarts returns the restarts that can happen without another edit of the workloads. A node has up to two:
// Kubernetes may recreate a lost pod, or Rollcall may deploy a pod template that the pod does not run yet.
func PossibleRestarts(nodeStates *workload.NodeStates, ordinals roster.Ordinals) (all []Restart) {
	for _, ordinal := range ordinals {
		node := nodeStates.ByOrdinal[ordinal]
		all = append(all, Restart{Ordinal: ordinal, Revision: node.NextPodRevision, IsEviction: true})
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
			if err := cmp.Or(err, Refusal(result, restart.action())); err != nil {
				return err
			}
		}
	}
	return nil
}

// Check runs one check. A node that Rollcall only monitors has no pod template, so only its claims are checked.
func (c Checker) Check(ctx context.Context, name diag.Check, restart Restart) (result diag.Finding, err error) {
	for _, check := range checks {
		if check.name == name && (c.appliesTo(restart) || name == diag.ClaimDeletion) && !slices.Contains(restart.SkippedChecks, name) {
			result, err = check.run(&checkInput{c, restart, c.NodeStates.ByOrdinal[restart.Ordinal]}, ctx)
		}
	}
	if fault.HasCode(err, fault.Config) { // a permission or a ControllerRevision is missing
		result, err = notChecked(err), nil
	}
	result.Check, result.Subjects = name, []string{c.NodeStates.Layout.Name(restart.Ordinal)}
	return result, err
}

// appliesTo reports whether the restarted node has a pod template that can be checked.
func (c Checker) appliesTo(restart Restart) bool {
	return c.NodeStates.ByOrdinal[restart.Ordinal].TemplateRevision != ""
}

func notChecked(err error) diag.Finding {
	return diag.Finding{Severity: diag.Unknown, Message: "not checked: " + fault.Message(err).String()}
}

// Report runs all checks. Nodes with the same problem share one finding. A check that every node has passed yields one
// finding with the severity OK, or none if the check has no message for that case.
func (c Checker) Report(ctx context.Context, restarts []Restart) (all []diag.Finding) {
	hasTemplates := slices.ContainsFunc(restarts, c.appliesTo)
	c.images = c.runningImages()
	for _, check := range checks {
		indexByMessage := map[string]int{}
		for _, restart := range restarts {
			result, err := c.Check(ctx, check.name, restart)
			if err != nil {
				result.Severity, result.Message = diag.Unknown, notChecked(err).Message
			}
			switch i, repeated := indexByMessage[result.Message]; {
			case result.Severity == diag.OK:
			case repeated:
				all[i].Subjects = slices.Compact(append(all[i].Subjects, result.Subjects...))
			default:
				indexByMessage[result.Message], all = len(all), append(all, result)
			}
		}
		if len(indexByMessage) == 0 && check.passed != "" && hasTemplates {
			all = append(all, diag.Finding{Check: check.name, Message: check.passed})
		}
	}
	return all
}

// Warnings returns the warnings to show to a user before the restarts. It omits diag.Scheduling and diag.PodCreation,
// which never warn and need optional permissions. It also omits diag.UnguardedRestarts and diag.PullPolicy, which
// concern restarts that Rollcall does not make.
func (c Checker) Warnings(ctx context.Context, restarts []Restart, skip ...diag.Check) (lines []remedy.Advice) {
	restarts = slices.Clone(restarts)
	for i := range restarts {
		restarts[i].SkippedChecks = slices.Concat(restarts[i].SkippedChecks, skip,
			[]diag.Check{diag.Scheduling, diag.PodCreation, diag.UnguardedRestarts, diag.PullPolicy})
	}
	for _, r := range c.Report(ctx, restarts) {
		if r.Severity != diag.OK {
			lines = append(lines, remedy.Join("; ", r.Text(), r.Advice))
		}
	}
	return lines
}
