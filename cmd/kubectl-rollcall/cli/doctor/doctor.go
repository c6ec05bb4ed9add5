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

// For returns a check of Run with commands that reach the caller's network.
func (c Check) For(to remedy.Caller) Check {
	c.Message, c.Fix, c.Remedies = to.Render(c.message), to.Render(c.fix), nil
	if all := to.Remedies(c.Name, remedy.Join("; ", c.message, c.fix)); len(all) > 0 {
		c.Remedies = &all
	}
	return c
}

// Run makes all checks. network may be empty if the namespace has only one; account is the
// ServiceAccount of the runs.
func Run(ctx context.Context, s *step.Session, contexts members.Contexts, network, account string) []Check {
	s.Partial = true
	x := &examination{d: s, contexts: contexts, account: account}
	x.run(ctx, network)
	return x.checks
}

// examination is one run of the doctor.
type examination struct {
	d        *step.Session
	contexts members.Contexts
	account  string
	n        *v1alpha1.ValidatorNetwork
	order    roster.Order
	units    *workload.Units // nil until the pods are listed
	// candidate is the validator that joins next, if its keys may exist.
	candidate []int
	sources   map[string]string // where each consensus key of the validators is, by address
	usesArgo  bool              // the namespace has WorkflowTemplates of Rollcall
	shapes    []shape           // the pods of the templates
	checks    []Check
	// awaitsGenesis is true until the genesis Job of a new network has generated the keys.
	awaitsGenesis bool
}

func (x *examination) add(check string, result Result, fix remedy.Advice, format string, args ...any) {
	if result == OK {
		fix = remedy.None
	}
	x.checks = append(x.checks, Check{Name: check, Result: result, message: remedy.New(format, args...), fix: fix}.For(remedy.Caller{Via: remedy.ViaPlugin}))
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
	if !x.resources(ctx) {
		return
	}
	found := x.network(ctx, name)
	if found {
		x.genesis(ctx)
		x.workload(ctx)
		x.manifests(ctx)
		x.hazards(ctx)
		x.leftBehind(ctx)
		x.keys(ctx)
		x.movedKeys(ctx)
		x.nextCandidate(ctx)
		x.clusters(ctx)
	}
	x.volumes(ctx)
	x.templates(ctx)
	x.permissions(ctx)
	x.resync(ctx)
	x.ownPermissions(ctx)
	x.image(ctx)
	x.pods(ctx)
	if found {
		x.nodes(ctx)
		x.reconcile(ctx)
		x.lock(ctx)
		x.conditions()
	}
}
