//go:build integration

package manifests

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	typedappsv1 "k8s.io/client-go/kubernetes/typed/apps/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestTheGitOpsGuardDeniesOnlyAToolsHarmfulChanges(t *testing.T) {
	t.Parallel()
	var listed []string
	for i := range 30 {
		listed = append(listed, fmt.Sprintf(`{"name":"statefulset/set-%d"}`, i))
	}
	for _, name := range []string{"replaced", "forced", "pruned", "by-kubectl"} {
		listed = append(listed, `{"name":"statefulset/`+name+`"}`)
	}
	s := newGuardedSite(t, strings.Join(listed, ",")).Site
	const template = `{"spec":{"template":{"spec":{"containers":[{"name":"node","image":"chain:v1"}]}}}}`
	sets := 0
	try := func(mark, change string, o metav1.PatchOptions) error {
		sets++
		name := fmt.Sprint("set-", sets)
		createGuarded(t, s, name, mark)
		_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), name, types.MergePatchType, []byte(change), o)
		return err
	}
	tool := metav1.PatchOptions{FieldManager: "helm-controller"}
	for _, c := range []struct{ mark, change, denial string }{
		{`hold":"true"`, template, "is replacing a pod"},
		{`on-delete":"restart"`, template, "is replacing a pod"},
		{`on-delete":"pinned"`, template, ""},
		{`outdated-images":"chain:v0,chain:v1"`, template, "predates the last upgrade"},
		{`outdated-images":"chain:v10"`, template, ""},
		{`scaled-by":"my-chain"`, `{"spec":{"replicas":null}}`, "commit 2 replicas, or lower spec.validators of ValidatorNetwork chain"},
		{`scaled-by":"my-chain"`, `{"spec":{"replicas":3}}`, ""},
		{`replicas":"2"`, `{"spec":{"replicas":1}}`, ""},
		{`replicas":"2"`, `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`, "spec.updateStrategy.type"},
		{`replicas":"2"`, `{"spec":{"updateStrategy":{"rollingUpdate":{"partition":1}}}}`, "lowering the partition from 1000 to 1"},
		{`replicas":"2"`, `{"spec":{"updateStrategy":null}}`, "lowering the partition from 1000 to 0"},
		{`replicas":"2"`, `{"spec":{"updateStrategy":{"rollingUpdate":null}}}`, "lowering the partition from 1000 to 0"},
		{`replicas":"2"`, `{"spec":{"updateStrategy":{"rollingUpdate":{"partition":2}}}}`, ""},
		{`replicas":"2"`, `{"spec":{"ordinals":{"start":1}}}`, "spec.ordinals.start would delete pods of this StatefulSet; keep 0"},
		{`replicas":"2"`, `{"spec":{"ordinals":{"start":0}}}`, ""},
	} {
		if err := try(c.mark, c.change, tool); c.denial == "" {
			assert.NoError(t, err, "%s %s", c.mark, c.change)
		} else {
			assert.ErrorContains(t, err, c.denial, "%s %s", c.mark, c.change)
		}
	}
	require.NoError(t, try(`hold":"true"`, template, metav1.PatchOptions{FieldManager: "kubectl-patch"}))

	// The marks outlive an uninstalled Rollcall, and then only the command in the denial ends them.
	const fewer = `{"spec":{"replicas":1}}`
	for _, mark := range []string{`hold":"true","rollcall.dev/scaled-by":"chain"`, `on-delete":"restart"`} {
		name := followAnnotateCommand(t, s, try(mark, fewer, tool))
		_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), name, types.MergePatchType, []byte(fewer), tool)
		require.NoError(t, err, mark)
	}

	tool.DryRun = []string{metav1.DryRunAll}
	require.NoError(t, try(`hold":"true"`, template, tool))

	t.Run("Replace=true", func(t *testing.T) { checkReplace(t, s) })
	t.Run("Force=true", func(t *testing.T) { checkForce(t, s) })
}

// createGuarded creates a paused StatefulSet with Rollcall's token and one further annotation.
func createGuarded(t *testing.T, s kubetest.Site, name, mark string) {
	t.Helper()
	s.CreateStatefulSet(t, name, 2, map[string]string{"app": name}, func(spec *appsv1.StatefulSetSpec) {
		spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1000))}}
	})
	require.NoError(t, patch(t, s.Admin(), s.NS, name, `{"metadata":{"annotations":{"rollcall.dev/token":"1","rollcall.dev/`+mark+`}}}`))
}

// fakeArgoCD returns the StatefulSets as an account with the name of Argo CD's controller sees them.
func fakeArgoCD(t *testing.T, s kubetest.Site) typedappsv1.StatefulSetInterface {
	t.Helper()
	config := s.Config()
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:argocd:argocd-application-controller", Groups: []string{"system:masters"}}
	return typedappsv1.NewForConfigOrDie(config).StatefulSets(s.NS)
}

// checkReplace sends what Argo CD sends: the whole manifest, without a field manager.
func checkReplace(t *testing.T, s kubetest.Site) {
	const name = "replaced"
	createGuarded(t, s, name, `hold":"true"`)
	replace := func(client typedappsv1.StatefulSetInterface, annotations map[string]string) error {
		manifest := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: annotations}, Spec: s.StatefulSet(t, name).Spec}
		_, err := client.Update(t.Context(), manifest, metav1.UpdateOptions{})
		return err
	}
	other, tracked := s.Admin().AppsV1().StatefulSets(s.NS), map[string]string{"argocd.argoproj.io/tracking-id": "chain"}
	require.ErrorContains(t, replace(other, tracked), "sync without Replace=true", "an impersonated account")
	denial := replace(fakeArgoCD(t, s), nil)
	require.ErrorContains(t, denial, "sync without Replace=true", "tracking by label")
	require.NoError(t, replace(other, map[string]string{"argocd.argoproj.io/tracking-id": "chain", "rollcall.dev/token": "1"}), "another controller")
}

func checkForce(t *testing.T, s kubetest.Site) {
	remove := func(client typedappsv1.StatefulSetInterface, name string, policy metav1.DeletionPropagation) error {
		createGuarded(t, s, name, `scaled-by":"my-chain"`)
		return client.Delete(t.Context(), name, metav1.DeleteOptions{PropagationPolicy: &policy})
	}
	require.ErrorContains(t, remove(fakeArgoCD(t, s), "forced", metav1.DeletePropagationBackground), "sync without Force=true")
	require.NoError(t, remove(fakeArgoCD(t, s), "pruned", metav1.DeletePropagationForeground))
	require.NoError(t, remove(s.Admin().AppsV1().StatefulSets(s.NS), "by-kubectl", metav1.DeletePropagationBackground))
}

// followAnnotateCommand removes the annotations that the kubectl command in a denial removes, and returns the StatefulSet's name.
func followAnnotateCommand(t *testing.T, s kubetest.Site, denial error) string {
	t.Helper()
	require.Error(t, denial)
	command := regexp.MustCompile(`kubectl -n (\S+) annotate statefulset (\S+)((?: \S+-)+)$`).FindStringSubmatch(denial.Error())
	require.NotNil(t, command, "no command in: %s", denial)
	namespace, name := command[1], command[2]
	for removal := range strings.FieldsSeq(command[3]) {
		body := fmt.Sprintf(`{"metadata":{"annotations":{%q:null}}}`, strings.TrimSuffix(removal, "-"))
		asKubectl := metav1.PatchOptions{FieldManager: "kubectl-annotate"}
		_, err := s.Admin().AppsV1().StatefulSets(namespace).Patch(t.Context(), name, types.MergePatchType, []byte(body), asKubectl)
		require.NoError(t, err)
	}
	return name
}
