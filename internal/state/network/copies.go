package network

import (
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// document is a decoded JSON object.
type document = map[string]any

// replica is one cluster's copy of the ValidatorNetwork.
type replica struct {
	cluster string // empty if the network has a single cluster
	objects dynamic.ResourceInterface
	stored  document // nil when the cluster has none
	current document // stored, upgraded to this version's schema
	network *v1alpha1.ValidatorNetwork
	err     error // why the request failed

	// Only for a network with spec.clusters:
	sections  map[string]section // the parts of the spec that are versioned separately
	stamp     stamp              // the versions of those parts
	nextStamp string             // the encoded stamp to write with the spec
}

// record is the ValidatorNetwork that results from merging the copies in all its clusters.
type record struct {
	document document
	network  *v1alpha1.ValidatorNetwork
	replicas []replica

	// Only for a network with spec.clusters:
	own         replica             // the copy in this process's cluster, which need not be a member
	listSource  replica             // the copy with the newest member list
	current     []*replica          // the copies with the newest status
	sources     map[string]*replica // the copy that each section of the spec was taken from
	countSource *replica            // the copy that spec.validators and managedFields were taken from
	since       int64               // stamp.Since of the newest stamp; 0 if no copy has a stamp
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
	cached, _ := s.decoded.Load(r.cluster)
	last, _ := cached.(*replica)
	unchanged := last != nil && last.network.UID == u.GetUID() && last.network.ResourceVersion == u.GetResourceVersion()
	if !unchanged || u.GetResourceVersion() == "" {
		last = &replica{cluster: r.cluster}
		last.set(u, s.upgrades)
		if last.err == nil {
			s.decoded.Store(r.cluster, last)
		}
	}
	r.stored, r.current, r.network, r.err = last.stored, last.current, last.network.DeepCopy(), last.err
	r.stamp, r.sections = last.stamp, last.sections
}

// set fills the replica from an object that the API server returned.
func (r *replica) set(u *unstructured.Unstructured, upgrades []Upgrade) {
	r.stored, r.current = u.Object, upgraded(u.Object, upgrades)
	r.network, r.err = fromUnstructured(&unstructured.Unstructured{Object: r.current})
	if r.err == nil && r.network.Spec.Clusters != nil {
		r.stamp, r.sections = stampOf(r.network), sectionsOf(part(r.current, "spec"))
	}
}

// answered reports whether the cluster returned the object, or confirmed that it does not exist.
func (r *replica) answered() bool { return r.err == nil || missing(r.err) }

func missing(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse)
}

// read returns the current ValidatorNetwork. A network in several clusters is read from a majority of them.
func (s *Store) read(ctx context.Context) (*record, error) {
	own := s.replica(ctx, s.cluster, s.clients)
	singleCluster := s.cluster == "" || s.members == nil
	switch {
	case own.err == nil && (own.network.Spec.Clusters == nil || s.members == nil):
		return &record{document: own.current, network: own.network, replicas: []replica{own}}, nil
	case own.err != nil && (!missing(own.err) || singleCluster):
		return nil, explain(own.err, "get", s.clients.Namespace, s.name)
	}
	members, err := s.members()
	if err != nil {
		if own.err != nil { // without a local copy, the network may simply not exist, so report that
			return nil, explain(own.err, "get", s.clients.Namespace, s.name)
		}
		return nil, err
	}
	return s.readMembers(ctx, own, members)
}

// extent selects what a write changes in addition to the status.
type extent int

const (
	statusOnly      extent = iota
	statusAndWanted        // of the spec, only spec.wanted
	statusAndSpec          // the whole spec
)

// write stores changed, a modified copy of r.network, in a majority of the clusters. If another client has
// written since r was read, it returns a Conflict error, and the caller must read again.
func (s *Store) write(ctx context.Context, r *record, changed *v1alpha1.ValidatorNetwork, e extent) (*v1alpha1.ValidatorNetwork, error) {
	changed.Status.Remedies = Remedies(changed)
	patch, err := difference(r.document, r.network, changed)
	if err != nil {
		return nil, err
	}
	want := merged(r.document, patch)
	switch spec := part(r.document, "spec"); {
	case e == statusAndSpec:
	case e == statusAndWanted && changed.Spec.Wanted > 0:
		want["spec"] = withCount(spec, "wanted", int64(changed.Spec.Wanted))
	default:
		want["spec"] = spec
	}
	if r.replicated() {
		return s.replicate(ctx, r, want)
	}
	c := r.replicas[0]
	err = s.put(ctx, &c, want, part(want, "spec"), r.network.Generation)
	return c.network, err
}

// put updates the spec and then the status of one cluster's copy. Each patch requires the resourceVersion of
// the previous patch, so no other write can come between them.
//
// read is the generation that the caller has read. An observedGeneration with that value is rewritten to the
// copy's generation after the spec patch.
func (s *Store) put(ctx context.Context, c *replica, want, spec document, read int64) error {
	if c.stored == nil {
		u := &unstructured.Unstructured{Object: document{"apiVersion": want["apiVersion"], "kind": want["kind"], "spec": spec}}
		u.SetName(s.name)
		u, err := c.objects.Create(ctx, u, metav1.CreateOptions{FieldManager: fieldManager})
		if apierrors.IsAlreadyExists(err) {
			return apierrors.NewConflict(v1alpha1.NetworkResource.GroupResource(), s.name, err)
		}
		if err != nil {
			return explain(err, "create", s.clients.Namespace, s.name)
		}
		c.set(u, s.upgrades)
		if c.err != nil {
			return c.err
		}
	}
	if err := s.patchSpec(ctx, c, spec); err != nil {
		return err
	}
	if status, _ := want["status"].(map[string]any); status["wanted"] == int64(c.network.Spec.Validators) {
		if err := s.leaveToManifests(ctx, c); err != nil {
			return err
		}
	}
	if want["status"] == nil {
		return nil
	}
	status := mapObservedGenerations(part(want, "status"), func(_ string, was int64) int64 {
		if was != read && c.nextStamp == "" {
			return was
		}
		return generationIf(was == read, c.network.Generation)
	})
	return s.patch(ctx, c, mergePatch(document{"status": c.stored["status"]}, document{"status": status}), "status")
}

// patchSpec sets one cluster's spec to target, and writes the stamp in the same request.
func (s *Store) patchSpec(ctx context.Context, c *replica, target document) error {
	patch := mergePatch(document{"spec": c.stored["spec"]}, document{"spec": target})
	if c.nextStamp != "" && c.nextStamp != c.network.Annotations[stampAnnotation] {
		patch["metadata"] = document{"annotations": document{stampAnnotation: c.nextStamp}}
	}
	return s.patch(ctx, c, patch)
}

// leaveToManifests removes Rollcall and manual editors as field managers of spec.validators, once its value is
// the accepted count. Otherwise a server-side apply of a manifest would conflict with them.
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

// patch applies a merge patch to one cluster's object, unless the patch is empty.
func (s *Store) patch(ctx context.Context, c *replica, patch document, sub ...string) error {
	if len(patch) == 0 {
		return nil
	}
	// These preconditions make the patch fail if the object has changed since it was read.
	preconditions := document{"resourceVersion": c.network.ResourceVersion, "uid": string(c.network.UID)}
	patch["metadata"] = merged(part(patch, "metadata"), preconditions)
	p, err := json.Marshal(patch)
	if err != nil {
		return fmt.Errorf("encode network: %w", err)
	}
	return s.send(ctx, c, p, sub...)
}
