package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// secretURL is a snapshot URL that is stored in Secret nodepod.SnapshotSecret, because it may contain credentials.
type secretURL struct {
	clients        *kube.Clients
	entry, address string
}

// secretURL chooses the Secret's data key for the URL, and writes nothing. A fault.Config error means that the user
// cannot store the URL, or that the validator could not read it.
func (t *target) secretURL(ctx context.Context, address string) (*secretURL, error) {
	c, order := t.session.Clients, t.session.Order
	ordinal, known := order.Ordinal(t.value)
	if !known {
		return nil, fault.New(fault.Config, "%s is not a validator's name", t.value)
	}
	if err := t.acceptsReference(ctx, ordinal, address); err != nil {
		return nil, err
	}
	c = c.In(order.Cluster(ordinal))
	set, err := workload.StatefulSetOf(ctx, c, order, ordinal)
	if err != nil {
		return nil, err
	}
	running, err := nodepod.Container(ctx, c, order.Pod(ordinal))
	if err != nil && !fault.Is(err, fault.Config) { // the pod may be missing
		return nil, err
	}
	// The name is random, because a hash would let a viewer test guesses of a password.
	prefix := fmt.Sprintf("%s%d_", nodepod.SnapshotPrefix, ordinal)
	if i := slices.Index(order.Followers(), ordinal); i >= 0 {
		prefix = fmt.Sprintf("%sFOLLOWER%d_", nodepod.SnapshotPrefix, i)
	}
	u := &secretURL{c, prefix + strings.ToUpper(rand.String(8)), address}
	for _, node := range []corev1.Container{running, workload.TemplateNode(set)} {
		if nodepod.Runs(node) && !nodepod.MayHave(node, u.entry) {
			return nil, fault.New(fault.Config, "container %s of %s does not load Secret %s", node.Name, t.value, nodepod.SnapshotSecret)
		}
	}
	secret, err := c.Kube.CoreV1().Secrets(c.Namespace).Get(ctx, nodepod.SnapshotSecret, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, kube.Explain(err, "get", "secrets", c.Namespace, nodepod.SnapshotSecret)
	}
	for entry, value := range secret.Data { // a repeated command continues its resync
		if strings.HasPrefix(entry, prefix) && string(value) == address {
			u.entry = entry
		}
	}
	return u, u.store(ctx, metav1.DryRunAll)
}

// acceptsReference returns a fault.Config error if the operation needs the literal URL, and not a reference to the
// Secret.
func (t *target) acceptsReference(ctx context.Context, ordinal int, address string) error {
	pending := network.Transition(t.network, ordinal)
	resyncing := pending != nil && pending.Resync != nil && pending.Stalled == ""
	if resyncing && pending.Resync.Snapshot == address {
		return fault.New(fault.Config, "the command continues a resync that was started with this URL")
	}
	c := t.session.Clients
	template, err := c.Kube.BatchV1().CronJobs(c.Namespace).Get(ctx, operation.Resync, metav1.GetOptions{})
	if err != nil {
		return kube.Explain(err, "get", "cronjobs.batch", c.Namespace, operation.Resync)
	}
	// Detect Rollcall 0.3.0 by the absence of this label, because an image's name may not contain its version.
	if template.Spec.JobTemplate.Spec.Template.Labels["app.kubernetes.io/name"] != "rollcall" {
		return fault.New(fault.Config, "the Rollcall in namespace %s is too old to take a URL from a Secret", c.Namespace)
	}
	return nil
}

// store adds the entry, and keeps the entries of other resyncs.
func (u *secretURL) store(ctx context.Context, dryRun ...string) error {
	secret := &corev1.Secret{Data: map[string][]byte{u.entry: []byte(u.address)}}
	secret.Name, secret.Labels = nodepod.SnapshotSecret, map[string]string{"app.kubernetes.io/part-of": "rollcall"}
	_, err := u.clients.Kube.CoreV1().Secrets(u.clients.Namespace).
		Create(ctx, secret, metav1.CreateOptions{FieldManager: fieldmanager.Rollcall, DryRun: dryRun})
	if apierrors.IsAlreadyExists(err) {
		return u.patch(ctx, []byte(u.address), dryRun)
	}
	return kube.Explain(err, "create", "secrets", u.clients.Namespace, secret.Name)
}

// remove deletes the entry after the resync has succeeded, so a failure is only a warning.
func (u *secretURL) remove(ctx context.Context, warnings io.Writer) {
	if err := u.patch(ctx, nil, nil); err != nil {
		fmt.Fprintf(warnings, "warning: the URL remains in Secret %s: %v\n", nodepod.SnapshotSecret, err)
	}
}

func (u *secretURL) patch(ctx context.Context, value []byte, dryRun []string) error {
	patch, err := json.Marshal(map[string]map[string][]byte{"data": {u.entry: value}})
	if err != nil {
		return err
	}
	options := metav1.PatchOptions{FieldManager: fieldmanager.Rollcall, DryRun: dryRun}
	_, err = u.clients.Kube.CoreV1().Secrets(u.clients.Namespace).Patch(ctx, nodepod.SnapshotSecret, types.MergePatchType, patch, options)
	return kube.Explain(err, "patch", "secrets", u.clients.Namespace, nodepod.SnapshotSecret)
}
