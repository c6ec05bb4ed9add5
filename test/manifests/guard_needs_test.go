//go:build integration

package manifests

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// need makes validator-0 need objects, which are given as a JSON list.
func (s *guardedSite) need(t *testing.T, objects string) {
	t.Helper()
	s.patchNetwork(t, `{"status":{"needs":{"nodes":[{"name":"validator-0","objects":`+objects+`}]}}}`, "status")
	s.list(t, fiveOfSix)
}

func (s *guardedSite) createSecret(t *testing.T, meta metav1.ObjectMeta) {
	t.Helper()
	_, err := s.Admin().CoreV1().Secrets(s.NS).Create(t.Context(), &corev1.Secret{ObjectMeta: meta}, metav1.CreateOptions{})
	require.NoError(t, err)
}

func (s *guardedSite) deleteSecret(t *testing.T, name string) error {
	t.Helper()
	return s.Admin().CoreV1().Secrets(s.NS).Delete(t.Context(), name, metav1.DeleteOptions{})
}

func TestTheOverrideInTheDenialOfANeededObjectWorks(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.need(t, `["secret/keys"]`)
	s.createSecret(t, metav1.ObjectMeta{Name: "keys"})
	s.createSecret(t, metav1.ObjectMeta{Name: "other"})
	require.NoError(t, s.deleteSecret(t, "other"))
	s.Shell(t, printedCommand(t, s.deleteSecret(t, "keys"), "annotate secret/keys"))
	require.NoError(t, s.deleteSecret(t, "keys"))
}

// The owner is a ConfigMap, which stands in for a resource such as an ExternalSecret. The garbage collector is real.
func TestAControllerRotatesItsSecret(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.need(t, `["secret/controlled","secret/owned","secret/hook","secret/plain"]`)
	configMaps := s.Admin().CoreV1().ConfigMaps(s.NS)
	owner, err := configMaps.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "owner"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	ownedBy := func(name string, controls bool) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: owner.Name, UID: owner.UID, Controller: &controls}}}
	}
	config := s.Config()
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:secrets:controller", Groups: []string{"system:masters"}}
	controller := typedcorev1.NewForConfigOrDie(config).Secrets(s.NS)

	s.createSecret(t, metav1.ObjectMeta{Name: "plain"})
	_, err = controller.Update(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "plain"}, StringData: map[string]string{"a": "b"}}, metav1.UpdateOptions{})
	require.NoError(t, err, "a rotation in place")
	require.True(t, kube.IsGuardDenial(controller.Delete(t.Context(), "plain", metav1.DeleteOptions{})), "nothing shows that it returns")

	s.createSecret(t, ownedBy("owned", false))
	require.True(t, kube.IsGuardDenial(s.deleteSecret(t, "owned")))
	require.NoError(t, controller.Delete(t.Context(), "owned", metav1.DeleteOptions{}))

	s.createSecret(t, metav1.ObjectMeta{Name: "hook", Annotations: map[string]string{"helm.sh/hook": "pre-upgrade"}})
	require.NoError(t, s.deleteSecret(t, "hook"))

	s.createSecret(t, ownedBy("controlled", true))
	require.NoError(t, s.deleteSecret(t, "controlled"), "a user forces a rotation")

	// After its owner's deletion, nothing would create the Secret again. The unneeded one shows when the collector has had its turn.
	s.createSecret(t, ownedBy("controlled", true))
	s.createSecret(t, ownedBy("unneeded", true))
	require.NoError(t, configMaps.Delete(t.Context(), owner.Name, metav1.DeleteOptions{}))
	s.awaitNoSecret(t, "unneeded")
	require.Never(t, func() bool {
		_, err := controller.Get(t.Context(), "controlled", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}, time.Second, 100*time.Millisecond)
	s.need(t, `["secret/plain"]`)
	s.awaitNoSecret(t, "controlled")
}

func (s *guardedSite) awaitNoSecret(t *testing.T, name string) {
	t.Helper()
	observe.Until(t, 2*time.Minute, 100*time.Millisecond, "the deletion of Secret "+name, func(ctx context.Context) error {
		if _, err := s.Admin().CoreV1().Secrets(s.NS).Get(ctx, name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return errors.Join(errors.New("it exists"), err)
		}
		return nil
	})
}

func TestNeededObjectsGoWithADevnetOrANamespace(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.need(t, `["secret/keys"]`)
	s.createSecret(t, metav1.ObjectMeta{Name: "keys"})
	s.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/disposable":"true"}}}`)
	observe.Until(t, time.Minute, 50*time.Millisecond, "a devnet's Secret", func(context.Context) error { return s.deleteSecret(t, "keys") })

	s = newGuardedSite(t, fiveOfSix)
	s.need(t, `["secret/keys"]`)
	s.createSecret(t, metav1.ObjectMeta{Name: "keys"})
	s.Shell(t, "kubectl delete namespace --timeout 2m "+s.NS)
}

// A validator keeps the names of its objects when it moves to another cluster.
func TestTheGuardProtectsOnlyTheClusterThatRunsANode(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.createSecret(t, metav1.ObjectMeta{Name: "keys"})
	s.createPaused(t, "alice", 1)
	s.patchNetwork(t, `{"status":{"needs":{"nodes":[{"name":"alice","cluster":"west","objects":["secret/keys"]}]}}}`, "status")
	for member, isProtected := range map[string]bool{`"west"`: true, `"east"`: false, "null": true} {
		s.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/member":`+member+`}}}`)
		s.list(t, `{"name":"statefulset/alice","cluster":"west","neededPods":1,"validator":"alice"}`)
		err := s.Admin().CoreV1().Secrets(s.NS).Delete(t.Context(), "keys", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
		require.Equal(t, isProtected, kube.IsGuardDenial(err), "%s: %v", member, err)
		require.Equal(t, isProtected, kube.IsGuardDenial(s.tryDelete(t, "alice")), member)
		require.Equal(t, isProtected, kube.IsGuardDenial(s.try(t, "alice", `{"spec":{"updateStrategy":null}}`)), member)
	}
}

func TestAStagedChangePrintsTheNextCommand(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.patchNetwork(t, `{"status":{"configMaps":[{"name":"settings","contents":[{"digest":"0"}]}]}}`, "status")
	s.list(t, fiveOfSix)
	s.createPaused(t, "validator", 5)
	s.createPaused(t, "database", 1)
	kubectl := func(args string) string { return s.Shell(t, "kubectl -n "+s.NS+" "+args) }
	kubectl("create configmap settings")
	kubectl("create configmap other")
	next := "deploy it with: kubectl rollcall -n " + s.NS + " --network chain roll --outdated"
	for command, warns := range map[string]bool{
		"set image statefulset/validator node=v2": true, "rollout restart statefulset/validator": true, `patch configmap settings -p '{"data":{"a":"b"}}'`: true,
		"set image statefulset/database node=v2": false, "label statefulset/validator a=b": false, "label configmap settings a=b": false,
		`patch configmap other -p '{"data":{"a":"b"}}'`: false,
	} {
		if output := kubectl(command); warns {
			require.Contains(t, output, next, command)
		} else {
			require.NotContains(t, output, "Warning", command)
		}
	}
}
