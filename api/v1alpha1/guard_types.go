package v1alpha1

// Annotations with which a user overrides Rollcall's guards.
const (
	// BreakGlassAnnotation on a workload has the reason for a change that the admission policy would deny. Rollcall
	// does not raise the replicas of that workload until the annotation is removed.
	BreakGlassAnnotation = "rollcall.dev/break-glass"
	// AutomaticRolloutsAnnotation on a ValidatorNetwork, with the value "true", lets Kubernetes deploy changed pod templates.
	AutomaticRolloutsAnnotation = "rollcall.dev/automatic-rollouts"
	// DrainGuardAnnotation with the value "off" disables the drain guard for a PodDisruptionBudget or a whole
	// ValidatorNetwork. With the value "on", a budget is guarded although it also covers other pods.
	DrainGuardAnnotation = "rollcall.dev/guard"
	// DisposableAnnotation on a ValidatorNetwork, with the value "true", marks a devnet: its validators may be deleted, and a
	// changed pod template needs no trial.
	DisposableAnnotation = "rollcall.dev/disposable"
)

// PausesRollouts reports whether Rollcall keeps Kubernetes from deploying changed pod templates.
func (n *ValidatorNetwork) PausesRollouts() bool {
	return n.Annotations[AutomaticRolloutsAnnotation] != "true" || n.Spec.Drift.Templates != ""
}

// WorkloadStatus specifies which pods of a workload the admission policy protects.
type WorkloadStatus struct {
	// Name is statefulset/NAME or deployment/NAME.
	// +kubebuilder:validation:MaxLength=265
	Name string `json:"name"`
	// NeededPods is the highest pod ordinal of a bonded validator, plus one.
	// +optional
	NeededPods int32 `json:"neededPods,omitempty"`
	// Validator is the name of that validator.
	// +kubebuilder:validation:MaxLength=265
	// +optional
	Validator string `json:"validator,omitempty"`
	// QuorumPods is the lowest number of pods of a shared StatefulSet that keeps the quorum and spec.safety.minValidators.
	// +optional
	QuorumPods int32 `json:"quorumPods,omitempty"`
}

// IsDisposable reports whether the network is a devnet.
func (n *ValidatorNetwork) IsDisposable() bool { return n.Annotations[DisposableAnnotation] == "true" }
