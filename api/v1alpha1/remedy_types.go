package v1alpha1

// Remedy is a command or an edit that the message of a condition advises. The message states when it applies.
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

// RemedyAction is a command as data.
type RemedyAction struct {
	// Type is Operation or Plugin for a command of the plugin, Kubectl, Edit, Task, or Repeat for the command that has failed.
	Type string `json:"type"`
	// Name is the command of the plugin, such as roll, or the task. For Repeat, it is the phrase in the message.
	// +optional
	Name string `json:"name,omitempty"`
	// Values are the parameters of an operation, named as in its WorkflowTemplate.
	// +optional
	Values map[string]string `json:"values,omitempty"`
	// Args are the arguments of any other command, quoted for a shell. For Task, it is the phrase in the message.
	// +optional
	Args string `json:"args,omitempty"`
	// Pipe is the shell command that reads the output.
	// +optional
	Pipe string `json:"pipe,omitempty"`
	// Context is the member cluster, if the message names it.
	// +optional
	Context string `json:"context,omitempty"`
	// Namespace is the namespace, if the message names it.
	// +optional
	Namespace string `json:"namespace,omitempty"`
	// Network is the name of the network, if the message names it.
	// +optional
	Network string `json:"network,omitempty"`
	// External is true if the command is for another network, or for none.
	// +optional
	External bool `json:"external,omitempty"`
	// Object is the kind and the name of the object that an edit changes.
	// +optional
	Object string `json:"object,omitempty"`
	// ManagedBy is Flux or Argo CD if the edit belongs in Git.
	// +optional
	ManagedBy string `json:"managedBy,omitempty"`
}

// Failure classifies why an operation has failed.
type Failure struct {
	// Token is the fencing token of the run that has failed. The failure is void if the operation has another token.
	Token int64 `json:"token"`
	// Reason is the name of the exit code, such as TimedOut.
	Reason string `json:"reason"`
	// Awaited is the goal of the wait that has timed out.
	// +optional
	Awaited string `json:"awaited,omitempty"`
	// Validators are the first 32 validators that did not sign, or whose transitions have stalled.
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	// +optional
	Validators []string `json:"validators,omitempty"`
}
