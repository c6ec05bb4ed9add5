package backup

import (
	"context"
	"maps"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// Options of a backup.
type Options struct {
	By string // the user who takes the backup
	// Recipients are age public keys. If there are any, the backup includes the validators' Secrets, encrypted
	// for them.
	Recipients []string
	Now        func() time.Time
}

// Take returns a backup of the network and its lock. It changes nothing, and does not acquire the lock. An
// operation that is in progress is backed up as running, and restored as failed.
func Take(ctx context.Context, c *kube.Clients, store *network.Store, lk *lock.Lock, o Options) (*Document, error) {
	object, n, err := store.Document(ctx)
	if err != nil {
		return nil, err
	}
	d := &Document{
		APIVersion: v1alpha1.GroupVersion.String(), Kind: Kind, CreatedAt: o.Now().UTC().Truncate(time.Second), CreatedBy: o.By,
		Version: version.String(), Source: Source{Namespace: n.Namespace, UID: string(n.UID)},
		Network: Object{Name: n.Name, Labels: n.Labels, Annotations: maps.Clone(n.Annotations)},
	}
	delete(d.Network.Annotations, "kubectl.kubernetes.io/last-applied-configuration")
	d.Network.Spec, _ = object["spec"].(map[string]any)
	d.Network.Status, _ = object["status"].(map[string]any)
	omitCredentials(d.Network.Status)
	info, err := lk.Inspect(ctx)
	if err != nil {
		return nil, err
	}
	if info.Token > 0 {
		d.Lock = &Lock{Token: info.Token, Previous: info.Previous}
	}
	if len(o.Recipients) == 0 {
		return d, nil
	}
	s, err := readSecrets(ctx, c, n)
	if err != nil {
		return nil, err
	}
	if d.Keys, err = encrypt(s, o.Recipients); err != nil {
		return nil, err
	}
	d.Keys.Contents = contentsOf(n, s)
	return d, nil
}
