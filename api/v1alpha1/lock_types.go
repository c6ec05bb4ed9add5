package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// RunReference identifies the Kubernetes object of a run, which is one execution of an operation such as a scale-up.
// The run has ended when that object is deleted or finished.
type RunReference struct {
	// APIVersion of the object, for example argoproj.io/v1alpha1, batch/v1 or v1.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	APIVersion string `json:"apiVersion,omitempty"`
	// Kind of the object: Workflow, Job or Pod. Empty for a run outside a cluster.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Kind string `json:"kind,omitempty"`
	// Name of the object.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Name string `json:"name,omitempty"`
	// Namespace of the object. Defaults to the namespace of the lock.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Namespace string `json:"namespace,omitempty"`
	// Cluster is the Kubernetes cluster that contains the object, if the network spans several (its member clusters).
	// It is empty for a single cluster. A lock that spans several clusters needs it to check whether the run still
	// exists.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// UID of the Workflow, Job or Pod, or a random UID for a run without such an object. For one step of a user's
	// Workflow, a slash and an ID of that step follow.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	UID string `json:"uid"`
}

// Holder describes the run that holds a lock.
type Holder struct {
	// Run that holds the lock. A lock is re-entrant for the same run UID.
	Run RunReference `json:"run"`
	// User who started the run.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	User string `json:"user,omitempty"`
	// Host is the Kubernetes node or workstation on which the run was last seen.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Host string `json:"host,omitempty"`
	// Pod in which the run was last seen.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Pod string `json:"pod,omitempty"`
	// Operation that the run performs, for example scale-up.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Operation string `json:"operation,omitempty"`
	// Step that last renewed the lock.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Step string `json:"step,omitempty"`
	// Reason that the user specified for the run.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Reason string `json:"reason,omitempty"`
}

// DeploymentLockSpec is the state of the lock. Every write is a compare-and-swap on
// resourceVersion.
//
// +kubebuilder:validation:XValidation:rule="self.token >= oldSelf.token",message="token must not decrease: it is the fencing token"
// +kubebuilder:validation:XValidation:rule="!has(self.holder) || (has(oldSelf.holder) && oldSelf.holder.run.uid == self.holder.run.uid) || self.token > oldSelf.token",message="a new holder requires a token greater than the previous token"
// +kubebuilder:validation:XValidation:rule="!has(self.members) || !has(oldSelf.members) || self.members == oldSelf.members || (has(self.generation) && has(oldSelf.generation) && self.generation > oldSelf.generation)",message="changing the member clusters requires a higher generation"
type DeploymentLockSpec struct {
	// Holder is the run that holds the lock. It is absent while the lock is free.
	// +optional
	Holder *Holder `json:"holder,omitempty"`
	// Token is the fencing token. It increases with every acquisition and is never reset. The holder includes it in its
	// writes, so that the API server can reject the writes of an earlier holder.
	// +kubebuilder:validation:Minimum=0
	Token int64 `json:"token"`
	// TTLSeconds is how long the holder may go without renewing before another run can take over the
	// lock. Each waiting run measures this time itself; clocks are never compared.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	// +kubebuilder:default=180
	TTLSeconds int32 `json:"ttlSeconds,omitempty"`
	// Renewals counts the renewals by the current holder. It makes every renewal visible to other
	// runs, even if the holder's clock does not advance.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Renewals int64 `json:"renewals,omitempty"`
	// AcquiredAt is the time of acquisition according to the holder's clock. It is informational.
	// +optional
	AcquiredAt *metav1.MicroTime `json:"acquiredAt,omitempty"`
	// RenewedAt is the time of the last renewal according to the holder's clock. It is
	// informational.
	// +optional
	RenewedAt *metav1.MicroTime `json:"renewedAt,omitempty"`
	// Generation of the list of member clusters. A lock is valid only within its generation.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Generation int64 `json:"generation,omitempty"`
	// FoundingGeneration is set while the list of member clusters is being changed. It is the generation of the new
	// list, which takes effect once a run has acquired the lock with that list. Until that acquisition is known to be
	// complete, the new list is not in effect, and runs with an older list are already refused.
	// +kubebuilder:validation:Minimum=0
	// +optional
	FoundingGeneration int64 `json:"foundingGeneration,omitempty"`
	// Members are the sorted names of the member clusters. Empty for a single cluster.
	// +kubebuilder:validation:MaxItems=15
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	Members []string `json:"members,omitempty"`
}

// PreviousHolder is an entry in the audit trail of a lock.
type PreviousHolder struct {
	Holder `json:",inline"`
	// Token with which the run held the lock.
	Token int64 `json:"token"`
	// AcquiredAt is the time of acquisition according to that holder's clock.
	// +optional
	AcquiredAt *metav1.MicroTime `json:"acquiredAt,omitempty"`
	// EndedAt is the time at which the run stopped holding the lock, according to the clock of the
	// process that wrote this entry.
	// +optional
	EndedAt *metav1.MicroTime `json:"endedAt,omitempty"`
	// Ending is how the run stopped holding the lock.
	// +kubebuilder:validation:Enum=Released;Expired;RunGone;Forced
	Ending string `json:"ending"`
	// By names the user or run that took over or force-unlocked the lock, and states why.
	// +kubebuilder:validation:MaxLength=1400
	// +optional
	By string `json:"by,omitempty"`
}

// DeploymentLockStatus is the audit trail of the lock.
type DeploymentLockStatus struct {
	// Previous lists the most recent holders, newest first.
	// +kubebuilder:validation:MaxItems=20
	// +listType=atomic
	// +optional
	Previous []PreviousHolder `json:"previous,omitempty"`
}

// DeploymentLock serializes the operations on one ValidatorNetwork. Rollcall never deletes it,
// because it stores the fencing token.
//
// It deliberately has no status subresource. One compare-and-swap writes both the new holder and
// the audit entry of the previous holder, so every takeover and forced unlock is recorded.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=dlock
// +kubebuilder:metadata:annotations="argocd.argoproj.io/sync-options=Delete=false,Prune=false"
// +kubebuilder:metadata:annotations="kustomize.toolkit.fluxcd.io/prune=disabled"
// +kubebuilder:metadata:annotations="rollcall.dev/crd-revision=8"
// +kubebuilder:printcolumn:name="Holder",type=string,JSONPath=`.spec.holder.user`
// +kubebuilder:printcolumn:name="Operation",type=string,JSONPath=`.spec.holder.operation`
// +kubebuilder:printcolumn:name="Step",type=string,JSONPath=`.spec.holder.step`
// +kubebuilder:printcolumn:name="Run",type=string,JSONPath=`.spec.holder.run.name`
// +kubebuilder:printcolumn:name="Token",type=integer,JSONPath=`.spec.token`
// +kubebuilder:printcolumn:name="Since",type=date,JSONPath=`.spec.acquiredAt`
// +kubebuilder:printcolumn:name="Renewed",type=date,JSONPath=`.spec.renewedAt`
type DeploymentLock struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec DeploymentLockSpec `json:"spec"`
	// +optional
	Status DeploymentLockStatus `json:"status,omitempty"`
}

// DeploymentLockList is a list of DeploymentLocks.
//
// +kubebuilder:object:root=true
type DeploymentLockList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []DeploymentLock `json:"items"`
}
