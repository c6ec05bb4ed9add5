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

// secrets holds the data of Secrets, by secretID.
type secrets map[string]map[string][]byte

// readSecrets reads the Secrets of the roster's validators, each from its cluster.
func readSecrets(ctx context.Context, c *kube.Clients, n *v1alpha1.ValidatorNetwork) (secrets, error) {
	all, order := secrets{}, roster.OrderOf(n)
	read := func(ordinal int, name string, optional bool) error {
		id := secretID(n, ordinal, name)
		switch data, err := readSecret(ctx, c, id); {
		case err == nil:
			all[id] = data
		case optional && apierrors.IsNotFound(err):
		case order.Dispensable(ordinal) && apierrors.ReasonForError(err) == metav1.StatusReasonUnknown:
		// The validator was replaced, and its cluster is unreachable.
		default:
			return fmt.Errorf("back up the keys: %w", err)
		}
		return nil
	}
	for _, e := range n.Status.Roster {
		ordinal := int(e.Ordinal)
		if order.PublicKey(ordinal) == nil { // otherwise the key is in no Secret
			if err := read(ordinal, census.SecretName(n, ordinal), false); err != nil {
				return nil, err
			}
		}
		if name := census.OperatorSecretName(n, ordinal); name != "" {
			if err := read(ordinal, name, true); err != nil { // the operator key may be kept outside the cluster
				return nil, err
			}
		}
	}
	return all, nil
}

// encrypt encrypts the Secrets for age public keys (age1...). SSH keys are refused.
func encrypt(s secrets, publicKeys []string) (*Keys, error) {
	var to []age.Recipient
	for i, k := range publicKeys {
		r, err := age.ParseRecipients(strings.NewReader(k))
		if err != nil { // omit the value, which may be a private key passed by mistake
			return nil, fault.New(fault.Config, "encrypt the keys: recipient %d is not an age public key", i+1).Hint("create a key pair with age-keygen, and specify the public key, which starts with age1")
		}
		to = append(to, r...)
	}
	plain, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("encrypt the keys: %w", err)
	}
	var out bytes.Buffer
	a := armor.NewWriter(&out)
	w, err := age.Encrypt(a, to...)
	if err != nil {
		return nil, fault.New(fault.Config, "encrypt the keys: %w", err)
	}
	_, err = w.Write(plain)
	if err == nil {
		err = w.Close()
	}
	if err == nil {
		err = a.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("encrypt the keys: %w", err)
	}
	return &Keys{Secrets: slices.Sorted(maps.Keys(s)), Recipients: publicKeys, Armored: out.String()}, nil
}

// decrypt decrypts the Secrets with the content of an age identity file. Errors never include that content.
func (k *Keys) decrypt(identity string) (secrets, error) {
	ids, err := age.ParseIdentities(strings.NewReader(identity))
	if err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys: the identity is not an age key file").Hint("specify the file that age-keygen created")
	}
	r, err := age.Decrypt(armor.NewReader(strings.NewReader(k.Armored)), ids...)
	if err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys").Wrap(err).Hint("use the identity of one of these recipients: %s", strings.Join(k.Recipients, ", "))
	}
	b, err := io.ReadAll(io.LimitReader(r, MaxSize))
	if err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys").Wrap(err)
	}
	var s secrets
	if err := json.Unmarshal(b, &s); err != nil {
		return nil, fault.New(fault.Config, "decrypt the backup's keys: the decrypted data was not written by backup-state")
	}
	if !slices.Equal(slices.Sorted(maps.Keys(s)), k.Secrets) {
		return nil, fault.New(fault.Config, "decrypt the backup's keys: the encrypted Secrets do not match the listed names")
	}
	return s, nil
}

// Restorable holds the decrypted Secrets of a backup, and creates those that the cluster lacks. A nil
// Restorable has nothing to restore. No method prints a key.
type Restorable struct {
	clients *kube.Clients
	secrets secrets
	missing []string
	// withheld explains, by Secret, which consensus keys were removed from it.
	withheld map[string][]string
}

// OpenKeys decrypts the Secrets with the content of an age identity file, removes the consensus keys that have
// moved or were replaced, and determines which Secrets are missing. It fails if a Secret exists with different
// content, because that Secret may hold the current signing key.
func (d *Document) OpenKeys(ctx context.Context, c *kube.Clients, identity string, now Present) (*Restorable, error) {
	s, err := d.Keys.decrypt(identity)
	if err != nil {
		return nil, err
	}
	n, err := d.network()
	if err != nil {
		return nil, err
	}
	n.Namespace = d.Source.Namespace // Secret names may contain it
	r := &Restorable{clients: c, secrets: s, withheld: withhold(s, n, now)}
	clusters := membersOf(n, now)
	maps.DeleteFunc(s, func(id string, _ map[string][]byte) bool { // restore no keys to a cluster that has left the network
		cluster, _ := splitID(id)
		return cluster != "" && !slices.Contains(clusters, cluster)
	})
	if err := r.compare(ctx); err != nil {
		return nil, err
	}
	return r, r.refuseCopies(ctx, n, clusters)
}

// compare sets r.missing, and fails if an existing Secret differs from the backup.
func (r *Restorable) compare(ctx context.Context) error {
	var differ []string
	r.missing = nil
	ns := r.clients.Namespace
	for _, name := range slices.Sorted(maps.Keys(r.secrets)) {
		old, err := readSecret(ctx, r.clients, name)
		switch {
		case apierrors.IsNotFound(err):
			r.missing = append(r.missing, name)
		case err != nil:
			return err
		case len(r.withheld[name]) > 0: // the backup is known to be older than this Secret
		case !maps.EqualFunc(old, r.secrets[name], bytes.Equal):
			differ = append(differ, name)
		}
	}
	if len(differ) > 0 {
		return fault.New(fault.Refused, "restore keys: Secrets %s in namespace %s differ from the backup, and keys are never overwritten", strings.Join(differ, ", "), ns).
			Hint("restore without --identity to keep them; do not delete a Secret to get the backup's version, because its key may have moved or been replaced since")
	}
	return nil
}

// Len is the number of Secrets to create.
func (r *Restorable) Len() int {
	if r == nil {
		return 0
	}
	return len(r.missing)
}

// String lists the Secrets to create; empty when there are none.
func (r *Restorable) String() string {
	if r.Len() == 0 {
		return ""
	}
	lines := []string{"Secrets to create: " + strings.Join(r.missing, ", ")}
	for _, name := range r.missing {
		for _, reason := range r.withheld[name] {
			lines = append(lines, fmt.Sprintf("Secret %s is created without %s", name, reason))
		}
	}
	return strings.Join(lines, "\n")
}

// Create creates the missing Secrets. It accepts an identical Secret that was created since OpenKeys.
func (r *Restorable) Create(ctx context.Context) error {
	if r.Len() == 0 {
		return nil
	}
	ns := r.clients.Namespace
	for _, id := range r.missing {
		cluster, name := splitID(id)
		_, err := r.clients.In(cluster).Kube.CoreV1().Secrets(ns).Create(ctx, &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: ns}, Data: r.secrets[id],
		}, metav1.CreateOptions{FieldManager: "rollcall"})
		if apierrors.IsAlreadyExists(err) {
			again := *r
			if err := again.compare(ctx); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return kube.FailedIn(cluster, kube.Explain(err, "create", "secrets", ns, name))
		}
	}
	return nil
}
