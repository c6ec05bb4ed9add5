// Package workload reads, scales and updates the StatefulSets and Deployments that run the nodes. Callers
// see a Deployment as a paused StatefulSet of one pod. It only restarts an operator's pod, and only reads any other.
//
// Every change carries the run's fencing token, applies only to the resource version that was
// read, and is refused if a run with a higher token has changed the workload. The package
// does not decide whether a change is safe for consensus.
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
	// Order returns the mapping between ordinals, validator names and workloads.
	Order(ctx context.Context) (roster.Order, error)
	// List returns the current state of all nodes. A pod's node container has the image of its revision, even if
	// admission has rewritten that image. List fails with ErrUnknown if a validator's cluster cannot be read.
	List(ctx context.Context) (*Units, error)
	// Run scales the workloads so that exactly the pods of Units.After(wanted) run. It reports whether it changed
	// anything.
	Run(ctx context.Context, wanted roster.Ordinals, c Change) (changed bool, err error)
	// MayRun checks by a server-side dry run that RBAC and admission control would allow Run.
	MayRun(ctx context.Context, wanted roster.Ordinals) error
	// Apply changes pod templates and update strategies, with one write for each StatefulSet. Of several plans
	// for one StatefulSet, the first counts. It returns each template's revision, by the node of its plan.
	Apply(ctx context.Context, plans []SetPlan, c Change) (templates map[int]string, err error)
	// Recreate replaces pods so that their successors get the given revisions, which their units
	// must be able to create. The caller verifies the result: another writer may interfere.
	Recreate(ctx context.Context, pods []Replacement, c Change) error
	// Image returns the image of the node container in a validator's pod template.
	Image(ctx context.Context, ordinal int) (string, error)
	// SetRunning starts or stops the pod of a node that has a StatefulSet or a Deployment of its own,
	// whichever tool manages that workload.
	SetRunning(ctx context.Context, ordinal int, running bool, c Change) error
	// MayRestart asks the API server whether it would let this run restart a pod.
	MayRestart(ctx context.Context, p *corev1.Pod) error
	// Changes returns a channel that signals pod changes until ctx ends. Use it only to poll earlier: a watch may end
	// or hang, and changes between two watches are missed.
	Changes(ctx context.Context) <-chan struct{}
}

// Change authorizes a write to a workload on behalf of the run that holds the network's lock.
type Change struct {
	// Token is the lock's fencing token.
	Token int64
	// Check is called right before each write, and fails if the run has lost the lock.
	Check func(context.Context) error
	// Network is the name of the run's ValidatorNetwork; see NetworkAnnotation.
	Network string
	// CopyImage is the Units.CopyImage that the caller of Run has checked; empty to copy any image.
	CopyImage string

	holdGitOps bool // a GitOps tool must not restore the replicas
}

// before returns a copy whose Check also fails with ErrLate after a deadline. A zero deadline never expires.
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
func New(c *kube.Clients, n *v1alpha1.ValidatorNetwork) Workloads { return NewTolerating(c, n, nil) }

// NewPartial is New for a caller that handles Unit.Unknown: List does not fail for a member cluster
// that cannot be read.
func NewPartial(c *kube.Clients, n *v1alpha1.ValidatorNetwork) Workloads {
	return NewTolerating(c, n, func(int) bool { return true })
}

// NewTolerating is NewPartial for the nodes that tolerates accepts, and New for all others.
func NewTolerating(c *kube.Clients, n *v1alpha1.ValidatorNetwork, tolerates func(ordinal int) bool) Workloads {
	o := roster.OrderOf(n)
	if o.Named() {
		joined := slices.ContainsFunc(n.Status.Roster, func(e v1alpha1.RosterEntry) bool { return e.JoinedHeight > 0 })
		return &namedWorkloads{
			clients: c, sets: sets{c, o, tolerates, &sync.Map{}}, template: n.Spec.Workload.Template,
			secret: n.Spec.Keys.Secret, replicated: n.Spec.Clusters != nil && joined,
		}
	}
	w := NewSingle(c, o)
	w.tolerates = tolerates
	return w
}

// NewSingle returns the workloads of a network with one StatefulSet.
func NewSingle(c *kube.Clients, o roster.Order) *Single {
	return &Single{statefulSet: statefulSet{c.In(o.Cluster(0)), o.Pattern()}, sets: sets{client: c, order: o, templates: &sync.Map{}}}
}

// Unit is the state of one chain node's pod and workload.
type Unit struct {
	// Cluster is the member that runs it; empty unless the network assigns clusters.
	Cluster string
	// Unknown is the error if that cluster could not be read. A pod may then run although Pod is nil.
	Unknown error

	Asked bool        // the workload's spec calls for this pod
	Pod   *corev1.Pod // nil if there is none; may be terminating
	Old   bool        // the pod's revision is not the latest template
	Lacks string      // why no pod can exist until a user acts; empty otherwise
	// Revision is the pod's revision, and Template is the revision of the workload's pod template. Next is the revision
	// that the pod would get if it were recreated now.
	Revision, Template, Next string
	// Current is the StatefulSet's status.currentRevision. It is empty if the StatefulSet's owner has chosen OnDelete.
	Current string
	// Image of the node container in the pod template; empty unless the node is roster.Order.Editable.
	Image string
	// Images are those of all containers in the pod template.
	Images []string
	// Unobserved is true while the revisions describe an earlier spec of the StatefulSet, or while
	// a Deployment's controller has yet to stop a replaced pod.
	Unobserved bool
	// Paused is true if a change of the pod template restarts no pod.
	Paused bool
	// Override is why Rollcall has set OnDelete. Unpinnable is true once the rollout that needed a Pin is complete.
	Override   Override
	Unpinnable bool
	// Switches is true when cosmovisor changes the binary at an upgrade.
	Switches bool
	// SuggestsCosmovisor is true when only DAEMON_NAME indicates Cosmovisor.
	SuggestsCosmovisor bool
	// HaltHeight is the halt height that Rollcall has set in the pod template, or 0.
	HaltHeight int64
	// HaltVariable is the result of HaltVariable for the pod template.
	HaltVariable string
	// Obstacle is why the workload would not replace its pod with exactly one successor; nil if it would.
	Obstacle *fault.Error

	SetSettings
}

// CanCreate reports whether Recreate can give the pod a revision.
func (u Unit) CanCreate(revision string) bool { return revision == u.Template || revision == u.Current }

// OverrideEnded reports whether the OnDelete that Rollcall has set is no longer needed.
func (u Unit) OverrideEnded() bool { return u.Override == OverrideRestart || u.Unpinnable }

// unitOf is the unit at an index of a StatefulSet, counted from its first ordinal.
func unitOf(o roster.Order, s *appsv1.StatefulSet, index int) Unit {
	node := templateNode(s)
	u := Unit{
		Asked: index < Replicas(s), Template: s.Status.UpdateRevision, Next: nextRevision(s, index), Image: node.Image,
		Unobserved: !observed(s), Paused: paused(s), Override: override(s), Switches: runsCosmovisor(o, node),
		HaltHeight: HaltHeight(node), HaltVariable: HaltVariable(node),
		Images: Images(&s.Spec.Template.Spec), SetSettings: settingsOf(s), SuggestsCosmovisor: suggestsCosmovisor(o, node),
	}
	u.Unpinnable = u.Override == OverridePinned && (rolledOut(s) || rolledOutSincePin(s))
	if !onDelete(s) || u.Override != "" {
		u.Current = s.Status.CurrentRevision
	}
	return u
}

// Units is a snapshot of the pods and workloads of a network's nodes.
type Units struct {
	Order roster.Order
	// Set is the StatefulSet that runs all validators. It is nil if they have separate workloads.
	Set  *appsv1.StatefulSet
	Each map[int]Unit // by ordinal; includes followers and the additional nodes of validators
	// CopyImage is the node image in the StatefulSet that spec.workload.template names; empty without one.
	CopyImage string
	// foreign is true if another tool starts and stops the pods.
	foreign bool
}

// Asked returns the validators whose workloads call for a pod.
func (u *Units) Asked() (w roster.Ordinals) {
	for _, o := range slices.Sorted(maps.Keys(u.Each)) {
		if u.Each[o].Asked && !roster.IsFurther(o) {
			w = append(w, o)
		}
	}
	return w
}

// After returns the validators that have a pod after scaling to the desired validators w. A shared StatefulSet cannot
// skip an ordinal, so a retired validator below a desired one keeps running without a stake.
func (u *Units) After(w roster.Ordinals) (after roster.Ordinals) {
	switch {
	case u.foreign:
		return u.Asked()
	case u.Set == nil:
		return w
	}
	for o := u.Order.Start(); len(w) > 0 && o <= w[len(w)-1]; o++ {
		after = append(after, o)
	}
	return after
}

// setPod records a node's pod.
func (u *Units) setPod(ordinal int, p *corev1.Pod) {
	unit := u.Each[ordinal]
	unit.Pod, unit.Revision = p, Revision(p)
	unit.Old = unit.Template != "" && unit.Revision != unit.Template
	u.Each[ordinal] = unit
}

// Unobserved reports whether the controller has yet to observe a StatefulSet's spec. The
// revisions of its units are unknown until then.
func (u *Units) Unobserved() bool {
	for _, unit := range u.Each {
		if unit.Unobserved {
			return true
		}
	}
	return false
}

// Templates returns a hash of the validators' template revisions, to detect a change of any of them.
func (u *Units) Templates(w roster.Ordinals) string {
	h := fnv.New64a()
	for _, o := range w {
		fmt.Fprintln(h, u.Each[o].Template)
	}
	return strconv.FormatUint(h.Sum64(), 36)
}

// Foreign reports whether another tool starts and stops the pods.
func (u *Units) Foreign() bool { return u.foreign }

// Pods returns the pods by ordinal, including terminating pods.
func (u *Units) Pods() map[int]*corev1.Pod {
	pods := map[int]*corev1.Pod{}
	for o, unit := range u.Each {
		if unit.Pod != nil {
			pods[o] = unit.Pod
		}
	}
	return pods
}
