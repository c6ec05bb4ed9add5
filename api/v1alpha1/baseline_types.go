package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Baseline describes a chain node just before Rollcall deletes its pod for a change, such as a restart. Rollcall
// compares the new pod with the baseline, for example to detect that the chain data was lost.
type Baseline struct {
	// DataHeight is a height that the node's data had reached. A node that starts well below it has lost its data. The
	// field is absent if the height is unknown, or if Rollcall has already reported such a loss.
	// +optional
	DataHeight int64 `json:"dataHeight,omitempty"`
	// BlockHeight is the height of a block from before the change.
	// +optional
	BlockHeight int64 `json:"blockHeight,omitempty"`
	// BlockHash is the hash of that block. The change counts as successful only on a chain that has this block, and not
	// on a chain that was reset meanwhile.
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

// StorageStatus records whether earlier restarts have kept or lost the chain data. Pods with the same mounts share one
// record, because a restart is expected to affect their data in the same way.
type StorageStatus struct {
	// Layout is a hash of the pods' writable mounts and of the settings that locate the node's home.
	// +kubebuilder:validation:MaxLength=64
	Layout string `json:"layout"`
	// LostBy is the name of the last chain node that has lost its data in a restart.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	LostBy string `json:"lostBy,omitempty"`
	// KeptSince is the creation time of a pod that has started with the data of the pod that it replaced, which shows
	// that a restart keeps the data. If lostBy is also set, pods that were created before this time can still lose
	// their data.
	// +optional
	KeptSince *metav1.Time `json:"keptSince,omitempty"`
}

// ConfigMapStatus records the contents of a ConfigMap that a node loads at its start.
type ConfigMapStatus struct {
	// Name of the ConfigMap.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Cluster is the member cluster of the ConfigMap, if the validators run in several.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// Contents has the content that Rollcall has last read, followed by the earlier ones with which a pod still runs.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	Contents []ConfigMapContent `json:"contents"`
}

// ConfigMapContent is one content of a ConfigMap.
type ConfigMapContent struct {
	// Digest is a hash of the entries.
	// +kubebuilder:validation:MaxLength=64
	Digest string `json:"digest"`
	// After is the creation time of the last pod that is older than this content. It is absent for the first known content.
	// +optional
	After *metav1.Time `json:"after,omitempty"`
}
