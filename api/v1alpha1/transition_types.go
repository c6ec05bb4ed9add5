package v1alpha1

// TransitionKind is the kind of change that is in progress for a validator.
// +kubebuilder:validation:Enum=Restart;Rollback;Upgrade;Rotate;Handover;Resync;Recover
type TransitionKind string

// Transition kinds.
const (
	// TransitionRestart replaces the pod, with the same revision or a new one.
	TransitionRestart TransitionKind = "Restart"
	// TransitionRollback restores the previous revision after a failed restart.
	TransitionRollback TransitionKind = "Rollback"
	// TransitionUpgrade replaces the pod of a node that has halted for a chain upgrade.
	TransitionUpgrade TransitionKind = "Upgrade"
	// TransitionRotate replaces the consensus key.
	TransitionRotate TransitionKind = "Rotate"
	// TransitionHandover moves the consensus key to another signer or network.
	TransitionHandover TransitionKind = "Handover"
	// TransitionResync replaces the chain data. It becomes a Restart once the node is synced.
	TransitionResync TransitionKind = "Resync"
	// TransitionRecover replaces the pod as part of restarting all validators of a halted chain together.
	TransitionRecover TransitionKind = "Recover"
)

// Transition is a change of one chain node, such as a restart, that has started and is not yet verified to work.
// Rollcall records it before it changes anything. It holds what a later operation needs to complete or revert the
// change after an interruption.
type Transition struct {
	// Kind of the change.
	Kind TransitionKind `json:"kind"`
	// Height of the chain when the change started.
	// +optional
	Height int64 `json:"height,omitempty"`
	// JailHeight is the height at which the chain jails the validator if it signs nothing after
	// Height. It is absent when unknown.
	// +optional
	JailHeight int64 `json:"jailHeight,omitempty"`
	// Dependents is set if the restarted node is not a validator but, for example, a sentry. It lists the validators
	// that reach the chain only through that node. They must sign again after the restart, and JailHeight is the
	// earliest height at which any of them would be jailed.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	// +optional
	Dependents []string `json:"dependents,omitempty"`
	// Pod is the UID of the pod that the change replaces.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Pod string `json:"pod,omitempty"`
	// FromRevision is the StatefulSet revision of that pod.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	FromRevision string `json:"fromRevision,omitempty"`
	// ToRevision is the revision that the new pod must have.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	ToRevision string `json:"toRevision,omitempty"`
	// ConfigMaps names the edited ConfigMaps that the restart tries, and that a rollback restores.
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	ConfigMaps []string `json:"configMaps,omitempty"`
	// NoRollback is true when FromRevision must not run again, for example after a data migration.
	// +optional
	NoRollback bool `json:"noRollback,omitempty"`
	// Pause is true when a user has accepted that the chain produces no blocks during this restart
	// and its rollback.
	// +optional
	Pause bool `json:"pause,omitempty"`
	// FromKey is the consensus address before a rotation.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	FromKey string `json:"fromKey,omitempty"`
	// ToKey is the consensus address that the new pod must run with.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	ToKey string `json:"toKey,omitempty"`
	// RemoteSigner is true when a remote signer holds ToKey.
	// +optional
	RemoteSigner bool `json:"remoteSigner,omitempty"`
	// Side is set if a handover moves the key between two networks: "in" in the network that receives the key, and
	// "out" in the network that gives it up.
	// +kubebuilder:validation:Enum=in;out
	// +optional
	Side string `json:"side,omitempty"`
	// ToCluster is the member cluster to which a handover moves the validator.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	ToCluster string `json:"toCluster,omitempty"`
	// FromCluster is the member cluster from which a handover moves the validator.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	FromCluster string `json:"fromCluster,omitempty"`
	// MinSigningHeight is the height above which the new signer of a handover may sign. It is absent until the previous
	// signer is proven to have stopped. In a resync it is the height to which the last signed height in
	// priv_validator_state.json is raised.
	// +optional
	MinSigningHeight int64 `json:"minSigningHeight,omitempty"`
	// Image is the node image that a recovery writes into the pod template.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Image string `json:"image,omitempty"`
	// Resync is the request of a Resync transition.
	// +optional
	Resync *ResyncRequest `json:"resync,omitempty"`
	// Before describes the node before the change.
	// +optional
	Before *Baseline `json:"before,omitempty"`
	// TrialSeconds is how long the new pod must stay ready before the restart counts as successful.
	// +optional
	TrialSeconds int32 `json:"trialSeconds,omitempty"`
	// Stalled is the reason why Rollcall cannot continue, with the action that a user must take.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Stalled string `json:"stalled,omitempty"`
}

// AwaitsRelease reports whether the transition moves a consensus key to another signer, and the previous signer is not
// yet proven to have stopped. It returns false for a nil transition.
func (t *Transition) AwaitsRelease() bool {
	return t != nil && t.Kind == TransitionHandover && t.MinSigningHeight == 0
}
