// Package workload reads, scales and updates the StatefulSets and Deployments that run a network's chain nodes. Callers
// see a Deployment as a StatefulSet with one pod and a paused rollout. A pod that a Kubernetes operator owns can be
// restarted, but not changed. Any other pod is only read.
//
// A run is one execution of a Rollcall operation, and holds the network's lock. Every change carries the run's fencing
// token, a number that rises with each acquisition of the network's lock. A change applies only to the resource version
// that was read, and is refused if a run with a higher token has changed the workload. The package does not decide
// whether a change is safe for consensus.
package workload

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Workloads manages the Kubernetes workloads that run one network's nodes.
type Workloads interface {
	// Layout returns the mapping between ordinals, validator names and workloads.
	Layout(ctx context.Context) (roster.Layout, error)
	// List returns the current state of all nodes. In the returned pods, the chain node's container has the image of
	// the pod's revision, even if admission has rewritten that image. List fails with ErrClusterUnreadable if a
	// validator's cluster cannot be read.
	List(ctx context.Context) (*NodeStates, error)
	// ScaleTo scales the workloads so that exactly the pods of NodeStates.ValidatorsAfterScaling(desired) run. It
	// reports whether it changed anything.
	ScaleTo(ctx context.Context, desired roster.Ordinals, auth WriteAuth) (changed bool, err error)
	// DryRunScale checks by a server-side dry run that RBAC and admission control would allow ScaleTo.
	DryRunScale(ctx context.Context, desired roster.Ordinals) error
	// Apply changes pod templates and update strategies, with one write for each StatefulSet. If several updates are
	// for the same StatefulSet, only the first is applied. It returns each template's new revision, by the Ordinal of
	// its update.
	Apply(ctx context.Context, updates []Update, auth WriteAuth) (revisions map[int]string, err error)
	// Recreate replaces pods so that the new pods get the given revisions. NodeState.CanCreateRevision must be true for
	// each revision. The caller verifies the result, because another writer may interfere.
	Recreate(ctx context.Context, pods []Replacement, auth WriteAuth) error
	// TemplateImage returns the image of the node container in a validator's pod template.
	TemplateImage(ctx context.Context, ordinal int) (string, error)
	// SetRunning starts or stops the pod of a node that has a StatefulSet or a Deployment of its own,
	// whichever tool manages that workload.
	SetRunning(ctx context.Context, ordinal int, running bool, auth WriteAuth) error
	// DryRunRestart asks the API server whether it would let this run restart a pod.
	DryRunRestart(ctx context.Context, p *corev1.Pod) error
	// WatchPods returns a channel that signals pod changes until ctx ends. Use it only to poll earlier: a watch may end
	// or hang, and changes between two watches are missed.
	WatchPods(ctx context.Context) <-chan struct{}
}

// WriteAuth authorizes a write to a workload on behalf of the run that holds the network's lock.
type WriteAuth struct {
	// Token is the lock's fencing token.
	Token int64
	// CheckLock is called right before each write, and fails if the run has lost the lock.
	CheckLock func(context.Context) error
	// Network is the name of the run's ValidatorNetwork; see NetworkAnnotation.
	Network string
	// CopySourceImage is the chain node's image in the StatefulSet that ScaleTo copies for new validators, as the
	// caller saw it in NodeStates.CopySourceImage. ScaleTo creates no StatefulSet if that StatefulSet now has another
	// image. An empty value accepts any image.
	CopySourceImage string

	holdGitOps bool // a scale also sets HoldAnnotation, so that a GitOps tool cannot restore the replicas
}

// withDeadline returns a copy whose CheckLock also fails with ErrChecksExpired after a deadline. consequence is that
// error's message, which says what was not done. A zero deadline never expires.
func (c WriteAuth) withDeadline(deadline time.Time, consequence string) WriteAuth {
	check := c.CheckLock
	c.CheckLock = func(ctx context.Context) error {
		if err := check(ctx); err != nil || deadline.IsZero() || !time.Now().After(deadline) {
			return err
		}
		return fault.New(fault.Transient, "%s", consequence).Wrap(ErrChecksExpired)
	}
	return c
}

// New returns the workloads of a network.
func New(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) Workloads {
	return NewAllowingUnreadableFor(clients, vnet, nil)
}

// NewAllowingUnreadable is like New, but List does not fail for a cluster that cannot be read. It sets
// NodeState.ClusterErr instead, which the caller must handle.
func NewAllowingUnreadable(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) Workloads {
	return NewAllowingUnreadableFor(clients, vnet, func(int) bool { return true })
}

// NewAllowingUnreadableFor is like NewAllowingUnreadable, but only for the nodes for which mayBeUnreadable returns true.
func NewAllowingUnreadableFor(c *kube.Clients, vnet *v1alpha1.ValidatorNetwork, mayBeUnreadable func(ordinal int) bool) Workloads {
	layout := roster.LayoutOf(vnet)
	if layout.HasNamedValidators() {
		anyJoined := slices.ContainsFunc(vnet.Status.Roster, func(e v1alpha1.RosterEntry) bool { return e.JoinedHeight > 0 })
		return &namedWorkloads{
			clients: c, commonWorkloads: commonWorkloads{c, layout, mayBeUnreadable, &sync.Map{}}, copySource: vnet.Spec.Workload.Template,
			secret: vnet.Spec.Keys.Secret, hasRunInMultiCluster: vnet.Spec.Clusters != nil && anyJoined,
		}
	}
	single := NewSingle(c, layout)
	single.toleratesUnreadableCluster = mayBeUnreadable
	return single
}

// NewSingle returns the workloads of a network with one StatefulSet.
func NewSingle(clients *kube.Clients, o roster.Layout) *SingleStatefulSet {
	return &SingleStatefulSet{
		statefulSet:     statefulSet{clients.ForCluster(o.Cluster(0)), o.StatefulSetPattern()},
		commonWorkloads: commonWorkloads{client: clients, layout: o, replicaSetTemplates: &sync.Map{}},
	}
}

// NodeState is the state of one chain node's pod and workload.
type NodeState struct {
	// Cluster is the Kubernetes cluster that runs the node; empty if the network runs in a single cluster.
	Cluster string
	// ClusterErr is the error if that cluster could not be read. A pod may then run although Pod is nil.
	ClusterErr error

	ExpectsPod  bool        // the workload's spec calls for this pod
	Pod         *corev1.Pod // nil if there is none; may be terminating
	IsOutdated  bool        // the pod's revision is not the latest template
	NoPodReason string      // why no pod can exist until a user acts; empty otherwise
	// PodRevision is the pod's revision, and TemplateRevision is the revision of the workload's pod template.
	// NextPodRevision is the revision that the pod would get if it were recreated now.
	PodRevision, TemplateRevision, NextPodRevision string
	// CurrentRevision is the StatefulSet's status.currentRevision. It is empty if the user, and not Rollcall, has
	// chosen OnDelete.
	CurrentRevision string
	// TemplateImage is the image of the chain node's container in the pod template. It is empty if the node has no
	// workload that Rollcall can edit.
	TemplateImage string
	// TemplateImages are the images of the containers in the pod template. For a StatefulSet other than
	// NodeStates.SharedStatefulSet, only the chain node's container is included.
	TemplateImages []string
	// HasUnobservedChange is true while the revisions describe an earlier spec of the StatefulSet, or while
	// a Deployment's controller has yet to stop a replaced pod.
	HasUnobservedChange bool
	// IsRolloutPaused is true if Workloads.Apply can stage a pod template, and need not pause the rollout first.
	IsRolloutPaused bool
	// CanPause is true for a Deployment that is not paused, so that another client's edit of the template would restart its pod, and that
	// PauseRollout can pause now.
	CanPause bool
	// OnDeleteReason is why Rollcall has set the OnDelete strategy; empty if it has not. The reason OnDeleteForPin,
	// called a pin, lasts until all pods are updated. CanUnpin is true if there is a pin, and all pods have been
	// updated.
	OnDeleteReason OnDeleteReason
	CanUnpin       bool
	// RunsCosmovisor is true if Cosmovisor changes the binary at an upgrade.
	RunsCosmovisor bool
	// SuggestsCosmovisor is true if the environment variable DAEMON_NAME is the only sign that the node runs
	// Cosmovisor.
	SuggestsCosmovisor bool
	// HaltHeight is the halt height that Rollcall has set in the pod template, or 0.
	HaltHeight int64
	// HaltVariable is the chain binary's environment variable through which Rollcall has set HaltHeight, if any.
	HaltVariable string
	// RestartBlocker is nil if a restart would replace the pod with exactly one new pod. Otherwise it explains why a
	// restart is unsafe.
	RestartBlocker *fault.Error

	Settings
}

// CanCreateRevision reports whether Workloads.Recreate can give the node's next pod a revision.
func (u NodeState) CanCreateRevision(revision string) bool {
	return revision == u.TemplateRevision || revision == u.CurrentRevision
}

// IsOnDeleteObsolete reports whether the OnDelete that Rollcall has set is no longer needed.
func (u NodeState) IsOnDeleteObsolete() bool {
	return u.OnDeleteReason == OnDeleteForRestart || u.CanUnpin
}

// nodeStateOf returns the state, without the pod, of the replica at an index of a StatefulSet. The index counts from the
// first ordinal.
func nodeStateOf(layout roster.Layout, set *appsv1.StatefulSet, index int) NodeState {
	node := templateNodeContainer(set)
	state := NodeState{
		ExpectsPod: index < Replicas(set), TemplateRevision: set.Status.UpdateRevision, NextPodRevision: nextRevision(set, index), TemplateImage: node.Image,
		HasUnobservedChange: !isStatusCurrent(set), IsRolloutPaused: isRolloutPaused(set), OnDeleteReason: onDeleteReasonOf(set),
		RunsCosmovisor: runsCosmovisor(layout, node), HaltHeight: HaltHeight(node), HaltVariable: HaltVariable(node),
		TemplateImages: Images(&set.Spec.Template.Spec), Settings: settingsOf(set), SuggestsCosmovisor: suggestsCosmovisor(layout, node),
	}
	state.CanUnpin = state.OnDeleteReason == OnDeleteForPin && (isRolledOut(set) || rolledOutSincePin(set))
	if !usesOnDelete(set) || state.OnDeleteReason != "" {
		state.CurrentRevision = set.Status.CurrentRevision
	}
	return state
}

// NodeStates is a snapshot of the pods and workloads of a network's nodes.
type NodeStates struct {
	// Layout maps the nodes' ordinals to their names and workloads.
	Layout roster.Layout
	// SharedStatefulSet is the StatefulSet that runs all validators. It is nil if they have separate workloads.
	SharedStatefulSet *appsv1.StatefulSet
	ByOrdinal         map[int]NodeState // includes non-validator nodes, and the additional nodes that share a validator's remote signer
	// CopySourceImage is the chain node's image in the StatefulSet from which the StatefulSets of new validators are
	// copied. It is empty if spec.workload.template names no such StatefulSet.
	CopySourceImage string
	// scaledExternally is true if another tool starts and stops the pods.
	scaledExternally bool
}

// ExpectedValidators returns the validators whose workloads call for a pod.
func (u *NodeStates) ExpectedValidators() (validators roster.Ordinals) {
	for _, ordinal := range slices.Sorted(maps.Keys(u.ByOrdinal)) {
		if u.ByOrdinal[ordinal].ExpectsPod && !roster.IsAuxiliary(ordinal) {
			validators = append(validators, ordinal)
		}
	}
	return validators
}

// ValidatorsAfterScaling returns the validators that have a pod after scaling to the desired validators. A shared
// StatefulSet cannot skip an ordinal, so the result may be larger: for the desired validators 0 and 2, validator 1
// keeps running without a stake.
func (u *NodeStates) ValidatorsAfterScaling(desired roster.Ordinals) (running roster.Ordinals) {
	switch {
	case u.scaledExternally:
		return u.ExpectedValidators()
	case u.SharedStatefulSet == nil:
		return desired
	}
	for ordinal := u.Layout.FirstOrdinal(); len(desired) > 0 && ordinal <= desired[len(desired)-1]; ordinal++ {
		running = append(running, ordinal)
	}
	return running
}

// setPod records a node's pod.
func (u *NodeStates) setPod(ordinal int, pod *corev1.Pod) {
	state := u.ByOrdinal[ordinal]
	state.Pod, state.PodRevision = pod, Revision(pod)
	state.IsOutdated = state.TemplateRevision != "" && state.PodRevision != state.TemplateRevision
	u.ByOrdinal[ordinal] = state
}

// HasUnobservedChange reports whether the controller has yet to observe the spec of any StatefulSet. The revisions of
// its nodes are unknown until then.
func (u *NodeStates) HasUnobservedChange() bool {
	for _, state := range u.ByOrdinal {
		if state.HasUnobservedChange {
			return true
		}
	}
	return false
}

// TemplatesHash returns a hash of the validators' template revisions, to detect a change of any of them.
func (u *NodeStates) TemplatesHash(validators roster.Ordinals) string {
	hash := fnv.New64a()
	for _, ordinal := range validators {
		fmt.Fprintln(hash, u.ByOrdinal[ordinal].TemplateRevision)
	}
	return strconv.FormatUint(hash.Sum64(), 36)
}

// IsScaledExternally reports whether another tool starts and stops the pods.
func (u *NodeStates) IsScaledExternally() bool { return u.scaledExternally }

// Pods returns the pods by ordinal, including terminating pods.
func (u *NodeStates) Pods() map[int]*corev1.Pod {
	pods := map[int]*corev1.Pod{}
	for ordinal, state := range u.ByOrdinal {
		if state.Pod != nil {
			pods[ordinal] = state.Pod
		}
	}
	return pods
}

// OrdinalOf returns the ordinal of the node that has one of the listed pods.
func (u *NodeStates) OrdinalOf(pod *corev1.Pod) int {
	for ordinal, state := range u.ByOrdinal {
		if state.Pod != nil && state.Pod.Name == pod.Name {
			return ordinal
		}
	}
	return -1
}
