// Package doctor checks an installation of Rollcall and its network, and suggests a fix for each
// problem. It changes nothing: the only write requests that it sends are dry runs and access reviews.
package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/members"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// Result is the result of a check.
type Result string

// The results of a check. Only Failed makes the command fail.
const (
	OK      Result = "ok"      // no problem was found
	Failed  Result = "WRONG"   // a problem that the user must fix
	Warning Result = "warning" // may hinder a later operation
	Unknown Result = "unknown" // the check could not be made, usually for lack of permission
	Absent  Result = "none"    // an optional component is missing
	Differs Result = "differs" // worth knowing, but needs no fix
)

// Check is the outcome of one check, as doctor prints it.
type Check struct {
	Name    string `json:"name"`
	Result  Result `json:"result"`
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"` // the advice that tells the user what to do
	// Cause is the name of the failed check that probably explains this failure.
	Cause string `json:"cause,omitempty"`
	// Remedies are the commands in Message and Fix, in structured form; nil if there are none.
	Remedies []remedy.Remedy `json:"remedies,omitempty"`

	message, fix remedy.Advice // the sources from which Message and Fix are rendered
}

// For returns the check with the user's connection flags, such as --context, added to the commands that it suggests.
func (c Check) For(caller remedy.Caller) Check {
	c.Message, c.Fix = caller.Render(c.message), caller.Render(c.fix)
	c.Remedies = caller.Remedies(c.Name, remedy.Join("; ", c.message, c.fix))
	return c
}

// Run performs all checks. networkName may be empty if the namespace has only one network. account is the ServiceAccount of Rollcall's
// Workflows and Jobs.
func Run(ctx context.Context, s *step.Session, contexts members.Contexts, networkName, account string) []Check {
	s.TolerateUnreadableClusters = true // continue if some of the network's clusters cannot be read
	e := &examination{session: s, contexts: contexts, serviceAccount: account}
	e.run(ctx, networkName)
	return rankByCause(e.checks)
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
	staleSettings []restartcheck.StaleSetting
	checks        []Check
	// awaitsGenesis is true until the genesis Job of a new network has generated the keys.
	awaitsGenesis bool
}

// reportWithFix records the result of a check, with advice for the user. The advice is dropped if the result is OK.
func (e *examination) reportWithFix(check string, result Result, fix remedy.Advice, format string, args ...any) {
	if result == OK {
		fix = remedy.None
	}
	c := Check{Name: check, Result: result, message: remedy.New(format, args...), fix: fix}
	e.checks = append(e.checks, c.For(remedy.Caller{Via: remedy.ViaPlugin}))
}

// report records the result of a check that has no advice.
func (e *examination) report(check string, result Result, format string, args ...any) {
	e.reportWithFix(check, result, remedy.None, format, args...)
}

// reportProblems records one result for a list of problems: OK with okMessage if the list is empty, and otherwise Failed.
func (e *examination) reportProblems(check, okMessage string, fix remedy.Advice, problems []string) {
	if len(problems) == 0 {
		e.report(check, OK, "%s", okMessage)
		return
	}
	e.reportWithFix(check, Failed, fix, "%s", strings.Join(problems, "; "))
}

// reportError records a failed check for an error. It uses the error's own advice, and appends fallbackCommand if that advice contains no
// command.
func (e *examination) reportError(check string, err error, fallbackCommand remedy.Advice) {
	described := fault.Describe(err)
	if described.Cause != "" {
		described.Summary += ": " + described.Cause
	}
	fix := remedy.RestoreAdvice(termination.OneLine(described.Next), described.Commands)
	if !fix.HasCommandLine() {
		fix = remedy.Join(": ", fix, fallbackCommand)
	}
	e.reportWithFix(check, Failed, fix, "%s", strings.ReplaceAll(described.Summary, "\n", "; "))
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
		e.checkReconciler(ctx)
		e.checkLock(ctx)
		e.checkConditions()
	}
}
