package resync

import (
	"context"
	"log/slog"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file handles credentials in the URL of a snapshot archive, from which a resync downloads chain data. The URL may
// contain a placeholder such as {NAME}, which refers to an environment variable. Only the container that downloads the
// archive resolves the placeholder, so the credentials are stored only in a Secret.

// requireVariables returns an error if the chain node's container lacks a variable that the URL refers to. A container
// with any envFrom is accepted, because its variables are unknown. If the variable is missing after all, the node
// starts on its previous data.
func requireVariables(container corev1.Container, snapshotURL, validatorName string) error {
	for _, name := range chain.CredentialVariables(snapshotURL) {
		if !nodepod.MightHaveEnvVar(container, name) {
			return fault.New(fault.Config, "container %s of %s has no variable %s", container.Name, validatorName, name).
				WithAdvice("add it to the pod template, with a secretKeyRef to Secret %s, then run: %s",
					nodepod.SecretForEnvVar(name), remedy.RollOutdated(validatorName).WithParameter(operation.ParamNoRollback, true))
		}
	}
	return nil
}

// requirePodVariables calls requireVariables for the container of a running pod. It is used when the pod will restart
// from the same pod template.
func requirePodVariables(ctx context.Context, clients *kube.Clients, podName, snapshotURL, validatorName string) error {
	if len(chain.CredentialVariables(snapshotURL)) == 0 {
		return nil
	}
	container, err := nodepod.ReadNodeContainer(ctx, clients, podName)
	if err != nil {
		return err
	}
	return requireVariables(container, snapshotURL, validatorName)
}

// requireJobVariables returns an error if a download Job could not resolve the URL's placeholders. A variable comes
// from one of two Secrets:
//   - The variables of chain.CredentialSecret are checked, because this process has them in its own environment too.
//   - The variables of nodepod.SnapshotSecret, in which kubectl rollcall stores URLs, cannot be checked.
func requireJobVariables(snapshotURL string) error {
	for _, name := range chain.CredentialVariables(snapshotURL) {
		if _, err := chain.FillCredentials("{" + name + "}"); err != nil && nodepod.SecretForEnvVar(name) == chain.CredentialSecret {
			return err
		}
	}
	return nil
}

// credentialEnvVars returns the environment variables with which a Job resolves the URL's placeholders. They are
// optional, because a Job pod that cannot start would prolong the validator's outage.
func credentialEnvVars(snapshotURL string) (env []corev1.EnvVar) {
	for _, name := range chain.CredentialVariables(snapshotURL) {
		env = append(env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: nodepod.SecretForEnvVar(name)}, Key: name, Optional: new(true),
		}}})
	}
	return env
}

// checkURLMayBeStored refuses a URL with credentials, which a user has passed to argo submit or to a Job. The resync would copy it to the
// status, a ConfigMap and the download Job, and a run has no permission to write a Secret. A path, which may have a token, causes a warning.
func checkURLMayBeStored(log *slog.Logger, snapshotURL, validatorName string) error {
	const entry = nodepod.SnapshotPrefix + "URL"
	switch {
	case chain.HasCredentials(snapshotURL):
		return fault.New(fault.Refused, "the snapshot's URL has credentials, which every viewer of the namespace can read in this run; nothing was changed").
			WithAdvice("revoke them; store a new URL as the entry %s of Secret %s, and pass {%s} in its place, or let the plugin do that: %s",
				entry, nodepod.SnapshotSecret, entry, remedy.Resync(validatorName).WithParameter(operation.ParamSnapshot, "URL"))
	case chain.MayHoldCredentials(snapshotURL):
		log.Warn("every viewer of the namespace can read the snapshot's URL in this run; if its path has a token, revoke it after the resync, " +
			"and pass the next URL in Secret " + nodepod.SnapshotSecret + ": see docs/reference/snapshots.md#private-archives")
	}
	return nil
}
