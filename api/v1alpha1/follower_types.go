package v1alpha1

// FollowerSpec describes a chain node that is not a validator: a sentry, an RPC node or a seed.
//
// +kubebuilder:validation:XValidation:rule="[has(self.statefulSet), has(self.deployment), has(self.pod), has(self.selector)].filter(x, x).size() == 1",message="set exactly one of statefulSet, deployment, pod and selector"
// +kubebuilder:validation:XValidation:rule="!has(self.replica) || has(self.statefulSet)",message="replica requires statefulSet"
type FollowerSpec struct {
	// Name of the follower in commands and in the status. No other node may have it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Cluster is the member of spec.clusters that runs the node; spec.clusters.default if absent.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// StatefulSet is the name of the node's StatefulSet. Several followers may share it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	StatefulSet string `json:"statefulSet,omitempty"`
	// Replica is the ordinal of the node's pod in its StatefulSet.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Replica int32 `json:"replica,omitempty"`
	// Deployment is the name of the node's Deployment, which needs one replica and the strategy Recreate.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Deployment string `json:"deployment,omitempty"`
	// Pod is the name of a pod that a Kubernetes operator recreates under the same name. Rollcall only restarts it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Pod string `json:"pod,omitempty"`
	// Selector is a label selector that matches only the node's pod. Rollcall only watches such a node.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Selector string `json:"selector,omitempty"`
	// RPC is the URL of the node's RPC endpoint. It must reach no other node.
	// +kubebuilder:validation:Pattern=`^https?://[^\s]+$`
	// +kubebuilder:validation:MaxLength=512
	RPC string `json:"rpc"`
	// PodPort is the RPC port of the pod, if it differs from the port in the URL.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	PodPort int32 `json:"podPort,omitempty"`
}

// FollowerStatus is the state of an entry of spec.workload.followers.
type FollowerStatus struct {
	// Name of the entry.
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Following is true if the node had the chain's latest blocks when it was last checked.
	// +optional
	Following bool `json:"following,omitempty"`
	// Transition is the restart, upgrade or resync (replacement of the chain data) that is in progress for the node.
	// +optional
	Transition *Transition `json:"transition,omitempty"`
}
