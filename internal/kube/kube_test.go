package kube_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

func TestExplain(t *testing.T) {
	t.Parallel()
	secrets := schema.GroupResource{Resource: "secrets"}
	for name, c := range map[string]struct {
		err   error
		code  fault.Code
		parts []string
	}{
		"a missing right is named with verb, resource and namespace": {
			apierrors.NewForbidden(secrets, "k", errors.New(`User "system:serviceaccount:net:rollcall" cannot get resource "secrets" in API group "" in the namespace "net"`)), fault.Config,
			[]string{"get secrets net/k", "grant this service account permission to get secrets in namespace net"},
		},
		"a user gets no advice about a service account": {
			apierrors.NewForbidden(secrets, "k", errors.New(`User "guest" cannot get resource "secrets" in API group "" in the namespace "net"`)), fault.Config,
			[]string{`in the namespace "net"; ask an administrator for permission to get secrets in namespace net`},
		},
		"a policy that refuses is no missing right": {
			apierrors.NewForbidden(secrets, "k", errors.New("ValidatingAdmissionPolicy 'names' with binding 'names' denied request: names begin with team-")), fault.Config,
			[]string{"names begin with team-; an admission policy rejected"},
		},
		"nor is a quota": {
			apierrors.NewForbidden(secrets, "k", errors.New("exceeded quota: q, requested: pods=1, used: pods=5, limited: pods=5")), fault.Config,
			[]string{"limited: pods=5; raise the ResourceQuota"},
		},
		"nor is a rule that nobody here knows": {
			apierrors.NewForbidden(secrets, "k", errors.New("not on Sundays")), fault.Config, []string{"not on Sundays; admission control rejected the request, not RBAC"},
		},
		"credentials nobody knows":        {apierrors.NewUnauthorized("who?"), fault.Config, []string{"rejected the credentials"}},
		"something that isn't there":      {apierrors.NewNotFound(secrets, "k"), fault.Config, []string{"not found"}},
		"something that makes no sense":   {apierrors.NewBadRequest("what?"), fault.Config, []string{"what?"}},
		"something the server won't have": {apierrors.NewInvalid(schema.GroupKind{Kind: "Secret"}, "k", nil), fault.Config, []string{"invalid"}},
		"a server that is overwhelmed":    {apierrors.NewTooManyRequests("later", 1), fault.Transient, []string{"later"}},
		"a server in trouble":             {apierrors.NewInternalError(errors.New("oops")), fault.Transient, []string{"oops"}},
		"a request that took too long":    {apierrors.NewTimeoutError("slow", 1), fault.Transient, []string{"slow"}},
		"a connection that broke":         {errors.New("connection refused"), fault.Transient, []string{"get secrets net/k: connection refused"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := kube.WrapAPIError(c.err, "get", "secrets", "net", "k")
			require.Equal(t, c.code, fault.CodeOf(err))
			require.ErrorIs(t, err, c.err)
			for _, p := range c.parts {
				require.ErrorContains(t, err, p)
			}
		})
	}
	require.NoError(t, kube.WrapAPIError(nil, "get", "secrets", "net", "k"))
}

const kubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"x",
	"clusters":[{"name":"c","cluster":{"server":"https://192.0.2.1"}}],
	"contexts":[{"name":"x","context":{"cluster":"c","namespace":"net"}}]}`

func TestConfigOutsideOfACluster(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	path := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(path, []byte(kubeconfig), 0o600))
	t.Setenv("KUBECONFIG", path)
	c, ns, err := kube.LoadConfig("")
	require.NoError(t, err)
	require.Equal(t, "https://192.0.2.1", c.Host)
	require.Equal(t, "net", ns, "the kubeconfig's own namespace")
	_, ns, err = kube.LoadConfig("other")
	require.NoError(t, err)
	require.Equal(t, "other", ns)
}

func TestConfigSaysWhatToDoWithoutACluster(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "missing"))
	_, _, err := kube.LoadConfig("net")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "run inside a cluster or set KUBECONFIG")

	path := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(path, []byte("{nonsense"), 0o600))
	t.Setenv("KUBECONFIG", path)
	_, _, err = kube.LoadConfig("")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "set KUBECONFIG")
}

// The words are Kubernetes' own, of each admission plugin.
func TestRefusalsAreToldByTheirWords(t *testing.T) {
	t.Parallel()
	for words, advice := range map[string]string{
		`pods "a" is forbidden: failed quota: q: must specify limits.cpu for: run`:                                                      "LimitRange with defaults",
		`pods "a" is forbidden: minimum memory usage per Container is 64Mi, but request is 24Mi`:                                        "a LimitRange in the namespace rejects",
		`pods "a" is forbidden: violates PodSecurity "restricted:latest": runAsNonRoot != true`:                                         "Pod Security level",
		`pods "a" is forbidden: unable to validate against any security context constraint: [provider "restricted-v2": Forbidden: ...]`: "components/openshift",
		`admission webhook "validate.example" denied the request: no label team`:                                                        "admission webhook",
		`jobs.batch "a" is forbidden: unable to create new content in namespace net because it is being terminated`:                     "being deleted",
		`pods is forbidden: User "ana" cannot list resource "pods" in API group "" in the namespace "net"`:                              "",
	} {
		require.Contains(t, kube.AdmissionAdvice(words).String(), advice, words)
		require.Equal(t, advice == "", kube.AdmissionAdvice(words).IsEmpty(), words)
	}
}

func TestMemberClusterThatLogsInByAProgramIsToldApart(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "members")
	require.NoError(t, os.WriteFile(path, []byte(`{"apiVersion":"v1","kind":"Config",
		"clusters":[{"name":"c","cluster":{"server":"https://192.0.2.1"}}],
		"users":[{"name":"u","user":{"exec":{"apiVersion":"client.authentication.k8s.io/v1","command":"no-such-login","interactiveMode":"Never"}}}],
		"contexts":[{"name":"east","context":{"cluster":"c","user":"u"}}]}`), 0o600))
	_, err := kube.ClientsByContext(path, "net")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "cluster east of "+path+" uses the credential plugin no-such-login, which is not installed; use a service account token for that cluster")
}

func TestNewBoundsEveryRequestAndLeavesTheConfigurationAlone(t *testing.T) {
	t.Parallel()
	config := &rest.Config{Host: "https://192.0.2.1"}
	c, err := kube.New(config, "net")
	require.NoError(t, err)
	require.Equal(t, "net", c.Namespace)
	require.Zero(t, config.Timeout)
	require.Less(t, kube.RequestTimeout.Seconds(), 180.0/3, "a hanging renewal ends before the lock does")
	_, err = kube.New(&rest.Config{Host: "https://192.0.2.1", TLSClientConfig: rest.TLSClientConfig{CAData: []byte("nonsense")}}, "net")
	require.Equal(t, fault.Config, fault.CodeOf(err))
}
