package v1alpha1

// ResyncRequest specifies how a validator's chain data is replaced.
type ResyncRequest struct {
	// ID identifies the request. A volume carries out each ID once.
	// +kubebuilder:validation:MaxLength=64
	ID string `json:"id"`
	// Snapshot is the URL of an archive. Without it, the node uses state sync.
	// +kubebuilder:validation:MaxLength=2048
	// +optional
	Snapshot string `json:"snapshot,omitempty"`
	// From is the validator whose data is copied on a halted chain. Snapshot then has its address.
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
	// DeleteFirst is true when the previous data may be deleted before the new data works, if the
	// volume cannot hold both.
	// +optional
	DeleteFirst bool `json:"deleteFirst,omitempty"`
	// Home is the home directory of a node that does not run rollcall-node. A Job then replaces the
	// data while the pod is stopped.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Home string `json:"home,omitempty"`
	// RunAsUser is the user ID of that Job, if it is not taken from the pod template.
	// +kubebuilder:validation:Minimum=0
	// +optional
	RunAsUser *int64 `json:"runAsUser,omitempty"`
	// KubernetesNode has the hostPath with the data. It is set unless the pod template names it.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	KubernetesNode string `json:"kubernetesNode,omitempty"`
	// Replaced is true once the new data is in place.
	// +optional
	Replaced bool `json:"replaced,omitempty"`
	// Revertible is true while the new data is in place, and the node can return to the previous data.
	// +optional
	Revertible bool `json:"revertible,omitempty"`
	// Conclusion is Revert once the run returns to the previous data, and Discard while a Job deletes it.
	// +kubebuilder:validation:Enum=Revert;Discard
	// +optional
	Conclusion string `json:"conclusion,omitempty"`
}
