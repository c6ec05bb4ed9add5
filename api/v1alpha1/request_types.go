package v1alpha1

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CountRequest is a request for a number of validators.
type CountRequest struct {
	// Validators is the requested count.
	Validators int32 `json:"validators"`
	// Time at which the run was submitted, or the count was edited.
	Time metav1.Time `json:"time"`
	// By names the run, or the client that has edited the count.
	// +kubebuilder:validation:MaxLength=512
	By string `json:"by"`
	// RunUID is empty for an edit.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	RunUID string `json:"runUID,omitempty"`
}

// CallSeparator is in the UID of a run that is one step of a user's Workflow. The Workflow's UID precedes it, and the step's ID follows.
const CallSeparator = "/"

// ObjectUID returns the UID of the Workflow, Job or Pod that has a run.
func ObjectUID(runUID string) string {
	uid, _, _ := strings.Cut(runUID, CallSeparator)
	return uid
}
