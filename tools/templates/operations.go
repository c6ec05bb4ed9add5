package main

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/runs"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/run"
)

// operation is one WorkflowTemplate.
type operation struct {
	Name        string
	Usage       []string // lines at the top of the file
	Title       string
	Description []string // lines
	About       []string // lines about the run's pod
	Parameters  []parameter
	// Steps are the containers of the run's pod; none: one that runs them all.
	Steps []string
	// Values are variables with the same value in each run.
	Values []value
}

// parameter of a workflow.
type parameter struct {
	Name        string
	Default     *string // nil: it must be given
	Enum        string
	Description string
}

// Variable is how the steps know the parameter, in a workflow as in a Job.
func (p parameter) Variable() string { return runs.Variable(p.Name) }

type value struct{ Variable, Value string }

// Chosen reports whether a parameter says what to do.
func (o operation) Chosen() bool {
	return slices.ContainsFunc(o.Parameters, func(p parameter) bool { return p.Name == "operation" })
}

// Operation is what the steps are told to do: the template's own name or a parameter.
func (o operation) Operation() string {
	if o.Chosen() {
		return `"{{workflow.parameters.operation}}"`
	}
	return o.Name
}

// TriesImage reports whether machines fetch a new image before the run's own pod starts.
func (o operation) TriesImage() bool {
	return slices.ContainsFunc(o.Parameters, func(p parameter) bool { return p.Name == "image" })
}

// Shares reports whether what a step tells is kept in a folder, for others to read.
func (o operation) Shares() bool { return len(o.Steps) > 0 || o.TriesImage() }

// Main is the template of the run's own pod.
func (o operation) Main() string {
	if o.TriesImage() {
		return "run"
	}
	return o.Name
}

// Containers of the run's pod.
func (o operation) Containers() []string {
	if len(o.Steps) == 0 {
		return []string{run.Step.Name()}
	}
	return o.Steps
}

// Order is the steps as ROLLCALL_ORDER lists them.
func (o operation) Order() string { return strings.Join(o.Steps, " ") }

func optional(s string) *string { return &s }

// Parameters that several operations have.
var (
	validators   = parameter{Name: "validators", Description: "Wanted total number of validators, in plain digits."}
	leavers      = parameter{Name: "names", Description: "Validators that are to leave, apart by commas; that of a pod where one StatefulSet runs them all."}
	network      = parameter{Name: "network", Default: optional(`""`), Description: "Name of the ValidatorNetwork; may be empty when the namespace has exactly one."}
	lockWait     = parameter{Name: "lockWait", Default: optional("10m"), Description: "How long to wait while another run works on the network; 0s refuses at once with exit code 3."}
	readyTimeout = parameter{Name: "readyTimeout", Default: optional("10m"), Description: "How long pods may take to become ready and synced, a machine or a volume that comes late included."}
	troubleAfter = parameter{Name: "troubleAfter", Default: optional("45s"), Description: "How long a new pod may be in trouble that waiting can't end, such as an image that is missing."}
	dryRun       = parameter{Name: "dryRun", Default: optional(`"false"`), Enum: `["false", "true"]`, Description: `"true: print the plan and stop; nothing is changed and no lock is taken."`}
	user         = parameter{Name: "user", Default: optional(`""`), Description: "Who you are, for those who must wait."}
	reason       = parameter{Name: "reason", Default: optional(`""`), Description: "Why, for those who must wait."}
)

func names(op step.Operation) (all []string) {
	for _, s := range run.Chains[op] {
		all = append(all, s.Name())
	}
	return all
}

var aboutRun = []string{"All the steps of the operation, in order. Each can be run again: it looks at the facts first."}

var aboutSteps = []string{
	"One pod, one container per step, each at work when the one before it has succeeded.",
	"Every step can be run again: it looks at the facts first.",
}

var operations = []operation{
	{
		Name: "scale-up",
		Usage: []string{
			"Scale a validator set up",
			"  argo submit workflows/scale-up.yaml -p validators=N",
			"  argo submit --from workflowtemplate/scale-up -p validators=N",
		},
		Title: "Scale a validator set up",
		Description: []string{
			"Starts pods until there are *validators* of them, waits until their nodes have caught up, stakes",
			"them in batches that the network can bear, and proves from block signatures that they joined",
			"consensus. Running it again with the same number changes nothing.",
		},
		About:      aboutSteps,
		Parameters: []parameter{validators, network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason},
		Steps:      names(step.ScaleUp),
	},
	{
		Name: "scale-down",
		Usage: []string{
			"Scale a validator set down, safely",
			"  argo submit workflows/scale-down.yaml -p validators=N",
			"  argo submit --from workflowtemplate/scale-down -p validators=N",
		},
		Title: "Scale a validator set down, safely",
		Description: []string{
			"Unstakes the validators above *validators*, in batches after which the rest still has a quorum,",
			"proves that they left consensus, and only then stops their pods. Keys and volumes stay.",
		},
		About:      aboutSteps,
		Parameters: []parameter{validators, network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason},
		Steps:      names(step.ScaleDown),
	},
	{
		Name: "repair",
		Usage: []string{
			"Repair what has drifted: what reconcile and watch submit. The same steps as",
			"the templates of the operations, in one container and one process: a step less",
			"than a second after the one before it, where Argo's containers take up to a second each.",
		},
		Title:       "Repair a drifted validator set",
		Description: []string{"Runs the operation that reconcile or watch decided upon, with all the rules of a run by hand."},
		About:       aboutRun,
		Parameters: []parameter{
			{Name: "operation", Enum: "[scale-up, scale-down, roll, upgrade, handover, rotate]", Description: "What to run."},
			validators, network,
			{Name: "afterToken", Default: optional(`""`), Description: `"Token of the last run, which this one was decided upon; refused with exit code 3 if another run had the lock since."`},
			{Name: "resume", Default: optional(`"false"`), Enum: `["false", "true"]`, Description: `"true: finish the interrupted roll, upgrade, handover or rotation, and start nothing new."`},
			readyTimeout, troubleAfter,
			{Name: "user", Default: optional(`""`), Description: "Who decided upon it, for those who must wait."},
			reason,
		},
		Values: []value{{"LOCK_WAIT", "0s"}},
	},
	{
		Name: "remove",
		Usage: []string{
			"Take particular validators out, safely",
			"  argo submit workflows/remove.yaml -p names=NAME",
			"  argo submit --from workflowtemplate/remove -p names=NAME,NAME",
		},
		Title: "Take validators out by name, safely",
		Description: []string{
			"Unstakes the validators *names*, in batches after which the rest still has a quorum, and proves",
			"that they left consensus. Their pods are stopped only then, if they are Rollcall's to stop.",
		},
		About:      aboutRun,
		Parameters: []parameter{leavers, network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason},
	},
	{
		Name: "replace",
		Usage: []string{
			"Have others take the places of particular validators",
			"  argo submit workflows/replace.yaml -p names=NAME",
			"  argo submit --from workflowtemplate/replace -p names=NAME,NAME",
		},
		Title: "Replace validators by name",
		Description: []string{
			"Brings in the next validators, proves that they sign, and only then takes out *names*: the set",
			"never shrinks.",
		},
		About:      aboutRun,
		Parameters: []parameter{leavers, network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason},
	},
	{
		Name: "roll",
		Usage: []string{
			"Restart validators, the next only when the last one signs again",
			"  argo submit workflows/roll.yaml",
			"  argo submit --from workflowtemplate/roll -p names=NAME,NAME",
		},
		Title: "Restart validators, each with proof",
		Description: []string{
			"Brings the workload's new template to each validator, or restarts them all where none waits. The",
			"next one goes only when the last one signs again; one that doesn't gets the old template back.",
		},
		About: aboutRun,
		Parameters: []parameter{
			{Name: "names", Default: optional(`""`), Description: "Only these validators, apart by commas; that of a pod where one StatefulSet runs them all."},
			{Name: "atOnce", Default: optional(`"1"`), Description: "Most validators to restart at once, if the others can spare them."},
			{Name: "noRollback", Default: optional(`"false"`), Enum: `["false", "true"]`, Description: `"true: leave a validator that fails on the new template, for a release that migrates data."`},
			network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason,
		},
	},
	{
		Name: "upgrade",
		Usage: []string{
			"Bring a new program to all validators at the height of the chain's upgrade",
			"  argo submit workflows/upgrade.yaml -p image=IMAGE",
			"  argo submit --from workflowtemplate/upgrade -p image=IMAGE -p height=HEIGHT",
		},
		Title: "Upgrade the chain's program at its height",
		Description: []string{
			"Has each machine fetch the image, and waits for the height that the chain has planned, without the",
			"lock. When the chain has stopped there, all validators get the new program together; then each has",
			"to sign. Nothing is put back.",
		},
		About: aboutRun,
		Parameters: []parameter{
			{Name: "image", Default: optional(`""`), Description: "The new program's image; when empty, the workload's template has it already."},
			{Name: "height", Default: optional(`""`), Description: "Refused if the chain plans its upgrade at another height; whichever comes next when empty."},
			network, lockWait,
			{Name: "readyTimeout", Default: optional("1h"), Description: "How long the new program may take until blocks go on and each validator signs; migrations count."},
			troubleAfter, dryRun, user, reason,
		},
	},
	{
		Name: "handover",
		Usage: []string{
			"Move a validator's consensus key to another signer, never to two at once",
			"  argo submit workflows/handover.yaml -p names=NAME",
			"  argo submit --from workflowtemplate/handover -p names=NAME -p oldIsStopped=true",
			"  argo submit --from workflowtemplate/handover -p names=NAME -p side=in -p floor=HEIGHT",
		},
		Title: "Hand a validator's key over to another signer",
		Description: []string{
			"Has the old place let go of the key, proves that it is silent, says from which height on the new",
			"signer may sign, and waits until it does. Its Secret must hold only the public half before.",
			"Between two networks it runs in each of them: docs/keys.md has the order.",
		},
		About: aboutRun,
		Parameters: []parameter{
			{Name: "names", Description: "The validator, by name; that of its pod where one StatefulSet runs them all."},
			{Name: "oldIsStopped", Default: optional(`"false"`), Enum: `["false", "true"]`, Description: `"true: a remote signer had the key, and you made sure that it never signs again."`},
			{Name: "side", Default: optional(`""`), Enum: `["", in, out]`, Description: `"Of two networks: in at the one that gets the key, out at the one that has it; empty when it stays in one."`},
			{Name: "floor", Default: optional(`""`), Description: "With side=in, the height that the other network has told; the node runs without the key when empty."},
			network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason,
		},
	},
	{
		Name: "rotate",
		Usage: []string{
			"Give a validator a new consensus key",
			"  argo submit workflows/rotate.yaml -p names=NAME",
			"  argo submit --from workflowtemplate/rotate -p names=NAME",
		},
		Title: "Give a validator a new consensus key",
		Description: []string{
			"Has the chain take the key that the validator's Secret holds, restarts its pod, and waits until the",
			"new key signs.",
		},
		About: aboutRun,
		Parameters: []parameter{
			{Name: "names", Description: "The validator, by name; that of its pod where one StatefulSet runs them all."},
			network, lockWait, readyTimeout, troubleAfter, dryRun, user, reason,
		},
	},
}
