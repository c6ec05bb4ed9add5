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

// newKeys generates the content of a validator's Secret. It includes the operator key only if the
// network has no other place for it.
func (m maker) newKeys() (map[string][]byte, error) {
	content, err := genesis.NewKeys(rand.Reader)
	if k := m.s.Network.Spec.Keys; k.Offline || k.OperatorSecret != "" {
		delete(content, genesis.OperatorEntry)
	}
	return content, err
}

// withOperator adds the key from the validator's operator Secret, which it creates if there is none.
// A network that signs offline gets no key.
func (m maker) withOperator(ctx context.Context, k keys.Validator) (keys.Validator, error) {
	n, ns := m.s.Network, m.s.Clients.Namespace
	name := census.OperatorSecretName(n, k.Ordinal)
	switch {
	case len(k.Operator) > 0, n.Spec.Keys.Offline && m.c.KeysOnly:
		return k, nil
	case n.Spec.Keys.Offline:
		return k, fault.New(fault.Config, "a new genesis needs the operator keys, but spec.keys.offline is set").Hint("set it after the chain has started")
	case name == "":
		return k, fault.New(fault.Config, "%s has no entry %s", k.Source, n.Spec.Keys.OperatorEntry).Hint("add the operator key, or set spec.keys.operatorSecret")
	}
	all := m.s.Clients.Kube.CoreV1().Secrets(ns)
	secret, err := all.Get(ctx, name, metav1.GetOptions{})
	verb := "get"
	if apierrors.IsNotFound(err) {
		var content map[string][]byte
		if content, err = genesis.NewKeys(rand.Reader); err != nil {
			return k, err
		}
		verb = "create"
		secret, err = all.Create(ctx, OperatorSecret(name, n.Name, genesis.OperatorEntry, content[genesis.OperatorEntry]), metav1.CreateOptions{})
	}
	if apierrors.IsAlreadyExists(err) {
		secret, err = all.Get(ctx, name, metav1.GetOptions{})
	}
	if err != nil {
		return k, kube.Explain(err, verb, "secrets", ns, name)
	}
	k.Operator, err = keys.LoadOperator(secret.Data, "Secret "+ns+"/"+name, genesis.OperatorEntry)
	return k, err
}
