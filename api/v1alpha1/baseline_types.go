package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Baseline describes a node before the deletion of its pod. The new pod is compared with it.
type Baseline struct {
	// DataHeight is a height that the node's data had reached. A node that starts well below it has
	// lost its data. It is absent if it is unknown, or if the loss has been reported.
	// +optional
	DataHeight int64 `json:"dataHeight,omitempty"`
	// BlockHeight is the height of a block from before the change.
	// +optional
	BlockHeight int64 `json:"blockHeight,omitempty"`
	// BlockHash is the hash of that block. Only a chain that has this block can prove the change.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	BlockHash string `json:"blockHash,omitempty"`
	// Image of the node's container.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Image string `json:"image,omitempty"`
	// ImageID is the digest of that image, as the container runtime reported it.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	ImageID string `json:"imageID,omitempty"`
	// PodCreated is the creation time of the pod.
	// +optional
	PodCreated *metav1.Time `json:"podCreated,omitempty"`
}

// StorageStatus is what restarts have shown about the chain data of pods with the same mounts.
type StorageStatus struct {
	// Layout is a hash of the pods' writable mounts and of the settings that locate the node's home.
	// +kubebuilder:validation:MaxLength=64
	Layout string `json:"layout"`
	// LostBy is the last node that has lost its data in a restart.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	LostBy string `json:"lostBy,omitempty"`
	// KeptSince is the creation time of a pod that has started with its predecessor's data. After a loss, this
	// evidence does not apply to older pods.
	// +optional
	KeptSince *metav1.Time `json:"keptSince,omitempty"`
}
