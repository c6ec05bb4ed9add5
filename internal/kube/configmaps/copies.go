package configmaps

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/redact"
)

// This file makes and deletes the copies. A copy exists only while a rollback may restore its source, which owns it.

const workingSuffix, rejectedSuffix = ".rollcall-working", ".rollcall-rejected"

const copyLabel, copyLabelValue = "app.kubernetes.io/part-of", "rollcall"

// WorkingName returns the name of the ConfigMap that has the content with which the nodes last worked.
func WorkingName(name string) string { return name + workingSuffix }

// RejectedName returns the name of the ConfigMap that has the content which the last rollback has replaced.
func RejectedName(name string) string { return name + rejectedSuffix }

// SourceName returns the name of the ConfigMap of which the named one is a copy, or else that name.
func SourceName(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(name, workingSuffix), rejectedSuffix)
}

// CopiedNames returns the ConfigMaps of a listed pod that may have copies.
func CopiedNames(pod *corev1.Pod) []string {
	return slices.DeleteFunc(Names(pod), func(name string) bool { return IsWrapperSettings(pod, name) })
}

// Keeper copies and restores the ConfigMaps of a network. It reads once who uses them, so keep it only for one decision.
type Keeper struct {
	clients *kube.Clients
	network *v1alpha1.ValidatorNetwork
	states  *workload.NodeStates
	users   map[string]usage // by cluster
}

// NewKeeper returns a Keeper.
func NewKeeper(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) *Keeper {
	return &Keeper{clients, vnet, states, map[string]usage{}}
}

// Clusters returns the network's clusters that can be read.
func (k *Keeper) Clusters() []string {
	return slices.Sorted(maps.Keys(k.states.Layout.GroupByCluster(k.states.ExpectedNodes().Without(k.states.UnreadableNodes()))))
}

// obstacle returns why Rollcall neither copies nor restores a ConfigMap; empty if it may. copies may contain nil.
func (k *Keeper) obstacle(ctx context.Context, cluster string, source *corev1.ConfigMap, copies ...*corev1.ConfigMap) (string, error) {
	if slices.ContainsFunc(append(copies, source), hasKey) {
		return "it holds a private key or a mnemonic", nil
	}
	if owner := metav1.GetControllerOfNoCopy(source); owner != nil {
		return owner.Kind + " " + owner.Name + " controls it", nil
	}
	if ptr.Deref(source.Immutable, false) {
		return "it is immutable", nil
	}
	users, err := k.usageIn(ctx, cluster)
	if other := users.others[source.Name]; other != "" {
		return other + " uses it too", nil
	}
	return "", err
}

func hasKey(configMap *corev1.ConfigMap) bool {
	if configMap == nil {
		return false
	}
	for entry, text := range configMap.Data {
		if redact.HasKey(entry, []byte(text)) {
			return true
		}
	}
	for entry, content := range configMap.BinaryData {
		if redact.HasKey(entry, content) {
			return true
		}
	}
	return false
}

// Copy copies each ConfigMap whose present content all of the working pods that use it have loaded. It returns the names of the new
// copies. With dryRun, it writes nothing.
func (k *Keeper) Copy(ctx context.Context, working []*corev1.Pod, dryRun bool) (copied []string, _ error) {
	var errs []error
	for at, pods := range usersByLocation(working) {
		if IsWrapperSettings(pods[0], at.name) {
			continue
		}
		source, err := k.provenSource(ctx, at, pods)
		if source != nil && !dryRun {
			clients := k.clients.ForCluster(at.cluster)
			if err = save(ctx, clients, WorkingName(at.name), source); err == nil {
				err = ignoreForbidden(remove(ctx, clients, RejectedName(at.name))) // the nodes work with a later edit
			}
		}
		errs = append(errs, err)
		if source != nil && err == nil {
			copied = append(copied, WorkingName(at.name))
		}
	}
	slices.Sort(copied)
	return slices.Compact(copied), errors.Join(errs...)
}

// provenSource returns a ConfigMap if it needs a new working copy, and otherwise nil.
func (k *Keeper) provenSource(ctx context.Context, at location, pods []*corev1.Pod) (_ *corev1.ConfigMap, err error) {
	clients, contents := k.clients.ForCluster(at.cluster), RecordedContents(k.network, at.cluster, at.name)
	source, err := get(ctx, clients, at.name)
	if source == nil {
		return nil, err
	}
	digest := Digest(source)
	if slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return contents.LoadedBy(pod) != digest }) {
		return nil, nil //nolint:nilnil // nothing is to be copied
	}
	working, err := get(ctx, clients, WorkingName(at.name))
	if err != nil || working != nil && haveSameContent(source, working) {
		return nil, err
	}
	if obstacle, err := k.obstacle(ctx, at.cluster, source); obstacle != "" || err != nil {
		return nil, err
	}
	return source, nil
}

// Obsolete is a copy that must not exist.
type Obsolete struct {
	Cluster, Name string
	// Reason is why, as a clause about the copy or its source.
	Reason string
	HasKey bool
}

// FindObsolete lists the copies in a cluster that no rollback may use.
func (k *Keeper) FindObsolete(ctx context.Context, cluster string) (obsolete []Obsolete, _ error) {
	err := k.eachCopy(ctx, cluster, func(duplicate, source *corev1.ConfigMap) error {
		reason, err := k.whyObsolete(ctx, cluster, duplicate, source)
		if reason != "" {
			obsolete = append(obsolete, Obsolete{cluster, duplicate.Name, reason, hasKey(duplicate)})
		}
		return err
	})
	return obsolete, err
}

// Prune deletes the copies in a cluster that no rollback may use, and returns them. It makes each other copy a dependent of its source.
func (k *Keeper) Prune(ctx context.Context, cluster string) (deleted []Obsolete, _ error) {
	clients := k.clients.ForCluster(cluster)
	err := k.eachCopy(ctx, cluster, func(duplicate, source *corev1.ConfigMap) error {
		reason, err := k.whyObsolete(ctx, cluster, duplicate, source)
		switch {
		case err != nil:
		case reason != "":
			if err = remove(ctx, clients, duplicate.Name); err == nil {
				deleted = append(deleted, Obsolete{cluster, duplicate.Name, reason, hasKey(duplicate)})
			}
		case !slices.Equal(duplicate.OwnerReferences, ownedBy(source)):
			_, err = replaceFields(ctx, clients, duplicate, field{"/metadata/ownerReferences", ownedBy(source)})
		}
		return err
	})
	return deleted, err
}

// eachCopy calls visit for each copy and its source, which is nil if it does not exist. It continues after an error.
func (k *Keeper) eachCopy(ctx context.Context, cluster string, visit func(duplicate, source *corev1.ConfigMap) error) error {
	const perPage = 10 // a ConfigMap has up to 1 MiB
	clients := k.clients.ForCluster(cluster)
	var errs []error
	for options := (metav1.ListOptions{LabelSelector: copyLabel + "=" + copyLabelValue, Limit: perPage}); ; {
		page, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).List(ctx, options)
		if err != nil {
			return kube.WrapAPIError(err, "list", "configmaps", clients.Namespace, "")
		}
		for i := range page.Items {
			if duplicate := &page.Items[i]; SourceName(duplicate.Name) != duplicate.Name {
				source, err := get(ctx, clients, SourceName(duplicate.Name))
				if err == nil {
					err = visit(duplicate, source)
				}
				errs = append(errs, err)
			}
		}
		options.Continue = page.Continue
		if options.Continue == "" {
			return errors.Join(errs...)
		}
	}
}

func (k *Keeper) whyObsolete(ctx context.Context, cluster string, duplicate, source *corev1.ConfigMap) (string, error) {
	switch {
	case hasKey(duplicate):
		return "it holds a private key or a mnemonic", nil
	case source == nil:
		return "ConfigMap " + SourceName(duplicate.Name) + " no longer exists", nil
	}
	users, err := k.usageIn(ctx, cluster)
	switch {
	case err != nil:
		return "", err
	case !users.own[source.Name] && users.others[source.Name] == "":
		return "no workload uses ConfigMap " + source.Name, nil
	case !users.own[source.Name]: // the copy may belong to another network
		return "", nil
	}
	obstacle, err := k.obstacle(ctx, cluster, source)
	if obstacle != "" {
		obstacle = "a rollback does not restore ConfigMap " + source.Name + ", because " + obstacle
	}
	return obstacle, err
}

func ownedBy(source *corev1.ConfigMap) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: "v1", Kind: workload.KindConfigMap, Name: source.Name, UID: source.UID}}
}

// save writes a copy by a server-side apply, because RBAC can limit only that kind of creation to a name.
func save(ctx context.Context, clients *kube.Clients, name string, source *corev1.ConfigMap) error {
	manifest, err := json.Marshal(corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: workload.KindConfigMap},
		ObjectMeta: metav1.ObjectMeta{Name: name, OwnerReferences: ownedBy(source), Labels: map[string]string{copyLabel: copyLabelValue}},
		Data:       source.Data, BinaryData: source.BinaryData,
	})
	if err != nil {
		return err
	}
	_, err = clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Patch(ctx, name, types.ApplyPatchType, manifest,
		metav1.PatchOptions{FieldManager: fieldmanager.RollcallName, Force: new(true)})
	return kube.WrapAPIError(err, "create", "configmaps", clients.Namespace, name)
}

func remove(ctx context.Context, clients *kube.Clients, name string) error {
	err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Delete(ctx, name, metav1.DeleteOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return kube.WrapAPIError(err, "delete", "configmaps", clients.Namespace, name)
}

func haveSameContent(a, b *corev1.ConfigMap) bool {
	return maps.Equal(a.Data, b.Data) && maps.EqualFunc(a.BinaryData, b.BinaryData, bytes.Equal)
}
