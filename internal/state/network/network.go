// Package network reads and writes the ValidatorNetwork: its desired state, observed state and
// operation history.
//
// A run is the Workflow, Job or Pod that carries out an operation under the network's lock. The lock has a fencing
// token, a number that rises with each acquisition. Every write is a compare-and-swap that carries the writer's token,
// and a write with an outdated token fails with fault.LockLost.
//
// A network that spans several Kubernetes clusters (its member clusters) has a copy in each. Reads and writes then
// require a majority, and the store updates outdated copies and logs that it did.
//
// The stored status can be outdated: the chain is the source of truth, and a run resumes from the
// chain's state.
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
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

const resource = "validatornetworks.rollcall.dev"

// conflictRetries limits how many times a write that lost a race is tried again.
const conflictRetries = 8

// fieldManager is the field manager of Rollcall's writes.
const fieldManager = fieldmanager.RollcallName

// Store reads and writes one ValidatorNetwork, in one cluster or in several.
type Store struct {
	clients        *kube.Clients
	name           string
	now            func() time.Time
	schemaUpgrades []SchemaUpgrade
	frozenOrdinals atomic.Pointer[ordinalSnapshot] // see FreezeOrdinals
	decoded        sync.Map                        // the last response of each cluster; see decode

	// The next three fields are set by EnableReplication.
	cluster string                                   // the name of this process's cluster
	members func() (map[string]*kube.Clients, error) // returns the clients of the member clusters
	log     *slog.Logger

	localNameVerified atomic.Bool                   // checkLocalClusterName has confirmed that the field cluster is correct
	cache             *atomic.Pointer[cachedCopies] // the members' latest responses; see cache.go
	cacheEnabled      bool                          // see ShareCacheWith
	slowClusters      laggard.Set
	outdatedVersions  sync.Map // by cluster, the resource version that Sync last found outdated
	failingClusters   sync.Map // the clusters whose failure has been logged
}

// SlowClusters returns the member clusters that have been slow, and that the store does not wait for. The lock shares
// this set.
func (s *Store) SlowClusters() *laggard.Set {
	if s == nil {
		return nil
	}
	return &s.slowClusters
}

// Open returns the store of the named network, without checking that it exists.
func Open(clients *kube.Clients, name string) *Store {
	return &Store{
		clients:        clients,
		name:           name,
		now:            time.Now,
		schemaUpgrades: SchemaUpgrades,
		log:            slog.New(slog.DiscardHandler),
		cache:          new(atomic.Pointer[cachedCopies]),
	}
}

// EnableReplication makes the store replicate a network with spec.clusters to all member clusters. cluster is the name
// of the store's own cluster. members returns the clients of all member clusters by name, and is called only for such a
// network. Without this call, the store uses only its own cluster.
func (s *Store) EnableReplication(cluster string, members func() (map[string]*kube.Clients, error), log *slog.Logger) {
	s.cluster, s.members, s.log = cluster, members, log
}

// Find returns the store of the named network, or of the only one in the
// namespace when name is empty.
func Find(ctx context.Context, clients *kube.Clients, name string) (*Store, error) {
	if name != "" {
		return Open(clients, name), nil
	}
	names, err := namesOldestFirst(ctx, clients)
	switch {
	case err != nil:
		return nil, err
	case len(names) == 1:
		return Open(clients, names[0]), nil
	}
	slices.Sort(names)
	return nil, fault.New(fault.Config, "find network: namespace %s has several ValidatorNetworks: %s", clients.Namespace, strings.Join(names, ", ")).
		WithAdvice("set %s", remedy.NetworkSetting)
}

// Reconciled returns the name of the network that the watcher and the reconcile CronJob serve: the configured name, or else that of the
// namespace's oldest network. They are installed before any name is known, and a later network must not take them from the first.
func Reconciled(ctx context.Context, clients *kube.Clients, configured string) (string, error) {
	if configured != "" {
		return configured, nil
	}
	names, err := namesOldestFirst(ctx, clients)
	if err != nil {
		return "", err
	}
	return names[0], nil
}

// namesOldestFirst returns the names of the namespace's networks, or an error if there is none.
func namesOldestFirst(ctx context.Context, clients *kube.Clients) (names []string, _ error) {
	list, err := clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(clients.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, explainAPIError(err, "list", clients.Namespace, "")
	}
	if len(list.Items) == 0 {
		return nil, fault.New(fault.Config, "find network: %w in namespace %s", ErrNoNetwork, clients.Namespace).
			WithAdvice("create one with %s, or set %s", remedy.Adopt(), remedy.NamespaceSetting)
	}
	slices.SortFunc(list.Items, func(a, b unstructured.Unstructured) int {
		return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time), strings.Compare(a.GetName(), b.GetName()))
	})
	for _, item := range list.Items {
		names = append(names, item.GetName())
	}
	return names, nil
}

// OtherNetworks returns the other networks of the namespace in this cluster.
func (s *Store) OtherNetworks(ctx context.Context) (others []*v1alpha1.ValidatorNetwork, err error) {
	list, err := s.clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(s.clients.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, explainAPIError(err, "list", s.clients.Namespace, "")
	}
	for i := range list.Items {
		if list.Items[i].GetName() == s.name {
			continue
		}
		var other replica
		other.setObject(&list.Items[i], s.schemaUpgrades)
		if other.err != nil {
			return nil, other.err
		}
		others = append(others, other.network)
	}
	return others, nil
}

// Name returns the name of the ValidatorNetwork.
func (s *Store) Name() string { return s.name }

// ErrNoNetwork is wrapped by Find and Reconciled if the namespace has no ValidatorNetwork.
var ErrNoNetwork = errors.New("there is no ValidatorNetwork")

// ErrNotFound is wrapped by errors about a named ValidatorNetwork that does not exist.
var ErrNotFound = errors.New("does not exist")

// fencedMessagePrefix identifies a write that was rejected for its outdated fencing token. In every release, the messages of the
// CRD's validation rules for the token begin with it.
const fencedMessagePrefix = "fenced:"

// isNamedObjectNotFound distinguishes a missing object from a missing CRD.
func isNamedObjectNotFound(err error, name string) bool {
	var status apierrors.APIStatus
	if name == "" || !isObjectNotFound(err) || !errors.As(err, &status) {
		return false
	}
	details := status.Status().Details
	return details != nil && details.Name == name
}

// explainAPIError gives an API error its exit code and advice.
func explainAPIError(err error, verb, namespace, name string) error {
	if apierrors.IsNotFound(err) {
		if isNamedObjectNotFound(err, name) {
			return fault.New(fault.Config, "%s network: ValidatorNetwork %s/%s %w", verb, namespace, name, ErrNotFound).
				WithAdvice("check %s and %s; list all networks with %s", remedy.NetworkSetting, remedy.NamespaceSetting, remedy.Kubectl("get vnet -A"))
		}
		return fault.New(fault.Config, "%s network: the CRD %s is not installed", verb, resource).Wrap(err).
			WithAdvice("install the CRDs: %s", remedy.Kubectl("apply --server-side -k manifests/crds"))
	}
	if apierrors.IsInvalid(err) && strings.Contains(err.Error(), fencedMessagePrefix) {
		return fault.New(fault.LockLost, "%s network %s/%s: refused by the API server", verb, namespace, name).Wrap(err)
	}
	return kube.WrapAPIError(err, verb, resource, namespace, name)
}

// Get reads the network. A network in several clusters is read from a majority of them.
func (s *Store) Get(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	r, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	return r.network, nil
}

// GetUnstructured is like Get, but also returns the unstructured object. That object is upgraded to this version's
// schema, and includes the fields that are unknown to this version.
func (s *Store) GetUnstructured(ctx context.Context) (map[string]any, *v1alpha1.ValidatorNetwork, error) {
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
	created := &unstructured.Unstructured{Object: object}
	created.SetGroupVersionKind(v1alpha1.NetworkKind)
	objects := s.clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(s.clients.Namespace)
	_, err = objects.Create(ctx, created, metav1.CreateOptions{FieldManager: fieldManager})
	if err == nil || apierrors.IsAlreadyExists(err) {
		return nil
	}
	return explainAPIError(err, "create", s.clients.Namespace, s.name)
}

// Replace lets mutate change both the spec and the status, and writes them with the given fencing token.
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

// HighestToken returns the highest fencing token in the ValidatorNetwork; 0 if it has none.
func (s *Store) HighestToken(ctx context.Context) (int64, error) {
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
	return s.updateWithFrozenOrdinals(ctx, token, statusOnly, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := mutate(n)
		recomputeCounters(n)
		n.Status.Token = token
		n.Status.Revision++
		return changed
	})
}

// SetMembership records the members (the validators that should be staked), their count and the retired validators,
// with the given fencing token. It also records the counts that manifests have specified until then.
func (s *Store) SetMembership(ctx context.Context, token int64, members Membership) (*v1alpha1.ValidatorNetwork, error) {
	return s.updateWithFrozenOrdinals(ctx, token, statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool { return applyMembership(n, token, members) })
}

// SetMembershipForRepair is SetMembership for a repair: an operation that the periodic reconciliation has started by
// itself. running is the number of running validators.
//
// Suppose that the reconciliation starts a repair to 5 validators, and a user sets the desired count to 7 a second
// later. Recording the repair's 5 members would overwrite that edit, so the method refuses the repair.
func (s *Store) SetMembershipForRepair(ctx context.Context, token int64, members Membership, running int) (*v1alpha1.ValidatorNetwork, error) {
	var outdatedErr error
	n, err := s.updateWithFrozenOrdinals(ctx, token, statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool {
		outdatedErr = checkRepairCountCurrent(n, len(members.Members), running)
		return outdatedErr == nil && applyMembership(n, token, members)
	})
	return n, cmp.Or(err, outdatedErr)
}

// checkRepairCountCurrent returns an error if count, a repair's target number of validators, would overwrite a
// different desired count.
func checkRepairCountCurrent(n *v1alpha1.ValidatorNetwork, count, running int) error {
	desired := ResolveDesiredCount(n, CountInputs{})
	keepsRunningCount := desired.ChangedBy == nil && count == running
	if keepsRunningCount || n.Status.Wanted == 0 || count == int(desired.Count) {
		return nil
	}
	return fault.New(fault.Refused, "the count was edited after the repair to %d validators began", count).
		WithAdvice("wait for the next reconciliation, which uses the new count")
}

// IsMembershipRecorded reports whether SetMembership would change nothing but the token.
func IsMembershipRecorded(n *v1alpha1.ValidatorNetwork, members Membership) bool {
	return !applyMembership(n.DeepCopy(), n.Spec.Token, members)
}

// applyMembership records a membership as the desired state.
func applyMembership(n *v1alpha1.ValidatorNetwork, token int64, members Membership) (changed bool) {
	before, validators := n.DeepCopy(), int32(len(members.Members))
	if !slices.Equal(members.Retired, n.Spec.Retired) || !slices.Equal(members.Retired, n.Status.Retired) {
		n.Spec.Retired, n.Status.Retired = slices.Clone(members.Retired), slices.Clone(members.Retired)
	}
	n.Status.Members = slices.Clone(members.Members)
	RequestChanges(n, members.Changing)
	RecordManifestCounts(n)
	if len(n.Status.Manifests) == 0 || n.Status.Manifests[0].By != fieldManager || n.Status.Manifests[0].Validators != validators {
		addRollcallCount(&n.Status.Manifests, validators)
	}
	// The desired count is stored in spec.wanted, and status.wanted records that a run has accepted it. Also set
	// spec.validators, for clients that read the count there. Store.writeReplica then removes Rollcall from that
	// field's managers in managedFields, so that manifests can still set it without a conflict.
	n.Spec.Wanted, n.Status.Wanted, n.Spec.Validators, n.Spec.Token = validators, validators, validators, token
	if reflect.DeepEqual(before, n) {
		return false
	}
	n.Status.Token = token
	n.Status.Revision++
	return true
}

// UpdateStatusAndCount writes the status when a reconciliation has checked the network and starts no operation. mutate
// is as in UpdateStatus. The method also restores spec.wanted if a tool has removed that field, and records the
// validator counts that manifests specify. It skips these two tasks while a request for a new count waits for a run to
// accept it.
func (s *Store) UpdateStatusAndCount(
	ctx context.Context, token int64, inputs CountInputs, mutate func(*v1alpha1.ValidatorNetwork) bool,
) (*v1alpha1.ValidatorNetwork, error) {
	return s.updateWithFrozenOrdinals(ctx, token, statusAndDesiredCount, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := syncDesiredCount(n, inputs)
		changed = mutate(n) || changed
		changed = inferMembers(n) || changed // after mutate, which may record the first roster
		n.Status.Token = token
		n.Status.Revision++
		return changed
	})
}

// syncDesiredCount writes the desired validator count to spec.wanted and status.wanted, and records the manifests'
// counts. It does nothing if the count is a new request, which a run must first accept by planning an operation for it.
func syncDesiredCount(n *v1alpha1.ValidatorNetwork, inputs CountInputs) (changed bool) {
	desired := ResolveDesiredCount(n, inputs)
	if desired.Count == 0 || desired.ChangedBy != nil && desired.Count != inputs.RunningValidators {
		return false // there is no count, or it is a new request that a run must accept first
	}
	if n.Status.Wanted == 0 && inputs.RunningValidators > 0 && inputs.RunningValidators != desired.Count {
		// No run has accepted a count yet, and the spec differs from the number of running validators. The user may
		// have intended either number, so leave the decision to the first run.
		return false
	}
	// If Rollcall or a manual edit is a field manager of spec.validators, a server-side apply of a manifest would conflict.
	_, owned := fieldmanager.ReleaseField(n.ManagedFields, "spec", "validators")
	manifestsChanged := RecordManifestCounts(n)
	mustReleaseOwnership := owned && n.Spec.Validators == desired.Count // see releaseCountOwnership
	countDiffers := n.Spec.Wanted != desired.Count || n.Status.Wanted != desired.Count
	changed = manifestsChanged || mustReleaseOwnership || countDiffers
	n.Spec.Wanted, n.Status.Wanted = desired.Count, desired.Count
	return changed
}

// NeedsCountSync reports whether UpdateStatusAndCount would change the network even if mutate changed nothing.
func NeedsCountSync(n *v1alpha1.ValidatorNetwork, inputs CountInputs) bool {
	n = n.DeepCopy()
	return syncDesiredCount(n, inputs) || inferMembers(n)
}

// update applies mutate to the network and writes the result. A change of the status first tries the cached copies,
// which saves a read.
func (s *Store) update(
	ctx context.Context, token int64, scope writeScope, mutate func(*v1alpha1.ValidatorNetwork) bool,
) (*v1alpha1.ValidatorNetwork, error) {
	if scope == statusOnly {
		if n, err := s.updateFromCache(ctx, token, mutate); n != nil || err != nil && !apierrors.IsConflict(err) {
			return n, err
		}
	}
	return s.readAndUpdate(ctx, token, scope, mutate)
}

func (s *Store) readAndUpdate(
	ctx context.Context, token int64, scope writeScope, mutate func(*v1alpha1.ValidatorNetwork) bool,
) (updated *v1alpha1.ValidatorNetwork, err error) {
	err = s.retryConflicts(ctx, func(ctx context.Context) error {
		current, err := s.read(ctx)
		if err != nil {
			return err
		}
		if newestToken := highestToken(current.network); newestToken > token {
			return fault.New(fault.LockLost, "update network %s: a newer run with token %d has written it; this run has token %d", s.name, newestToken, token)
		}
		changed := current.network.DeepCopy()
		switch {
		case mutate(changed):
			updated, err = s.write(ctx, current, changed, scope)
		case current.isDurable(): // nothing to write, and a majority of the clusters has this state
			updated = current.network
		default:
			// mutate changed nothing, but a majority of the clusters might not have this state yet. The caller relies on
			// the state, so write it to them.
			updated, err = s.replicate(ctx, current, current.document)
		}
		return err
	})
	return updated, err
}

// retryConflicts repeats a read-modify-write attempt after a conflict.
func (s *Store) retryConflicts(ctx context.Context, attempt func(context.Context) error) error {
	waits := retry.WithMaxRetries(conflictRetries, retry.WithJitter(20*time.Millisecond, retry.NewConstant(50*time.Millisecond)))
	return backoff.Retry(ctx, waits, func(ctx context.Context) error {
		err := attempt(ctx)
		if apierrors.IsConflict(err) {
			return retry.RetryableError(fault.New(fault.Transient, "update network %s: %w", s.name, err))
		}
		return err
	})
}

// EventType is the type of a Kubernetes Event.
type EventType string

// Event types.
const (
	EventNormal  EventType = "Normal"
	EventWarning EventType = "Warning"
)

// RecordEvent records a Kubernetes Event about the network. Events are informational: callers log the error and
// continue.
func (s *Store) RecordEvent(ctx context.Context, n *v1alpha1.ValidatorNetwork, eventType EventType, reason, action, note string) error {
	event := kube.Event{
		Regarding: corev1.ObjectReference{
			APIVersion: v1alpha1.GroupVersion.String(), Kind: v1alpha1.NetworkKind.Kind,
			Namespace: n.Namespace, Name: n.Name, UID: n.UID, ResourceVersion: n.ResourceVersion,
		},
		Type: string(eventType), Reason: reason, Action: action, Note: note,
	}
	if op := n.Status.LastOperation; op != nil {
		event.Instance = op.Run.Name
	}
	return s.clients.RecordEvent(ctx, event, s.now())
}
