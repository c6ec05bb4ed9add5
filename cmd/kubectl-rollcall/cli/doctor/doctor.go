// Package doctor checks an installation of Rollcall and its network, and suggests a fix for each
// problem. It changes nothing: the only write requests that it sends are dry runs and access reviews.
package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/members"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// Row is a finding as doctor prints it.
type Row struct {
	Name    diag.Check    `json:"name"`
	Result  diag.Severity `json:"result"`
	Message string        `json:"message"`
	Fix     string        `json:"fix,omitempty"`
	Cause   diag.Check    `json:"cause,omitempty"`
	// Remedies are the commands in Message and Fix, in structured form; nil if there are none.
	Remedies []remedy.Remedy `json:"remedies,omitempty"`
}

// Render returns the row of a finding, with the user's connection flags in its commands.
func Render(f diag.Finding, caller remedy.Caller) Row {
	return Row{
		Name: f.Check, Result: f.Severity, Message: caller.Render(f.Text()), Fix: caller.Render(f.FullAdvice()), Cause: f.CausedBy,
		Remedies: caller.Remedies(string(f.Check), remedy.Join("; ", f.Text(), f.FullAdvice())),
	}
}

// Run performs all checks. networkName may be empty if the namespace has only one network. account is the ServiceAccount of Rollcall's
// Workflows and Jobs.
func Run(ctx context.Context, s *step.Session, contexts members.Contexts, networkName, account string) []diag.Finding {
	s.TolerateUnreadableClusters = true // continue if some of the network's clusters cannot be read
	e := &examination{session: s, contexts: contexts, serviceAccount: account}
	e.run(ctx, networkName)
	return diag.Rank(e.checks)
}

// examination is one execution of doctor. It holds the state that the checks share, and their results.
type examination struct {
	session        *step.Session
	contexts       members.Contexts
	serviceAccount string
	network        *v1alpha1.ValidatorNetwork // nil if the ValidatorNetwork cannot be read
	layout         roster.Layout              // maps an ordinal, a chain node's index in the network, to its names
	workloads      *workload.NodeStates       // the chain nodes' workloads and pods; nil until they are listed
	// nextCandidate has at most one element: the ordinal of the validator that a scale-up would add next. It is empty if that validator has no
	// Secret.
	nextCandidate []int
	keyLocations  map[string]string // the location of each consensus key, by its address
	usesArgo      bool              // the namespace has WorkflowTemplates of Rollcall
	plannedPods   []plannedPod      // the pods that the templates would create
	snapshot      checkup.Snapshot  // set with workloads
	checks        []diag.Finding
	// awaitsGenesis is true until the genesis Job of a new network has generated the keys.
	awaitsGenesis bool
}

// reportWithFix records the result of a check, with advice for the user. The advice is dropped if the result is OK.
func (e *examination) reportWithFix(check diag.Check, result diag.Severity, fix remedy.Advice, format string, args ...any) {
	if result == diag.OK {
		fix = remedy.None
	}
	e.checks = append(e.checks, diag.New(check, result, format, args...).WithAdvice(fix))
}

// add records findings of another package, and names the examined network in their commands.
func (e *examination) add(findings ...diag.Finding) {
	for _, f := range findings {
		e.checks = append(e.checks, f.WithAdvice(e.adviceForFinding(f)))
	}
}

// report records the result of a check that has no advice.
func (e *examination) report(check diag.Check, result diag.Severity, format string, args ...any) {
	e.reportWithFix(check, result, remedy.None, format, args...)
}

// reportProblems records one result for a list of problems: OK with okMessage if the list is empty, and otherwise Failed.
func (e *examination) reportProblems(check diag.Check, okMessage string, fix remedy.Advice, problems []string) {
	if len(problems) == 0 {
		e.report(check, diag.OK, "%s", okMessage)
		return
	}
	e.reportWithFix(check, diag.Failed, fix, "%s", strings.Join(problems, "; "))
}

// reportError records a failed check for an error. It uses the error's own advice, and appends fallbackCommand if that advice contains no
// command.
func (e *examination) reportError(check diag.Check, err error, fallbackCommand remedy.Advice) {
	described := fault.Describe(err)
	if described.Cause != "" {
		described.Summary += ": " + described.Cause
	}
	fix := remedy.RestoreAdvice(termination.OneLine(described.Next), described.Commands)
	if !fix.HasCommandLine() {
		fix = remedy.Join(": ", fix, fallbackCommand)
	}
	e.reportWithFix(check, diag.Failed, fix, "%s", strings.ReplaceAll(described.Summary, "\n", "; "))
}

func (e *examination) run(ctx context.Context, networkName string) {
	if !e.checkCRDs(ctx) {
		return
	}
	hasNetwork := e.checkNetwork(ctx, networkName)
	if hasNetwork {
		e.checkGenesis(ctx)
		e.checkWorkloads(ctx)
		e.checkManifests()
		e.checkGuards(ctx)
		e.checkHazards(ctx)
		e.checkUpgradeCoverage(ctx)
		e.checkKeys(ctx)
		e.checkMovedKeys(ctx)
		e.checkNextCandidate(ctx)
		e.checkClusters(ctx)
	}
	e.checkStorageClass(ctx)
	e.checkTemplates(ctx)
	e.checkPermissions(ctx)
	e.checkResync(ctx)
	e.checkUserPermissions(ctx)
	e.checkImagePulls(ctx)
	e.checkAdmission(ctx)
	if hasNetwork {
		e.checkChainNodes(ctx)
		e.checkBlockedDrains(ctx)
		e.checkContainers(ctx)
		e.checkReconciler(ctx)
		e.checkLock(ctx)
		e.checkConditions()
	}
}
