package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Attempt counts the runs (executions) of one operation that have failed, or that have succeeded without fixing the
// problem. Only runs with the same inputs are counted together. Reconcile, Rollcall's automatic repair, uses the count
// to decide when to try again.
type Attempt struct {
	// Operation is the operation that the runs have performed, for example scale-up.
	// +kubebuilder:validation:MaxLength=64
	Operation string `json:"operation"`
	// Inputs is a digest of the spec and of the observed state. It is absent until reconcile has started the operation
	// as a repair.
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
	// Waited is true if the last run was slow: it timed out, or it lasted at least 30 seconds and did not end with a
	// transient error. Reconcile retries slow runs less often, because they block other operations.
	// +optional
	Waited bool `json:"waited,omitempty"`
	// FinishedAt is the time at which the last run ended.
	// +optional
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
}
