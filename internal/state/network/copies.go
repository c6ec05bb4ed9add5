package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// document is an object as JSON has it.
type document = map[string]any

// replica is the network as one cluster has it.
type replica struct {
	cluster string // empty for the only one
	objects dynamic.ResourceInterface
	stored  document // nil when the cluster has none
	current document // stored, upgraded to this version's schema
	network *v1alpha1.ValidatorNetwork
	err     error // why there is no answer
}

// record is the network as all its clusters together have it.
type record struct {
	document document
	network  *v1alpha1.ValidatorNetwork
	replicas []replica
}

func (s *Store) replica(ctx context.Context, cluster string, c *kube.Clients) replica {
	r := replica{cluster: cluster, objects: c.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(c.Namespace)}
	u, err := r.objects.Get(ctx, s.name, metav1.GetOptions{})
	if err != nil {
		r.err = err
		return r
	}
	s.decode(&r, u)
	return r
}

// decode is replica.set that reuses the previous result if the object has not changed: most reads
// are polls. Only the typed network is copied, so the documents must not be modified.
func (s *Store) decode(r *replica, u *unstructured.Unstructured) {
	last := s.decoded.Load()
	if last == nil || last.cluster != r.cluster || last.network.UID != u.GetUID() || last.network.ResourceVersion != u.GetResourceVersion() || u.GetResourceVersion() == "" {
		last = &replica{cluster: r.cluster}
		if last.set(u, s.upgrades); last.err == nil {
			s.decoded.Store(last)
		}
	}
	r.stored, r.current, r.network, r.err = last.stored, last.current, last.network.DeepCopy(), last.err
}

// set takes an answer of the API server.
func (r *replica) set(u *unstructured.Unstructured, upgrades []Upgrade) {
	r.stored, r.current = u.Object, upgraded(u.Object, upgrades)
	r.network, r.err = fromUnstructured(&unstructured.Unstructured{Object: r.current})
}

// answered reports whether the cluster said what it has, be it nothing.
func (r *replica) answered() bool { return r.err == nil || missing(r.err) }

func missing(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse)
}

// read finds the newest record. A network in several clusters is read from a
// majority of them; its spec is the one with the highest token, its status the
// one with the highest token and revision. This run's own cluster comes first
// among equals: there people edit it.
func (s *Store) read(ctx context.Context) (*record, error) {
	own := s.replica(ctx, s.cluster, s.clients)
	switch {
	case own.err == nil && (own.network.Spec.Clusters == nil || s.members == nil):
		return &record{document: own.current, network: own.network, replicas: []replica{own}}, nil
	case own.err != nil && (!missing(own.err) || s.cluster == "" || s.members == nil):
		return nil, explain(own.err, "get", s.clients.Namespace, s.name)
	}
	members, err := s.members()
	if err != nil {
		if own.err != nil { // it may be a network of one cluster after all
			return nil, explain(own.err, "get", s.clients.Namespace, s.name)
		}
		return nil, err
	}
	replicas := map[string]replica{s.cluster: own}
	if s.cluster == "" {
		delete(replicas, "")
	}
	names := []string{s.cluster}
	if own.network != nil {
		names = own.network.Spec.Clusters.Names
	} else {
		for name := range members {
			names = append(names, name)
		}
	}
	for generation := int64(0); ; {
		if err := s.ask(ctx, names, members, replicas); err != nil {
			return nil, err
		}
		list := memberList(replicas)
		if list == nil || list.Generation <= generation {
			break
		}
		generation, names = list.Generation, list.Names
	}
	r := &record{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		r.replicas = append(r.replicas, replicas[name])
	}
	return r, s.merge(r, own)
}

// ask reads the network from the named clusters that weren't asked yet.
func (s *Store) ask(ctx context.Context, names []string, members map[string]*kube.Clients, replicas map[string]replica) error {
	var open []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if _, known := replicas[name]; known {
			continue
		}
		if members[name] == nil {
			return fault.New(fault.Config, "read network %s: no credentials for member cluster %q", s.name, name).
				Hint("add a context with that name to the member clusters' kubeconfig")
		}
		open = append(open, name)
		replicas[name] = replica{cluster: name, err: fault.New(fault.Transient, "no response within %s after the majority responded", kube.Straggle)}
	}
	need := kube.Majority(len(names)) - (len(names) - len(open))
	for _, r := range kube.Gather(ctx, kube.RequestTimeout, open,
		func(ctx context.Context, name string) replica { return s.replica(ctx, name, members[name]) },
		afterMajority(need, func(r replica) bool { return r.answered() })) {
		replicas[r.cluster] = r
	}
	return ctx.Err()
}

// afterMajority gives the slower clusters one more moment once need have done well.
func afterMajority[T any](need int, well func(T) bool) func([]T) <-chan time.Time {
	return func(ts []T) <-chan time.Time {
		n := 0
		for _, t := range ts {
			if well(t) {
				n++
			}
		}
		if n < need {
			return nil
		}
		return time.After(kube.Straggle)
	}
}

// memberList returns the newest member list that any cluster has.
func memberList(replicas map[string]replica) (newest *v1alpha1.ClustersSpec) {
	for _, r := range replicas {
		if r.network == nil || r.network.Spec.Clusters == nil {
			continue
		}
		if c := r.network.Spec.Clusters; newest == nil || c.Generation > newest.Generation {
			newest = c
		}
	}
	return newest
}

// merge fills r from its replicas.
func (s *Store) merge(r *record, own replica) error {
	var answers []replica
	var errs []error
	code := fault.Transient
	for _, c := range r.replicas {
		switch {
		case c.network != nil && c.cluster == own.cluster:
			answers = slices.Insert(answers, 0, c)
		case c.network != nil:
			answers = append(answers, c)
		case !c.answered():
			err := explain(c.err, "get", s.clients.Namespace, s.name)
			if !fault.Is(err, fault.Transient) {
				code = fault.CodeOf(err)
			}
			errs = append(errs, fmt.Errorf("cluster %s: %w", c.cluster, err))
		}
	}
	if all, need := len(r.replicas), kube.Majority(len(r.replicas)); all-len(errs) < need {
		return fault.New(code, "read network %s: %d of %d member clusters did not respond, %d are required: %w", s.name, len(errs), all, need, errors.Join(errs...))
	}
	if len(answers) == 0 {
		return explain(own.err, "get", s.clients.Namespace, s.name)
	}
	spec, status := answers[0], answers[0]
	for _, a := range answers[1:] {
		if a.network.Spec.Token > spec.network.Spec.Token {
			spec = a
		}
		if newer(a.network.Status, status.network.Status) {
			status = a
		}
	}
	r.document = document{"metadata": answers[0].current["metadata"], "spec": spec.current["spec"]}
	if own.stored != nil { // also when this run doesn't say which of them it is
		r.document["metadata"] = own.current["metadata"]
	}
	for _, k := range []string{"apiVersion", "kind"} {
		r.document[k] = spec.current[k]
	}
	if st, ok := status.current["status"]; ok {
		r.document["status"] = st
	}
	var err error
	if r.network, err = fromUnstructured(&unstructured.Unstructured{Object: r.document}); err != nil {
		return err
	}
	// Who wrote the spec is told by the cluster that it is from, where the same tool may
	// apply another file.
	r.network.ManagedFields, r.network.Annotations = slices.Clone(spec.network.ManagedFields), spec.network.Annotations
	for i := range r.network.ManagedFields {
		r.network.ManagedFields[i].Manager += fieldmanager.InCluster + spec.cluster
	}
	return nil
}

func newer(a, b v1alpha1.ValidatorNetworkStatus) bool {
	return a.Token > b.Token || a.Token == b.Token && a.Revision > b.Revision
}

// extent is how much of a network a write is about, beside its status.
type extent int

const (
	statusOnly extent = iota
	wantedToo         // spec.wanted, where it is what was read
	specToo
)

// write brings the clusters from what they have to changed, which was made from
// r.network. It is done when a majority has it. Another run's write in between
// is an apierrors.IsConflict; the caller reads again. A cluster that lags, or has
// no network at all, gets everything; only a run that changes the spec, or finds
// an older one, writes specs.
func (s *Store) write(ctx context.Context, r *record, changed *v1alpha1.ValidatorNetwork, e extent) (*v1alpha1.ValidatorNetwork, error) {
	patch, err := difference(r.document, r.network, changed)
	if err != nil {
		return nil, err
	}
	want := merged(r.document, patch)
	spec := func(c replica) any {
		switch {
		case e == specToo || c.network == nil || c.network.Spec.Token < r.network.Spec.Token:
			return want["spec"]
		case e == wantedToo && c.network.Spec.Wanted == r.network.Spec.Wanted && changed.Spec.Wanted > 0:
			own, _ := c.current["spec"].(map[string]any)
			own = maps.Clone(own)
			own["wanted"] = int64(changed.Spec.Wanted)
			return own
		}
		return c.current["spec"]
	}
	if len(r.replicas) == 1 {
		c := r.replicas[0]
		err := s.put(ctx, &c, want, spec(c), r.network.Generation)
		return c.network, err
	}
	type ack struct {
		replica
		cause error // why the cluster doesn't have it; nil when it does
	}
	put := func(ctx context.Context, c replica) ack {
		if !c.answered() {
			return ack{c, explain(c.err, "get", s.clients.Namespace, s.name)}
		}
		if lag := c.lag(r); lag != "" {
			s.log.Warn("updating an outdated copy in a member cluster", "cluster", c.cluster, "because", lag)
		}
		err := s.put(ctx, &c, want, spec(c), r.network.Generation)
		return ack{c, err}
	}
	need := kube.Majority(len(r.replicas))
	acks := kube.Gather(ctx, 2*kube.RequestTimeout, r.replicas, put, afterMajority(need, func(a ack) bool { return a.cause == nil }))
	done := changed.DeepCopy()
	var errs []error
	var lost, conflict error
	for _, a := range acks {
		switch {
		case a.cause == nil && a.cluster == s.cluster:
			done = a.network
		case a.cause == nil:
		case fault.Is(a.cause, fault.LockLost):
			lost = a.cause
		case apierrors.IsConflict(a.cause):
			conflict = a.cause
			fallthrough
		default:
			errs = append(errs, fmt.Errorf("cluster %s: %w", a.cluster, a.cause))
		}
	}
	well := len(acks) - len(errs)
	errs = append(errs, ctx.Err()) // nil, or why the others weren't waited for
	switch {
	case lost != nil:
		return nil, lost
	case well >= need:
		if err := errors.Join(errs...); err != nil {
			s.log.Warn("failed to update the ValidatorNetwork in a member cluster", "error", err.Error())
		}
		return done, nil
	case conflict != nil:
		return nil, conflict
	default:
		return nil, fault.New(fault.Transient, "write network %s: %d of %d member clusters were updated, %d are required: %w",
			s.name, well, len(r.replicas), need, errors.Join(errs...)).Hint("run the command again when the clusters are reachable")
	}
}

// lag tells in what a cluster is behind the record, if it is.
func (r *replica) lag(newest *record) string {
	switch {
	case r.network == nil:
		return "the ValidatorNetwork does not exist there"
	case r.network.Spec.Token < newest.network.Spec.Token:
		return fmt.Sprintf("its spec has token %d, the newest is %d", r.network.Spec.Token, newest.network.Spec.Token)
	case newer(newest.network.Status, r.network.Status):
		return fmt.Sprintf("its status has token %d revision %d, the newest is %d revision %d",
			r.network.Status.Token, r.network.Status.Revision, newest.network.Status.Token, newest.network.Status.Revision)
	}
	return ""
}

// put writes what differs in one cluster: the spec, and the status. Each write builds on
// the version of the one before, so nothing gets between. read is the generation that a
// status answers which was made from what was read: written, it answers the spec that it
// is written with.
func (s *Store) put(ctx context.Context, c *replica, want document, spec any, read int64) error {
	if c.stored == nil {
		u := &unstructured.Unstructured{Object: document{"apiVersion": want["apiVersion"], "kind": want["kind"], "spec": want["spec"]}}
		u.SetName(s.name)
		u, err := c.objects.Create(ctx, u, metav1.CreateOptions{FieldManager: fieldManager})
		if apierrors.IsAlreadyExists(err) {
			return apierrors.NewConflict(v1alpha1.NetworkResource.GroupResource(), s.name, err)
		}
		if err != nil {
			return explain(err, "create", s.clients.Namespace, s.name)
		}
		c.set(u, s.upgrades)
	}
	if err := s.patch(ctx, c, "spec", spec); err != nil {
		return err
	}
	if status, _ := want["status"].(map[string]any); status["wanted"] == int64(c.network.Spec.Validators) {
		if err := s.leaveToManifests(ctx, c); err != nil {
			return err
		}
	}
	return s.patch(ctx, c, "status", answering(want["status"], read, c.network.Generation), "status")
}

// answering is a status that answers another generation of the spec.
func answering(status any, before, now int64) any {
	st, ok := status.(map[string]any)
	if !ok || before == now {
		return status
	}
	const field = "observedGeneration"
	answer := func(o map[string]any) map[string]any {
		if g, ok := o[field].(int64); !ok || g != before {
			return o
		}
		o = maps.Clone(o)
		o[field] = now
		return o
	}
	st = maps.Clone(answer(st))
	if conditions, ok := st["conditions"].([]any); ok {
		conditions = slices.Clone(conditions)
		for i, c := range conditions {
			if c, ok := c.(map[string]any); ok {
				conditions[i] = answer(c)
			}
		}
		st["conditions"] = conditions
	}
	return st
}

// leaveToManifests takes Rollcall's name off spec.validators, and those of hands whose
// number was accepted: whoever applies a manifest without force would meet a conflict.
func (s *Store) leaveToManifests(ctx context.Context, c *replica) error {
	fields, changed := fieldmanager.Without(c.network.ManagedFields, "spec", "validators")
	if !changed {
		return nil
	}
	p, err := json.Marshal(document{"metadata": document{
		"managedFields": fields, "resourceVersion": c.network.ResourceVersion, "uid": string(c.network.UID),
	}})
	if err != nil {
		return fmt.Errorf("encode network: %w", err)
	}
	return s.send(ctx, c, p)
}

// patch brings one part of one cluster's object to target, if it isn't there.
func (s *Store) patch(ctx context.Context, c *replica, part string, target any, sub ...string) error {
	patch := mergePatch(document{part: c.stored[part]}, document{part: target})
	if len(patch) == 0 {
		return nil
	}
	// Only for the very version that it was made for.
	patch["metadata"] = document{"resourceVersion": c.network.ResourceVersion, "uid": string(c.network.UID)}
	p, err := json.Marshal(patch)
	if err != nil {
		return fmt.Errorf("encode network: %w", err)
	}
	return s.send(ctx, c, p, sub...)
}

// send sends a merge patch to one cluster.
func (s *Store) send(ctx context.Context, c *replica, patch []byte, sub ...string) error {
	u, err := c.objects.Patch(ctx, s.name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldManager}, sub...)
	switch {
	case apierrors.IsConflict(err):
		return err
	case err != nil:
		return explain(err, "patch", s.clients.Namespace, s.name)
	}
	s.decode(c, u)
	return c.err
}
