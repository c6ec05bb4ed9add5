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

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// secretURL is the URL of a snapshot from which a resync restores a chain node's data. The URL may contain credentials, so it is stored in the
// Secret named nodepod.SnapshotSecret, and not in the parameters of the Workflow or Job.
type secretURL struct {
	clients          *kube.Clients
	dataKey, address string
}

// prepareSecretURL chooses the Secret's data key for the URL, and writes nothing. A fault.Config error means that the user cannot store the
// URL, or that the validator's pod could not read it.
func (t *target) prepareSecretURL(ctx context.Context, address string) (*secretURL, error) {
	clients, layout := t.session.Clients, t.session.Layout
	ordinal, known := layout.Ordinal(t.argumentValue)
	if !known {
		return nil, fault.New(fault.Config, "%s is not a validator's name", t.argumentValue).WithAdvice("list the validators with: %s", remedy.Status())
	}
	if err := t.checkURLCanBeInSecret(ordinal, address); err != nil {
		return nil, err
	}
	clients = clients.ForCluster(layout.Cluster(ordinal))
	statefulSet, err := workload.StatefulSetOf(ctx, clients, layout, ordinal)
	if err != nil {
		return nil, err
	}
	runningContainer, err := nodepod.ReadNodeContainer(ctx, clients, layout.PodName(ordinal))
	if err != nil && !fault.HasCode(err, fault.Config) { // fault.Config is tolerated, because the pod need not exist
		return nil, err
	}
	// The data key ends in a random suffix. A hash of the URL would let anyone who sees the key test guesses of the password.
	prefix := fmt.Sprintf("%s%d_", nodepod.SnapshotPrefix, ordinal)
	if i := slices.Index(layout.Followers(), ordinal); i >= 0 {
		prefix = fmt.Sprintf("%sFOLLOWER%d_", nodepod.SnapshotPrefix, i)
	}
	snapshotURL := &secretURL{clients, prefix + strings.ToUpper(rand.String(8)), address}
	for _, container := range []corev1.Container{runningContainer, workload.TemplateNodeContainer(statefulSet)} {
		if nodepod.UsesWrapper(container) && !nodepod.MightHaveEnvVar(container, snapshotURL.dataKey) {
			return nil, fault.New(fault.Config, "container %s of %s does not load Secret %s", container.Name, t.argumentValue, nodepod.SnapshotSecret).
				WithAdvice("add envFrom: [{secretRef: {name: %s, optional: true}}] to that container in the pod template, then run: %s",
					nodepod.SnapshotSecret, remedy.RollOutdated(t.argumentValue).WithParameter(operation.ParamNoRollback, true))
		}
	}
	secret, err := clients.Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, nodepod.SnapshotSecret, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, kube.WrapAPIError(err, "get", "secrets", clients.Namespace, nodepod.SnapshotSecret)
	}
	for entry, value := range secret.Data { // reuse the key of the same URL, so that a repeated command continues the same resync
		if strings.HasPrefix(entry, prefix) && string(value) == address {
			snapshotURL.dataKey = entry
		}
	}
	return snapshotURL, snapshotURL.store(ctx, metav1.DryRunAll)
}

// checkURLCanBeInSecret returns a fault.Config error if the operation needs the literal URL, and cannot use a reference to the Secret.
func (t *target) checkURLCanBeInSecret(ordinal int, address string) error {
	if len(chain.CredentialVariables(address)) > 0 {
		return fault.New(fault.Config, "the URL also refers to a variable, which is not replaced within a Secret").
			WithAdvice("specify the whole URL without variables, or one variable that holds the whole URL")
	}
	transition := network.TransitionOf(t.network, ordinal)
	resyncing := transition != nil && transition.Resync != nil && transition.Stalled == ""
	// A reference starts the download again. That is the lesser harm only if the URL is known to have credentials.
	if resyncing && transition.Resync.Snapshot == address && !chain.HasCredentials(address) {
		return fault.New(fault.Config, "the command continues a resync that was started with this URL")
	}
	return nil
}

// store adds the URL to the Secret, and creates the Secret if needed. It keeps the URLs of other resyncs.
func (u *secretURL) store(ctx context.Context, dryRun ...string) error {
	secret := &corev1.Secret{Data: map[string][]byte{u.dataKey: []byte(u.address)}}
	secret.Name, secret.Labels = nodepod.SnapshotSecret, map[string]string{"app.kubernetes.io/part-of": "rollcall"}
	_, err := u.clients.Kube.CoreV1().Secrets(u.clients.Namespace).
		Create(ctx, secret, metav1.CreateOptions{FieldManager: fieldmanager.RollcallName, DryRun: dryRun})
	if apierrors.IsAlreadyExists(err) {
		return u.patch(ctx, []byte(u.address), dryRun)
	}
	return kube.WrapAPIError(err, "create", "secrets", u.clients.Namespace, secret.Name)
}

// remove deletes the URL from the Secret. It is called after the resync has succeeded, so a failure is only a warning.
func (u *secretURL) remove(ctx context.Context, warnings io.Writer) {
	if err := u.patch(ctx, nil, nil); err != nil {
		fmt.Fprintf(warnings, "warning: the URL remains in Secret %s: %v\n", nodepod.SnapshotSecret, err)
	}
}

func (u *secretURL) patch(ctx context.Context, value []byte, dryRun []string) error {
	patch, err := json.Marshal(map[string]map[string][]byte{"data": {u.dataKey: value}})
	if err != nil {
		return err
	}
	options := metav1.PatchOptions{FieldManager: fieldmanager.RollcallName, DryRun: dryRun}
	_, err = u.clients.Kube.CoreV1().Secrets(u.clients.Namespace).Patch(ctx, nodepod.SnapshotSecret, types.MergePatchType, patch, options)
	return kube.WrapAPIError(err, "patch", "secrets", u.clients.Namespace, nodepod.SnapshotSecret)
}
