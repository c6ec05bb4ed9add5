// Package workload reads, scales and updates the StatefulSets and Deployments that run a network's chain nodes. Callers
// see a Deployment as a StatefulSet with one pod and a paused rollout. A pod that a Kubernetes operator owns can be
// restarted, but not changed. Any other pod is only read.
//
// Every change carries the run's fencing token, a number that rises with each acquisition of the network's lock. A
// change applies only to the resource version that was read, and is refused if a run with a higher token has changed
// the workload. The package does not decide whether a change is safe for consensus.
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

// Workloads manages the Kubernetes workloads that run one network's nodes. A node is identified by its ordinal, which
// is its index in the network.
type Workloads interface {
	// Layout returns the mapping between ordinals, validator names and workloads.
	Order(ctx context.Context) (roster.Order, error)
	// List returns the current state of all nodes. In the returned pods, the chain node's container has the image of
	// the pod's revision, even if admission has rewritten that image. List fails with ErrClusterUnreadable if a
	// validator's cluster cannot be read.
	List(ctx context.Context) (*Units, error)
	// ScaleTo scales the workloads so that exactly the pods of NodeStates.ValidatorsAfterScaling(desired) run. It
	// reports whether it changed anything.
	Run(ctx context.Context, desired roster.Ordinals, c Change) (changed bool, err error)
	// DryRunScale checks by a server-side dry run that RBAC and admission control would allow ScaleTo.
	MayRun(ctx context.Context, desired roster.Ordinals) error
	// Apply changes pod templates and update strategies, with one write for each StatefulSet. If several updates are
	// for the same StatefulSet, only the first is applied. It returns each template's new revision, by the Ordinal of
	// its update.
	Apply(ctx context.Context, updates []SetPlan, c Change) (revisions map[int]string, err error)
	// Recreate replaces pods so that the new pods get the given revisions. NodeState.CanCreateRevision must be true for
	// each revision. The caller verifies the result, because another writer may interfere.
	Recreate(ctx context.Context, pods []Replacement, c Change) error
	// TemplateImage returns the image of the node container in a validator's pod template.
	Image(ctx context.Context, ordinal int) (string, error)
	// SetRunning starts or stops the pod of a node that has a StatefulSet or a Deployment of its own,
	// whichever tool manages that workload.
	SetRunning(ctx context.Context, ordinal int, running bool, c Change) error
	// DryRunRestart asks the API server whether it would let this run restart a pod.
	MayRestart(ctx context.Context, p *corev1.Pod) error
	// WatchPods returns a channel that signals pod changes until ctx ends. Use it only to poll earlier: a watch may end
	// or hang, and changes between two watches are missed.
	Changes(ctx context.Context) <-chan struct{}
}

// WriteAuth authorizes a write to a workload on behalf of the run that holds the network's lock.
type Change struct {
	// Token is the lock's fencing token.
	Token int64
	// CheckLock is called right before each write, and fails if the run has lost the lock.
	Check func(context.Context) error
	// Network is the name of the run's ValidatorNetwork; see NetworkAnnotation.
	Network string
	// CopySourceImage is the NodeStates.CopySourceImage that the caller of ScaleTo has checked. ScaleTo creates no
	// StatefulSet if that image has changed since. An empty value accepts any image.
	CopyImage string

	holdGitOps bool // while the workload is stopped, a GitOpsState tool must not restore its replicas
}

// withDeadline returns a copy whose CheckLock also fails with ErrChecksExpired after a deadline. consequence is the
// text of that error. A zero deadline never expires.
func (c Change) before(deadline time.Time, consequence string) Change {
	check := c.Check
	c.Check = func(ctx context.Context) error {
		if err := check(ctx); err != nil || deadline.IsZero() || !time.Now().After(deadline) {
			return err
		}
		return fault.New(fault.Transient, "%s", consequence).Wrap(ErrLate)
	}
	return c
}

// New returns the workloads of a network.
func New(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) Workloads {
	return NewTolerating(clients, vnet, nil)
}

// NewAllowingUnreadable is like New, but List does not fail for a cluster that cannot be read. It sets
// NodeState.ClusterErr instead, which the caller must handle.
func NewPartial(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) Workloads {
	return NewTolerating(clients, vnet, func(int) bool { return true })
}

// NewAllowingUnreadableFor is like NewAllowingUnreadable, but only for the nodes for which mayBeUnreadable returns true.
func NewTolerating(c *kube.Clients, vnet *v1alpha1.ValidatorNetwork, mayBeUnreadable func(ordinal int) bool) Workloads {
	order := roster.OrderOf(vnet)
	if order.Named() {
		anyJoined := slices.ContainsFunc(vnet.Status.Roster, func(e v1alpha1.RosterEntry) bool { return e.JoinedHeight > 0 })
		return &namedWorkloads{
			clients: c, sets: sets{c, order, mayBeUnreadable, &sync.Map{}}, template: vnet.Spec.Workload.Template,
			secret: vnet.Spec.Keys.Secret, replicated: vnet.Spec.Clusters != nil && anyJoined,
		}
	}
	single := NewSingle(c, order)
	single.tolerates = mayBeUnreadable
	return single
}

// NewSingle returns the workloads of a network with one StatefulSet.
func NewSingle(clients *kube.Clients, o roster.Order) *Single {
	return &Single{statefulSet: statefulSet{clients.In(o.Cluster(0)), o.Pattern()}, sets: sets{client: clients, order: o, templates: &sync.Map{}}}
}

// NodeState is the state of one chain node's pod and workload.
type Unit struct {
	// Cluster is the Kubernetes cluster that runs the node; empty if the network runs in a single cluster.
	Cluster string
	// ClusterErr is the error if that cluster could not be read. A pod may then run although Pod is nil.
	Unknown error

	Asked bool        // the workload's spec calls for this pod
	Pod   *corev1.Pod // nil if there is none; may be terminating
	Old   bool        // the pod's revision is not the latest template
	Lacks string      // why no pod can exist until a user acts; empty otherwise
	// PodRevision is the pod's revision, and TemplateRevision is the revision of the workload's pod template.
	// NextPodRevision is the revision that the pod would get if it were recreated now.
	Revision, Template, Next string
	// CurrentRevision is the StatefulSet's status.currentRevision. It is empty if the StatefulSet's owner has chosen
	// OnDelete.
	Current string
	// TemplateImage is the image of the chain node's container in the pod template. It is empty if the node has no
	// workload that Rollcall can edit.
	Image string
	// TemplateImages are the images of all containers in the pod template.
	Images []string
	// HasUnobservedChange is true while the revisions describe an earlier spec of the StatefulSet, or while
	// a Deployment's controller has yet to stop a replaced pod.
	Unobserved bool
	// IsRolloutPaused is true if a change of the pod template restarts no pod.
	Paused bool
	// OnDeleteReason is why Rollcall has set the OnDelete strategy; empty if it has not. CanUnpin is true if that
	// reason is OnDeleteForPin, and all pods have been updated since.
	Override   Override
	Unpinnable bool
	// RunsCosmovisor is true if Cosmovisor changes the binary at an upgrade.
	Switches bool
	// SuggestsCosmovisor is true when only DAEMON_NAME indicates Cosmovisor.
	SuggestsCosmovisor bool
	// HaltHeight is the halt height that Rollcall has set in the pod template, or 0.
	HaltHeight int64
	// HaltVariable is the chain binary's environment variable through which Rollcall has set HaltHeight, if any.
	HaltVariable string
	// RestartBlocker is why a restart is unsafe: the workload would not replace its pod with exactly one new pod. It is
	// nil if the workload would.
	Obstacle *fault.Error

	SetSettings
}

// CanCreateRevision reports whether Workloads.Recreate can give the node's next pod a revision.
func (u Unit) CanCreate(revision string) bool { return revision == u.Template || revision == u.Current }

// IsOnDeleteObsolete reports whether the OnDelete that Rollcall has set is no longer needed.
func (u Unit) OverrideEnded() bool { return u.Override == OverrideRestart || u.Unpinnable }

// nodeStateOf returns the state, without the pod, of the replica at an index of a StatefulSet. The index counts from the
// first ordinal.
func unitOf(order roster.Order, set *appsv1.StatefulSet, index int) Unit {
	node := templateNode(set)
	state := Unit{
		Asked: index < Replicas(set), Template: set.Status.UpdateRevision, Next: nextRevision(set, index), Image: node.Image,
		Unobserved: !observed(set), Paused: paused(set), Override: override(set), Switches: runsCosmovisor(order, node),
		HaltHeight: HaltHeight(node), HaltVariable: HaltVariable(node),
		Images: Images(&set.Spec.Template.Spec), SetSettings: settingsOf(set), SuggestsCosmovisor: suggestsCosmovisor(order, node),
	}
	state.Unpinnable = state.Override == OverridePinned && (rolledOut(set) || rolledOutSincePin(set))
	if !onDelete(set) || state.Override != "" {
		state.Current = set.Status.CurrentRevision
	}
	return state
}

// NodeStates is a snapshot of the pods and workloads of a network's nodes.
type Units struct {
	// Layout maps the nodes' ordinals to their names and workloads.
	Order roster.Order
	// SharedStatefulSet is the StatefulSet that runs all validators. It is nil if they have separate workloads.
	Set  *appsv1.StatefulSet
	Each map[int]Unit // includes non-validator nodes, and the additional nodes that share a validator's remote signer
	// CopySourceImage is the node image in the StatefulSet that spec.workload.template names; empty without one.
	CopyImage string
	// scaledExternally is true if another tool starts and stops the pods.
	foreign bool
}

// ExpectedValidators returns the validators whose workloads call for a pod.
func (u *Units) Asked() (validators roster.Ordinals) {
	for _, ordinal := range slices.Sorted(maps.Keys(u.Each)) {
		if u.Each[ordinal].Asked && !roster.IsFurther(ordinal) {
			validators = append(validators, ordinal)
		}
	}
	return validators
}

// ValidatorsAfterScaling returns the validators that have a pod after scaling to the desired validators. A shared
// StatefulSet cannot skip an ordinal, so the result may be larger: for the desired validators 0 and 2, validator 1
// keeps running without a stake.
func (u *Units) After(desired roster.Ordinals) (running roster.Ordinals) {
	switch {
	case u.foreign:
		return u.Asked()
	case u.Set == nil:
		return desired
	}
	for ordinal := u.Order.Start(); len(desired) > 0 && ordinal <= desired[len(desired)-1]; ordinal++ {
		running = append(running, ordinal)
	}
	return running
}

// setPod records a node's pod.
func (u *Units) setPod(ordinal int, pod *corev1.Pod) {
	state := u.Each[ordinal]
	state.Pod, state.Revision = pod, Revision(pod)
	state.Old = state.Template != "" && state.Revision != state.Template
	u.Each[ordinal] = state
}

// HasUnobservedChange reports whether the controller has yet to observe the spec of any StatefulSet. The revisions of
// its nodes are unknown until then.
func (u *Units) Unobserved() bool {
	for _, state := range u.Each {
		if state.Unobserved {
			return true
		}
	}
	return false
}

// TemplatesHash returns a hash of the validators' template revisions, to detect a change of any of them.
func (u *Units) Templates(validators roster.Ordinals) string {
	hash := fnv.New64a()
	for _, ordinal := range validators {
		fmt.Fprintln(hash, u.Each[ordinal].Template)
	}
	return strconv.FormatUint(hash.Sum64(), 36)
}

// IsScaledExternally reports whether another tool starts and stops the pods.
func (u *Units) Foreign() bool { return u.foreign }

// Pods returns the pods by ordinal, including terminating pods.
func (u *Units) Pods() map[int]*corev1.Pod {
	pods := map[int]*corev1.Pod{}
	for ordinal, state := range u.Each {
		if state.Pod != nil {
			pods[ordinal] = state.Pod
		}
	}
	return pods
}
