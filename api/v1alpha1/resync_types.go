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
	// SHA256 is the digest of the archive, in hex.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	SHA256 string `json:"sha256,omitempty"`
	// KeepOld is true when the previous data is set aside on the volume instead of being deleted.
	// +optional
	KeepOld bool `json:"keepOld,omitempty"`
	// Home is the home directory of a node that does not run rollcall-node. A Job then replaces the
	// data while the pod is stopped.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Home string `json:"home,omitempty"`
	// Replaced is true once the new data is in place.
	// +optional
	Replaced bool `json:"replaced,omitempty"`
}
