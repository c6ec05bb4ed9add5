// Package v1alpha1 defines Rollcall's custom resources: ValidatorNetwork, which holds the
// desired and observed state of a validator set, and DeploymentLock, which serializes operations
// on it.
//
// A ValidatorNetwork stores decisions (spec) and essential facts that cannot be derived from the
// StatefulSet or the manifests (status). It never stores log levels, user preferences or
// secrets.
//
// The CEL rules guarantee that a fencing token never decreases and that the API server rejects a
// write with a stale token. They do not guarantee that the status is current: the chain is the
// source of truth.
//
// +kubebuilder:object:generate=true
// +groupName=rollcall.dev
package v1alpha1
