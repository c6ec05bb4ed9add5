// Package doctor checks an installation of Rollcall and its network, and suggests a fix for each
// problem. It changes nothing: the only write requests that it sends are dry runs and access reviews.
package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/members"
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
	OK      Result = "ok"
	Failed  Result = "WRONG"
	Warning Result = "warning" // may hinder a later operation
	Unknown Result = "unknown" // the check could not be made, usually for lack of permission
	Absent  Result = "none"    // an optional part is not installed
	Differs Result = "differs" // worth knowing, but needs no fix
)

// Check is one finding.
type Check struct {
	Name    string `json:"name"`
	Result  Result `json:"result"`
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"`
	// Remedies are the commands in Message and Fix; nil for none. A slice would make Check incomparable.
	Remedies *[]remedy.Remedy `json:"remedies,omitempty"`

	message, fix remedy.Advice
}

// For returns the check with the caller's connection flags in its commands.
func (c Check) For(to remedy.Caller) Check {
	c.Message, c.Fix = to.Render(c.message), to.Render(c.fix)
	c.Remedies = nil
	if all := to.Remedies(c.Name, remedy.Join("; ", c.message, c.fix)); len(all) > 0 {
		c.Remedies = &all
	}
	return c
}

// Run performs all checks. network may be empty if the namespace has only one network. account is the ServiceAccount
// of Rollcall's Workflows and Jobs.
func Run(ctx context.Context, s *step.Session, contexts members.Contexts, network, account string) []Check {
	s.Partial = true
	x := &examination{session: s, contexts: contexts, account: account}
	x.run(ctx, network)
	return x.checks
}

// examination holds the state that the checks share, and their results.
type examination struct {
	session  *step.Session
	contexts members.Contexts
	account  string
	network  *v1alpha1.ValidatorNetwork // nil if the ValidatorNetwork cannot be read
	order    roster.Order               // maps an ordinal, which is a node's index in the network, to the node's names
	units    *workload.Units            // the nodes' workloads and pods; nil until they are listed
	// candidate has the ordinal of the validator that joins next. It is empty if that validator has no Secret.
	candidate   []int
	sources     map[string]string // the location of each consensus key, by its address
	usesArgo    bool              // the namespace has WorkflowTemplates of Rollcall
	plannedPods []plannedPod      // the pods of the templates
	checks      []Check
	// awaitsGenesis is true until the genesis Job of a new network has generated the keys.
	awaitsGenesis bool
}

func (x *examination) add(check string, result Result, fix remedy.Advice, format string, args ...any) {
	if result == OK {
		fix = remedy.None
	}
	c := Check{Name: check, Result: result, message: remedy.New(format, args...), fix: fix}
	x.checks = append(x.checks, c.For(remedy.Caller{Via: remedy.ViaPlugin}))
}

// note adds a check that has no fix.
func (x *examination) note(check string, result Result, format string, args ...any) {
	x.add(check, result, remedy.None, format, args...)
}

// addProblems adds one check for a list of problems. It passes if the list is empty.
func (x *examination) addProblems(check, okMessage string, fix remedy.Advice, problems []string) {
	if len(problems) == 0 {
		x.note(check, OK, "%s", okMessage)
		return
	}
	x.add(check, Failed, fix, "%s", strings.Join(problems, "; "))
}

// addError adds a failed check for an error. The fix is the error's own hint, followed by a command.
func (x *examination) addError(check string, err error, command remedy.Advice) {
	r := fault.Describe(err)
	if r.Cause != "" {
		r.Summary += ": " + r.Cause
	}
	if fix := remedy.Attach(termination.OneLine(r.Next), r.Commands); fix.HasCommandLine() {
		command = fix
	} else {
		command = remedy.Join(": ", fix, command)
	}
	x.add(check, Failed, command, "%s", strings.ReplaceAll(r.Summary, "\n", "; "))
}

func (x *examination) run(ctx context.Context, name string) {
	if !x.checkCRDs(ctx) {
		return
	}
	found := x.checkNetwork(ctx, name)
	if found {
		x.checkGenesis(ctx)
		x.checkWorkloads(ctx)
		x.checkManifests(ctx)
		x.checkHazards(ctx)
		x.checkUpgradeCoverage(ctx)
		x.checkKeys(ctx)
		x.checkMovedKeys(ctx)
		x.checkNextCandidate(ctx)
		x.checkClusters(ctx)
	}
	x.checkStorageClass(ctx)
	x.checkTemplates(ctx)
	x.checkPermissions(ctx)
	x.checkResync(ctx)
	x.checkUserPermissions(ctx)
	x.checkImagePulls(ctx)
	x.checkAdmission(ctx)
	if found {
		x.checkNodes(ctx)
		x.checkReconciler(ctx)
		x.checkLock(ctx)
		x.checkConditions()
	}
}
