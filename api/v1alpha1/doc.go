// Package v1alpha1 defines Rollcall's custom resources: ValidatorNetwork, which holds the
// desired and observed state of a validator set, and DeploymentLock, which serializes operations
// on it.
//
// A ValidatorNetwork stores decisions (spec) and essential facts that cannot be derived from the
// StatefulSet or the manifests (status). It never stores log levels, user preferences or
// secrets.
//
// Each acquisition of the lock gets a higher number, the fencing token, and the holder includes that token in its
// writes. The CRDs' CEL rules guarantee that a token never decreases, so the API server rejects a write from an earlier
// holder. The rules do not guarantee that the status is current: the chain is the source of truth.
//
// +kubebuilder:object:generate=true
// +groupName=rollcall.dev
package v1alpha1
