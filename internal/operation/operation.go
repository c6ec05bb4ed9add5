// Package operation declares Rollcall's operations in one table: their steps, parameters, traits (Boolean properties
// such as Stakes) and commands of the kubectl plugin.
//
// The WorkflowTemplates, the CronJobs, the plugin's commands and flags, the checks of kubectl rollcall doctor, the
// status display's step list and the reference are derived from the table. The package does not run anything: steps are
// declared by name, and steps/run resolves them.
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
	for _, o := range All {
		names = append(names, string(o.Name))
	}
	last := len(names) - 1
	return fmt.Errorf("must be %s or %s, not %+.40q", strings.Join(names[:last], ", "), names[last], text)
}

// Operation is an entry of the table.
type Operation struct {
	Name Name
	// Title is one line in the imperative.
	Title string
	// Description is a paragraph with line breaks. It names neither flags nor parameters, because
	// both the plugin and Argo show it.
	Description string
	// Activity describes a run in progress in the status display, after the user's name. It is empty if the validator
	// counts describe the run.
	Activity string
	Steps    []Step
	// Own are the operation's parameters in addition to the shared parameters. An entry with the name of a shared
	// parameter overrides it.
	Own     []Parameter
	Command Command
	Retry   RetrySource

	// Stakes is true if the operation stakes the desired validators that lack a stake, and Unstakes if it
	// unstakes the validators that are not desired.
	Stakes, Unstakes bool
	// Unjails is true if it may unjail the named validator.
	Unjails bool
	// ChangesKey is true if it changes the key or the signer of the named validator, and RegistersKey if
	// it sends that key to the chain.
	ChangesKey, RegistersKey bool
	// SelectsPods is true if its plan decides which validators a run without names restarts.
	SelectsPods bool
	// Restarts is true if the operation restarts validators or changes their signer, and moves no
	// stake. Only its recorded plan shows how far it has come.
	Restarts bool
	// RollsBack is true if a run undoes a change that fails, and then exits with fault.TimedOut. Its Job is
	// not retried after that code, because a retry would stop the validator again for the same change.
	RollsBack bool
	// Resumes is true if reconcile continues an interrupted run from its recorded request.
	Resumes bool
	// Retires is true if the named validators are added to spec.retired.
	Retires bool
	// Repairs is true if reconcile may run the operation.
	Repairs bool
	// WaitsForHeight is true if a run may wait for months. Its workflow first tries the image on
	// each Kubernetes node.
	WaitsForHeight bool
	// ContainerPerStep is true if the workflow's pod has a container for each step. Otherwise one
	// container runs all steps.
	ContainerPerStep bool
}

// Step is a step in its role within one operation.
type Step struct {
	Name    string
	Summary string
	// As is the operation whose rules the step follows; empty for the run's own operation.
	As Name
}

// Find returns the operation with a name. For an unknown name, such as one that a later release
// has recorded, it returns an operation without steps or traits.
func Find[T ~string](name T) (Operation, bool) {
	i := slices.IndexFunc(All, func(o Operation) bool { return o.Name == Name(name) })
	if i < 0 {
		return Operation{Name: Name(name)}, false
	}
	return All[i], true
}

// Of is Find for callers that treat an unknown operation as one without traits.
func Of[T ~string](name T) Operation {
	o, _ := Find(name)
	return o
}

// Scales reports whether the operation's goal is a validator count.
func (o Operation) Scales() bool { return o.Command.Argument == ParamValidators }

// Headline names a run, such as "scale-up to 5" or "roll".
func (o Operation) Headline(validators int) string {
	if o.Scales() {
		return fmt.Sprintf("%s to %d", o.Name, validators)
	}
	return string(o.Name)
}

// Subject names a run at the start of a message, such as "scale-up to 5 validators" or "roll".
func (o Operation) Subject(validators int) string {
	switch {
	case !o.Scales():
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

// Templates returns everything that has a WorkflowTemplate: all operations, and Repair.
func Templates() []Operation { return append(slices.Clone(All), Repair()) }
