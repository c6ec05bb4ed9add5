// Package operation declares Rollcall's operations, such as scale-up or upgrade, in one table. For each operation, the table has the steps,
// the parameters, the command of the kubectl plugin, and Boolean properties such as Stakes. One execution of an operation, as an Argo Workflow
// or a Job, is called a run.
//
// The WorkflowTemplates, the CronJobs, the plugin's commands and flags, the checks of kubectl rollcall doctor, the list of steps in the status
// display, and the reference documentation are all derived from the table. The package does not run anything: steps are declared by name, and
// package steps/run resolves the names.
package operation

import (
	"fmt"
	"slices"
	"strings"
)

// Name identifies an operation. It is also the name of its WorkflowTemplate and of its CronJob.
type Name string

// UnmarshalText accepts the names in the table.
func (n *Name) UnmarshalText(text []byte) error {
	if _, ok := Find(string(text)); ok {
		*n = Name(text)
		return nil
	}
	var names []string
	for _, op := range Submittable() {
		names = append(names, string(op.Name))
	}
	last := len(names) - 1
	return fmt.Errorf("must be %s or %s, not %+.40q", strings.Join(names[:last], ", "), names[last], text)
}

// Operation is an entry of the table All.
type Operation struct {
	Name Name
	// Title is a one-line summary in the imperative, such as "Scale the validator set up".
	Title string
	// Description is a paragraph with line breaks. It names neither flags nor parameters, because
	// both the plugin and Argo show it.
	Description string
	// Activity describes a run in progress. The status display prints it after the user's name, as in "alice unjails a
	// validator". It is empty for an operation that adds or removes validators, for which the display prints the
	// validator counts.
	Activity string
	Steps    []Step
	// OwnParameters are the operation's parameters in addition to those that all operations share. An entry with the name of a shared
	// parameter overrides that parameter.
	OwnParameters []Parameter
	Command       Command
	// RetrySource selects the arguments of the command that Rollcall suggests after a failed run.
	RetrySource RetrySource

	// Stakes is true if the operation stakes the validators that the network should have, but that have no stake yet.
	// Unstakes is true if it unstakes the validators that the network should no longer have.
	Stakes, Unstakes bool
	// Unjails is true if the operation can unjail the validator that the user names.
	Unjails bool
	// ChangesKey is true if the operation changes the consensus key or the signer of the validator that the user names.
	// RegistersKey is true if the operation also sends the new public key to the chain.
	ChangesKey, RegistersKey bool
	// SelectsPods is true if the operation's plan chooses the validators to restart when the user names none.
	SelectsPods bool
	// Restarts is true if the operation restarts validators or changes their signer, without staking or unstaking any.
	// The chain's staking records do not show how far such an operation has come. Only the plan in the
	// ValidatorNetwork's status does.
	Restarts bool
	// RollsBack is true if a run undoes a change that fails, and then exits with the code of fault.TimedOut. The run's
	// Job is not retried after that exit code. A retry would only stop the validator again, to apply the change that
	// has just failed.
	RollsBack bool
	// IsResumable is true if reconcile, Rollcall's drift repair, continues an interrupted run from the request that the run has recorded.
	IsResumable bool
	// Retires is true if the named validators are added to spec.retired, so that no later scale-up adds them again.
	Retires bool
	// IsUsableForRepair is true if reconcile may run the operation to repair drift.
	IsUsableForRepair bool
	// WaitsForHeight is true if a run waits for a block height, which may take months. Before the wait, its Workflow
	// tests the new chain image on each Kubernetes node.
	WaitsForHeight bool
	// ContainerPerStep is true if the workflow's pod has a container for each step. Otherwise one
	// container runs all steps.
	ContainerPerStep bool
}

// Step is one part of an operation, such as acquire-lock. Several operations can use the same step.
type Step struct {
	Name    string
	Summary string
	// ActsAs is the operation whose rules the step follows. For example, the steps of replace act first as scale-up and then as scale-down. It
	// is empty if the step follows the rules of the run's own operation.
	ActsAs Name
}

// Find returns the operation with a name, and whether it exists. For an unknown name, such as a name that a later release has recorded, it
// returns an operation without steps whose Boolean properties are all false.
func Find[T ~string](name T) (Operation, bool) {
	if Name(name) == Scale {
		return scaleOperation, true
	}
	i := slices.IndexFunc(All, func(o Operation) bool { return o.Name == Name(name) })
	if i < 0 {
		return Operation{Name: Name(name)}, false
	}
	return All[i], true
}

// Get is like Find, but does not report whether the operation exists.
func Get[T ~string](name T) Operation {
	o, _ := Find(name)
	return o
}

// HasCountAsGoal reports whether the operation's goal is a validator count, as for scale-up and scale-down.
func (o Operation) HasCountAsGoal() bool { return o.Command.Argument == ParamValidators }

// Headline names a run, such as "scale-up to 5" or "roll".
func (o Operation) Headline(validators int) string {
	if o.HasCountAsGoal() {
		return fmt.Sprintf("%s to %d", o.Name, validators)
	}
	return string(o.Name)
}

// HeadlineWithUnit names a run at the start of a message, such as "scale-up to 5 validators" or "roll".
func (o Operation) HeadlineWithUnit(validators int) string {
	switch {
	case !o.HasCountAsGoal():
		return string(o.Name)
	case validators == 1:
		return o.Headline(validators) + " validator"
	}
	return o.Headline(validators) + " validators"
}

// StepNames returns the names of the steps, in order.
func (o Operation) StepNames() []string {
	names := make([]string, len(o.Steps))
	for i, s := range o.Steps {
		names[i] = s.Name
	}
	return names
}

// AllWithTemplates returns everything that has a WorkflowTemplate: all that a user can submit, and Repair.
func AllWithTemplates() []Operation { return append(Submittable(), Repair()) }

// NodeOfSubmission returns what Argo appends to the name of a submitted Workflow to name the step that runs the operation.
func (o Operation) NodeOfSubmission() string {
	if o.WaitsForHeight {
		return "[2].run" // after the trial of the image
	}
	return "[0].run"
}
