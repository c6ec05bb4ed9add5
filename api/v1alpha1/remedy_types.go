package v1alpha1

// Remedy is a command or an edit that a condition's message suggests, in structured form for scripts. Read the message
// before running it, because the message states in which case the remedy applies.
type Remedy struct {
	// Condition is the type of the condition, such as Stalled.
	Condition string `json:"condition"`
	// Reason is the reason of the condition, or TransitionStalled for the message of a stalled transition.
	Reason string `json:"reason"`
	// Command is the command for a shell, with the namespace and the network. A word in capitals is a placeholder.
	// +optional
	Command string `json:"command,omitempty"`

	RemedyAction `json:",inline"`
}

// RemedyAction is a suggested command, split into its parts.
type RemedyAction struct {
	// Type is the kind of remedy: Operation (a kubectl rollcall command that runs an operation), Plugin (any other
	// kubectl rollcall command), Kubectl (a plain kubectl command), Edit (a change of an object), Task (a manual task),
	// or Repeat (run the failed command again).
	Type string `json:"type"`
	// Name is the kubectl rollcall subcommand, such as roll, or the name of the task. For the type Repeat, it is the
	// text with which the message asks for the repetition.
	// +optional
	Name string `json:"name,omitempty"`
	// Values are the parameters of an operation, named as in its WorkflowTemplate.
	// +optional
	Values map[string]string `json:"values,omitempty"`
	// Args are the arguments of a command that is not an operation, quoted for a shell. For the type Task, it is the
	// text with which the message describes the task.
	// +optional
	Args string `json:"args,omitempty"`
	// Pipe is the shell command that reads the output.
	// +optional
	Pipe string `json:"pipe,omitempty"`
	// Context is the kubeconfig context of the cluster in which to run the command, if the message names it.
	// +optional
	Context string `json:"context,omitempty"`
	// Namespace is the namespace, if the message names it.
	// +optional
	Namespace string `json:"namespace,omitempty"`
	// Network is the name of the network, if the message names it.
	// +optional
	Network string `json:"network,omitempty"`
	// External is true if the command is for another network, or for no particular network.
	// +optional
	External bool `json:"external,omitempty"`
	// Object is the kind and the name of the object that an edit changes.
	// +optional
	Object string `json:"object,omitempty"`
	// ManagedBy is Flux or Argo CD if that tool manages the object. Make the edit in Git then.
	// +optional
	ManagedBy string `json:"managedBy,omitempty"`
}

// Failure classifies why an operation has failed.
type Failure struct {
	// Token is the fencing token of the failed run, which identifies that run's acquisition of the lock. If it differs
	// from the operation's token, this failure belongs to an earlier attempt and must be ignored.
	Token int64 `json:"token"`
	// Reason is the name of the exit code, such as TimedOut.
	Reason string `json:"reason"`
	// Awaited describes what the operation was waiting for when it timed out.
	// +optional
	Awaited string `json:"awaited,omitempty"`
	// Validators are the first 32 validators that did not sign, or whose restart or similar change cannot continue.
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	// +optional
	Validators []string `json:"validators,omitempty"`
}
