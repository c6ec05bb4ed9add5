package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ChainSpec identifies the chain and specifies how to connect to it.
type ChainSpec struct {
	// Adapter selects the implementation that queries the chain and submits transactions.
	// +kubebuilder:validation:Enum=cosmos;cometbft;pocket;exec
	// +kubebuilder:default=cosmos
	Adapter string `json:"adapter,omitempty"`
	// ChainID that every chain node must report. Responses from another chain are rejected.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	ChainID string `json:"chainID"`
	// RPC is the URL template of a validator's RPC endpoint, for example
	// http://{pod}.validator:26657. The placeholders {name}, {pod}, {ordinal} and {namespace} are
	// replaced for each validator.
	// +kubebuilder:validation:Pattern=`^https?://[^\s]+$`
	// +kubebuilder:validation:MaxLength=512
	RPC string `json:"rpc"`
	// Witnesses are RPC URLs of sentries or other nodes of the chain that are not validators of this network. Rollcall
	// reads heights, commits and upgrade plans from them when its own nodes are down or behind. {ROLLCALL_RPC_NAME}, as
	// the URL or a part of it, is replaced with the value of the key ROLLCALL_RPC_NAME in Secret rollcall-settings.
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:Pattern=`^(https?://[^\s]+|\{ROLLCALL_RPC_[A-Z0-9_]+\}[^\s]*)$`
	// +listType=set
	// +optional
	Witnesses []string `json:"witnesses,omitempty"`
	// Options configure the adapter, for example bech32Prefix, denom and gasPrice. Each adapter
	// documents its options. Do not put secrets here.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Options map[string]string `json:"options,omitempty"`
}

// WorkloadSpec identifies the objects that run the validators.
//
// +kubebuilder:validation:XValidation:rule="(has(self.statefulSet) && self.statefulSet.contains('{name}')) == (has(self.names) && size(self.names) > 0) || has(self.names) && size(self.names) > 0 && has(self.nodes) && size(self.nodes) > 0",message="names must be set if and only if statefulSet contains {name}, unless nodes specifies the workloads"
// +kubebuilder:validation:XValidation:rule="!has(self.nodes) || has(self.names) && size(self.names) > 0 || self.nodes.all(n, has(n.signsFor) || !has(n.statefulSet) && !has(n.selector) && !has(n.cluster))",message="cluster, statefulSet and selector in nodes require names or signsFor"
// +kubebuilder:validation:XValidation:rule="!has(self.nodes) || has(self.names) && size(self.names) > 0 || self.nodes.all(n, has(n.signsFor) || !has(n.deployment) && !has(n.pod))",message="deployment and pod in nodes require names or signsFor"
// +kubebuilder:validation:XValidation:rule="!has(self.nodes) || !has(self.template)",message="nodes and template are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.template) || has(self.statefulSet) && self.statefulSet.contains('{name}')",message="template requires {name} in statefulSet"
type WorkloadSpec struct {
	// StatefulSet is the name of the StatefulSet whose pod <name>-<ordinal> runs validator
	// <ordinal>. If the name contains {name}, each validator has its own StatefulSet with one pod.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:default=validator
	StatefulSet string `json:"statefulSet,omitempty"`
	// Names lists the current and future validators in the order in which they join. It requires that statefulSet
	// contains {name}, or that the field nodes is set.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +listType=set
	// +optional
	Names []string `json:"names,omitempty"`
	// Template is the name of a StatefulSet that Rollcall copies for each validator that has none. If it is set,
	// Rollcall starts and stops the validators' pods. Otherwise another tool does, such as Helm or a Kubernetes
	// operator.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Template string `json:"template,omitempty"`
	// Nodes specifies the workload, RPC endpoint and key of individual validators that do not follow the name
	// templates. If statefulSet has no {name}, a validator that is in names but not in this list runs in the
	// StatefulSet with the validator's name.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=map
	// +listMapKey=name
	// +optional
	Nodes []NodeSpec `json:"nodes,omitempty"`
	// Followers lists the chain nodes that are not validators: sentries, RPC nodes and seeds. Rollcall restarts,
	// upgrades and resyncs them, and never stakes them.
	// +kubebuilder:validation:MaxItems=256
	// +listType=map
	// +listMapKey=name
	// +optional
	Followers []FollowerSpec `json:"followers,omitempty"`
	// Cosmovisor specifies whether Cosmovisor switches the nodes' binary at an upgrade. If the field is absent,
	// Rollcall detects Cosmovisor from the node container's command and arguments. Set it if a script file starts
	// Cosmovisor.
	// +optional
	Cosmovisor *bool `json:"cosmovisor,omitempty"`
}

// KeysSpec specifies where each validator's keys are stored. The ValidatorNetwork never contains
// key material.
type KeysSpec struct {
	// Secret is the name template of a validator's Secret. The placeholders {name}, {pod}, {ordinal}
	// and {id} (001 for ordinal 0) are replaced for each validator.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:default="{pod}-keys"
	Secret string `json:"secret,omitempty"`
	// ConsensusEntry is the Secret entry that holds the consensus key, as a priv_validator_key.json
	// or as 128 hex digits (Pocket). It may contain {pod}, {ordinal} and {id}.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:default="priv_validator_key.json"
	ConsensusEntry string `json:"consensusEntry,omitempty"`
	// PublicEntry is the Secret entry that holds the public consensus key, as JSON, for a validator
	// with a remote signer. It is read only if the Secret has no consensusEntry. It may contain
	// {pod}, {ordinal} and {id}.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:default="pub_validator_key.json"
	PublicEntry string `json:"publicEntry,omitempty"`
	// OperatorEntry is the Secret entry that holds the operator key, as a mnemonic or in hex. The
	// key is needed only for the validator's transactions, and never by the cometbft adapter. It may
	// contain {pod}, {ordinal} and {id}.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:default="operator.mnemonic"
	OperatorEntry string `json:"operatorEntry,omitempty"`
	// OperatorSecret is the name template of a separate Secret with operatorEntry, which no pod needs
	// to mount. It is read only for a validator that sends a transaction, and only if the validator's
	// own Secret has no such entry. It has the same placeholders as secret.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	OperatorSecret string `json:"operatorSecret,omitempty"`
	// Offline makes Rollcall use no operator key. An operation that needs a transaction stores it unsigned in the
	// status and exits with code 8; kubectl rollcall tx submit continues with the signed transaction. It requires the
	// cosmos adapter.
	// +optional
	Offline bool `json:"offline,omitempty"`
}

// StakeSpec specifies the self-delegation of each new validator.
type StakeSpec struct {
	// Amount to stake, with its denomination, for example 100000000stake.
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,38}[a-zA-Z][a-zA-Z0-9/:._-]{1,127}$`
	// +kubebuilder:validation:MaxLength=168
	Amount string `json:"amount"`
	// Validators sets the operator address, description and commission of individual validators.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=map
	// +listMapKey=name
	// +optional
	Validators []ValidatorProfile `json:"validators,omitempty"`
}

// SafetySpec limits the changes that Rollcall may make to the network.
type SafetySpec struct {
	// MinValidators is the minimum validator count. Four validators tolerate one failure; fewer
	// tolerate none.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:default=4
	MinValidators int32 `json:"minValidators,omitempty"`
	// MaxValidators is the maximum validator count.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	// +kubebuilder:default=16
	MaxValidators int32 `json:"maxValidators,omitempty"`
	// FaultBudget is the number of validator failures that the chain must tolerate immediately after
	// a removal, assuming that the validators with the most voting power fail.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	// +kubebuilder:default=1
	FaultBudget *int32 `json:"faultBudget,omitempty"`
	// SignedBlocks is the number of consecutive commits required to verify that a validator has
	// joined or left the consensus set.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	// +kubebuilder:default=5
	SignedBlocks int32 `json:"signedBlocks,omitempty"`
	// Unjail allows a scale-up and reconcile (Rollcall's automatic repair) to unjail a validator of this network.
	// +optional
	Unjail bool `json:"unjail,omitempty"`
	// ProtectDelegations makes the removal of every validator require --abandon-delegations, and not only of a validator
	// with delegations of other accounts. Reconcile then never removes a validator.
	// +optional
	ProtectDelegations bool `json:"protectDelegations,omitempty"`
	// Survive is the kind of failure domain whose loss the chain must tolerate: any one Kubernetes node, zone or member
	// cluster. Adding or removing validators is refused if it would break this rule, or would make an existing
	// violation worse. Repairs are never refused.
	// +optional
	Survive DomainKind `json:"survive,omitempty"`
	// RestartSeconds is how long a validator is expected to be silent while its pod restarts. If absent, it is the time
	// that the node took for its last start, and at least 15. Rollcall uses it to predict whether a restart would get the
	// validator jailed. It assumes a longer time if the pod has a long termination grace period, or if an earlier restart
	// of the same roll (rolling restart) took longer. If the grace period alone could get the validator jailed, Rollcall
	// normally refuses the restart. With this field set, it shortens the grace period instead.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	// +optional
	RestartSeconds int32 `json:"restartSeconds,omitempty"`
	// TrialSeconds is how long the first restarted validator of a roll (rolling restart) must stay ready before the
	// next validator is restarted. Without this field, the trial lasts 60 seconds if the pod template or a ConfigMap has
	// changed, except in a devnet. The StatefulSet's minReadySeconds and a changed liveness probe can make this wait longer.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	// +optional
	TrialSeconds int32 `json:"trialSeconds,omitempty"`
}

// DomainKind is a kind of failure domain.
// +kubebuilder:validation:Enum=node;zone;cluster
type DomainKind string

// The kinds of failure domains.
const (
	// DomainNode is a Kubernetes node.
	DomainNode DomainKind = "node"
	// DomainZone is the Kubernetes nodes with one value of the label topology.kubernetes.io/zone.
	DomainZone DomainKind = "zone"
	// DomainCluster is a member of spec.clusters.
	DomainCluster DomainKind = "cluster"
)

// DriftPolicy specifies how reconcile (Rollcall's automatic repair) responds to drift, which is any difference between
// the desired and the observed state.
// +kubebuilder:validation:Enum=adopt;restore;report
type DriftPolicy string

// Drift policies.
const (
	// DriftAdopt accepts a manual change of the StatefulSet: added pods are staked, and removed pods
	// are unstaked.
	DriftAdopt DriftPolicy = "adopt"
	// DriftRestore reverts a manual change of the StatefulSet or of a stake, so that the desired state applies again.
	DriftRestore DriftPolicy = "restore"
	// DriftReport reports drift without repairing it.
	DriftReport DriftPolicy = "report"
)

// DriftSpec configures reconcile, Rollcall's automatic repair of drift (differences between the desired and the
// observed state).
type DriftSpec struct {
	// Policy specifies how reconcile responds to drift. adopt accepts a manual change of the
	// StatefulSet's replicas, restore reverts it, and report only reports drift.
	// +kubebuilder:default=adopt
	Policy DriftPolicy `json:"policy,omitempty"`
	// RestoreStakes makes the policy adopt undo a stake or an unstake that was made outside Rollcall, as restore does.
	// Otherwise reconcile only reports such a change.
	// +optional
	RestoreStakes bool `json:"restoreStakes,omitempty"`
	// Roll makes reconcile roll out a changed pod template, one validator at a time, and verify that
	// each resumes signing. The rollout is deferred while the chain plans or votes on an upgrade.
	// It has no effect under the policy report, or if templates is set.
	// +optional
	Roll bool `json:"roll,omitempty"`
	// Templates specifies how reconcile responds to a changed pod template, under every policy. With pause, it keeps
	// the StatefulSets' rollouts paused, and only reports the change. With roll, it also deploys the change to one node
	// at a time. Neither value permits reconcile to send a transaction; only policy does.
	// +optional
	Templates TemplatePolicy `json:"templates,omitempty"`
}

// TemplatePolicy specifies how reconcile responds to a changed pod template.
// +kubebuilder:validation:Enum=pause;roll
type TemplatePolicy string

// Template policies.
const (
	TemplatesPause TemplatePolicy = "pause" // keep the rollout paused, and only report the change
	TemplatesRoll  TemplatePolicy = "roll"  // deploy the change to one chain node at a time
)

// Rolls reports whether the automatic repair restarts the pods to deploy a changed pod template. If Templates is empty,
// the field Roll decides, unless the policy only reports differences.
func (d DriftSpec) Rolls() bool {
	return d.Templates == TemplatesRoll || d.Templates == "" && d.Roll && d.Policy != DriftReport
}

// RestoresStakes reports whether Rollcall undoes a stake or an unstake that was made outside it.
func (d DriftSpec) RestoresStakes() bool {
	return d.Policy == DriftRestore || d.RestoreStakes && d.Policy != DriftReport
}

// ClustersSpec lists the Kubernetes clusters that a network spans, called member clusters. Each stores a copy of the
// lock and the state. Decisions require a majority of the clusters, so the network tolerates the failure of a minority.
//
// +kubebuilder:validation:XValidation:rule="!has(self.default) || self.default in self.names",message="default must be one of names"
type ClustersSpec struct {
	// Names of the member clusters, including this cluster. Each name is a context in the kubeconfig
	// that ROLLCALL_CLUSTERS_KUBECONFIG specifies.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=15
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Names []string `json:"names"`
	// Default is the member cluster that hosts every validator for which spec.workload.nodes specifies no cluster. If
	// it is set, operations can start in any member cluster. Otherwise they must start in the cluster of the
	// validators.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Default string `json:"default,omitempty"`
	// Generation of the list. Increase it whenever the list changes. A lock is valid only within its
	// generation, so two lists cannot both have a majority.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:default=1
	Generation int64 `json:"generation,omitempty"`
}

// LockSpec configures the network's DeploymentLock.
type LockSpec struct {
	// Name of the DeploymentLock. Defaults to the name of the ValidatorNetwork.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Name string `json:"name,omitempty"`
	// TTLSeconds is how long the holder may go without renewing before another run can take over the
	// lock.
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=3600
	// +kubebuilder:default=180
	TTLSeconds int32 `json:"ttlSeconds,omitempty"`
}

// ValidatorNetworkSpec is the desired state of a network.
//
// +kubebuilder:validation:XValidation:rule="!has(self.validators) || self.validators <= self.safety.maxValidators",message="validators must not be above safety.maxValidators"
// +kubebuilder:validation:XValidation:rule="!has(self.validators) || self.validators >= self.safety.minValidators",message="validators must not be below safety.minValidators"
// +kubebuilder:validation:XValidation:rule="!has(self.wanted) || (has(oldSelf.wanted) && oldSelf.wanted == self.wanted) || self.wanted <= self.safety.maxValidators",message="the desired count (spec.wanted) must not be above safety.maxValidators"
// +kubebuilder:validation:XValidation:rule="!has(self.wanted) || (has(oldSelf.wanted) && oldSelf.wanted == self.wanted) || self.wanted >= self.safety.minValidators",message="the desired count (spec.wanted) must not be below safety.minValidators"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.token) || !has(self.token) || self.token >= oldSelf.token",message="fenced: a run with a higher token has changed this network; start a new run"
// +kubebuilder:validation:XValidation:rule="has(self.stake) || has(self.chain.options) && 'validatorSet' in self.chain.options && self.chain.options['validatorSet'] == 'consensus'",message="set stake.amount, unless the chain option validatorSet is consensus",reason="FieldValueRequired",fieldPath=".stake"
type ValidatorNetworkSpec struct {
	// Validators is the validator count for use in manifests. It takes effect when a manifest changes the value, not
	// when an unchanged manifest is applied again. Rollcall's operations also write their target count here. A manifest
	// may omit it.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	// +optional
	Validators int32 `json:"validators,omitempty"`
	// Wanted is the desired validator count that is in effect. kubectl scale, autoscalers and Rollcall's operations set
	// it. Omit it from manifests.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	// +optional
	Wanted int32 `json:"wanted,omitempty"`
	// Retired lists the validators that were removed on purpose, by name. With one shared
	// StatefulSet, these are pod names. The remove and replace operations write this list. Omit it
	// from manifests.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	// +optional
	Retired []string `json:"retired,omitempty"`
	// Upgrades maps the names of the chain's upgrade plans to images. When the chain halts for a plan, the image is
	// deployed by an upgrade operation that waits for that halt, by Rollcall's watcher Deployment, or by the reconcile
	// CronJob.
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=name
	// +optional
	Upgrades []UpgradeSpec `json:"upgrades,omitempty"`
	// +kubebuilder:validation:XValidation:rule="self.chainID == oldSelf.chainID",message="chainID is immutable: create a new ValidatorNetwork for a different chain"
	Chain ChainSpec `json:"chain"`
	// +kubebuilder:default={}
	Workload WorkloadSpec `json:"workload,omitempty"`
	// +kubebuilder:default={}
	Keys KeysSpec `json:"keys,omitempty"`
	// Stake specifies the self-delegation of each new validator. It is required unless the chain
	// option validatorSet is consensus.
	// +optional
	Stake StakeSpec `json:"stake,omitzero"`
	// +kubebuilder:default={}
	Safety SafetySpec `json:"safety,omitempty"`
	// +kubebuilder:default={}
	Drift DriftSpec `json:"drift,omitempty"`
	// +kubebuilder:default={}
	Lock LockSpec `json:"lock,omitempty"`
	// Clusters lists the member clusters that hold the lock and the state, and may run validators. Omit it
	// for a single cluster.
	// +kubebuilder:validation:XValidation:rule="self.names == oldSelf.names || self.generation > oldSelf.generation",message="changing the list of clusters requires a higher generation"
	// +optional
	Clusters *ClustersSpec `json:"clusters,omitempty"`
	// Token is the fencing token of the run (execution of an operation) that last changed the spec. Each acquisition of
	// the lock gets a higher token, and writes with a lower token are rejected. Only runs write it; do not edit it.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Token int64 `json:"token,omitempty"`
}

// BondState is the last verified state of a validator on the chain. Elsewhere means that its
// consensus key was handed over to another network, so this network never stakes, unstakes or
// unjails it.
// +kubebuilder:validation:Enum=Unstaked;Waiting;Bonded;Unstaking;Jailed;Tombstoned;Unknown;Elsewhere
type BondState string

// RosterEntry is the observed state of one managed validator.
type RosterEntry struct {
	// Ordinal of the validator's pod.
	// +kubebuilder:validation:Minimum=0
	Ordinal int32 `json:"ordinal"`
	// Name of the validator, if each validator has its own workload. The ordinal is then its index
	// in spec.workload.names.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Name string `json:"name,omitempty"`
	// Cluster is the member cluster that runs the validator. If the spec names another cluster, Rollcall uses this
	// value.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Cluster string `json:"cluster,omitempty"`
	// Address is the consensus address in uppercase hex.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Address string `json:"address,omitempty"`
	// PublicKey is the public consensus key in base64. Only a network in several clusters records it, to
	// unstake a validator whose cluster is lost.
	// +kubebuilder:validation:MaxLength=44
	// +optional
	PublicKey string `json:"publicKey,omitempty"`
	// Operator is the operator address on the chain.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Operator string `json:"operator,omitempty"`
	// State of the validator on the chain.
	// +optional
	State BondState `json:"state,omitempty"`
	// ChangeRequested is true from a plan that stakes or unstakes the validator until the chain shows that change.
	// +optional
	ChangeRequested bool `json:"changeRequested,omitempty"`
	// Signing is true if the validator signed the most recently checked commits.
	// +optional
	Signing bool `json:"signing,omitempty"`
	// Power is the voting power at status.height.
	// +optional
	Power int64 `json:"power,omitempty"`
	// JoinedHeight is the first height at which the validator is known to be in the consensus set.
	// +optional
	JoinedHeight int64 `json:"joinedHeight,omitempty"`
	// LeftHeight is the first height at which the validator is known to have left the consensus set.
	// +optional
	LeftHeight int64 `json:"leftHeight,omitempty"`
	// RemoteSigner is true if a remote signer holds the consensus key and the validator's Secret
	// holds only the public key.
	// +optional
	RemoteSigner bool `json:"remoteSigner,omitempty"`
	// KeyMismatch is set while the validator's Secret does not hold the validator's consensus key. The value is the
	// consensus address of the key that the Secret holds instead, PublicOnly if the private key is missing, or
	// Unusable.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	KeyMismatch string `json:"keyMismatch,omitempty"`
	// Tx is the hash of the last transaction that Rollcall submitted for the validator. The field is cleared once the
	// transaction's effect is verified. The Events still show the hash.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Tx string `json:"tx,omitempty"`
	// Transition is the restart, upgrade or key change that is in progress for the validator.
	// +optional
	Transition *Transition `json:"transition,omitempty"`
	// FurtherNodes lists the validator's additional chain nodes (see signsFor in spec.workload.nodes) for which a
	// restart or a similar change is in progress.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=atomic
	// +optional
	FurtherNodes []FurtherNodeStatus `json:"furtherNodes,omitempty"`
	// Prepared is the validator's last transaction for offline signing.
	// +optional
	Prepared *PreparedTx `json:"prepared,omitempty"`
	// InFlight is the validator's transaction whose outcome is not known yet.
	// +optional
	InFlight *InFlightTx `json:"inFlight,omitempty"`
}

// OperationPhase is the lifecycle phase of an operation.
// +kubebuilder:validation:Enum=Running;Succeeded;Failed
type OperationPhase string

// Operation phases.
const (
	OperationRunning   OperationPhase = "Running"
	OperationSucceeded OperationPhase = "Succeeded"
	OperationFailed    OperationPhase = "Failed"
)

// Operation is one run of Rollcall on the network.
type Operation struct {
	// Type of the operation, for example scale-up.
	// +kubebuilder:validation:MaxLength=64
	Type string `json:"type"`
	// Validators is the operation's target validator count.
	Validators int32 `json:"validators"`
	// Phase of the operation.
	// +optional
	Phase OperationPhase `json:"phase,omitempty"`
	// Step is the last step that the run reached.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Step string `json:"step,omitempty"`
	// Run identifies the Workflow, Job or Pod that performs the operation.
	Run RunReference `json:"run"`
	// User who started the run.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	User string `json:"user,omitempty"`
	// Reason is why the user started the run.
	// +kubebuilder:validation:MaxLength=256
	// +optional
	Reason string `json:"reason,omitempty"`
	// Changed are the first 100 nodes that the operation has staked, unstaked or restarted. Unless it has succeeded,
	// these are the nodes of its plan.
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	Changed []string `json:"changed,omitempty"`
	// Height of the chain when the operation ended.
	// +optional
	Height int64 `json:"height,omitempty"`
	// Bonded is the number of bonded validators when the operation ended.
	// +optional
	Bonded int32 `json:"bonded,omitempty"`
	// Signing is the number of validators that signed when the operation ended.
	// +optional
	Signing int32 `json:"signing,omitempty"`
	// Token is the fencing token of the run.
	Token int64 `json:"token"`
	// StartedAt is the time at which the operation started.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// FinishedAt is the time at which the operation ended.
	// +optional
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
	// Plan is the JSON output of the plan step. It is kept only for the last operation.
	// +kubebuilder:validation:MaxLength=8192
	// +optional
	Plan string `json:"plan,omitempty"`
	// Message is a one-line summary of the result.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`
	// Failure classifies the failure that Message describes.
	// +optional
	Failure *Failure `json:"failure,omitempty"`
	// Retries is the number of earlier attempts of the same run.
	// +optional
	Retries int32 `json:"retries,omitempty"`
	// PodsRestored is true if the chain halted after the operation had stopped the pods of unstaked
	// validators, and the operation started those pods again. Reconcile then leaves them running.
	// +optional
	PodsRestored bool `json:"podsRestored,omitempty"`
}

// ManifestNumbers is the validator count that a tool such as kubectl apply, Helm or Flux last applied from a manifest.
type ManifestNumbers struct {
	// By identifies the tool: its field manager, or the last-applied annotation of kubectl apply.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	By string `json:"by"`
	// Quiet is true if the tool leaves no trace in managedFields when it applies an unchanged value.
	// +optional
	Quiet bool `json:"quiet,omitempty"`
	// Validators is the value that the tool applied to spec.validators.
	Validators int32 `json:"validators"`
}

// BlockStatus identifies a block. Its time distinguishes it from the block at the same height after a reset of the
// chain.
type BlockStatus struct {
	// Height of the block.
	Height int64 `json:"height"`
	// Time in the block's header, in RFC 3339 with nanoseconds.
	// +kubebuilder:validation:MaxLength=40
	Time string `json:"time"`
}

// CRDRevision is the revision of these types. The CRDs and the templates of the operations have it in the annotation
// CRDRevisionAnnotation.
const (
	CRDRevision           = 8
	CRDRevisionAnnotation = "rollcall.dev/crd-revision"
)

// ValidatorNetworkStatus is the observed state of a network.
type ValidatorNetworkStatus struct {
	// ObservedGeneration is the generation of the spec that this status reflects.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Token is the fencing token of the last writer. Writes with a lower token are rejected.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Token int64 `json:"token,omitempty"`
	// CRDRevision is the revision of the CRDs that the last run needed. Each run writes it first, so an outdated
	// CRD stops the run before any change.
	// +kubebuilder:validation:Maximum=8
	// +optional
	CRDRevision int32 `json:"crdRevision,omitempty"`
	// Revision increases with every write of the status. Among the copies in several clusters, the
	// copy with the highest token, and then the highest revision, is the newest.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// Height of the chain at which the status was observed.
	// +optional
	Height int64 `json:"height,omitempty"`
	// Block is a block shortly below status.height. If the chain no longer has this block, the chain was reset or
	// rolled back.
	// +optional
	Block *BlockStatus `json:"block,omitempty"`
	// Wanted is the desired validator count of the last accepted plan. Each operation makes a plan before it changes
	// anything, and the plan is accepted if it passes the safety checks.
	// +optional
	Wanted int32 `json:"wanted,omitempty"`
	// Retired lists the retired validators of the last accepted plan.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	// +optional
	Retired []string `json:"retired,omitempty"`
	// Members are the validators of the last accepted plan, by name. Raising the count adds the validators that are
	// next in line to join. Lowering it removes validators from the end of this list.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	// +optional
	Members []string `json:"members,omitempty"`
	// ProvenRevisions maps each chain node's name to the last StatefulSet revision that is known to work for it: the
	// node has signed blocks with that revision or, if it is outside the consensus set, has synced with it.
	// +kubebuilder:validation:MaxProperties=4000
	// +mapType=atomic
	// +optional
	ProvenRevisions map[string]string `json:"provenRevisions,omitempty"`
	// Rollouts are the changes of the pod templates that are unfinished or have failed, newest first.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=atomic
	// +optional
	Rollouts []Rollout `json:"rollouts,omitempty"`
	// FailedRevisions are the StatefulSet revisions with which a validator did not sign, newest
	// first. Reconcile never rolls them out.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	FailedRevisions []string `json:"failedRevisions,omitempty"`
	// SupersededRevisions are the StatefulSet revisions that a roll with --no-rollback has replaced, newest first. The
	// newer revision may have migrated the data to a format that these revisions cannot open, so an upgrade or a
	// recovery prefers any other running revision.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	SupersededRevisions []string `json:"supersededRevisions,omitempty"`
	// Storage records whether the chain data has survived restarts, newest first.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	Storage []StorageStatus `json:"storage,omitempty"`
	// ConfigMaps records which content of their ConfigMaps the nodes' pods have loaded, sorted by cluster and name.
	// +kubebuilder:validation:MaxItems=4000
	// +listType=atomic
	// +optional
	ConfigMaps []ConfigMapStatus `json:"configMaps,omitempty"`
	// Upgrades are the chain upgrades that Rollcall has started to deploy, newest first: the last eight, and any
	// earlier upgrade that spec.upgrades still lists.
	// +kubebuilder:validation:MaxItems=72
	// +listType=atomic
	// +optional
	Upgrades []UpgradeStatus `json:"upgrades,omitempty"`
	// TriedImages are the images of pending upgrades in spec.upgrades that Rollcall has already tested, by starting a
	// pod with the image.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	TriedImages []string `json:"triedImages,omitempty"`
	// Transactions are the payments, proposals and votes whose outcome is not known yet.
	// +kubebuilder:validation:MaxItems=2000
	// +listType=atomic
	// +optional
	Transactions []InFlightTx `json:"transactions,omitempty"`
	// Manifests lists the counts that manifest tools have applied, newest first. Rollcall uses the list to recognize a
	// manifest that is applied again with an unchanged count, which does not change the desired count. The list also
	// includes the counts that Rollcall itself wrote, because a user may have copied such a count into a manifest.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	Manifests []ManifestNumbers `json:"manifests,omitempty"`
	// Validators is the number of validators in the roster that have a pod.
	// +optional
	Validators int32 `json:"validators"`
	// Bonded is the number of validators in the roster that are in the consensus set.
	// +optional
	Bonded int32 `json:"bonded"`
	// Signing is the number of validators in the roster that are signing blocks.
	// +optional
	Signing int32 `json:"signing"`
	// Jailed is the number of validators in the roster that are jailed or tombstoned.
	// +kubebuilder:default=0
	// +optional
	Jailed int32 `json:"jailed"`
	// Selector is the label selector of the validator pods, for the scale subresource.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Selector string `json:"selector,omitempty"`
	// LockHolder is the user and operation of the run in progress. It is empty if no run is in
	// progress.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	LockHolder string `json:"lockHolder,omitempty"`
	// Roster lists the managed validators by ordinal. The list is atomic, because managedFields would otherwise track
	// each field of each entry, which would increase the size by half.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=atomic
	// +optional
	Roster []RosterEntry `json:"roster,omitempty"`
	// Workloads lists the StatefulSets and Deployments that the admission policy protects.
	// +kubebuilder:validation:MaxItems=2256
	// +listType=atomic
	// +optional
	Workloads []WorkloadStatus `json:"workloads,omitempty"`
	// Needs has the other objects that the admission policy protects.
	// +optional
	Needs *Needs `json:"needs,omitempty"`
	// Followers has the state of the entries of spec.workload.followers.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Followers []FollowerStatus `json:"followers,omitempty"`
	// LastOperation is the operation in progress, or the most recent operation.
	// +optional
	LastOperation *Operation `json:"lastOperation,omitempty"`
	// LastRequest is the newest request for a validator count. A run with an older request is refused.
	// +optional
	LastRequest *CountRequest `json:"lastRequest,omitempty"`
	// History lists the most recent earlier operations, newest first.
	// +kubebuilder:validation:MaxItems=20
	// +listType=atomic
	// +optional
	History []Operation `json:"history,omitempty"`
	// Conditions of the network: Ready, Reconciling, Stalled, Drifted, Overridden, KeyReturned and
	// UpgradeUnprepared.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Remedies are the commands and edits in the messages of the conditions and of the stalled transitions (unfinished
	// changes of a chain node that need a user's action).
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	// +optional
	Remedies []Remedy `json:"remedies,omitempty"`
	// Attempts count the runs that have failed, or have succeeded without fixing the problem, newest first. Reconcile
	// uses them to decide when to retry.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	// +optional
	Attempts []Attempt `json:"attempts,omitempty"`
}

// Condition types of a ValidatorNetwork. They follow the kstatus conventions.
const (
	// ConditionReady is true while the chain produces blocks and the desired validators sign them.
	ConditionReady = "Ready"
	// ConditionReconciling is true while an operation is in progress or pending.
	ConditionReconciling = "Reconciling"
	// ConditionStalled is true if an operation or a repair has failed, or cannot continue without a user's action.
	ConditionStalled = "Stalled"
	// ConditionDrifted is true while the observed state differs from the desired state.
	ConditionDrifted = "Drifted"
	// ConditionOverridden is true while a manifest specifies a count other than the desired count.
	ConditionOverridden = "Overridden"
	// ConditionUpgradeUnprepared is true while the chain plans an upgrade that Rollcall cannot
	// carry out, for example because spec.upgrades has no entry for it.
	ConditionUpgradeUnprepared = "UpgradeUnprepared"
)

// ValidatorNetwork is a set of validators that Rollcall manages, with its desired state,
// observed state and operation history.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.wanted,statuspath=.status.validators,selectorpath=.status.selector
// +kubebuilder:resource:shortName=vnet
// +kubebuilder:metadata:annotations="argocd.argoproj.io/sync-options=Delete=false,Prune=false"
// +kubebuilder:metadata:annotations="kustomize.toolkit.fluxcd.io/prune=disabled"
// +kubebuilder:metadata:annotations="rollcall.dev/crd-revision=8"
// +kubebuilder:printcolumn:name="Wanted",type=integer,JSONPath=`.spec['wanted','validators']`
// +kubebuilder:printcolumn:name="Bonded",type=integer,JSONPath=`.status.bonded`
// +kubebuilder:printcolumn:name="Signing",type=integer,JSONPath=`.status.signing`
// +kubebuilder:printcolumn:name="Jailed",type=integer,JSONPath=`.status.jailed`
// +kubebuilder:printcolumn:name="Height",type=integer,JSONPath=`.status.height`
// +kubebuilder:printcolumn:name="Lock",type=string,JSONPath=`.status.lockHolder`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Retired",type=string,priority=1,JSONPath=`.spec.retired`
// +kubebuilder:printcolumn:name="Manifest",type=integer,priority=1,JSONPath=`.spec.validators`
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.status) || !has(oldSelf.status.token) || (has(self.status) && has(self.status.token) && self.status.token >= oldSelf.status.token)",message="fenced: a run with a higher token has written this network; start a new run"
type ValidatorNetwork struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec ValidatorNetworkSpec `json:"spec"`
	// +optional
	Status ValidatorNetworkStatus `json:"status,omitempty"`
}

// ValidatorNetworkList is a list of ValidatorNetworks.
//
// +kubebuilder:object:root=true
type ValidatorNetworkList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ValidatorNetwork `json:"items"`
}
