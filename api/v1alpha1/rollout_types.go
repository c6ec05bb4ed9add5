package v1alpha1

// RolloutState is the result of a change of the pod templates so far.
// +kubebuilder:validation:Enum=Accepted;Proven;Failed
type RolloutState string

// The states of a rollout.
const (
	// RolloutAccepted means that a rolling restart was planned for the change.
	RolloutAccepted RolloutState = "Accepted"
	// RolloutProven means that a member of the consensus set has signed with the change.
	RolloutProven RolloutState = "Proven"
	// RolloutFailed means that deploying the change has failed. Rollcall tries again only if a user requests it.
	RolloutFailed RolloutState = "Failed"
)

// Rollout is one change of the pod templates.
type Rollout struct {
	// Revisions are the names of the StatefulSet revisions that contain the change, one for each StatefulSet, sorted.
	// +kubebuilder:validation:MaxItems=4000
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	Revisions []string `json:"revisions"`
	// State of the change. Rollcall's automatic repair does not roll out a change that has failed.
	State RolloutState `json:"state"`
	// Irreversible is true once the change was requested with --no-rollback. No later operation rolls it back.
	// +optional
	Irreversible bool `json:"irreversible,omitempty"`
}
