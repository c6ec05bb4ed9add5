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
type Name string

// The checks.
const (
	Data        Name = "data directory"
	Owner       Name = "workload owner"
	Replacement Name = "pod replacement"
	Unguarded   Name = "unguarded restarts"
	References  Name = "references"
	KeyMount    Name = "key mount"
	Scheduling  Name = "scheduling"
	Admission   Name = "pod creation"
	Rollback    Name = "rollback"
	Liveness    Name = "liveness probe"
	VolumeOwner Name = "volume ownership"
	PullPolicy  Name = "pull policy"
	Digests     Name = "image digests"
)

var checks = []struct {
	name Name
	run  func(*subject, context.Context) (Result, error)
	// passed is the message for a check that finds no problem; empty to print nothing.
	passed string
	// refuses is true if a failure of the check prevents the restart, and false if the check only warns.
	refuses bool
}{
	{Data, (*subject).data, "the chain data outlives the pods", true},
	{Replacement, (*subject).replacement, "", true},
	{Owner, (*subject).owner, "no operator controls the StatefulSets", true},
	{References, (*subject).references, "the objects that new pods need exist", true},
	{KeyMount, (*subject).keyMount, "", true},
	{Scheduling, (*subject).scheduling, "a Kubernetes node would accept each new pod", true},
	{Admission, (*subject).admission, "", true},
	{Rollback, (*subject).rollback, "nothing prevents a rollback", true},
	{Liveness, (*subject).liveness, "no probe would interrupt a migration", false},
	{VolumeOwner, (*subject).volumeOwner, "", false},
	{PullPolicy, (*subject).pullPolicy, "", false},
	{Unguarded, (*subject).unguarded, "", false},
	{Digests, (*subject).digests, "nodes with the same image have the same digest", false},
}

// Verdict is the outcome of a check.
type Verdict int

// The verdicts.
const (
	OK      Verdict = iota
	Unknown         // the pod's spec or missing permissions prevent a decision
	Warning         // the restart is allowed, but has a risk
	Refused         // the restart must not happen
)

// Result is the outcome of one check, with an explanation and advice for the user.
type Result struct {
	Check   Name
	Verdict Verdict
	Message string
	Fix     remedy.Advice
	// Nodes are the names of the nodes with this result.
	Nodes []string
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
	return fault.New(fault.Refused, "%s is not restarted, because the check %q has failed", r.Nodes[0], r.Check).
		Because("%s", r.Message).Hint("%s", r.Fix)
}

// Restart is the replacement of one node's pod.
type Restart struct {
	Ordinal int
	// Revision is the revision of the new pod; empty for the current pod template.
	Revision string
	// RollbackRevision is the revision to roll back to if the new pod fails; empty if there is no rollback.
	Fallback string
	// Image replaces the node's image in that revision; empty if it stays.
	Image string
	// EditsWorkload is true if the operation changes the pod template or the replicas.
	Edits bool
	// SkippedChecks lists the checks whose results do not matter to the operation.
	Skip []Name
}

// PossibleRestarts returns the restarts that can happen without another edit of the workloads. A node has up to two:
// Kubernetes may recreate a lost pod, or Rollcall may deploy a pod template that the pod does not run yet.
func Possible(nodeStates *workload.Units, ordinals roster.Ordinals) (all []Restart) {
	for _, ordinal := range ordinals {
		node := nodeStates.Each[ordinal]
		all = append(all, Restart{Ordinal: ordinal, Revision: node.Next})
		if node.Next != node.Template {
			all = append(all, Restart{Ordinal: ordinal, Revision: node.Template})
		}
	}
	return all
}

// Checker checks the nodes of a network.
type Checker struct {
	Clients *kube.Clients
	Network *v1alpha1.ValidatorNetwork
	Units   *workload.Units
	Now     time.Time
	Cache   *Cache

	// images caches the image IDs of all pods during Report.
	images imageIDs
}

// checkInput is the input of the checks for one restart.
type subject struct {
	Checker
	Restart
	unit workload.Unit // the workload and pod of the node that restarts
}

// RequireRestartable runs the blocking checks for the restarts. It returns the first refusal, or the error of a
// request that may succeed later.
func (c Checker) Refuse(ctx context.Context, restarts ...Restart) error {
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
func (c Checker) Check(ctx context.Context, name Name, restart Restart) (result Result, err error) {
	for _, check := range checks {
		if check.name == name && c.covers(restart) && !slices.Contains(restart.Skip, name) {
			result, err = check.run(&subject{c, restart, c.Units.Each[restart.Ordinal]}, ctx)
		}
	}
	if fault.Is(err, fault.Config) { // a permission or a ControllerRevision is missing
		result, err = notChecked(err), nil
	}
	result.Check, result.Nodes = name, []string{c.Units.Order.Name(restart.Ordinal)}
	return result, err
}

// appliesTo reports whether the restarted node has a pod template that can be checked.
func (c Checker) covers(restart Restart) bool { return c.Units.Each[restart.Ordinal].Template != "" }

func notChecked(err error) Result {
	return Result{Verdict: Unknown, Message: "not checked: " + fault.Message(err).String()}
}

// Report runs all checks, and merges the equal results of several nodes. A check that every node has
// passed has at most one result, with the verdict OK.
func (c Checker) Report(ctx context.Context, restarts []Restart) (all []Result) {
	if !slices.ContainsFunc(restarts, c.covers) {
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
func (c Checker) Warnings(ctx context.Context, restarts []Restart, skip ...Name) (lines []remedy.Advice) {
	restarts = slices.Clone(restarts)
	for i := range restarts {
		restarts[i].Skip = slices.Concat(restarts[i].Skip, skip,
			[]Name{Scheduling, Admission, Unguarded, PullPolicy})
	}
	for _, r := range c.Report(ctx, restarts) {
		if r.Verdict != OK {
			lines = append(lines, remedy.Join("; ", remedy.Text(r.Text()), r.Fix))
		}
	}
	return lines
}
