package makegenesis

import (
	"context"
	"crypto/rand"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// newKeys generates the content of a validator's Secret. It leaves out the operator key if that key belongs in a
// separate Secret (spec.keys.operatorSecret) or outside the cluster (spec.keys.offline).
func (m genesisMaker) newKeys() (map[string][]byte, error) {
	content, err := genesis.NewKeys(rand.Reader)
	if keysSpec := m.session.Network.Spec.Keys; keysSpec.Offline || keysSpec.OperatorSecret != "" {
		delete(content, genesis.OperatorEntry)
	}
	return content, err
}

// withOperatorKey adds the key from the validator's separate operator Secret, and creates that Secret if it does not
// exist. It adds no key if the network's transactions are signed offline.
func (m genesisMaker) withOperatorKey(ctx context.Context, validatorKeys keys.Validator) (keys.Validator, error) {
	vnet, ns := m.session.Network, m.session.Clients.Namespace
	secretName := census.OperatorSecretName(vnet, validatorKeys.Ordinal)
	switch {
	case len(validatorKeys.Operator) > 0, vnet.Spec.Keys.Offline && m.config.KeysOnly:
		return validatorKeys, nil
	case vnet.Spec.Keys.Offline:
		return validatorKeys, fault.New(fault.Config, "a new genesis needs the operator keys, but spec.keys.offline is set").
			WithAdvice("set it after the chain has started")
	case secretName == "":
		return validatorKeys, fault.New(fault.Config, "%s has no entry %s", validatorKeys.Source, vnet.Spec.Keys.OperatorEntry).
			WithAdvice("add the operator key, or set spec.keys.operatorSecret")
	}
	secrets := m.session.Clients.Kube.CoreV1().Secrets(ns)
	secret, err := secrets.Get(ctx, secretName, metav1.GetOptions{})
	verb := "get"
	if apierrors.IsNotFound(err) {
		var content map[string][]byte
		if content, err = genesis.NewKeys(rand.Reader); err != nil {
			return validatorKeys, err
		}
		verb = "create"
		secret, err = secrets.Create(ctx, OperatorSecret(secretName, vnet.Name, genesis.OperatorEntry, content[genesis.OperatorEntry]), metav1.CreateOptions{})
	}
	if apierrors.IsAlreadyExists(err) {
		secret, err = secrets.Get(ctx, secretName, metav1.GetOptions{})
	}
	if err != nil {
		return validatorKeys, kube.WrapAPIError(err, verb, "secrets", ns, secretName)
	}
	validatorKeys.Operator, err = keys.LoadOperator(secret.Data, "Secret "+ns+"/"+secretName, genesis.OperatorEntry)
	return validatorKeys, err
}
