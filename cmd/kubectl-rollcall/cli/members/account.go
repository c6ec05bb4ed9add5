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

// tokenWait bounds the wait for the token controller, which usually takes milliseconds.
const tokenWait = 30 * time.Second

// applyAccount applies the member's ServiceAccount and Role, and returns the account's UID.
func (m *Member) applyAccount(ctx context.Context, dryRun bool) (types.UID, error) {
	ns := m.clients.Namespace
	grant, err := rbac.ForMember(ns)
	if err != nil {
		return "", err
	}
	if err := grant.Apply(ctx, m.clients, dryRun); err != nil {
		return "", m.explain(err, "apply Role "+grant.Role.Name)
	}
	account, err := m.clients.Kube.CoreV1().ServiceAccounts(ns).Apply(ctx,
		applycore.ServiceAccount(rbac.MemberAccount, ns).WithLabels(partOf).WithAutomountServiceAccountToken(false), applyOptions(dryRun))
	if err != nil {
		return "", m.explain(err, "apply ServiceAccount "+rbac.MemberAccount)
	}
	return account.UID, nil
}

// token returns the Secret with a ServiceAccount token that the member cluster accepts. A token from a Secret does
// not expire. That is necessary, because nothing could renew its copies in the other member clusters.
func (m *Member) token(ctx context.Context, account types.UID) (*corev1.Secret, error) {
	secrets := m.clients.Kube.CoreV1().Secrets(m.clients.Namespace)
	if err := m.discardInvalidToken(ctx, account); err != nil {
		return nil, m.explain(err, "renew Secret "+rbac.MemberAccount)
	}
	request := applycore.Secret(rbac.MemberAccount, m.clients.Namespace).WithLabels(partOf).WithType(corev1.SecretTypeServiceAccountToken).
		WithAnnotations(map[string]string{corev1.ServiceAccountNameKey: rbac.MemberAccount})
	var secret *corev1.Secret
	cause := errors.New("the token controller has not filled the Secret")
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, tokenWait, true, func(context.Context) (done bool, err error) {
		// Applied each time, because the controller may still be deleting the tokens of a previous account.
		secret, err = secrets.Apply(ctx, request, applyOptions(false))
		if err != nil || userOf(secret).Token == "" {
			return false, m.explain(err, "apply Secret "+rbac.MemberAccount)
		}
		cause = m.testCredentials(ctx, userOf(secret))
		return cause == nil, nil
	})
	if wait.Interrupted(err) {
		return nil, fault.New(fault.Transient, "cluster %s has no working token in Secret %s", m.Name, rbac.MemberAccount).
			Because("%w", cause).
			Hint("check that context %s leads to the API server itself and not to an authenticating proxy, and run the command again", m.Name)
	}
	return secret, err
}

func (m *Member) discardInvalidToken(ctx context.Context, account types.UID) error {
	secrets := m.clients.Kube.CoreV1().Secrets(m.clients.Namespace)
	s, err := secrets.Get(ctx, rbac.MemberAccount, metav1.GetOptions{})
	if err != nil || s.Type != corev1.SecretTypeServiceAccountToken || userOf(s).Token == "" {
		return ignoreNotFound(err)
	}
	// The API server accepts a deleted account's token for some more seconds.
	if s.Annotations[corev1.ServiceAccountUIDKey] == string(account) && !apierrors.IsUnauthorized(m.testCredentials(ctx, userOf(s))) {
		return nil
	}
	return ignoreNotFound(secrets.Delete(ctx, s.Name, *metav1.NewPreconditionDeleteOptions(string(s.UID))))
}

func userOf(token *corev1.Secret) *clientcmdapi.AuthInfo {
	return &clientcmdapi.AuthInfo{Token: string(token.Data[corev1.ServiceAccountTokenKey])}
}
