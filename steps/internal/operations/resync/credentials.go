package resync

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// A snapshot's address may refer to a variable. Only the container that downloads the archive
// resolves the reference, so no object but a Secret has the URL.

// requireVariables refuses an address that the node container of a validator could not resolve. The
// contents of an envFrom are unknown; a node that lacks the variable starts on its previous data.
func requireVariables(node corev1.Container, address, validator string) error {
	for _, name := range chain.CredentialVariables(address) {
		if len(node.EnvFrom) == 0 && !slices.ContainsFunc(node.Env, func(e corev1.EnvVar) bool { return e.Name == name }) {
			return fault.New(fault.Config, "container %s of %s has no variable %s", node.Name, validator, name).
				Hint("add it to the pod template, with a secretKeyRef to Secret %s, then run: kubectl rollcall roll %s --no-rollback", chain.CredentialSecret, validator)
		}
	}
	return nil
}

// variablesFor returns the variables with which a Job resolves an address. They are optional, because a
// pod that cannot start would prolong the validator's outage.
func variablesFor(address string) (env []corev1.EnvVar) {
	for _, name := range chain.CredentialVariables(address) {
		env = append(env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: chain.CredentialSecret}, Key: name, Optional: new(true),
		}}})
	}
	return env
}
