package v1alpha1

// ResyncRequest specifies how a validator's chain data is replaced.
type ResyncRequest struct {
	// ID identifies the request. The data on a volume is replaced at most once for each ID.
	// +kubebuilder:validation:MaxLength=64
	ID string `json:"id"`
	// Snapshot is the URL of an archive. Without it, the node uses state sync.
	// +kubebuilder:validation:MaxLength=2048
	// +optional
	Snapshot string `json:"snapshot,omitempty"`
	// From names another validator whose data is copied, which is done on a halted chain. Snapshot is then the address
	// from which that validator's data is downloaded.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	From string `json:"from,omitempty"`
	// SHA256 is the digest of the archive, in hex.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	SHA256 string `json:"sha256,omitempty"`
	// KeepOld is true when the previous data stays on the volume after the new data works.
	// +optional
	KeepOld bool `json:"keepOld,omitempty"`
	// DeleteFirst is true if the user permits deleting the previous data before the new data is known to work. That is
	// done only if the volume is too small for both.
	// +optional
	DeleteFirst bool `json:"deleteFirst,omitempty"`
	// Home is the home directory of a node that does not run rollcall-node, Rollcall's wrapper around the chain's
	// binary. A Job then replaces the data while the pod is stopped.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Home string `json:"home,omitempty"`
	// RunAsUser is the user ID of that Job, if it is not taken from the pod template.
	// +kubebuilder:validation:Minimum=0
	// +optional
	RunAsUser *int64 `json:"runAsUser,omitempty"`
	// KubernetesNode is the Kubernetes node on which that Job must run, because the data is in a hostPath volume there.
	// It is empty if the pod template already selects a single Kubernetes node.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	KubernetesNode string `json:"kubernetesNode,omitempty"`
	// Replaced is true once the new data is in place.
	// +optional
	Replaced bool `json:"replaced,omitempty"`
	// Revertible is true while the new data is in place, and the node can return to the previous data.
	// +optional
	Revertible bool `json:"revertible,omitempty"`
	// Conclusion is what happens to the previous data at the end. It is Revert once Rollcall has begun to restore the
	// previous data, and Discard while a Job deletes the previous data.
	// +kubebuilder:validation:Enum=Revert;Discard
	// +optional
	Conclusion string `json:"conclusion,omitempty"`
}
