package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Attempt counts the runs of an operation that began with the same inputs, and have not removed the need for it.
type Attempt struct {
	// Operation is the type of the runs, for example scale-up.
	// +kubebuilder:validation:MaxLength=64
	Operation string `json:"operation"`
	// Inputs is a digest of the spec and of the observed state. It is absent until reconcile repeats the operation.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Inputs string `json:"inputs,omitempty"`
	// Count is the number of runs that have ended.
	// +optional
	Count int32 `json:"count,omitempty"`
	// Reason is the name of the last run's exit code, or Succeeded.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`
	// Message is the error of the last run.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`
	// Waited is true if the last run has timed out, or has held the lock for 30 seconds.
	// +optional
	Waited bool `json:"waited,omitempty"`
	// FinishedAt is the time at which the last run ended.
	// +optional
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
}
