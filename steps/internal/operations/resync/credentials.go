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

// A snapshot's address may refer to an environment variable. Only the container that downloads the archive resolves
// the reference, so the URL is stored only in a Secret.

// requireVariables refuses an address that the node container of a validator could not resolve. It accepts any
// envFrom, whose contents are unknown. If the variable is missing after all, the node starts on its previous data.
func requireVariables(node corev1.Container, address, validator string) error {
	for _, name := range chain.CredentialVariables(address) {
		if !nodepod.MayHave(node, name) {
			return fault.New(fault.Config, "container %s of %s has no variable %s", node.Name, validator, name).
				Hint("add it to the pod template, with a secretKeyRef to Secret %s, then run: %s",
					nodepod.SecretOf(name), remedy.Roll(validator).With(operation.ParamNoRollback, true))
		}
	}
	return nil
}

// requirePodVariables is requireVariables for a pod that keeps its revision.
func requirePodVariables(ctx context.Context, c *kube.Clients, pod, address, validator string) error {
	if len(chain.CredentialVariables(address)) == 0 {
		return nil
	}
	node, err := nodepod.Container(ctx, c, pod)
	if err != nil {
		return err
	}
	return requireVariables(node, address, validator)
}

// requireSettings refuses an address that a Job could not resolve. It can check only the variables of
// chain.CredentialSecret, which this run loads too. The run does not load the URLs that the kubectl plugin has
// stored.
func requireSettings(address string) error {
	for _, name := range chain.CredentialVariables(address) {
		if _, err := chain.FillCredentials("{" + name + "}"); err != nil && nodepod.SecretOf(name) == chain.CredentialSecret {
			return err
		}
	}
	return nil
}

// variablesFor returns the variables with which a Job resolves an address. They are optional, because a
// pod that cannot start would prolong the validator's outage.
func variablesFor(address string) (env []corev1.EnvVar) {
	for _, name := range chain.CredentialVariables(address) {
		env = append(env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: nodepod.SecretOf(name)}, Key: name, Optional: new(true),
		}}})
	}
	return env
}

// warnOfCredentialsInURL logs a warning if the URL may contain credentials. It is for users of argo submit and of Jobs, who
// do not get the kubectl plugin's warning. The status keeps the URL until the resync ends, because reconcile needs
// it to continue a killed run.
func warnOfCredentialsInURL(log *slog.Logger, address string) {
	if chain.MayHoldCredentials(address) {
		log.Warn("every viewer of the namespace can read the snapshot's URL in this run; if the URL has credentials, revoke them after the resync, " +
			"and pass the next URL in Secret " + nodepod.SnapshotSecret + ": see docs/reference/snapshots.md#private-archives")
	}
}
