package backup

import (
	"context"
	"maps"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// Options of a backup.
type Options struct {
	CreatedBy string // the user who takes the backup
	// Recipients are public keys for the encryption tool age (age-encryption.org). If there are any, the backup
	// includes the validators' Secrets, encrypted for them.
	Recipients []string
	// WithoutKeys permits a backup without Recipients although Rollcall has generated keys for the network.
	WithoutKeys bool
	// Layout is the network's layout, with the first ordinal of its StatefulSet.
	Layout roster.Layout
	Now    func() time.Time
}

// Create returns a backup of the network, and what the backup lacks. It changes nothing, and does not acquire the lock. An
// operation that is in progress is backed up as running, and restored as failed.
func Create(ctx context.Context, clients *kube.Clients, store *network.Store, networkLock *lock.Lock, options Options) (*Document, Gaps, error) {
	var gaps Gaps
	object, n, err := store.GetUnstructured(ctx)
	if err != nil {
		return nil, gaps, err
	}
	document := &Document{
		APIVersion: v1alpha1.GroupVersion.String(), Kind: Kind, CreatedAt: options.Now().UTC().Truncate(time.Second), CreatedBy: options.CreatedBy,
		Version: version.String(), Source: Source{Namespace: n.Namespace, UID: string(n.UID)},
		Network: Object{Name: n.Name, Labels: n.Labels, Annotations: maps.Clone(n.Annotations)},
	}
	delete(document.Network.Annotations, "kubectl.kubernetes.io/last-applied-configuration")
	document.Network.Spec, _ = object["spec"].(map[string]any)
	document.Network.Status, _ = object["status"].(map[string]any)
	omitCredentials(document.Network.Status)
	info, err := networkLock.Inspect(ctx)
	if err != nil {
		return nil, gaps, err
	}
	if info.Token > 0 {
		document.Lock = &Lock{Token: info.Token, Previous: info.Previous}
	}
	if document.Genesis, gaps.Failures, err = readGenesis(ctx, clients, n, options.Layout); err != nil {
		return nil, gaps, err
	}
	if len(options.Recipients) == 0 {
		if !options.WithoutKeys {
			if err := requireNoGeneratedKeys(ctx, clients, n, options.Layout, document.Genesis); err != nil {
				return nil, gaps, err
			}
		}
		return document, gaps, nil
	}
	expected := expectedKeys(n, options.Layout, document.Genesis)
	validators := options.Layout.PossibleValidators(n).Union(expected.consensus)
	keySecrets, err := readSecrets(ctx, clients, n, validators)
	if err != nil {
		return nil, gaps, err
	}
	if document.Keys, err = encrypt(keySecrets, options.Recipients); err != nil {
		return nil, gaps, err
	}
	document.Keys.Held = inspectKeys(n, validators, expected, keySecrets, &gaps)
	return document, gaps, nil
}
