//go:build integration

package manifests

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/admission"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// guardedSite has the network "chain", whose status lists workloads.
type guardedSite struct {
	kubetest.Site
	versions int
}

func newGuardedSite(t *testing.T, workloads string, options ...kubetest.Option) *guardedSite {
	t.Helper()
	s := &guardedSite{Site: kubetest.NewSite(t, options...)}
	applyGuard(t, s.Site)
	awaitGuard(t, s.Site)
	s.CreateNetwork(t, "chain", map[string]any{
		"chain": map[string]any{"chainID": "x-1", "rpc": "http://{pod}:26657"}, "stake": map[string]any{"amount": "1stake"},
		"drift": map[string]any{"policy": "report"},
	})
	s.createPaused(t, "probe", 1)
	s.list(t, workloads)
	return s
}

func (s *guardedSite) createPaused(t *testing.T, name string, replicas int32) {
	t.Helper()
	s.CreateStatefulSet(t, name, replicas, map[string]string{"app": name}, func(spec *appsv1.StatefulSetSpec) {
		spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1000))}}
	})
}

func (s *guardedSite) patchNetwork(t *testing.T, body string, subresource ...string) {
	t.Helper()
	_, err := s.Objects(v1alpha1.NetworkResource).Patch(t.Context(), "chain", types.MergePatchType, []byte(body), metav1.PatchOptions{}, subresource...)
	require.NoError(t, err)
}

// list writes status.workloads, and waits until the policy has seen that write and all earlier writes of the network.
func (s *guardedSite) list(t *testing.T, workloads string) {
	t.Helper()
	s.versions++
	version := fmt.Sprint("version-", s.versions)
	s.patchNetwork(t, fmt.Sprintf(`{"status":{"workloads":[%s,{"name":"statefulset/probe","neededPods":1,"validator":%q}]}}`, workloads, version), "status")
	observe.Until(t, 2*time.Minute, 50*time.Millisecond, "the policy to take effect", func(context.Context) error {
		if err := s.try(t, "probe", `{"spec":{"replicas":0}}`); err == nil || !regexp.MustCompile(version+`\b`).MatchString(err.Error()) {
			return errors.Join(errors.New("no denial with the new status"), err)
		}
		return nil
	})
}

func (s *guardedSite) tryDelete(t *testing.T, name string) error {
	t.Helper()
	return s.Admin().AppsV1().StatefulSets(s.NS).Delete(t.Context(), name, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
}

// try sends a patch as a dry run.
func (s *guardedSite) try(t *testing.T, name, body string, subresource ...string) error {
	t.Helper()
	return s.Admin().AppsV1().RESTClient().Patch(types.MergePatchType).Namespace(s.NS).Resource("statefulsets").Name(name).SubResource(subresource...).
		Param("dryRun", metav1.DryRunAll).Body([]byte(body)).Do(t.Context()).Error()
}

const (
	fiveOfSix = `{"name":"statefulset/validator","neededPods":5,"quorumPods":4,"validator":"validator-4"}`
	newImage  = `"template":{"spec":{"containers":[{"name":"node","image":"chain:v9"}]}}`
)

func TestTheGuardDeniesWhatWouldStopABondedValidator(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix+`,{"name":"statefulset/sentry"}`)
	plugin := "kubectl rollcall -n " + s.NS + " --network chain"
	const keepSix = "put replicas: 6 into the chart or the manifest, and replace a helm rollback with an upgrade to the earlier values; "
	denials := map[string]string{
		`"replicas":4`:           "from 6 to 4 would stop the bonded validator validator-4; " + keepSix + "to shrink the set, first run: " + plugin + " scale 4; in an",
		`"replicas":null`:        "from 6 to 1 would stop the bonded validator validator-4; " + keepSix + "in an emergency",
		`"ordinals":{"start":1}`: "another spec.ordinals.start would delete pods of this StatefulSet; keep 0 in its manifest",
		`"updateStrategy":null`:  "put updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}} into the chart or the manifest",

		`"updateStrategy":{"rollingUpdate":{"partition":5}},` + newImage: "deploy changes with: " + plugin + " roll --outdated",

		`"replicas":5`: "", `"replicas":7`: "", newImage: "",
		`"updateStrategy":{"rollingUpdate":{"partition":6}}`:                    "",
		`"updateStrategy":{"type":"OnDelete","rollingUpdate":null},` + newImage: "",
	}
	for _, name := range []string{"validator", "sentry", "database"} {
		s.createPaused(t, name, 6)
		for change, denial := range denials {
			if err := s.try(t, name, `{"spec":{`+change+`}}`); name == "validator" && denial != "" {
				require.ErrorContains(t, err, denial)
			} else {
				require.NoError(t, err, "%s %s", name, change)
			}
		}
		require.Equal(t, name == "validator", s.tryDelete(t, name) != nil, "whether the deletion of %s is denied", name)
	}
	require.ErrorContains(t, s.try(t, "validator", `{"spec":{"replicas":4}}`, "scale"), "from 6 to 4")
	require.ErrorContains(t, s.try(t, "validator", `{"spec":{"replicas":0}}`, "scale"), "from 6 to 0")

	sets := s.Admin().AppsV1().StatefulSets(s.NS)
	_, err := sets.Patch(t.Context(), "validator", types.MergePatchType, []byte(`{"spec":{"replicas":2}}`), metav1.PatchOptions{FieldManager: "rollcall"})
	require.NoError(t, err)
	require.NoError(t, sets.Delete(t.Context(), "validator", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}))
}

func TestARolloutThatWasNeverPausedDeploysNothingUnlessTheUserOptsOut(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.CreateStatefulSet(t, "validator", 5, map[string]string{"app": "validator"})
	require.ErrorContains(t, s.try(t, "validator", `{"spec":{`+newImage+`}}`), "without a quorum check")
	require.NoError(t, s.try(t, "validator", `{"spec":{"replicas":6}}`))
	s.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/automatic-rollouts":"true"}}}`)
	s.list(t, fiveOfSix)
	require.NoError(t, s.try(t, "validator", `{"spec":{`+newImage+`}}`))
	require.Error(t, s.try(t, "validator", `{"spec":{"replicas":4}}`))
}

func TestKubectlScaleUnderThePolicyAdopt(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	s.createPaused(t, "validator", 5)
	allowed := func(spec, lockHolder string) (counts []int) {
		s.patchNetwork(t, `{"spec":{"drift":`+spec+`}}`)
		s.patchNetwork(t, `{"status":{"lockHolder":"`+lockHolder+`"}}`, "status")
		s.list(t, fiveOfSix)
		for count := range 5 {
			body := fmt.Sprintf(`{"spec":{"replicas":%d}}`, count)
			require.Error(t, s.try(t, "validator", body), "a manifest requests no count")
			if s.try(t, "validator", body, "scale") == nil {
				counts = append(counts, count)
			}
		}
		return counts
	}
	require.Empty(t, allowed(`{"policy":"restore"}`, ""))
	require.Equal(t, []int{4}, allowed(`{"policy":"adopt"}`, ""))
	require.Empty(t, allowed(`{"policy":"adopt"}`, "ann: roll"), "the run may have stopped a validator")
	s.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/disposable":"true"}}}`)
	require.Equal(t, []int{0, 4}, allowed(`{"policy":"adopt"}`, ""), "a devnet can be stopped for a reset")
	require.NoError(t, s.tryDelete(t, "validator"), "a devnet can be deleted")
}

func TestTheOverrideInADenialWorksOnce(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix+`,{"name":"statefulset/alice","neededPods":1,"validator":"alice"}`)
	admin := s.Admin()
	s.createPaused(t, "validator", 5)
	require.Error(t, patch(t, admin, s.NS, "validator", `{"metadata":{"annotations":{"rollcall.dev/break-glass":""}},"spec":{"replicas":4}}`), "it needs a reason")
	require.NoError(t, patch(t, admin, s.NS, "validator", emergencyPatch(t, scale(t, admin, s.NS, "validator", 3))))
	requireReplicas(t, admin, s.NS, "validator", 3)
	require.ErrorContains(t, patch(t, admin, s.NS, "validator", `{"spec":{"replicas":2}}`), "from 3 to 2")

	s.createPaused(t, "alice", 1)
	denial := s.tryDelete(t, "alice")
	require.ErrorContains(t, denial, "first run: kubectl rollcall -n "+s.NS+" --network chain remove alice;")
	require.NoError(t, patch(t, admin, s.NS, "alice", emergencyPatch(t, denial)))
	require.NoError(t, s.tryDelete(t, "alice"))
}

func TestTheGuardProtectsADeployment(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, `{"name":"deployment/bob","neededPods":1,"validator":"bob","hasOnePod":true}`)
	s.createPaused(t, "bob", 1)
	set, deployments := s.StatefulSet(t, "bob"), s.Admin().AppsV1().Deployments(s.NS)
	_, err := deployments.Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "bob"}, Spec: appsv1.DeploymentSpec{Selector: set.Spec.Selector, Template: set.Spec.Template},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	change := func(body string, subresource ...string) error {
		return s.Admin().AppsV1().RESTClient().Patch(types.MergePatchType).Namespace(s.NS).Resource("deployments").Name("bob").
			SubResource(subresource...).Body([]byte(body)).Do(t.Context()).Error()
	}
	require.NoError(t, s.tryDelete(t, "bob"), "the StatefulSet of that name is not listed")
	require.ErrorContains(t, deployments.Delete(t.Context(), "bob", metav1.DeleteOptions{}), "remove bob")
	require.ErrorContains(t, change(`{"spec":{"replicas":2}}`, "scale"), "double-sign")
	observe.Until(t, time.Minute, 50*time.Millisecond, "the Deployment's pod", func(context.Context) error {
		if err := change(`{"spec":{` + newImage + `}}`); err == nil || !strings.Contains(err.Error(), "rollout pause deployment bob") {
			return errors.Join(errors.New("no advice to pause"), err)
		}
		return change(`{"spec":{"paused":true}}`)
	})
	require.NoError(t, change(`{"spec":{`+newImage+`}}`))
	require.ErrorContains(t, change(`{"spec":{"paused":false}}`), "roll --outdated")
	require.NoError(t, change(emergencyPatch(t, change(`{"spec":{"replicas":0}}`, "scale"))))
}

func TestTheGuardEndsWithATeardownOrItsNamespace(t *testing.T) {
	t.Parallel()
	s := newGuardedSite(t, fiveOfSix)
	denial := s.Objects(v1alpha1.NetworkResource).Delete(t.Context(), "chain", metav1.DeleteOptions{})
	s.Shell(t, printedCommand(t, denial, "annotate vnet"))
	observe.Until(t, time.Minute, 50*time.Millisecond, "the end of the guard", func(context.Context) error { return s.tryDelete(t, "probe") })
	require.NoError(t, s.try(t, "probe", `{"spec":{"updateStrategy":null,`+newImage+`}}`))
	require.NoError(t, s.Objects(v1alpha1.NetworkResource).Delete(t.Context(), "chain", metav1.DeleteOptions{}))

	// The finalizer keeps the network, so only the namespace's deletion can end the guard.
	s = newGuardedSite(t, fiveOfSix)
	s.patchNetwork(t, `{"metadata":{"finalizers":["example.test/keep"]}}`)
	require.NoError(t, s.Admin().CoreV1().Namespaces().Delete(t.Context(), s.NS, metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		sets, err := s.Admin().AppsV1().StatefulSets(s.NS).List(t.Context(), metav1.ListOptions{})
		return err == nil && len(sets.Items) == 0
	}, time.Minute, 200*time.Millisecond)
	s.patchNetwork(t, `{"metadata":{"finalizers":null}}`)
}

// printedCommand returns the kubectl command in a denial that has the given words.
func printedCommand(t *testing.T, denial error, words string) string {
	t.Helper()
	require.Error(t, denial)
	command := regexp.MustCompile(`kubectl (-n \S+ )?` + words + ` [^;]*`).FindString(denial.Error())
	require.NotEmpty(t, command, denial.Error())
	return command
}

// emergencyPatch returns the patch of the kubectl command in a refusal.
func emergencyPatch(t *testing.T, refusal error) string {
	t.Helper()
	require.Error(t, refusal)
	command := regexp.MustCompile(`kubectl -n \S+ patch \S+ \S+ --type=merge -p '(.*)'`).FindStringSubmatch(refusal.Error())
	require.NotNil(t, command, refusal.Error())
	return command[1]
}

func requireReplicas(t *testing.T, c kubernetes.Interface, ns, name string, want int32) {
	t.Helper()
	s, err := c.AppsV1().StatefulSets(ns).GetScale(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, want, s.Spec.Replicas)
}

// applyGuard installs the policy once for each API server.
func applyGuard(t *testing.T, s kubetest.Site) {
	t.Helper()
	once, _ := guardInstallations.LoadOrStore(s.ControlPlane, &sync.Once{})
	once.(*sync.Once).Do(func() { require.NoError(t, admission.InstallGuard(t.Context(), s.Clients(t, "test"), nil)) })
}

// awaitGuard waits until the API server has loaded the last of the policies.
func awaitGuard(t *testing.T, s kubetest.Site) {
	t.Helper()
	observe.Until(t, time.Minute, 50*time.Millisecond, "the last policy to take effect", func(ctx context.Context) error {
		crds := kubetest.Site{ControlPlane: s.ControlPlane}.Objects(crdResource)
		if err := crds.Delete(ctx, "deploymentlocks.rollcall.dev", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}); !kube.IsGuardDenial(err) {
			return errors.Join(errors.New("no denial"), err)
		}
		return nil
	})
}

var guardInstallations sync.Map

func scale(t *testing.T, c kubernetes.Interface, ns, name string, replicas int32) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		s, err := c.AppsV1().StatefulSets(ns).GetScale(ctx, name, metav1.GetOptions{})
		require.NoError(t, err)
		s.Spec.Replicas = replicas
		_, err = c.AppsV1().StatefulSets(ns).UpdateScale(ctx, name, s, metav1.UpdateOptions{})
		return err
	})
}

func patch(t *testing.T, c kubernetes.Interface, ns, name, body string) error {
	t.Helper()
	_, err := c.AppsV1().StatefulSets(ns).Patch(t.Context(), name, types.MergePatchType, []byte(body), metav1.PatchOptions{})
	return err
}
