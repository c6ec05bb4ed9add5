package gate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// searchTimeout bounds the search of one member cluster, so that a lost member does not delay every run.
const searchTimeout = 3 * time.Second

// RefuseKeyCopies returns a fault.Refused if a validator's private key is also in a member cluster that does
// not run it: in the Secret of its name, or in one that the StatefulSet of its name mounts. addresses has the
// consensus addresses by ordinal. What cannot be read is skipped, or the loss of any member would stop every run.
func RefuseKeyCopies(ctx context.Context, s *step.Session, addresses map[int]string) error {
	if !s.Order.Spread() || s.Network.Spec.Clusters == nil || control.Disabled("key-copies") {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	members := s.Network.Spec.Clusters.Names
	refusals := make([]error, len(members))
	var all sync.WaitGroup
	for i, member := range members {
		foreign := maps.Clone(addresses)
		maps.DeleteFunc(foreign, func(o int, _ string) bool { return s.Order.Cluster(o) == member })
		if len(foreign) > 0 {
			all.Go(func() { refusals[i] = refuseCopiesIn(limited, s, member, foreign) })
		}
	}
	all.Wait()
	return cmp.Or(refusals...)
}

func refuseCopiesIn(ctx context.Context, s *step.Session, member string, addresses map[int]string) error {
	c, ordinals := s.Clients.In(member), slices.Sorted(maps.Keys(addresses))
	names := keySecrets(ctx, c, s.Order, ordinals)
	secrets, errs := make([]*corev1.Secret, len(names)), make([]error, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { secrets[i], errs[i] = c.Kube.CoreV1().Secrets(c.Namespace).Get(ctx, name, metav1.GetOptions{}) })
	}
	all.Wait()
	var unknown error
	for i, name := range names {
		if errs[i] != nil {
			if !apierrors.IsNotFound(errs[i]) {
				unknown = errs[i]
			}
			continue
		}
		for _, o := range ordinals {
			if entry := keys.PrivateEntry(secrets[i].Data, addresses[o]); entry != "" {
				return fault.New(fault.Refused, "%s runs in cluster %s, but its private consensus key is in cluster %s: a pod there would double-sign", s.Order.Title(o), s.Order.Cluster(o), member).
					Because("entry %s of Secret %s/%s holds key %s", entry, c.Namespace, name, addresses[o]).
					Hint("in cluster %s, remove that entry and delete any pod that has loaded it, then run the command again; the destination of a move starts with a temporary key", member)
			}
		}
	}
	if unknown != nil {
		s.Log.Warn("the search for copies of consensus keys is incomplete", "cluster", member, "error", step.Line(unknown))
	}
	return nil
}

// keySecrets returns the names of the Secrets from which the validators' pods would get their keys in a cluster.
func keySecrets(ctx context.Context, c *kube.Clients, order roster.Order, ordinals []int) (names []string) {
	mounted := map[string][]string{}
	if sets, err := c.Kube.AppsV1().StatefulSets(c.Namespace).List(ctx, metav1.ListOptions{}); err == nil {
		for i := range sets.Items {
			mounted[sets.Items[i].Name] = workload.SecretsOf(sets.Items[i].Spec.Template.Spec)
		}
	}
	for _, o := range ordinals {
		if names = append(names, mounted[order.StatefulSet(o)]...); order.PublicKey(o) == nil {
			names = append(names, order.Secret(o))
		}
	}
	// The pods of rollcall-node refer to this Secret for URLs, and no run may read it.
	names = slices.DeleteFunc(names, func(name string) bool { return name == nodepod.SnapshotSecret })
	slices.Sort(names)
	return slices.Compact(names)
}
