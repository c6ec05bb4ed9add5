package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file encrypts the validators' Secrets for a backup, and restores them.

// secretData holds the data of Secrets, by secretID.
type secretData map[string]map[string][]byte

// readSecrets reads the key Secrets that exist of some validators, each from its Kubernetes cluster.
func readSecrets(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork, validators roster.Ordinals) (secretData, error) {
	all, layout := secretData{}, roster.LayoutOf(n)
	for _, ordinal := range validators {
		for _, name := range census.KeySecretNames(n, ordinal) {
			id := secretID(n, ordinal, name)
			if all[id] != nil { // validators can share a Secret
				continue
			}
			switch data, err := readSecret(ctx, clients, id); {
			case err == nil:
				all[id] = data
			case apierrors.IsNotFound(err): // inspectKeys decides whether a key is missing
			case layout.ToleratesUnreachableCluster(ordinal) && apierrors.ReasonForError(err) == metav1.StatusReasonUnknown:
				// The cluster's API server did not answer. That is tolerated for a validator that is not in the network.
			default:
				return nil, fmt.Errorf("back up the keys of %s: %w", layout.DisplayName(ordinal), err)
			}
		}
	}
	return all, nil
}

// encrypt encrypts the Secrets for age public keys (age1...). SSH keys are refused.
func encrypt(data secretData, publicKeys []string) (*Keys, error) {
	var recipients []age.Recipient
	for i, publicKey := range publicKeys {
		//nolint:staticcheck // users have X25519 keys, which the successor of this function refuses
		parsed, err := age.ParseRecipients(strings.NewReader(publicKey))
		if err != nil { // omit the value, which may be a private key passed by mistake
			return nil, fault.New(fault.Config, "encrypt the keys: recipient %d is not an age public key", i+1).
				WithAdvice("create a key pair with age-keygen, and specify the public key, which starts with age1")
		}
		recipients = append(recipients, parsed...)
	}
	plaintext, err := json.Marshal(data)
	if err != nil {
		return nil, fmt.Errorf("encrypt the keys: %w", err)
	}
	var out bytes.Buffer
	armored := armor.NewWriter(&out)
	encrypted, err := age.Encrypt(armored, recipients...)
	if err != nil {
		return nil, fault.New(fault.Config, "encrypt the keys: %w", err)
	}
	_, err = encrypted.Write(plaintext)
	if err == nil {
		err = encrypted.Close()
	}
	if err == nil {
		err = armored.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("encrypt the keys: %w", err)
	}
	return &Keys{Secrets: slices.Sorted(maps.Keys(data)), Recipients: publicKeys, Armored: out.String()}, nil
}

// decrypt decrypts the Secrets with the content of an age identity file. Errors never include that content.
func (k *Keys) decrypt(identity string) (secretData, error) {
	var trimmed strings.Builder // age rejects a space around a key
	for line := range strings.Lines(identity) {
		trimmed.WriteString(strings.TrimSpace(line) + "\n")
	}
	identities, err := age.ParseIdentities(strings.NewReader(trimmed.String()))
	if err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys: the identity is not an age key file").
			WithAdvice("specify the file that age-keygen created")
	}
	reader, err := age.Decrypt(armor.NewReader(strings.NewReader(k.Armored)), identities...)
	if err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys").Wrap(err).
			WithAdvice("use the identity of one of these recipients: %s", strings.Join(k.Recipients, ", "))
	}
	plaintext, err := io.ReadAll(io.LimitReader(reader, MaxSize))
	if err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys").Wrap(err)
	}
	var data secretData
	if err := json.Unmarshal(plaintext, &data); err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys: the decrypted data was not written by backup-state")
	}
	if !slices.Equal(slices.Sorted(maps.Keys(data)), k.Secrets) {
		return nil, fault.New(fault.Config, "decrypt the backup's keys: the encrypted Secrets do not match the listed names")
	}
	return data, nil
}

// RestorableSecrets holds the decrypted Secrets of a backup, and creates those that the cluster lacks. A nil
// *RestorableSecrets has nothing to restore. No method prints a key.
type RestorableSecrets struct {
	clients *kube.Clients
	secrets secretData
	missing []string // the IDs (see secretID) of the Secrets that do not exist in the cluster
	// removedKeys explains, by Secret, which consensus keys were removed from it.
	removedKeys map[string][]string
}

// DecryptKeys decrypts the Secrets with the content of an age identity file, removes the consensus keys that have moved
// to another signer or were replaced, and determines which Secrets are missing. It fails if a Secret exists with
// different content, because that Secret may hold the current signing key.
func (d *Document) DecryptKeys(ctx context.Context, clients *kube.Clients, identity string, live LiveState) (*RestorableSecrets, error) {
	data, err := d.Keys.decrypt(identity)
	if err != nil {
		return nil, err
	}
	n, err := d.decodeNetwork()
	if err != nil {
		return nil, err
	}
	n.Namespace = d.Source.Namespace // the pattern of a Secret's name can contain {namespace}
	validators := d.validatorsWithKeys(n)
	restorable := &RestorableSecrets{clients: clients, secrets: data, removedKeys: removeUnsafeKeys(data, n, validators, live)}
	clusters := memberClusterNames(n, live)
	maps.DeleteFunc(data, func(id string, _ map[string][]byte) bool { // restore no keys to a cluster that has left the network
		cluster, _ := splitID(id)
		return cluster != "" && !slices.Contains(clusters, cluster)
	})
	if err := restorable.compareWithCluster(ctx); err != nil {
		return nil, err
	}
	return restorable, restorable.checkNoKeyCopyElsewhere(ctx, n, validators, clusters)
}

// compareWithCluster sets r.missing, and fails if an existing Secret differs from the backup.
func (r *RestorableSecrets) compareWithCluster(ctx context.Context) error {
	var differing []string
	r.missing = nil
	ns := r.clients.Namespace
	for _, name := range slices.Sorted(maps.Keys(r.secrets)) {
		existing, err := readSecret(ctx, r.clients, name)
		switch {
		case apierrors.IsNotFound(err):
			r.missing = append(r.missing, name)
		case err != nil:
			return err
		case len(r.removedKeys[name]) > 0: // the key has moved or was replaced since the backup, so a difference is expected
		case !maps.EqualFunc(existing, r.secrets[name], bytes.Equal):
			differing = append(differing, name)
		}
	}
	if len(differing) > 0 {
		return fault.New(fault.Refused, "restore keys: Secrets %s in namespace %s differ from the backup, and keys are never overwritten",
			strings.Join(differing, ", "), ns).
			WithAdvice(
				"restore without --identity to keep them; do not delete a Secret to get the backup's version, because its key may have moved or been replaced since")
	}
	return nil
}

// Len is the number of Secrets to create.
func (r *RestorableSecrets) Len() int {
	if r == nil {
		return 0
	}
	return len(r.missing)
}

// String lists the Secrets to create; empty when there are none.
func (r *RestorableSecrets) String() string {
	if r.Len() == 0 {
		return ""
	}
	lines := []string{"Secrets to create: " + strings.Join(r.missing, ", ")}
	for _, name := range r.missing {
		for _, reason := range r.removedKeys[name] {
			lines = append(lines, fmt.Sprintf("Secret %s is created without %s", name, reason))
		}
	}
	return strings.Join(lines, "\n")
}

// Create creates the missing Secrets. It accepts an identical Secret that was created since DecryptKeys.
func (r *RestorableSecrets) Create(ctx context.Context) error {
	if r.Len() == 0 {
		return nil
	}
	ns := r.clients.Namespace
	for _, id := range r.missing {
		cluster, name := splitID(id)
		_, err := r.clients.ForCluster(cluster).Kube.CoreV1().Secrets(ns).Create(ctx, &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: ns}, Data: r.secrets[id],
		}, metav1.CreateOptions{FieldManager: "rollcall"})
		if apierrors.IsAlreadyExists(err) {
			recheck := *r // a copy, because compareWithCluster overwrites the field missing
			if err := recheck.compareWithCluster(ctx); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return kube.WrapWithCluster(cluster, kube.WrapAPIError(err, "create", "secrets", ns, name))
		}
	}
	return nil
}
