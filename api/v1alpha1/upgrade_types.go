package v1alpha1

// UpgradeSpec is the image for one upgrade plan of the chain.
// +kubebuilder:validation:XValidation:rule="!has(self.haltHeight) || has(self.image) && size(self.image) > 0",message="haltHeight requires an image"
type UpgradeSpec struct {
	// Name of the plan in x/upgrade, or any unique name for an upgrade at a halt height.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Image of the node container from the plan's height on. When empty, the pods get their
	// StatefulSet's pod template as it is at that height.
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^\S*$`
	// +optional
	Image string `json:"image,omitempty"`
	// HaltHeight makes this an upgrade without a vote: Rollcall restarts the nodes with this halt-height, and deploys
	// the image when they stop there. The block at that height is the first block that the new image executes.
	// +kubebuilder:validation:Minimum=1
	// +optional
	HaltHeight int64 `json:"haltHeight,omitempty"`
}

// UpgradeStatus is a chain upgrade for which at least one node has halted.
type UpgradeStatus struct {
	// Name of the plan in x/upgrade.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Height at which the nodes halted.
	Height int64 `json:"height"`
	// Image that was deployed; empty when the pod template was deployed as it was.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Image string `json:"image,omitempty"`
	// Applied is true once upgraded validators have signed blocks above Height. For a voted upgrade, the
	// chain must also report it as applied, unless Skipped is true.
	// +optional
	Applied bool `json:"applied,omitempty"`
	// Skipped is true if the chain has continued past Height without applying the plan.
	// +optional
	Skipped bool `json:"skipped,omitempty"`
	// Unvoted is true for an upgrade at a halt height, of which the chain keeps no record.
	// +optional
	Unvoted bool `json:"unvoted,omitempty"`
	// Deferred names the nodes that are not upgraded yet, because their Kubernetes cluster has not responded since the
	// upgrade started.
	// +kubebuilder:validation:MaxItems=2000
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	// +optional
	Deferred []string `json:"deferred,omitempty"`
	// PreviousImages are the images that ran before Height. They cannot execute later blocks.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=512
	// +listType=atomic
	// +optional
	PreviousImages []string `json:"previousImages,omitempty"`
	// PreviousRevisions are the StatefulSet revisions that ran before Height.
	// +kubebuilder:validation:MaxItems=2000
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	PreviousRevisions []string `json:"previousRevisions,omitempty"`
}
