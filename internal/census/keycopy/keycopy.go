// Package keycopy finds private consensus keys in Secrets that must not hold them, and the deployment
// tools that would put them there.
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
	// searchTimeout bounds a search, so that a lost member cluster does not delay its caller.
	searchTimeout = 3 * time.Second
	// concurrentReads bounds the requests to one cluster that are in flight.
	concurrentReads = 32
)

// Copy is a validator's private key in a Secret that must not hold it.
type Copy struct {
	Ordinal int
	// Cluster is the cluster of the Secret; empty in a single-cluster network.
	Cluster       string
	Secret, Entry string
}

// Result is what a search has found.
type Result struct {
	Copies []Copy
	// Unread has an error for each Secret or cluster that could not be read, and may hold another copy.
	Unread []error
	// Denied has an error for each Secret that a workload references, but that the network's Role does not allow
	// reading.
	Denied []error
	// Keyless has, by ordinal, each validator's own Secret that was read and lacks its private key.
	Keyless map[int]*corev1.Secret
}

func merge(parts []Result) (r Result) {
	r.Keyless = map[int]*corev1.Secret{}
	for _, p := range parts {
		maps.Copy(r.Keyless, p.Keyless)
		r.Copies, r.Unread, r.Denied = append(r.Copies, p.Copies...), append(r.Unread, p.Unread...), append(r.Denied, p.Denied...)
	}
	return r
}

// Places are the consensus addresses whose private keys must be absent, by cluster and ordinal.
type Places map[string]map[int]string

// Add records that a validator's private key must be absent from a cluster.
func (p Places) Add(cluster string, ordinal int, address string) {
	if p[cluster] == nil {
		p[cluster] = map[int]string{}
	}
	p[cluster][ordinal] = address
}

// Forbidden returns where private keys must be absent according to status.roster. A key must be absent from its
// validator's own Secret once a remote signer or another network has it. It must also be absent from every cluster
// that does not run the validator.
func Forbidden(n *v1alpha1.ValidatorNetwork) Places {
	order, places := roster.OrderOf(n), Places{}
	for _, e := range n.Status.Roster {
		o, t, state := int(e.Ordinal), e.Transition, chain.Status(e.State)
		if e.Address == "" || !state.Eligible() && state != chain.Moved {
			continue
		}
		requested := t != nil && t.ToKey == e.Address && !t.RemoteSigner
		if e.RemoteSigner && !requested && order.PublicKey(o) == nil {
			places.Add(order.Cluster(o), o, e.Address)
		}
		// A key that has moved to another network may legitimately be in one of these clusters.
		if !order.Spread() || n.Spec.Clusters == nil || state == chain.Moved {
			continue
		}
		for _, member := range n.Spec.Clusters.Names {
			if member != order.Cluster(o) && (t == nil || member != t.ToCluster) { // a move checks its destination itself
				places.Add(member, o, e.Address)
			}
		}
	}
	return places
}

// Search looks for copies of keys in each validator's key Secret. In a cluster that does not run the validator, it
// also reads the Secrets that a StatefulSet with the validator's name references.
type Search struct {
	Clients *kube.Clients
	Order   roster.Order
	// OnlyInstalled skips a validator in the other clusters that have no StatefulSet for it, which saves most requests.
	OnlyInstalled bool
}

// In searches the given places, and returns the copies that it finds.
func (s Search) In(ctx context.Context, places Places) Result {
	if len(places) == 0 {
		return Result{}
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	return merge(concurrent.Map(slices.Sorted(maps.Keys(places)), len(places), func(cluster string) Result {
		return s.inCluster(ctx, cluster, places[cluster])
	}))
}

func (s Search) inCluster(ctx context.Context, cluster string, addresses map[int]string) Result {
	c, ordinals := s.Clients.In(cluster), slices.Sorted(maps.Keys(addresses))
	isKeySecret, err := s.secrets(ctx, cluster, ordinals)
	found := merge(concurrent.Map(slices.Sorted(maps.Keys(isKeySecret)), concurrentReads, func(name string) (r Result) {
		secret, err := c.Kube.CoreV1().Secrets(c.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return r
		}
		if err != nil {
			failure := []error{fmt.Errorf("read Secret %s%s: %w", name, kube.InCluster(cluster), err)}
			if apierrors.IsForbidden(err) && !isKeySecret[name] {
				return Result{Denied: failure}
			}
			return Result{Unread: failure}
		}
		r.Keyless = map[int]*corev1.Secret{}
		for _, o := range ordinals {
			if entry := keys.PrivateEntry(secret.Data, addresses[o]); entry != "" {
				r.Copies = append(r.Copies, Copy{Ordinal: o, Cluster: cluster, Secret: name, Entry: entry})
			} else if s.Order.Cluster(o) == cluster && s.Order.Secret(o) == name {
				r.Keyless[o] = secret
			}
		}
		return r
	}))
	if err != nil {
		found.Unread = append(found.Unread, fmt.Errorf("cluster %s: %w", cluster, err))
	}
	return found
}

// secrets returns the names of the Secrets to read, and whether each is a key Secret of the network. After an
// error, the result may be incomplete.
func (s Search) secrets(ctx context.Context, cluster string, ordinals []int) (isKeySecret map[string]bool, err error) {
	foreign := func(o int) bool { return s.Order.Cluster(o) != cluster }
	var referenced map[string][]string
	if slices.ContainsFunc(ordinals, foreign) {
		referenced, err = workload.SecretsBySet(ctx, s.Clients.In(cluster))
	}
	isKeySecret = map[string]bool{}
	for _, o := range ordinals {
		names, installed := referenced[s.Order.StatefulSet(o)]
		for _, name := range names {
			// Pods of rollcall-node reference the snapshot Secret for its URLs. Workflows have no permission to
			// read it.
			if foreign(o) && !isKeySecret[name] && name != nodepod.SnapshotSecret {
				isKeySecret[name] = false
			}
		}
		searched := installed || !foreign(o) || !s.OnlyInstalled
		if s.Order.PublicKey(o) == nil && searched {
			isKeySecret[s.Order.Secret(o)] = true
		}
	}
	return isKeySecret, err
}
