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

// secretID is a Secret's name in a backup: CLUSTER/NAME if the network assigns its validators to clusters.
func secretID(n *v1alpha1.ValidatorNetwork, ordinal int, name string) string {
	if cluster := roster.OrderOf(n).Cluster(ordinal); cluster != "" {
		return cluster + "/" + name
	}
	return name
}

func keySecretID(n *v1alpha1.ValidatorNetwork, ordinal int) string {
	return secretID(n, ordinal, census.SecretName(n, ordinal))
}

// splitID reverses secretID. A cluster's name may contain slashes, unlike a Secret's.
func splitID(id string) (cluster, name string) {
	i := strings.LastIndex(id, "/")
	return id[:max(i, 0)], id[i+1:]
}

func readSecret(ctx context.Context, c *kube.Clients, id string) (map[string][]byte, error) {
	cluster, name := splitID(id)
	s, err := c.In(cluster).Kube.CoreV1().Secrets(c.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, kube.FailedIn(cluster, kube.Explain(err, "get", "secrets", c.Namespace, name))
	}
	return s.Data, nil
}

// keepClusters copies the existing network's member clusters, and the current cluster of each validator, to
// the restored network n. A restore must not move a validator.
func keepClusters(n, existing *v1alpha1.ValidatorNetwork) error {
	now := roster.OrderOf(existing)
	if now.Spread() != roster.OrderOf(n).Spread() {
		return fault.New(fault.Refused, "restore network %s: of the backup and the existing network, only one assigns the validators to clusters", n.Name).
			Hint("use a backup that was taken after spec.clusters.default was set or removed; age --decrypt reads the field keys.armored of an older one")
	}
	if !now.Spread() || existing.Spec.Clusters == nil {
		return nil
	}
	before := roster.OrderOf(n.DeepCopy())
	n.Spec.Clusters = existing.Spec.Clusters.DeepCopy()
	for _, ordinal := range before.Separate() {
		name, cluster := before.Name(ordinal), before.SpecifiedCluster(ordinal)
		if present, known := now.Ordinal(name); known {
			cluster = now.Cluster(present)
		}
		if cluster == roster.OrderOf(n).SpecifiedCluster(ordinal) {
			continue
		}
		nodes := &n.Spec.Workload.Nodes
		if i := slices.IndexFunc(*nodes, func(e v1alpha1.NodeSpec) bool { return e.Name == name }); i >= 0 {
			(*nodes)[i].Cluster = cluster
		} else if i := slices.Index(before.Followers(), ordinal); i >= 0 {
			n.Spec.Workload.Followers[i].Cluster = cluster
		} else {
			*nodes = append(*nodes, v1alpha1.NodeSpec{Name: name, Cluster: cluster})
		}
	}
	return nil
}

// relocated returns why a validator's key must not be restored to the cluster in the backup; empty if it may
// be.
func relocated(backup roster.Order, ordinal int, live *v1alpha1.ValidatorNetwork) string {
	if live == nil || !backup.Spread() {
		return ""
	}
	now := roster.OrderOf(live)
	if present, known := now.Ordinal(backup.Name(ordinal)); known && now.Cluster(present) != backup.Cluster(ordinal) {
		return "the validator has moved to cluster " + now.Cluster(present)
	}
	return ""
}

// membersOf returns the names of the member clusters at the time of a restore; nil unless the network assigns
// its validators to clusters.
func membersOf(n *v1alpha1.ValidatorNetwork, now Present) []string {
	if c := cmp.Or(now.Live, n).Spec.Clusters; c != nil && roster.OrderOf(n).Spread() {
		return c.Names
	}
	return nil
}

// refuseCopies refuses to restore a private consensus key that a Secret in another member cluster holds. If
// status.roster was lost, that Secret is the only evidence that the validator has moved since the backup.
func (r *Restorable) refuseCopies(ctx context.Context, n *v1alpha1.ValidatorNetwork, clusters []string) error {
	order := roster.OrderOf(n)
	for _, e := range n.Status.Roster {
		ordinal := int(e.Ordinal)
		id := keySecretID(n, ordinal)
		public, err := keys.ParseConsensus(r.secrets[id][order.ConsensusEntry(ordinal)])
		if err != nil || !slices.Contains(r.missing, id) {
			continue
		}
		own, name := splitID(id)
		for _, cluster := range clusters {
			data, err := readSecret(ctx, r.clients, cluster+"/"+name)
			if err != nil && !apierrors.IsNotFound(err) {
				return err
			}
			if cluster != own && keys.PrivateEntry(data, keys.Address(public)) != "" {
				return fault.New(fault.Refused, "restore keys: the backup has the consensus key of %s in cluster %s, but Secret %s of cluster %s holds it now", order.Name(ordinal), own, name, cluster).
					Hint("use a backup that was taken after the move; two copies of the key would double-sign")
			}
		}
	}
	return nil
}
