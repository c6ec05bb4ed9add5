package v1alpha1

// RolloutState is the result of a change of the pod templates so far.
// +kubebuilder:validation:Enum=Accepted;Proven;Failed
type RolloutState string

// The states of a rollout.
const (
	// RolloutAccepted means that a roll was planned for the change.
	RolloutAccepted RolloutState = "Accepted"
	// RolloutProven means that a member of the consensus set has signed with the change.
	RolloutProven RolloutState = "Proven"
	// RolloutFailed means that only a new command deploys the change.
	RolloutFailed RolloutState = "Failed"
)

// Rollout is one change of the pod templates.
type Rollout struct {
	// Revisions has the change's revision in each StatefulSet, sorted.
	// +kubebuilder:validation:MaxItems=4000
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	Revisions []string `json:"revisions"`
	// State of the change. Reconcile does not roll out a change that has failed.
	State RolloutState `json:"state"`
	// Irreversible is true once the change was requested with --no-rollback. No later run rolls it back.
	// +optional
	Irreversible bool `json:"irreversible,omitempty"`
}
