package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file handles the backup of a network whose validators run in several Kubernetes clusters (its member clusters).
// A validator might have moved to another cluster since the backup. Restoring its key to the old cluster would make it
// sign twice.

// secretID returns the name under which a backup stores a validator's Secret: CLUSTER/NAME if the network assigns its
// validators to clusters, and NAME otherwise.
func secretID(n *v1alpha1.ValidatorNetwork, ordinal int, name string) string {
	if cluster := roster.LayoutOf(n).Cluster(ordinal); cluster != "" {
		return cluster + "/" + name
	}
	return name
}

func keySecretID(n *v1alpha1.ValidatorNetwork, ordinal int) string {
	return secretID(n, ordinal, census.SecretName(n, ordinal))
}

// splitID reverses secretID. A cluster's name can contain slashes, unlike a Secret's.
func splitID(id string) (cluster, name string) {
	i := strings.LastIndex(id, "/")
	return id[:max(i, 0)], id[i+1:]
}

func readSecret(ctx context.Context, clients *kube.Clients, id string) (map[string][]byte, error) {
	cluster, name := splitID(id)
	secret, err := clients.ForCluster(cluster).Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, kube.WrapWithCluster(cluster, kube.WrapAPIError(err, "get", "secrets", clients.Namespace, name))
	}
	return secret.Data, nil
}

// keepClusterAssignments copies the existing network's member clusters, and the current cluster of each validator, to
// the restored network. A restore must not move a validator.
func keepClusterAssignments(restored, existing *v1alpha1.ValidatorNetwork) error {
	liveLayout := roster.LayoutOf(existing)
	if liveLayout.IsMultiCluster() != roster.LayoutOf(restored).IsMultiCluster() {
		return fault.New(fault.Refused, "restore network %s: of the backup and the existing network, only one assigns the validators to clusters",
			restored.Name).
			WithAdvice("use a backup that was taken after spec.clusters.default was set or removed; age --decrypt reads the field keys.armored of an older one")
	}
	if !liveLayout.IsMultiCluster() || existing.Spec.Clusters == nil {
		return nil
	}
	backupLayout := roster.LayoutOf(restored.DeepCopy())
	restored.Spec.Clusters = existing.Spec.Clusters.DeepCopy()
	for _, ordinal := range backupLayout.NamedNodes() {
		name, cluster := backupLayout.Name(ordinal), backupLayout.SpecifiedCluster(ordinal)
		if liveOrdinal, known := liveLayout.Ordinal(name); known {
			cluster = liveLayout.Cluster(liveOrdinal)
		}
		if cluster == roster.LayoutOf(restored).SpecifiedCluster(ordinal) {
			continue
		}
		// Write the cluster into the chain node's entry in the spec, and add an entry if there is none.
		nodes := &restored.Spec.Workload.Nodes
		if i := slices.IndexFunc(*nodes, func(e v1alpha1.NodeSpec) bool { return e.Name == name }); i >= 0 {
			(*nodes)[i].Cluster = cluster
		} else if i := slices.Index(backupLayout.Followers(), ordinal); i >= 0 {
			restored.Spec.Workload.Followers[i].Cluster = cluster
		} else {
			*nodes = append(*nodes, v1alpha1.NodeSpec{Name: name, Cluster: cluster})
		}
	}
	return nil
}

// clusterChangeReason returns why a validator's key must not be restored to the cluster in the backup: the validator
// runs in another cluster now. The result is empty if the validator has not moved.
func clusterChangeReason(backupLayout roster.Layout, ordinal int, live *v1alpha1.ValidatorNetwork) string {
	if live == nil || !backupLayout.IsMultiCluster() {
		return ""
	}
	liveLayout := roster.LayoutOf(live)
	if liveOrdinal, known := liveLayout.Ordinal(backupLayout.Name(ordinal)); known && liveLayout.Cluster(liveOrdinal) != backupLayout.Cluster(ordinal) {
		return "the validator has moved to cluster " + liveLayout.Cluster(liveOrdinal)
	}
	return ""
}

// memberClusterNames returns the names of the member clusters at the time of a restore; nil unless the network assigns
// its validators to clusters.
func memberClusterNames(n *v1alpha1.ValidatorNetwork, live LiveState) []string {
	if clusters := cmp.Or(live.Network, n).Spec.Clusters; clusters != nil && roster.LayoutOf(n).IsMultiCluster() {
		return clusters.Names
	}
	return nil
}

// checkNoKeyCopyElsewhere returns an error if a Secret in another member cluster holds a private consensus key that
// is about to be restored.
//
// Suppose that a validator has moved from cluster A to B since the backup. The live status.roster normally shows that
// move. If the status was lost, only the Secret in B shows it, and restoring the key to A would create a second
// signer.
func (r *RestorableSecrets) checkNoKeyCopyElsewhere(ctx context.Context, n *v1alpha1.ValidatorNetwork, validators roster.Ordinals, clusters []string) error {
	layout := roster.LayoutOf(n)
	for _, ordinal := range validators {
		id := keySecretID(n, ordinal)
		publicKey, err := keys.ParseConsensus(r.secrets[id][layout.ConsensusKeyEntry(ordinal)])
		if err != nil || !slices.Contains(r.missing, id) {
			continue
		}
		backupCluster, name := splitID(id)
		for _, cluster := range clusters {
			data, err := readSecret(ctx, r.clients, cluster+"/"+name)
			if err != nil && !apierrors.IsNotFound(err) {
				return err
			}
			if cluster != backupCluster && keys.FindPrivateKeyEntry(data, keys.Address(publicKey)) != "" {
				return fault.New(fault.Refused, "restore keys: the backup has the consensus key of %s in cluster %s, but Secret %s of cluster %s holds it now",
					layout.Name(ordinal), backupCluster, name, cluster).
					WithAdvice("use a backup that was taken after the move; two copies of the key would double-sign")
			}
		}
	}
	return nil
}
