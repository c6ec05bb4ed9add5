package members

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
)

// This file creates the ServiceAccount and the token with which Rollcall's pods access a member cluster, which is one of the Kubernetes
// clusters that a network spans.

// tokenTimeout limits the wait for the token controller, which usually takes milliseconds.
const tokenTimeout = 30 * time.Second

// applyAccount applies the member's ServiceAccount and Role, and returns the account's UID.
func (m *Member) applyAccount(ctx context.Context, dryRun bool) (types.UID, error) {
	ns := m.clients.Namespace
	grant, err := rbac.CrossClusterGrant(ns)
	if err != nil {
		return "", err
	}
	if err := grant.Apply(ctx, m.clients, dryRun); err != nil {
		return "", m.explainError(err, "apply Role "+grant.Role.Name)
	}
	account, err := m.clients.Kube.CoreV1().ServiceAccounts(ns).Apply(ctx,
		applycore.ServiceAccount(rbac.CrossClusterAccount, ns).WithLabels(partOfLabels).WithAutomountServiceAccountToken(false), applyOptions(dryRun))
	if err != nil {
		return "", m.explainError(err, "apply ServiceAccount "+rbac.CrossClusterAccount)
	}
	return account.UID, nil
}

// ensureToken returns the Secret with a ServiceAccount token that the member cluster accepts, and creates the token if
// needed. It uses a token from a Secret because such a token does not expire. The token is copied to the other member
// clusters, and nothing could renew those copies if it expired.
func (m *Member) ensureToken(ctx context.Context, accountUID types.UID) (*corev1.Secret, error) {
	secrets := m.clients.Kube.CoreV1().Secrets(m.clients.Namespace)
	if err := m.discardInvalidToken(ctx, accountUID); err != nil {
		return nil, m.explainError(err, "renew Secret "+rbac.CrossClusterAccount)
	}
	request := applycore.Secret(rbac.CrossClusterAccount, m.clients.Namespace).WithLabels(partOfLabels).WithType(corev1.SecretTypeServiceAccountToken).
		WithAnnotations(map[string]string{corev1.ServiceAccountNameKey: rbac.CrossClusterAccount})
	var secret *corev1.Secret
	cause := errors.New("the token controller has not filled the Secret")
	const immediate, dryRun = true, false
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, tokenTimeout, immediate, func(context.Context) (done bool, err error) {
		// Apply the Secret on every poll, because it can disappear. If an earlier ServiceAccount of this name was just
		// deleted, the token controller may still be deleting that account's tokens, and can delete the new Secret too.
		secret, err = secrets.Apply(ctx, request, applyOptions(dryRun))
		if err != nil || authInfoOf(secret).Token == "" {
			return false, m.explainError(err, "apply Secret "+rbac.CrossClusterAccount)
		}
		cause = m.testCredentials(ctx, authInfoOf(secret))
		return cause == nil, nil
	})
	if wait.Interrupted(err) {
		return nil, fault.New(fault.Transient, "cluster %s has no working token in Secret %s", m.Name, rbac.CrossClusterAccount).
			Because("%w", cause).
			WithAdvice("check that context %s leads to the API server itself and not to an authenticating proxy, and run the command again", m.Name)
	}
	return secret, err
}

// discardInvalidToken deletes the token Secret if the API server rejects its token, or if it belongs to an earlier ServiceAccount.
func (m *Member) discardInvalidToken(ctx context.Context, accountUID types.UID) error {
	secrets := m.clients.Kube.CoreV1().Secrets(m.clients.Namespace)
	secret, err := secrets.Get(ctx, rbac.CrossClusterAccount, metav1.GetOptions{})
	if err != nil || secret.Type != corev1.SecretTypeServiceAccountToken || authInfoOf(secret).Token == "" {
		return ignoreNotFound(err)
	}
	// Compare the UID too, because the API server accepts the token of a deleted ServiceAccount for a few more seconds.
	if secret.Annotations[corev1.ServiceAccountUIDKey] == string(accountUID) && !apierrors.IsUnauthorized(m.testCredentials(ctx, authInfoOf(secret))) {
		return nil
	}
	return ignoreNotFound(secrets.Delete(ctx, secret.Name, *metav1.NewPreconditionDeleteOptions(string(secret.UID))))
}

func authInfoOf(token *corev1.Secret) *clientcmdapi.AuthInfo {
	return &clientcmdapi.AuthInfo{Token: string(token.Data[corev1.ServiceAccountTokenKey])}
}
