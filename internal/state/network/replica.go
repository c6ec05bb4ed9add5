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

// This file reads and writes the ValidatorNetwork in one Kubernetes cluster. A network that spans several clusters (its
// member clusters) has one copy, or replica, in each. Such a copy carries a stamp: an annotation with the version of
// each section of its spec. The other files of this package merge the copies.

// document is a decoded JSON object.
type document = map[string]any

// replica is one cluster's copy of the ValidatorNetwork.
type replica struct {
	cluster        string // empty if the network has a single cluster
	objects        dynamic.ResourceInterface
	stored         document // the object as stored; nil if the cluster has none
	upgradedObject document // the stored object, converted to this version's schema
	network        *v1alpha1.ValidatorNetwork
	err            error // why the request failed

	// Only for a network with spec.clusters:
	sections  map[string]section // the parts of the spec that are versioned separately
	stamp     stamp              // the versions of those parts
	nextStamp string             // the encoded stamp to write with the spec
}

// mergedNetwork is the ValidatorNetwork that results from merging the copies in all its clusters.
type mergedNetwork struct {
	document document
	network  *v1alpha1.ValidatorNetwork
	replicas []replica

	// Only for a network with spec.clusters:
	localReplica       replica             // the copy in this process's cluster, which need not be a member cluster
	clusterListSource  replica             // the copy with the newest list of member clusters
	newestStatusCopies []*replica          // the copies with the newest status
	sectionSources     map[string]*replica // the copy that each section of the spec was taken from
	countSource        *replica            // the copy that spec.validators and managedFields were taken from
	stampRevision      int64               // stamp.SinceRevision of the newest stamp; 0 if no copy has a stamp
}

// readReplica reads the network from one cluster. A failure is stored in the result's field err.
func (s *Store) readReplica(ctx context.Context, cluster string, clients *kube.Clients) replica {
	result := replica{cluster: cluster, objects: clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(clients.Namespace)}
	object, err := result.objects.Get(ctx, s.name, metav1.GetOptions{})
	if err != nil {
		result.err = err
		return result
	}
	s.decode(&result, object)
	return result
}

// decode fills a replica like setObject. Most reads are polls of an unchanged object, so it caches the last result for
// each cluster. The replica gets its own copy of the field network, but shares the other fields with the cache, so they
// must not be modified.
func (s *Store) decode(into *replica, object *unstructured.Unstructured) {
	cached, _ := s.decoded.Load(into.cluster)
	previous, _ := cached.(*replica)
	unchanged := previous != nil && previous.network.UID == object.GetUID() && previous.network.ResourceVersion == object.GetResourceVersion()
	if !unchanged || object.GetResourceVersion() == "" {
		previous = &replica{cluster: into.cluster}
		previous.setObject(object, s.schemaUpgrades)
		if previous.err == nil {
			s.decoded.Store(into.cluster, previous)
		}
	}
	into.stored, into.upgradedObject, into.network, into.err = previous.stored, previous.upgradedObject, previous.network.DeepCopy(), previous.err
	into.stamp, into.sections = previous.stamp, previous.sections
}

// setObject fills the replica from an object that the API server returned.
func (r *replica) setObject(object *unstructured.Unstructured, upgrades []SchemaUpgrade) {
	r.stored, r.upgradedObject = object.Object, applySchemaUpgrades(object.Object, upgrades)
	r.network, r.err = fromUnstructured(&unstructured.Unstructured{Object: r.upgradedObject})
	if r.err == nil && r.network.Spec.Clusters != nil {
		r.stamp, r.sections = stampOf(r.network), sectionsOf(objectField(r.upgradedObject, "spec"))
	}
}

// hasResponded reports whether the cluster returned the object, or confirmed that it does not exist.
func (r *replica) hasResponded() bool { return r.err == nil || isObjectNotFound(r.err) }

// isObjectNotFound distinguishes a missing object from a missing CRD, for which the API server also returns 404.
func isObjectNotFound(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse)
}

// read returns the current ValidatorNetwork. A network in several clusters is read from a majority of them.
func (s *Store) read(ctx context.Context) (*mergedNetwork, error) {
	local := s.readReplica(ctx, s.cluster, s.clients)
	singleCluster := s.cluster == "" || s.members == nil
	switch {
	case local.err == nil && (local.network.Spec.Clusters == nil || s.members == nil):
		return &mergedNetwork{document: local.upgradedObject, network: local.network, replicas: []replica{local}}, nil
	case local.err != nil && (!isObjectNotFound(local.err) || singleCluster):
		return nil, explainAPIError(local.err, "get", s.clients.Namespace, s.name)
	}
	members, err := s.members()
	if err != nil {
		if local.err != nil { // without a local copy, "not found" is the more useful error
			return nil, explainAPIError(local.err, "get", s.clients.Namespace, s.name)
		}
		return nil, err
	}
	return s.readMembers(ctx, local, members)
}

// writeScope selects what a write changes in addition to the status.
type writeScope int

const (
	statusOnly            writeScope = iota // nothing of the spec
	statusAndDesiredCount                   // of the spec, only spec.wanted
	statusAndSpec                           // the whole spec
)

// write stores changed, a modified copy of current.network, in a majority of the clusters. If another client has
// written since current was read, it returns a Conflict error, and the caller must read again.
func (s *Store) write(ctx context.Context, current *mergedNetwork, changed *v1alpha1.ValidatorNetwork, scope writeScope) (*v1alpha1.ValidatorNetwork, error) {
	changed.Status.Remedies = CurrentRemedies(changed)
	patch, err := specAndStatusPatch(current.document, current.network, changed)
	if err != nil {
		return nil, err
	}
	desired := applyMergePatch(current.document, patch)
	switch spec := objectField(current.document, "spec"); {
	case scope == statusAndSpec:
	case scope == statusAndDesiredCount && changed.Spec.Wanted > 0:
		desired["spec"] = withCount(spec, "wanted", int64(changed.Spec.Wanted))
	default:
		desired["spec"] = spec
	}
	if current.isReplicated() {
		return s.replicate(ctx, current, desired)
	}
	onlyCopy := current.replicas[0]
	err = s.writeReplica(ctx, &onlyCopy, desired, objectField(desired, "spec"), current.network.Generation)
	return onlyCopy.network, err
}

// writeReplica updates the spec and then the status of one cluster's copy, and creates the copy if it is missing. Each
// patch requires the resourceVersion that the previous patch returned, so no other write can come between them.
//
// readGeneration is the metadata.generation that the caller has read. An observedGeneration in desired that has this
// value means that the status reflects the spec. But patching the spec raises the generation, for example from 7 to 8,
// and an observedGeneration of 7 would then look outdated. The method therefore writes 8 in its place.
func (s *Store) writeReplica(ctx context.Context, target *replica, desired, spec document, readGeneration int64) error {
	if target.stored == nil {
		object := &unstructured.Unstructured{Object: document{"apiVersion": desired["apiVersion"], "kind": desired["kind"], "spec": spec}}
		object.SetName(s.name)
		object, err := target.objects.Create(ctx, object, metav1.CreateOptions{FieldManager: fieldManager})
		if apierrors.IsAlreadyExists(err) {
			return apierrors.NewConflict(v1alpha1.NetworkResource.GroupResource(), s.name, err)
		}
		if err != nil {
			return explainAPIError(err, "create", s.clients.Namespace, s.name)
		}
		target.setObject(object, s.schemaUpgrades)
		if target.err != nil {
			return target.err
		}
	}
	if err := s.patchSpec(ctx, target, spec); err != nil {
		return err
	}
	// status.wanted is the validator count that a run has accepted.
	if status, _ := desired["status"].(map[string]any); status["wanted"] == int64(target.network.Spec.Validators) {
		if err := s.releaseCountOwnership(ctx, target); err != nil {
			return err
		}
	}
	if desired["status"] == nil {
		return nil
	}
	status := mapObservedGenerations(objectField(desired, "status"), func(_ string, observed int64) int64 {
		if observed != readGeneration && target.nextStamp == "" { // with a single cluster, an older value stays valid
			return observed
		}
		return generationIf(observed == readGeneration, target.network.Generation)
	})
	return s.patch(ctx, target, mergePatch(document{"status": target.stored["status"]}, document{"status": status}), "status")
}

// patchSpec sets one cluster's spec to targetSpec, and writes the stamp in the same request.
func (s *Store) patchSpec(ctx context.Context, target *replica, targetSpec document) error {
	patch := mergePatch(document{"spec": target.stored["spec"]}, document{"spec": targetSpec})
	stored := target.network.Annotations
	if target.nextStamp != "" && (target.nextStamp != stored[stampAnnotation] || target.cluster != stored[memberAnnotation]) {
		patch["metadata"] = document{"annotations": document{stampAnnotation: target.nextStamp, memberAnnotation: target.cluster}}
	}
	return s.patch(ctx, target, patch)
}

// releaseCountOwnership removes Rollcall and manual editors as field managers of spec.validators. While they manage the
// field, a server-side apply of a manifest with another value fails with a conflict. The method is called once the
// field equals the validator count that a run has accepted.
func (s *Store) releaseCountOwnership(ctx context.Context, target *replica) error {
	fields, changed := fieldmanager.ReleaseField(target.network.ManagedFields, "spec", "validators")
	if !changed {
		return nil
	}
	patch, err := json.Marshal(document{"metadata": document{
		"managedFields": fields, "resourceVersion": target.network.ResourceVersion, "uid": string(target.network.UID),
	}})
	if err != nil {
		return fmt.Errorf("encode network: %w", err)
	}
	return s.sendPatch(ctx, target, patch)
}

// patch applies a merge patch to one cluster's object, unless the patch is empty.
func (s *Store) patch(ctx context.Context, target *replica, patch document, subresources ...string) error {
	if len(patch) == 0 {
		return nil
	}
	// These preconditions make the patch fail if the object has changed since it was read.
	preconditions := document{"resourceVersion": target.network.ResourceVersion, "uid": string(target.network.UID)}
	patch["metadata"] = applyMergePatch(objectField(patch, "metadata"), preconditions)
	encoded, err := json.Marshal(patch)
	if err != nil {
		return fmt.Errorf("encode network: %w", err)
	}
	return s.sendPatch(ctx, target, encoded, subresources...)
}
