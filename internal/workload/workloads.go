// Package workload reads, starts and stops what runs the validators: one StatefulSet for
// all of them, or one for each.
//
// It guarantees that a change carries the run's fencing token, is made only on the version
// that was read, and never by a run with an older token than the last one. It doesn't decide
// whether a change is safe.
package workload

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Workloads are what runs the validators of one network.
type Workloads interface {
	// Order returns who the validators are.
	Order(ctx context.Context) (Order, error)
	// List returns what runs now.
	List(ctx context.Context) (*Units, error)
	// Run has the pods of Units.After run and no others. It reports whether that changed
	// anything.
	Run(ctx context.Context, wanted Wanted, c Change) (changed bool, err error)
	// MayRun asks the API server whether it would let this run do that, by its rights and the
	// admission rules. It changes nothing.
	MayRun(ctx context.Context, wanted Wanted) error
	// Park keeps Kubernetes from restarting validators by itself when their template changes.
	Park(ctx context.Context, wanted Wanted, c Change) error
	// Restart replaces pods: by ones of the present template where fresh is set, else by ones
	// like them. It needs Park before.
	Restart(ctx context.Context, pods []*corev1.Pod, fresh bool, c Change) error
	// Image is that of a validator's program in its workload's present template.
	Image(ctx context.Context, ordinal int) (string, error)
	// SetImage changes the image in the templates of validators, which brings it to no pod by
	// itself. It needs Park before.
	SetImage(ctx context.Context, wanted Wanted, image string, c Change) error
	// MayRestart asks the API server whether it would let this run restart a pod.
	MayRestart(ctx context.Context, p *corev1.Pod) error
	// Changes says that a pod has changed, until ctx ends: there is something in the channel
	// then. It only wakes whoever waits: a watch may end or hang, and what happens between
	// two of them isn't told.
	Changes(ctx context.Context) <-chan struct{}
}

// Change is under whose lock pods are started and stopped.
type Change struct {
	Token int64
	// Check is asked right before a write and proves that the lock is still the run's.
	Check func(context.Context) error
	// Network is the name of the run's ValidatorNetwork; see NetworkAnnotation.
	Network string
}

// New returns the workloads of a network.
func New(c *kube.Clients, n *v1alpha1.ValidatorNetwork) Workloads {
	o := OrderOf(n)
	if o.Named() {
		return &each{clients: c, order: o, template: n.Spec.Workload.Template, secret: n.Spec.Keys.Secret}
	}
	return NewSingle(c, o)
}

// NewSingle returns the workloads of a network with one StatefulSet.
func NewSingle(c *kube.Clients, o Order) *Single { return &Single{statefulSet{c, o.set}, o} }

// Unit is what runs one validator.
type Unit struct {
	Asked bool        // for its pod, by whoever is to say that
	Pod   *corev1.Pod // nil when there is none; it may be ending
	Old   bool        // the pod lacks its workload's present template
	Lacks string      // what somebody has to do before there can be a pod; empty when nothing
	// Template names the present template of its workload.
	Template string
	// Parked: Kubernetes brings a new template to the pod only when Rollcall has it do so.
	Parked bool
	// Switches: the program changes to that of an upgrade by itself.
	Switches bool
}

// asked is a unit whose StatefulSet asks for a pod.
func asked(s *appsv1.StatefulSet) Unit {
	return Unit{Asked: true, Template: s.Status.UpdateRevision, Parked: isParked(s.Spec.UpdateStrategy), Switches: switches(s)}
}

// Units are what runs the validators at one moment.
type Units struct {
	Order Order
	// Set runs all of them; nil when each has a StatefulSet of its own.
	Set  *appsv1.StatefulSet
	Each map[int]Unit // by ordinal
	// foreign: others start and stop the pods.
	foreign bool
}

// Asked are the validators whose pods are asked for.
func (u *Units) Asked() (w Wanted) {
	for _, o := range slices.Sorted(maps.Keys(u.Each)) {
		if u.Each[o].Asked {
			w = append(w, o)
		}
	}
	return w
}

// After returns whose pods run once these validators are wanted. One StatefulSet can't leave
// out an ordinal: a retired validator below others runs on, without a stake.
func (u *Units) After(w Wanted) (after Wanted) {
	switch {
	case u.foreign:
		return u.Asked()
	case u.Set == nil:
		return w
	}
	for o := u.Order.first; len(w) > 0 && o <= w[len(w)-1]; o++ {
		after = append(after, o)
	}
	return after
}

// has notes the pod that a StatefulSet has made for a validator.
func (u *Units) has(ordinal int, s *appsv1.StatefulSet, p *corev1.Pod) {
	unit := u.Each[ordinal]
	unit.Pod, unit.Old = p, outdated(s, p)
	u.Each[ordinal] = unit
}

// Templates stands for the present templates of validators: it is another text when one of
// them has changed.
func (u *Units) Templates(w Wanted) string {
	h := fnv.New64a()
	for _, o := range w {
		fmt.Fprintln(h, u.Each[o].Template)
	}
	return strconv.FormatUint(h.Sum64(), 36)
}

// Foreign reports whether others start and stop the pods.
func (u *Units) Foreign() bool { return u.foreign }

// Pods by ordinal, those that are ending included.
func (u *Units) Pods() map[int]*corev1.Pod {
	pods := map[int]*corev1.Pod{}
	for o, unit := range u.Each {
		if unit.Pod != nil {
			pods[o] = unit.Pod
		}
	}
	return pods
}
