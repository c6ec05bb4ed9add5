package adopt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Node describes a chain node that Propose has found.
type Node struct {
	Name        string
	Cluster     string // empty unless Options.Clusters is set
	Role        Role
	Workload    string // such as statefulset/alice
	KeyLocation string // where the consensus key is; empty if it was not searched
	Address     string // consensus address
	Operator    string // operator address; empty if the chain has no validator with the node's key
	State       chain.Status
	Power       int64
	// Operations is nil for a node that stays outside the network, or that has no pod yet.
	Operations *Operations
	// Account is the operator key's account address. It is empty if Rollcall has no operator key.
	Account string
}

// Proposal is the result of Propose: the chain nodes that were found, and the objects to create or change so that Rollcall manages them.
type Proposal struct {
	Height  int64
	Nodes   []Node
	Hazards []diag.Finding
	// OtherChains lists the pods that are left out because they run another chain, by chain ID.
	OtherChains map[string][]string
	// Network is the ValidatorNetwork after the adoption.
	Network *v1alpha1.ValidatorNetwork

	clients         *kube.Clients
	existing        *v1alpha1.ValidatorNetwork // nil if the network is new
	clusters        []string
	storedByCluster map[string]*v1alpha1.ValidatorNetwork // each cluster's copy of the existing network
	grant           rbac.Grant                            // the network's Role and RoleBinding
	inspectionGrant *rbac.Grant                           // nil if every pod shows where its node keeps the data
	services        []*corev1.Service
	earlierServices []*corev1.Service // created by an earlier adoption
	secrets         []*corev1.Secret
	edits           []string // descriptions of the changes to the network, other than new validators
	protections
}

func (a *adoption) proposal() *Proposal {
	layout := a.layout()
	p := &Proposal{
		Hazards:         a.hazards,
		OtherChains:     map[string][]string{},
		Network:         a.network,
		clients:         a.clients,
		existing:        a.existing,
		clusters:        a.clusters(),
		storedByCluster: map[string]*v1alpha1.ValidatorNetwork{"": a.existing},
		grant:           rbac.NetworkGrant(a.network, layout),
		services:        a.newServices,
		earlierServices: a.earlierServices(),
		secrets:         a.newSecrets,
		edits:           a.edits,
		protections:     a.protections,
	}
	if a.workloads != nil {
		p.grant.Role.Rules = append(p.grant.Role.Rules, rbac.ConfigMapRules(a.workloads.Pods())...)
	}
	if a.needsInspection {
		p.inspectionGrant = new(rbac.InspectionGrant(a.network, layout))
	}
	for _, cluster := range a.Clusters {
		p.storedByCluster[cluster] = a.inventoryOf(cluster).networkNamed(a.Network)
	}
	for _, chainNode := range a.otherChains {
		p.OtherChains[chainNode.status.ChainID] = append(p.OtherChains[chainNode.status.ChainID], chainNode.podTitle())
	}
	for _, chainNode := range a.nodes {
		found := Node{
			Name:       chainNode.name,
			Cluster:    chainNode.cluster,
			Role:       chainNode.role,
			Workload:   chainNode.workload(),
			Address:    chainNode.status.Address,
			Operator:   chainNode.stakingRecord.Operator,
			State:      chainNode.stakingRecord.Status,
			Power:      chainNode.status.VotingPower,
			Account:    chainNode.account,
			Operations: chainNode.operations,
		}
		if chainNode.role != Ignored && chainNode.role != Follower {
			found.KeyLocation = chainNode.keySource.String()
		}
		p.Nodes = append(p.Nodes, found)
		p.Height = max(p.Height, chainNode.status.Height)
		// Additional nodes behind the same remote signer share the validator's identity, but add no voting power.
		for _, extra := range chainNode.extraNodes {
			found.Name = extra.name
			found.Cluster = extra.cluster
			found.Role = AdditionalNode
			found.Workload = extra.workload()
			found.Operations = extra.operations
			found.Power = 0
			found.Account = ""
			p.Nodes = append(p.Nodes, found)
		}
	}
	return p
}

// Changes describes what Apply does, one line for each object. It is empty if the network already
// describes and protects every node.
func (p *Proposal) Changes() []string { return append(p.describeObjects(), p.describeProtections()...) }

func (p *Proposal) describeObjects() (lines []string) {
	for _, s := range p.secrets {
		lines = append(lines, "create Secret "+s.Name+kube.ClusterSuffix(clusterOf(s))+", with the operator key")
	}
	for _, s := range p.services {
		lines = append(lines, "create Service "+s.Name+kube.ClusterSuffix(clusterOf(s))+", for the node's RPC")
	}
	if lines == nil && !p.changesNetwork() {
		return nil
	}
	lines = append(lines, "apply Role and RoleBinding "+p.grant.Role.Name)
	if p.inspectionGrant != nil {
		lines = append(lines, "apply Role and RoleBinding "+p.inspectionGrant.Role.Name+", if you are a cluster administrator")
	}
	switch spec := p.Network.Spec; {
	case p.existing == nil:
		lines = append(lines, fmt.Sprintf("create ValidatorNetwork %s, with a count of %d and the drift policy %s",
			p.Network.Name, spec.Validators, spec.Drift.Policy))
	case spec.Wanted != p.existing.Spec.Wanted:
		lines = append(lines, fmt.Sprintf("extend ValidatorNetwork %s, and raise its count to %d", p.Network.Name, spec.Wanted))
	case p.changesNetwork():
		lines = append(lines, "extend ValidatorNetwork "+p.Network.Name)
	}
	lines = append(lines, p.edits...)
	if c := p.Network.Spec.Clusters; c != nil {
		lines = append(lines, "store the Role and the ValidatorNetwork in each of the clusters "+strings.Join(c.Names, ", "))
	}
	return lines
}

func (p *Proposal) changesNetwork() bool {
	return slices.ContainsFunc(p.clusters, p.needsWrite)
}

func (p *Proposal) needsWrite(cluster string) bool {
	return p.storedByCluster[cluster] == nil || !apiequality.Semantic.DeepEqual(p.existing.Spec, p.Network.Spec) ||
		!maps.Equal(rolloutAnnotations(p.existing), rolloutAnnotations(p.Network))
}

// Manifests returns all objects of the network for a Git repository. They include neither Secrets
// nor the fields that only Rollcall's operations write.
func (p *Proposal) Manifests() (all []*unstructured.Unstructured, err error) {
	objects := []runtime.Object{p.grant.Role, p.grant.Binding}
	if p.inspectionGrant != nil {
		objects = append(objects, p.inspectionGrant.Role, p.inspectionGrant.Binding)
	}
	for _, s := range slices.Concat(p.earlierServices, p.services) {
		objects = append(objects, s)
	}
	for _, object := range append(objects, p.networkManifest()) {
		o, err := toManifest(object)
		if err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return all, nil
}

func (p *Proposal) networkManifest() *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion.String(), Kind: "ValidatorNetwork"},
		ObjectMeta: metav1.ObjectMeta{Name: p.Network.Name, Namespace: p.Network.Namespace, Annotations: rolloutAnnotations(p.Network)},
		Spec:       *p.Network.Spec.DeepCopy(),
	}
	// Rollcall's operations write these two fields (the desired validator count and the lock's fencing token), so Git must not set them.
	n.Spec.Wanted, n.Spec.Token = 0, 0
	if slices.Equal(n.Spec.Retired, p.Network.Status.Retired) { // the status also stores this list, so the manifest can omit it
		n.Spec.Retired = nil
	}
	return n
}

// toManifest converts an object to unstructured form, without its status and without the empty sections of its spec.
func toManifest(object runtime.Object) (*unstructured.Unstructured, error) {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", object, err)
	}
	delete(content, "status")
	unstructured.RemoveNestedField(content, "metadata", "creationTimestamp")
	spec, _ := content["spec"].(map[string]any)
	for name, value := range spec {
		if section, ok := value.(map[string]any); ok && len(section) == 0 {
			delete(spec, name)
		}
	}
	return &unstructured.Unstructured{Object: content}, nil
}

// DryRun asks the API server whether it would accept every change, and changes nothing.
func (p *Proposal) DryRun(ctx context.Context) error { return p.write(ctx, []string{metav1.DryRunAll}) }

// Apply makes the changes. The ValidatorNetwork is written after the objects that it needs, because Rollcall starts to reconcile it immediately. If Apply fails, calling
// Propose again returns the remaining changes.
func (p *Proposal) Apply(ctx context.Context) error {
	err := p.write(ctx, nil)
	if err == nil && p.Network.Spec.Clusters != nil { // sync the clusters' copies, so that a later edit of one copy is recognized as newer
		_, err = multiClusterStore(p.clients, p.Network.Name).Sync(ctx)
	}
	if err != nil {
		return err
	}
	return p.applyProtections(ctx)
}

func (p *Proposal) write(ctx context.Context, dryRun []string) error {
	options := metav1.CreateOptions{DryRun: dryRun, FieldManager: fieldmanager.RollcallName, FieldValidation: metav1.FieldValidationStrict}
	for _, stage := range []func(context.Context, string, metav1.CreateOptions) error{p.writeSupportingObjects, p.writeNetwork} {
		for _, cluster := range p.clusters {
			if err := stage(ctx, cluster, options); err != nil {
				return kube.WrapWithCluster(cluster, err)
			}
		}
	}
	return nil
}

// writeSupportingObjects writes a cluster's Secrets, Services and Role.
func (p *Proposal) writeSupportingObjects(ctx context.Context, cluster string, options metav1.CreateOptions) error {
	clients := p.clients.ForCluster(cluster)
	core, ns := clients.Kube.CoreV1(), clients.Namespace
	for _, s := range p.secrets {
		if clusterOf(s) != cluster {
			continue
		}
		if _, err := core.Secrets(ns).Create(ctx, s, options); err != nil {
			return kube.WrapAPIError(err, "create", "secrets", ns, s.Name)
		}
	}
	for _, s := range p.services {
		if clusterOf(s) != cluster {
			continue
		}
		if _, err := core.Services(ns).Create(ctx, s, options); err != nil {
			return kube.WrapAPIError(err, "create", "services", ns, s.Name)
		}
	}
	if p.inspectionGrant != nil {
		if err := p.inspectionGrant.Apply(ctx, clients, options.DryRun != nil); err != nil && !apierrors.IsForbidden(err) {
			return err
		}
	}
	return p.grant.Apply(ctx, clients, options.DryRun != nil)
}

// writeNetwork creates or extends a cluster's copy of the network.
func (p *Proposal) writeNetwork(ctx context.Context, cluster string, options metav1.CreateOptions) error {
	networks := p.clients.ForCluster(cluster).Dynamic.Resource(v1alpha1.NetworkResource).Namespace(p.clients.Namespace)
	// Once the first cluster has the change, Rollcall may replicate it to the other clusters before this function writes it there.
	alreadyCopied := func(err error) bool {
		conflict := apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) || errors.Is(err, errSpecChanged)
		return cluster != p.clusters[0] && conflict && p.hasProposedNodesIn(ctx, cluster)
	}
	switch stored := p.storedByCluster[cluster]; {
	case stored == nil:
		n := p.networkManifest()
		n.Spec = p.Network.Spec // the complete spec, so that all clusters' copies are equal
		object, err := toManifest(n)
		if err == nil {
			_, err = networks.Create(ctx, object, options)
		}
		if !alreadyCopied(err) {
			return p.explainNetworkError(err, "create")
		}
	case p.needsWrite(cluster):
		if err := p.patchNetwork(ctx, networks, stored, options.DryRun); !alreadyCopied(err) {
			return p.explainNetworkError(err, "patch")
		}
	}
	return nil
}

// hasProposedNodesIn reports whether a cluster's copy of the network already has the proposed nodes.
func (p *Proposal) hasProposedNodesIn(ctx context.Context, cluster string) bool {
	n, err := network.Open(p.clients.ForCluster(cluster), p.Network.Name).Get(ctx)
	want := p.Network.Spec.Workload
	return err == nil &&
		slices.Equal(n.Spec.Workload.Names, want.Names) &&
		slices.Equal(n.Spec.Workload.Nodes, want.Nodes) &&
		slices.Equal(n.Spec.Workload.Followers, want.Followers)
}

// patchNetwork writes only the changed fields, and only if the spec has not changed since the proposal was made. The resource version
// from that time cannot detect such a change, because it also changes with every status update. So patchNetwork reads the object again,
// compares its generation, and makes the patch conditional on the resource version that it has just read.
func (p *Proposal) patchNetwork(
	ctx context.Context, networks dynamic.ResourceInterface, stored *v1alpha1.ValidatorNetwork, dryRun []string,
) error {
	current, err := networks.Get(ctx, p.Network.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if current.GetUID() != stored.UID || current.GetGeneration() != stored.Generation {
		return errSpecChanged
	}
	before, err := json.Marshal(v1alpha1.ValidatorNetwork{Spec: p.existing.Spec})
	if err != nil {
		return err
	}
	after, err := json.Marshal(v1alpha1.ValidatorNetwork{
		ObjectMeta: metav1.ObjectMeta{ResourceVersion: current.GetResourceVersion(), Annotations: rolloutAnnotations(p.Network)},
		Spec:       p.Network.Spec,
	})
	if err != nil {
		return err
	}
	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(before, after, before)
	if err != nil {
		return err
	}
	_, err = networks.Patch(ctx, p.Network.Name, types.MergePatchType, patch,
		metav1.PatchOptions{DryRun: dryRun, FieldManager: fieldmanager.RollcallName, FieldValidation: metav1.FieldValidationStrict})
	return err
}

var errSpecChanged = errors.New("the spec has changed")

func (p *Proposal) explainNetworkError(err error, verb string) error {
	switch {
	case errors.Is(err, errSpecChanged), apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return fault.New(fault.Transient, "another client changed ValidatorNetwork %s during the adoption", p.Network.Name).
			WithAdvice("run the command again")
	case apierrors.IsBadRequest(err): // strict decoding
		return fault.New(fault.Config, "the API server rejects ValidatorNetwork %s", p.Network.Name).Because("%w", err).
			WithAdvice("if a field is unknown, update the CRDs: %s", remedy.UpdateCRDs())
	}
	return kube.WrapAPIError(err, verb, v1alpha1.NetworkResource.GroupResource().String(), p.clients.Namespace, p.Network.Name)
}
