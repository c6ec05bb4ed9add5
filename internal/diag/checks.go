package diag

// Check is the name of a check, as doctor prints it.
type Check string

// The checks of the installation.
const (
	Kubernetes        Check = "Kubernetes"
	CRDs              Check = "CRDs"
	Argo              Check = "Argo"
	WorkflowTemplates Check = "workflow templates"
	JobTemplates      Check = "job templates"
	Image             Check = "image"
	ImagePulls        Check = "image pulls"
	NewPods           Check = "new pods"
	HelperPods        Check = "helper pods"
	Permissions       Check = "permissions"
	UserPermissions   Check = "your permissions"
	StorageClass      Check = "volumes"
	DriftRepair       Check = "drift repair"
	MemberCluster     Check = "cluster" // followed by the cluster's name
	MemberAddresses   Check = "member addresses"
)

// The checks of the ValidatorNetwork and its keys.
const (
	Network         Check = "network"
	ValidatorCount  Check = "validator count"
	Manifests       Check = "manifests"
	Lock            Check = "lock"
	Conditions      Check = "conditions"
	GenesisJob      Check = "keys and genesis"
	GenesisSettings Check = "genesis settings"
	Keys            Check = "keys"
	StakedKeys      Check = "staked keys"
	OperatorKeys    Check = "operator keys"
	MovedKeys       Check = "moved keys"
	NextCandidate   Check = "next candidate"
)

// The checks of the settings with which Kubernetes or another tool could stop a validator, delete its data, or hinder an upgrade.
const (
	Guard          Check = "guard"
	NodeDrains     Check = "node drains"
	UpdateStrategy Check = "update strategy"
	VolumeClaims   Check = "volume claims"
	NodeSettings   Check = "node settings"
	SettingsCopies Check = "ConfigMap copies"
	OtherNodes     Check = "other nodes"
	Resync         Check = "resync"
	UpgradeHazards Check = "upgrade hazards" // the summary of the following checks

	DoubleSignHeight Check = "double_sign_check_height" // a validator that restarts on a halted chain cannot start
	PodManagement    Check = "pod management"           // OrderedReady recreates a lost pod only while the lower pods are ready
	PeerAddresses    Check = "peer addresses"           // peers are dialed at pod IP addresses, which change with each restart
	RPCServices      Check = "RPC Services"             // a Service omits pods that are not ready
	GitOpsSelfHeal   Check = "GitOps self-heal"         // Flux or Argo CD would revert Rollcall's changes
	GitOpsResults    Check = "GitOps results"           // Flux or Argo CD can report success for a commit that is not deployed
)

// The checks before a restart.
const (
	ClaimDeletion     Check = "claim deletion"     // no claim of the pod is being deleted
	StartScript       Check = "start script"       // no readable script erases the chain data
	DataDirectory     Check = "data directory"     // the chain data outlives the pod
	WorkloadOwner     Check = "workload owner"     // no Kubernetes operator controls the workload
	PodReplacement    Check = "pod replacement"    // the old pod stops before the new pod starts
	UnguardedRestarts Check = "unguarded restarts" // Kubernetes does not start a second pod beside a terminating one
	References        Check = "references"         // the ConfigMaps, Secrets and claims of the new pod exist
	PeerServices      Check = "peer Services"      // a Service exists through which the new pod reaches a peer
	KeyMount          Check = "key mount"          // the new pod gets the consensus key
	Scheduling        Check = "scheduling"         // a Kubernetes node would accept the new pod
	PodCreation       Check = "pod creation"       // the API server would admit the new pod
	Rollback          Check = "rollback"           // the previous revision could be restored
	UntriedChange     Check = "untried change"     // an eviction deploys nothing that only a roll may try
	LivenessProbe     Check = "liveness probe"     // the probes leave time for a slow start
	VolumeOwnership   Check = "volume ownership"   // fsGroup does not make the kubelet change the owner of every file
	PullPolicy        Check = "pull policy"        // the pod can start without its image registry
	ImageDigests      Check = "image digests"      // an image tag has the same digest on all nodes
)

// The checks of the running nodes and of the chain.
const (
	HaltCause         Check = "cause of the halt"
	NodeGroup         Check = "node group"
	DiskSpace         Check = "disk space"
	ContainerRestarts Check = "container restarts"
	ValidatorPods     Check = "validators' pods"
	NodeRPC           Check = "nodes' RPC"
	Consensus         Check = "consensus"
	Followers         Check = "followers"
	Witnesses         Check = "witnesses"
	DomainLoss        Check = "loss of a" // followed by the kind of failure domain
)

// Of returns the name of a check that runs once for each of several things.
func (c Check) Of(thing string) Check { return c + Check(" "+thing) }
