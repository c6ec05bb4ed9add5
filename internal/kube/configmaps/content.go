// Package configmaps tracks the ConfigMaps that a node loads at its start, and lets a rollback restore them.
//
// A StatefulSet revision has only the names of those ConfigMaps, and an edit is in place before the restart that tests it. So
// status.configMaps records which content each pod has loaded, and a copy keeps the content with which the nodes last worked.
//
// An edit is a difference in content. Kubernetes does not record when the content has changed: the times in managedFields miss the
// removal of an entry, and count a new label.
package configmaps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// The limits of status.configMaps.
const (
	maxRecords  = 4000
	maxContents = 8
)

// Names returns the ConfigMaps that a listed pod loads at its start. It leaves out the genesis of rollcall-node, which does not change.
func Names(pod *corev1.Pod) []string {
	if pod == nil {
		return nil
	}
	return slices.DeleteFunc(workload.ReferencedNames(&pod.Spec, workload.KindConfigMap), func(name string) bool {
		return name == nodeapi.GenesisConfigMap && nodepod.UsesWrapper(workload.NodeContainer(pod))
	})
}

// IsWrapperSettings reports whether a ConfigMap has the settings of a pod's rollcall-node, which returns to its previous settings by itself.
func IsWrapperSettings(pod *corev1.Pod, name string) bool {
	return name == nodeapi.SettingsConfigMap && nodepod.UsesWrapper(workload.NodeContainer(pod))
}

// Digest identifies the content of a ConfigMap, without the entries that rollcall-node reads while it runs.
func Digest(configMap *corev1.ConfigMap) string {
	sum := sha256.New()
	for _, entry := range slices.Sorted(maps.Keys(configMap.Data)) {
		if SourceName(configMap.Name) != nodeapi.SettingsConfigMap || nodeapi.NeedsRestart(entry) {
			fmt.Fprintf(sum, "%s %d %s", entry, len(configMap.Data[entry]), configMap.Data[entry])
		}
	}
	for _, entry := range slices.Sorted(maps.Keys(configMap.BinaryData)) {
		fmt.Fprintf(sum, "%s %d %s", entry, len(configMap.BinaryData[entry]), configMap.BinaryData[entry])
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// Contents are the contents of one ConfigMap that pods have loaded, newest first.
type Contents []v1alpha1.ConfigMapContent

// RecordedContents returns what a network's status has about a ConfigMap; nil if Rollcall has never read it.
func RecordedContents(vnet *v1alpha1.ValidatorNetwork, cluster, name string) Contents {
	if i, found := slices.BinarySearchFunc(vnet.Status.ConfigMaps, v1alpha1.ConfigMapStatus{Cluster: cluster, Name: name}, compareRecords); found {
		return vnet.Status.ConfigMaps[i].Contents
	}
	return nil
}

func compareRecords(a, b v1alpha1.ConfigMapStatus) int {
	return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Name, b.Name))
}

// LoadedBy returns the digest of the content that a pod has loaded; empty if that is unknown. A pod that was created between an edit
// and its detection counts as older than the edit.
func (c Contents) LoadedBy(pod *corev1.Pod) string {
	if i := c.indexOf(pod); i >= 0 {
		return c[i].Digest
	}
	return ""
}

func (c Contents) indexOf(pod *corev1.Pod) int {
	return slices.IndexFunc(c, func(content v1alpha1.ConfigMapContent) bool {
		return content.After == nil || content.After.Before(&pod.CreationTimestamp)
	})
}

// usedBy returns the newest content, and those that the pods have loaded.
func (c Contents) usedBy(pods []*corev1.Pod) (used Contents) {
	for i, content := range c {
		switch last := len(used) - 1; {
		case i > 0 && !slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return c.indexOf(pod) == i }):
		case last >= 0 && used[last].Digest == content.Digest: // an edit was reverted before a pod loaded it
			used[last].After = content.After
		default:
			used = append(used, content)
		}
	}
	return used[:min(len(used), maxContents)]
}

// location identifies a ConfigMap.
type location struct{ cluster, name string }

func usersByLocation(pods []*corev1.Pod) map[location][]*corev1.Pod {
	users := map[location][]*corev1.Pod{}
	for _, pod := range pods {
		for _, name := range Names(pod) {
			at := location{kube.ClusterOf(pod), name}
			users[at] = append(users[at], pod)
		}
	}
	return users
}

// Observe reads the ConfigMaps of some nodes, and returns the next value of status.configMaps. Call it before a pod is created, so
// that the pod is known to load the present content.
func Observe(
	ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, nodes roster.Ordinals,
) ([]v1alpha1.ConfigMapStatus, error) {
	users, records := usersByLocation(slices.Collect(maps.Values(states.Pods()))), map[location]Contents{}
	lacksPod := slices.ContainsFunc(states.ExpectedNodes(), func(node int) bool { return states.ByOrdinal[node].Pod == nil })
	for _, record := range vnet.Status.ConfigMaps {
		if at := (location{record.Cluster, record.Name}); len(users[at]) > 0 || lacksPod || len(states.UnreadableNodes()) > 0 {
			records[at] = record.Contents
		}
	}
	observed := map[location]bool{}
	for _, node := range nodes {
		pod := states.ByOrdinal[node].Pod
		for _, name := range Names(pod) {
			at := location{kube.ClusterOf(pod), name}
			if observed[at] {
				continue
			}
			contents, err := observe(ctx, clients.ForCluster(at.cluster), name, records[at], users[at])
			if err != nil {
				return nil, err
			}
			records[at], observed[at] = contents, true
		}
	}
	var all []v1alpha1.ConfigMapStatus
	for at, contents := range records {
		if len(contents) > 0 {
			all = append(all, v1alpha1.ConfigMapStatus{Cluster: at.cluster, Name: at.name, Contents: contents})
		}
	}
	slices.SortFunc(all, compareRecords)
	return all[:min(len(all), maxRecords)], nil
}

func observe(ctx context.Context, clients *kube.Clients, name string, known Contents, users []*corev1.Pod) (Contents, error) {
	current, err := get(ctx, clients, name)
	if current == nil {
		return known, ignoreForbidden(err)
	}
	if known == nil {
		if known, err = firstContents(ctx, clients, current); err != nil {
			return nil, err
		}
	}
	if known[0].Digest == Digest(current) {
		return known.usedBy(users), nil
	}
	// The pods are listed after the ConfigMap was read, so each later pod loads this content. Only the API server's clock is compared.
	newest := cmp.Or(known[0].After, &metav1.Time{})
	err = workload.EachPod(ctx, clients, "", func(pod *corev1.Pod) {
		if slices.Contains(Names(pod), name) && newest.Before(&pod.CreationTimestamp) {
			newest = &pod.CreationTimestamp
		}
	})
	for _, pod := range users { // a pod that has gone meanwhile has not loaded the edit either
		if newest.Before(&pod.CreationTimestamp) {
			newest = &pod.CreationTimestamp
		}
	}
	return slices.Insert(slices.Clone(known), 0, v1alpha1.ConfigMapContent{Digest: Digest(current), After: newest.DeepCopy()}).usedBy(users), err
}

// firstContents returns what the running pods have loaded of a ConfigMap that the status does not record: its working copy, or
// else its present content. Nothing shows an edit from before that.
func firstContents(ctx context.Context, clients *kube.Clients, current *corev1.ConfigMap) (Contents, error) {
	working, err := get(ctx, clients, WorkingName(current.Name))
	return Contents{{Digest: Digest(cmp.Or(working, current))}}, ignoreForbidden(err)
}

// get returns nil if the ConfigMap does not exist.
func get(ctx context.Context, clients *kube.Clients, name string) (*corev1.ConfigMap, error) {
	configMap, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil //nolint:nilnil // a missing ConfigMap is no error here
	case err != nil:
		return nil, kube.WrapAPIError(err, "get", "configmaps", clients.Namespace, name)
	}
	return configMap, nil
}

func ignoreForbidden(err error) error {
	if apierrors.IsForbidden(err) {
		return nil
	}
	return err
}
