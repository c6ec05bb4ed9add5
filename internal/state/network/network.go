// Package network reads and writes the ValidatorNetwork: its desired state, observed state and
// operation history.
//
// Every write is a compare-and-swap that carries the run's fencing token, and a stale token
// fails with fault.LockLost. With several clusters, reads and writes require a majority, and
// outdated copies are updated and logged. The stored status can be outdated: the chain is the
// source of truth, and a run resumes from the chain's state.
package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sethvargo/go-retry"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

const resource = "validatornetworks.rollcall.dev"

// conflictRetries bounds how often a write that lost a race is tried again.
const conflictRetries = 8

// fieldManager is the field manager of Rollcall's writes.
const fieldManager = fieldmanager.Rollcall

// Store reads and writes one ValidatorNetwork, in one cluster or in several.
type Store struct {
	clients  *kube.Clients
	name     string
	now      func() time.Time
	upgrades []Upgrade
	order    atomic.Pointer[listOrder] // see KeepOrder
	decoded  sync.Map                  // the last response of each cluster; see decode

	cluster string
	members func() (map[string]*kube.Clients, error)
	log     *slog.Logger

	named     atomic.Bool                   // checkOwnName has confirmed that cluster names this process's cluster
	last      *atomic.Pointer[cachedCopies] // the members' latest responses; see recall.go
	continues bool                          // see Continue
	laggards  laggard.Set
	outdated  sync.Map // by cluster, the resource version that Sync last found outdated
	failing   sync.Map // the clusters whose failure has been logged
}

// Laggards returns the member clusters that the store does not wait for, to be shared with the lock.
func (s *Store) Laggards() *laggard.Set {
	if s == nil {
		return nil
	}
	return &s.laggards
}

// Open returns the store of the named network, without checking that it exists.
func Open(c *kube.Clients, name string) *Store {
	return &Store{
		clients:  c,
		name:     name,
		now:      time.Now,
		upgrades: Upgrades,
		log:      slog.New(slog.DiscardHandler),
		last:     new(atomic.Pointer[cachedCopies]),
	}
}

// Across makes the store replicate a network with spec.clusters to all member clusters. cluster is the name of
// the store's own cluster. members returns the clients of all members by name, and is called only for such a
// network. Without Across, the store uses only its own cluster.
func (s *Store) Across(cluster string, members func() (map[string]*kube.Clients, error), log *slog.Logger) {
	s.cluster, s.members, s.log = cluster, members, log
}

// Find returns the store of the named network, or of the only one in the
// namespace when name is empty.
func Find(ctx context.Context, c *kube.Clients, name string) (*Store, error) {
	if name != "" {
		return Open(c, name), nil
	}
	l, err := c.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(c.Namespace).List(ctx, metav1.ListOptions{Limit: 10})
	if err != nil {
		return nil, explain(err, "list", c.Namespace, "")
	}
	var names []string
	for _, o := range l.Items {
		names = append(names, o.GetName())
	}
	switch len(names) {
	case 1:
		return Open(c, names[0]), nil
	case 0:
		return nil, fault.New(fault.Config, "find network: %w in namespace %s", ErrNone, c.Namespace).
			Hint("create one with %s, or set %s", remedy.Adopt(), remedy.NamespaceSetting)
	}
	return nil, fault.New(fault.Config, "find network: namespace %s has several ValidatorNetworks: %s", c.Namespace, strings.Join(names, ", ")).
		Hint("set %s", remedy.NetworkSetting)
}

// Others returns the other networks of the namespace in this cluster.
func (s *Store) Others(ctx context.Context) (others []*v1alpha1.ValidatorNetwork, err error) {
	l, err := s.clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(s.clients.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, explain(err, "list", s.clients.Namespace, "")
	}
	for i := range l.Items {
		if l.Items[i].GetName() == s.name {
			continue
		}
		var r replica
		r.set(&l.Items[i], s.upgrades)
		if r.err != nil {
			return nil, r.err
		}
		others = append(others, r.network)
	}
	return others, nil
}

// Name returns the name of the ValidatorNetwork.
func (s *Store) Name() string { return s.name }

// ErrNone is wrapped by Find if the namespace has no ValidatorNetwork.
var ErrNone = errors.New("there is no ValidatorNetwork")

// ErrNotFound is wrapped by errors about a named ValidatorNetwork that does not exist.
var ErrNotFound = errors.New("does not exist")

// fencedCode starts the message of the CRD's fencing rules in every release.
const fencedCode = "fenced:"

// objectMissing distinguishes a missing object from a missing CRD.
func objectMissing(err error, name string) bool {
	var status apierrors.APIStatus
	if name == "" || !missing(err) || !errors.As(err, &status) {
		return false
	}
	details := status.Status().Details
	return details != nil && details.Name == name
}

func explain(err error, verb, namespace, name string) error {
	if apierrors.IsNotFound(err) {
		if objectMissing(err, name) {
			return fault.New(fault.Config, "%s network: ValidatorNetwork %s/%s %w", verb, namespace, name, ErrNotFound).
				Hint("check %s and %s; list all networks with %s", remedy.NetworkSetting, remedy.NamespaceSetting, remedy.Kubectl("get vnet -A"))
		}
		return fault.New(fault.Config, "%s network: the CRD %s is not installed", verb, resource).Wrap(err).
			Hint("install the CRDs: %s", remedy.Kubectl("apply --server-side -k manifests/crds"))
	}
	if apierrors.IsInvalid(err) && strings.Contains(err.Error(), fencedCode) {
		return fault.New(fault.LockLost, "%s network %s/%s: refused by the API server", verb, namespace, name).Wrap(err)
	}
	return kube.Explain(err, verb, resource, namespace, name)
}

// Get reads the network. A network in several clusters is read from a majority of them.
func (s *Store) Get(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	r, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	return r.network, nil
}

// Document is like Get, but also returns the unstructured object. That object is upgraded to this version's
// schema, and includes the fields that are unknown to this version.
func (s *Store) Document(ctx context.Context) (map[string]any, *v1alpha1.ValidatorNetwork, error) {
	r, err := s.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	return runtime.DeepCopyJSON(r.document), r.network, nil
}

// Create creates the network, without a status, in this process's cluster. It leaves an existing network
// unchanged. UpdateStatus and Replace replicate it to the other clusters.
func (s *Store) Create(ctx context.Context, n *v1alpha1.ValidatorNetwork) error {
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&v1alpha1.ValidatorNetwork{
		ObjectMeta: metav1.ObjectMeta{Name: s.name, Labels: n.Labels, Annotations: withoutStamp(n.Annotations)}, Spec: n.Spec,
	})
	if err != nil {
		return fmt.Errorf("encode network: %w", err)
	}
	delete(object, "status")
	u := &unstructured.Unstructured{Object: object}
	u.SetGroupVersionKind(v1alpha1.NetworkKind)
	objects := s.clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(s.clients.Namespace)
	_, err = objects.Create(ctx, u, metav1.CreateOptions{FieldManager: fieldManager})
	if err == nil || apierrors.IsAlreadyExists(err) {
		return nil
	}
	return explain(err, "create", s.clients.Namespace, s.name)
}

// Replace writes a spec and a status as the run with the token.
func (s *Store) Replace(ctx context.Context, token int64, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	return s.update(ctx, token, statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := mutate(n)
		n.Spec.Token, n.Status.Token = token, token
		n.Status.Revision++
		return changed
	})
}

func fromUnstructured(u *unstructured.Unstructured) (*v1alpha1.ValidatorNetwork, error) {
	n := &v1alpha1.ValidatorNetwork{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, n); err != nil {
		return nil, fault.New(fault.Config, "read network %s/%s: %w", u.GetNamespace(), u.GetName(), err)
	}
	return n, nil
}

// Token returns the highest fencing token in the ValidatorNetwork; 0 if it has none.
func (s *Store) Token(ctx context.Context) (int64, error) {
	n, err := s.Get(ctx)
	if err != nil {
		return 0, err
	}
	return highestToken(n), nil
}

func highestToken(n *v1alpha1.ValidatorNetwork) int64 { return max(n.Status.Token, n.Spec.Token) }

// UpdateStatus changes the status as the run with the given fencing token. mutate may be called several times,
// each time on a fresh copy, and returns false if there is nothing to write. Only the difference is sent, so
// fields that are unknown to this version are preserved.
func (s *Store) UpdateStatus(ctx context.Context, token int64, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	return s.updateInKeptOrder(ctx, token, statusOnly, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := mutate(n)
		count(n)
		n.Status.Token = token
		n.Status.Revision++
		return changed
	})
}

// SetWanted records the members, their count and the retired validators as the run with the
// token, together with the counts that manifests have specified until then.
func (s *Store) SetWanted(ctx context.Context, token int64, m Membership) (*v1alpha1.ValidatorNetwork, error) {
	return s.updateInKeptOrder(ctx, token, statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool { return accept(n, token, m) })
}

// SetWantedOfRepair is SetWanted for a repair that reconcile has started. running is the number of running
// validators. Reconcile chose its count some seconds earlier, so the repair is refused if it would overwrite a
// later edit.
func (s *Store) SetWantedOfRepair(ctx context.Context, token int64, m Membership, running int) (*v1alpha1.ValidatorNetwork, error) {
	var refusal error
	n, err := s.updateInKeptOrder(ctx, token, statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool {
		refusal = refuseOutdatedRepair(n, len(m.Members), running)
		return refusal == nil && accept(n, token, m)
	})
	return n, cmp.Or(err, refusal)
}

func refuseOutdatedRepair(n *v1alpha1.ValidatorNetwork, count, running int) error {
	desired := DesiredFor(n, Facts{})
	adoptsRunning := desired.New == nil && count == running
	if adoptsRunning || n.Status.Wanted == 0 || count == int(desired.Wanted) {
		return nil
	}
	return fault.New(fault.Refused, "the count was edited after the repair to %d validators began", count).
		Hint("wait for the next reconciliation, which uses the new count")
}

// Accepted reports whether SetWanted would change nothing but the token.
func Accepted(n *v1alpha1.ValidatorNetwork, m Membership) bool {
	return !accept(n.DeepCopy(), n.Spec.Token, m)
}

// accept records a membership as the desired state.
func accept(n *v1alpha1.ValidatorNetwork, token int64, m Membership) (changed bool) {
	before, validators := n.DeepCopy(), int32(len(m.Members))
	if !slices.Equal(m.Retired, n.Spec.Retired) || !slices.Equal(m.Retired, n.Status.Retired) {
		n.Spec.Retired, n.Status.Retired = slices.Clone(m.Retired), slices.Clone(m.Retired)
	}
	n.Status.Members = slices.Clone(m.Members)
	Note(n)
	if len(n.Status.Manifests) == 0 || n.Status.Manifests[0].By != fieldManager || n.Status.Manifests[0].Validators != validators {
		noteOwn(&n.Status.Manifests, validators)
	}
	// Also set spec.validators, for clients that read the count there. Store.put then gives up the field's
	// ownership, so that manifests can still set it.
	n.Spec.Wanted, n.Status.Wanted, n.Spec.Validators, n.Spec.Token = validators, validators, validators, token
	if reflect.DeepEqual(before, n) {
		return false
	}
	n.Status.Token = token
	n.Status.Revision++
	return true
}

// Settle records the result of a check that starts no operation. mutate is as in UpdateStatus. Unless a new
// count was requested, Settle also restores the accepted count if a tool has removed it, and records the
// manifests' counts.
func (s *Store) Settle(ctx context.Context, token int64, f Facts, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	return s.updateInKeptOrder(ctx, token, statusAndWanted, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := settle(n, f)
		changed = mutate(n) || changed
		changed = adoptMembers(n) || changed // after mutate, which may record the first roster
		n.Status.Token = token
		n.Status.Revision++
		return changed
	})
}

// settle makes the changes of Settle that do not come from mutate.
func settle(n *v1alpha1.ValidatorNetwork, f Facts) (changed bool) {
	w := DesiredFor(n, f)
	if w.Wanted == 0 || w.New != nil && w.Wanted != f.Runs {
		return false // there is no count, or it is a new request that a plan must accept
	}
	if n.Status.Wanted == 0 && f.Runs > 0 && f.Runs != w.Wanted {
		return false // the running count may be the intended count; the first plan decides
	}
	_, owned := fieldmanager.Without(n.ManagedFields, "spec", "validators")
	noted := Note(n)
	mustDisown := owned && n.Spec.Validators == w.Wanted // see leaveToManifests
	countDiffers := n.Spec.Wanted != w.Wanted || n.Status.Wanted != w.Wanted
	changed = noted || mustDisown || countDiffers
	n.Spec.Wanted, n.Status.Wanted = w.Wanted, w.Wanted
	return changed
}

// Unsettled reports whether Settle would change the network even if mutate changed nothing.
func Unsettled(n *v1alpha1.ValidatorNetwork, f Facts) bool {
	n = n.DeepCopy()
	return settle(n, f) || adoptMembers(n)
}

func (s *Store) update(ctx context.Context, token int64, e extent, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	if e == statusOnly {
		if n, err := s.updateRecalled(ctx, token, mutate); n != nil || err != nil && !apierrors.IsConflict(err) {
			return n, err
		}
	}
	return s.readAndUpdate(ctx, token, e, mutate)
}

func (s *Store) readAndUpdate(ctx context.Context, token int64, e extent, mutate func(*v1alpha1.ValidatorNetwork) bool) (out *v1alpha1.ValidatorNetwork, err error) {
	err = s.retryConflicts(ctx, func(ctx context.Context) error {
		r, err := s.read(ctx)
		if err != nil {
			return err
		}
		if t := highestToken(r.network); t > token {
			return fault.New(fault.LockLost, "update network %s: a newer run with token %d has written it; this run has token %d", s.name, t, token)
		}
		changed := r.network.DeepCopy()
		switch {
		case mutate(changed):
			out, err = s.write(ctx, r, changed, e)
		case r.durable():
			out = r.network
		default: // nothing changed, but the caller relies on a state that a majority may not have yet
			out, err = s.replicate(ctx, r, r.document)
		}
		return err
	})
	return out, err
}

// retryConflicts repeats a read-modify-write attempt after a conflict.
func (s *Store) retryConflicts(ctx context.Context, attempt func(context.Context) error) error {
	b := retry.WithMaxRetries(conflictRetries, retry.WithJitter(20*time.Millisecond, retry.NewConstant(50*time.Millisecond)))
	return retry.Do(ctx, b, func(ctx context.Context) error {
		err := attempt(ctx)
		if apierrors.IsConflict(err) {
			return retry.RetryableError(fault.New(fault.Transient, "update network %s: %w", s.name, err))
		}
		return err
	})
}

// EventType is Normal or Warning.
type EventType string

// Event types.
const (
	Normal  EventType = "Normal"
	Warning EventType = "Warning"
)

// Event records a Kubernetes Event about the network. Events are informational: callers log the error and
// continue.
func (s *Store) Event(ctx context.Context, n *v1alpha1.ValidatorNetwork, t EventType, reason, action, note string) error {
	e := kube.Event{
		Regarding: corev1.ObjectReference{
			APIVersion: v1alpha1.GroupVersion.String(), Kind: v1alpha1.NetworkKind.Kind,
			Namespace: n.Namespace, Name: n.Name, UID: n.UID, ResourceVersion: n.ResourceVersion,
		},
		Type: string(t), Reason: reason, Action: action, Note: note,
	}
	if op := n.Status.LastOperation; op != nil {
		e.Instance = op.Run.Name
	}
	return s.clients.Record(ctx, e, s.now())
}
