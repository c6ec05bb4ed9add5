// Package keycopy finds private consensus keys in Secrets that must not hold them, because a pod with such a copy
// could double-sign. It also detects deployment tools that would put a removed key back. A validator is identified by
// its ordinal, its number in the network.
package keycopy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const (
	// searchTimeout bounds a search, so that an unreachable cluster does not delay the caller.
	searchTimeout = 3 * time.Second
	// concurrentReads is the maximum number of concurrent requests to one cluster.
	concurrentReads = 32
)

// Copy is a validator's private key in a Secret that must not hold it.
type Copy struct {
	Ordinal int
	// Cluster is the cluster of the Secret; empty in a single-cluster network.
	Cluster string
	// Secret is the name of the Secret, and Entry is the data key under which it stores the private key.
	Secret, Entry string
}

// Result is what a search has found.
type Result struct {
	Copies []Copy
	// ReadErrors has an error for each Secret or cluster that could not be read, and so may hold another copy.
	ReadErrors []error
	// PermissionErrors has an error for each Secret that a workload references, but that the network's Role does not allow
	// reading.
	PermissionErrors []error
	// SecretsWithoutKey maps a validator's ordinal to its own Secret, if that Secret was read and does not hold the
	// private key.
	SecretsWithoutKey map[int]*corev1.Secret
}

func merge(parts []Result) (merged Result) {
	merged.SecretsWithoutKey = map[int]*corev1.Secret{}
	for _, part := range parts {
		maps.Copy(merged.SecretsWithoutKey, part.SecretsWithoutKey)
		merged.Copies = append(merged.Copies, part.Copies...)
		merged.ReadErrors = append(merged.ReadErrors, part.ReadErrors...)
		merged.PermissionErrors = append(merged.PermissionErrors, part.PermissionErrors...)
	}
	return merged
}

// Locations lists where private keys must be absent. It maps a cluster and a validator's ordinal to the consensus
// address of the key.
type Locations map[string]map[int]string

// Add records that a validator's private key must be absent from a cluster.
func (p Locations) Add(cluster string, ordinal int, address string) {
	if p[cluster] == nil {
		p[cluster] = map[int]string{}
	}
	p[cluster][ordinal] = address
}

// ForbiddenLocations returns where private keys must be absent, according to the validators in status.roster. A key
// must be absent from its validator's own Secret once a remote signer, or another ValidatorNetwork on the same chain,
// has it. It must also be absent from every cluster that does not run the validator.
func ForbiddenLocations(vnet *v1alpha1.ValidatorNetwork) Locations {
	layout, locations := roster.LayoutOf(vnet), Locations{}
	for _, entry := range vnet.Status.Roster {
		// pending is the validator's unfinished change, if any, such as a move of its key.
		ordinal, pending, state := int(entry.Ordinal), entry.Transition, chain.Status(entry.State)
		// Skip a key that cannot be in the consensus set, because a copy of it does no harm.
		if entry.Address == "" || !state.IsEligible() && state != chain.Moved {
			continue
		}
		keyIsMovingBack := pending != nil && pending.ToKey == entry.Address && !pending.RemoteSigner
		// A validator whose public key is stated in the spec has no key Secret.
		if entry.RemoteSigner && !keyIsMovingBack && layout.PublicKey(ordinal) == nil {
			locations.Add(layout.Cluster(ordinal), ordinal, entry.Address)
		}
		// The rest concerns the network's other clusters. It skips a key that has moved to another ValidatorNetwork.
		// That network could run in one of these clusters, and its Secret there would rightly hold the key.
		if !layout.IsMultiCluster() || vnet.Spec.Clusters == nil || state == chain.Moved {
			continue
		}
		for _, cluster := range vnet.Spec.Clusters.Names {
			// Leave out the cluster to which the validator is moving, because the move operation checks that cluster itself.
			if cluster != layout.Cluster(ordinal) && (pending == nil || cluster != pending.ToCluster) {
				locations.Add(cluster, ordinal, entry.Address)
			}
		}
	}
	return locations
}

// Search looks for copies of keys in each validator's key Secret. In a cluster that does not run the validator, it
// also reads the Secrets that a StatefulSet with the validator's name references.
type Search struct {
	Clients *kube.Clients
	Layout  roster.Layout // the names, Secrets and clusters of the network's validators
	// SkipWithoutStatefulSet limits the search in the clusters that do not run a validator. Such a cluster is then
	// searched for the validator's key only if it has a StatefulSet with the validator's name. This saves most
	// requests.
	SkipWithoutStatefulSet bool
}

// FindCopies searches the given locations, and returns the copies that it finds.
func (s Search) FindCopies(ctx context.Context, locations Locations) Result {
	if len(locations) == 0 {
		return Result{}
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	return merge(concurrent.Map(slices.Sorted(maps.Keys(locations)), len(locations), func(cluster string) Result {
		return s.findInCluster(ctx, cluster, locations[cluster])
	}))
}

func (s Search) findInCluster(ctx context.Context, cluster string, addresses map[int]string) Result {
	clients, ordinals := s.Clients.ForCluster(cluster), slices.Sorted(maps.Keys(addresses))
	isKeySecret, err := s.secretsToRead(ctx, cluster, ordinals)
	found := merge(concurrent.Map(slices.Sorted(maps.Keys(isKeySecret)), concurrentReads, func(name string) (result Result) {
		secret, err := clients.Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return result
		}
		if err != nil {
			failure := []error{fmt.Errorf("read Secret %s%s: %w", name, kube.ClusterSuffix(cluster), err)}
			if apierrors.IsForbidden(err) && !isKeySecret[name] {
				return Result{PermissionErrors: failure}
			}
			return Result{ReadErrors: failure}
		}
		result.SecretsWithoutKey = map[int]*corev1.Secret{}
		for _, ordinal := range ordinals {
			if entry := keys.FindPrivateKeyEntry(secret.Data, addresses[ordinal]); entry != "" {
				result.Copies = append(result.Copies, Copy{Ordinal: ordinal, Cluster: cluster, Secret: name, Entry: entry})
			} else if s.Layout.Cluster(ordinal) == cluster && s.Layout.SecretName(ordinal) == name {
				result.SecretsWithoutKey[ordinal] = secret
			}
		}
		return result
	}))
	if err != nil {
		found.ReadErrors = append(found.ReadErrors, fmt.Errorf("cluster %s: %w", cluster, err))
	}
	return found
}

// secretsToRead returns a map whose keys are the names of all Secrets to read. The value is true for a validator's key
// Secret, and false for a Secret that a StatefulSet merely references. After an error, the result may be incomplete.
func (s Search) secretsToRead(ctx context.Context, cluster string, ordinals []int) (isKeySecret map[string]bool, err error) {
	runsInOtherCluster := func(ordinal int) bool { return s.Layout.Cluster(ordinal) != cluster }
	var referenced map[string][]string
	if slices.ContainsFunc(ordinals, runsInOtherCluster) {
		referenced, err = workload.SecretsByStatefulSet(ctx, s.Clients.ForCluster(cluster))
	}
	isKeySecret = map[string]bool{}
	for _, ordinal := range ordinals {
		names, hasStatefulSet := referenced[s.Layout.StatefulSetName(ordinal)]
		for _, name := range names {
			// Pods that run the wrapper rollcall-node also reference a Secret with snapshot URLs. Skip that Secret,
			// because Rollcall's workflows have no permission to read it.
			if runsInOtherCluster(ordinal) && !isKeySecret[name] && name != nodepod.SnapshotSecret {
				isKeySecret[name] = false
			}
		}
		shouldSearch := hasStatefulSet || !runsInOtherCluster(ordinal) || !s.SkipWithoutStatefulSet
		if s.Layout.PublicKey(ordinal) == nil && shouldSearch {
			isKeySecret[s.Layout.SecretName(ordinal)] = true
		}
	}
	return isKeySecret, err
}
