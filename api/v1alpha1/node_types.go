package v1alpha1

// NodeSpec specifies the workload, RPC endpoint and key of one chain node. For an omitted field, the network's name
// templates apply, such as spec.chain.rpc and spec.keys.secret.
//
// +kubebuilder:validation:XValidation:rule="!has(self.statefulSet) || !has(self.selector)",message="statefulSet and selector are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.publicKey) || !has(self.consensusEntry)",message="publicKey and consensusEntry are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.signsFor) || has(self.statefulSet) || has(self.selector) || has(self.deployment) || has(self.pod)",message="signsFor requires statefulSet or selector, or else deployment or pod"
// +kubebuilder:validation:XValidation:rule="!has(self.deployment) && !has(self.pod) || has(self.deployment) != has(self.pod) && !has(self.statefulSet) && !has(self.replica) && !has(self.selector)",message="deployment and pod exclude each other, and statefulSet, replica and selector"
// +kubebuilder:validation:XValidation:rule="!has(self.replica) || !has(self.selector)",message="replica and selector are mutually exclusive"
type NodeSpec struct {
	// Name of the validator: an entry of spec.workload.names, or the name of a pod of the shared StatefulSet. An entry
	// with signsFor describes an additional chain node, and needs a name that no validator has.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Cluster is the member of spec.clusters that runs the node; spec.clusters.default if absent. Once status.roster
	// records a validator's cluster, editing this field does not move the validator; use kubectl rollcall handover
	// --to.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// StatefulSet is the name of the validator's own StatefulSet. The StatefulSet must have one pod, unless other
	// entries of spec.workload.nodes describe its other pods.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	StatefulSet string `json:"statefulSet,omitempty"`
	// Replica is the ordinal of the node's pod in a StatefulSet that runs several nodes.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Replica int32 `json:"replica,omitempty"`
	// Deployment is the name of the validator's Deployment, which needs one replica and the strategy Recreate.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Deployment string `json:"deployment,omitempty"`
	// Pod is the name of a pod that a Kubernetes operator recreates under the same name. Rollcall only restarts it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Pod string `json:"pod,omitempty"`
	// Selector is a label selector that matches only the validator's pod, for example
	// app.kubernetes.io/instance=alice. Rollcall never changes or restarts such a workload.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Selector string `json:"selector,omitempty"`
	// RPC is the URL of the validator's RPC endpoint.
	// +kubebuilder:validation:Pattern=`^https?://[^\s]+$`
	// +kubebuilder:validation:MaxLength=512
	// +optional
	RPC string `json:"rpc,omitempty"`
	// PodPort is the RPC port of the pod, if it differs from the port in the URL. The kubectl plugin connects to this
	// port through the API server.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	PodPort int32 `json:"podPort,omitempty"`
	// Secret is the name of the validator's Secret.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Secret string `json:"secret,omitempty"`
	// ConsensusEntry is the Secret entry that holds the consensus key.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	ConsensusEntry string `json:"consensusEntry,omitempty"`
	// PublicKey is the public ed25519 consensus key in base64, as in validator_info.pub_key.value of
	// the node's /status. Set it if the key is in no Secret, but in a ConfigMap, on a volume or with a
	// signer. Rollcall cannot rotate or hand over such a key.
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9+/]{43}=$`
	// +kubebuilder:validation:MaxLength=44
	// +optional
	PublicKey string `json:"publicKey,omitempty"`
	// SignsFor makes this entry an additional, redundant chain node of the named validator. All of that validator's
	// nodes use the same remote signer. No node of that validator may hold the private key.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +optional
	SignsFor string `json:"signsFor,omitempty"`
}

// FurtherNodeStatus is the state of an entry of spec.workload.nodes with signsFor.
type FurtherNodeStatus struct {
	// Name of the entry.
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Transition is the restart, upgrade or resync (replacement of the chain data) that is in progress for the node.
	Transition Transition `json:"transition"`
}
