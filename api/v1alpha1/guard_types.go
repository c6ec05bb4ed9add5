package v1alpha1

// Annotations with which a user overrides Rollcall's guards.
const (
	// BreakGlassAnnotation has the reason for a change of an object that the admission policy would deny. Rollcall
	// does not raise the replicas of a workload with the annotation.
	BreakGlassAnnotation = "rollcall.dev/break-glass"
	// TeardownAnnotation on a ValidatorNetwork, with the value "true", ends all protection of the network.
	TeardownAnnotation = "rollcall.dev/teardown"
	// AutomaticRolloutsAnnotation on a ValidatorNetwork, with the value "true", lets Kubernetes deploy changed pod templates.
	AutomaticRolloutsAnnotation = "rollcall.dev/automatic-rollouts"
	// DrainGuardAnnotation with the value "off" disables the drain guard for a PodDisruptionBudget or a whole
	// ValidatorNetwork. With the value "on", a budget is guarded although it also covers other pods.
	DrainGuardAnnotation = "rollcall.dev/guard"
	// DisposableAnnotation on a ValidatorNetwork, with the value "true", marks a devnet: its validators may be deleted, and a
	// changed pod template needs no trial.
	DisposableAnnotation = "rollcall.dev/disposable"
)

// GuardedLabel with the value "true" marks the workloads that an API server does not change while it cannot evaluate the admission policy.
const GuardedLabel = "rollcall.dev/guarded"

// PausesRollouts reports whether Rollcall keeps Kubernetes from deploying changed pod templates.
func (n *ValidatorNetwork) PausesRollouts() bool {
	return n.Annotations[AutomaticRolloutsAnnotation] != "true" || n.Spec.Drift.Templates != ""
}

// IsDisposable reports whether the network is a devnet.
func (n *ValidatorNetwork) IsDisposable() bool { return n.Annotations[DisposableAnnotation] == "true" }

// IsInTeardown reports whether a user has ended the network's protection.
func (n *ValidatorNetwork) IsInTeardown() bool { return n.Annotations[TeardownAnnotation] == "true" }

// WorkloadStatus specifies which pods of a workload the admission policy protects.
type WorkloadStatus struct {
	// Name is statefulset/NAME or deployment/NAME.
	// +kubebuilder:validation:MaxLength=265
	Name string `json:"name"`
	// Cluster is the member cluster that has the workload, if the nodes run in several clusters.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// FirstPod is the lowest ordinal of a pod that the network needs.
	// +optional
	FirstPod int32 `json:"firstPod,omitempty"`
	// NeededPods is the highest ordinal of such a pod, plus one.
	// +optional
	NeededPods int32 `json:"neededPods,omitempty"`
	// Validator is the name of the bonded validator in that pod.
	// +kubebuilder:validation:MaxLength=265
	// +optional
	Validator string `json:"validator,omitempty"`
	// Follower is the name of the follower in that pod.
	// +kubebuilder:validation:MaxLength=265
	// +optional
	Follower string `json:"follower,omitempty"`
	// QuorumPods is the lowest number of pods of a shared StatefulSet that keeps the quorum and spec.safety.minValidators.
	// +optional
	QuorumPods int32 `json:"quorumPods,omitempty"`
	// HasOnePod is true if a second pod would have the same consensus key.
	// +optional
	HasOnePod bool `json:"hasOnePod,omitempty"`
}

// Needs is what the bonded validators need in order to sign and to restart, as last observed.
type Needs struct {
	// Nodes lists each needed object once, under the first node that needs it.
	// +kubebuilder:validation:MaxItems=2256
	// +listType=atomic
	// +optional
	Nodes []NodeNeeds `json:"nodes,omitempty"`
	// Followers are the followers through which the validators are connected.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Followers []string `json:"followers,omitempty"`
	// WorkloadsWithoutPods are the needed workloads that have no pod, and may therefore be created in any form.
	// +kubebuilder:validation:MaxItems=2256
	// +listType=atomic
	// +optional
	WorkloadsWithoutPods []string `json:"workloadsWithoutPods,omitempty"`
	// OperatedWorkloads are the workloads that a Kubernetes operator owns, which the admission policy does not protect.
	// +kubebuilder:validation:MaxItems=2256
	// +listType=atomic
	// +optional
	OperatedWorkloads []string `json:"operatedWorkloads,omitempty"`
}

// NodeNeeds lists objects that a node needs.
type NodeNeeds struct {
	// Name is the node's name.
	// +kubebuilder:validation:MaxLength=265
	Name string `json:"name"`
	// Cluster is the member cluster that has the objects, if the nodes run in several clusters.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// Objects are pvc/NAME, secret/NAME, cm/NAME, svc/NAME or sa/NAME.
	// +listType=atomic
	Objects []string `json:"objects"`
}
