package devnet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func options(t *testing.T, change ...func(*Options)) *Options {
	t.Helper()
	p, err := profile.Find("pocket")
	require.NoError(t, err)
	o := &Options{Profile: p, Image: "local.test/pocketd:dev", Validators: 4, Accounts: 16, BlockTime: time.Second, RollcallImage: "local.test/rollcall:dev", NodeImage: "local.test/rollcall-node:dev"}
	for _, c := range change {
		c(o)
	}
	require.NoError(t, o.Complete())
	return o
}

// objects reads a file as the API server does: a field that an object doesn't have is an error.
func objects(t *testing.T, text []byte) map[string]*unstructured.Unstructured {
	t.Helper()
	all := map[string]*unstructured.Unstructured{}
	for _, u := range kubetest.Decode(t, text) {
		if scheme.Scheme.Recognizes(u.GroupVersionKind()) {
			typed, err := scheme.Scheme.New(u.GroupVersionKind())
			require.NoError(t, err)
			require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, typed, true), u.GetName())
		}
		all[u.GetKind()+" "+u.GetName()] = u
	}
	return all
}

func as[T any](t *testing.T, u *unstructured.Unstructured) (typed T) {
	t.Helper()
	require.NotNil(t, u)
	require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &typed, true))
	return typed
}

func file(t *testing.T, o *Options) (string, map[string]*unstructured.Unstructured) {
	t.Helper()
	network, err := o.NetworkManifest()
	require.NoError(t, err)
	own, err := o.RollcallManifest(true)
	require.NoError(t, err)
	text := string(network) + "---\n" + string(own)
	return text, objects(t, []byte(text))
}

func TestTheFile(t *testing.T) {
	t.Parallel()
	o := options(t)
	text, all := file(t, o)
	again, _ := file(t, options(t))
	require.Equal(t, text, again, "the same options, the same file")
	require.NotRegexp(t, `<[a-zA-Z]+>|!each`, text)
	for name, u := range all {
		require.NotContains(t, name, "Secret ", "no key is in the file")
		if name != "Namespace pocket" {
			require.Equal(t, "pocket", u.GetNamespace(), name)
		}
	}
	set := as[appsv1.StatefulSet](t, all["StatefulSet validator"])
	require.Nil(t, set.Spec.Replicas, "applying the file again stops nobody")
	require.Equal(t, []string{"/rollcall/rollcall-node", "run", "--route-clients", "--", "pocketd", "start"}, set.Spec.Template.Spec.Containers[0].Command)
	var secrets []string
	for _, s := range set.Spec.Template.Spec.Volumes[4].Projected.Sources {
		if s.Secret != nil {
			secrets = append(secrets, s.Secret.Name)
		}
	}
	require.Len(t, secrets, 16)

	network := as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork pocket"])
	require.EqualValues(t, 4, network.Spec.Validators)
	require.Equal(t, "pocket-devnet-1", network.Spec.Chain.ChainID)
	require.Equal(t, map[string]string{"bech32Prefix": "pokt", "coinType": "118", "denom": "upokt", "gasPrice": "0.002upokt", "powerReduction": "1000000"}, network.Spec.Chain.Options)
	require.Equal(t, "100000000upokt", network.Spec.Stake.Amount)

	require.Equal(t, "{name}-operator", network.Spec.Keys.OperatorSecret)
	var readable []string
	for _, rule := range as[rbacv1.Role](t, all["Role rollcall-network-pocket"]).Rules {
		if rule.Resources[0] == "secrets" {
			require.NotEmpty(t, rule.ResourceNames, "Secrets are readable only by name")
			readable = append(readable, rule.ResourceNames...)
		}
	}
	operators := strings.Fields(strings.ReplaceAll(strings.Join(secrets, " "), "-keys", "-operator"))
	replacement := []string{"validator-16-keys", "validator-16-operator"}
	require.ElementsMatch(t, slices.Concat(secrets, operators, replacement), readable, "the mounted Secrets, and the operator Secrets that no pod mounts")
	require.Equal(t, "pocket", as[rbacv1.RoleBinding](t, all["RoleBinding rollcall"]).Subjects[0].Namespace)
	job := as[batchv1.CronJob](t, all["CronJob scale-up"])
	require.Equal(t, "local.test/rollcall:dev", job.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Image)
	require.Contains(t, all, "WorkflowTemplate scale-up")
	without, err := o.RollcallManifest(false)
	require.NoError(t, err)
	require.NotContains(t, string(without), "argoproj.io/v1alpha1")
}

// A Job can't be changed: one that says something else needs another name.
func TestTheJobsName(t *testing.T) {
	t.Parallel()
	name := func(change ...func(*Options)) (job string) {
		_, all := file(t, options(t, change...))
		for name := range all {
			if strings.HasPrefix(name, "Job ") {
				job = name
			}
		}
		return job
	}
	first := name()
	require.Regexp(t, "^Job genesis-[0-9a-f]{8}$", first)
	require.Equal(t, first, name())
	require.NotEqual(t, first, name(func(o *Options) { o.Image = "local.test/pocketd:v2" }))
}

func TestSmallNetworks(t *testing.T) {
	t.Parallel()
	for validators, want := range map[int]struct {
		stake, advice string
		least, faults int32
		most          int32
	}{
		1: {"40000000upokt", "1 validator: the chain halts if the validator is down, and no validator can be added later, because a single validator commits blocks without waiting for other signatures; tolerating a failure requires at least 4 validators.", 1, 0, 1},
		2: {"40000000upokt", "2 validators: the chain halts if one validator is down; tolerating a failure requires at least 4 validators.", 2, 0, 16},
		3: {"100000000upokt", "3 validators: the chain halts if one validator is down; tolerating a failure requires at least 4 validators.", 3, 0, 16},
		5: {"100000000upokt", "", 4, 1, 16},
	} {
		o := options(t, func(o *Options) { o.Validators = validators })
		_, all := file(t, o)
		n := as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork pocket"])
		require.Equal(t, want.stake, n.Spec.Stake.Amount)
		require.Equal(t, want.least, n.Spec.Safety.MinValidators)
		require.Equal(t, want.faults, *n.Spec.Safety.FaultBudget)
		require.Equal(t, want.most, n.Spec.Safety.MaxValidators)
		require.Equal(t, want.advice, strings.Join(o.Advice(), " "))
	}
}

// Text of users never becomes anything else in the file.
func TestTextStaysText(t *testing.T) {
	t.Parallel()
	_, all := file(t, options(t, func(o *Options) {
		o.Name, o.Image = "1e3", "0x10"
		o.Profile.Binary = "a: b #c\n- d"
		o.Profile.InitArgs = []string{"genesis", "init"}
		o.Profile.StartArgs = []string{"--wait={blockTime}", "{x: y}", "null"}
		o.Profile.Genesis = map[string]any{"staking": map[string]any{"params": map[string]any{"x": "a: b\n---\nkind: Secret"}}}
	}))
	require.Contains(t, all, "Namespace 1e3")
	node := as[appsv1.StatefulSet](t, all["StatefulSet validator"]).Spec.Template.Spec.Containers[0]
	require.Equal(t, "0x10", node.Image)
	require.Equal(t, []string{"/rollcall/rollcall-node", "run", "--init=genesis init", "--route-clients", "--", "a: b #c\n- d", "start", "--wait=1s", "{x: y}", "null"}, node.Command)
	settings := as[corev1.ConfigMap](t, all["ConfigMap chain-settings"])
	require.Contains(t, settings.Data["genesis.yaml"], "unbonding_time: 60s")
	require.Contains(t, settings.Data["genesis.yaml"], "kind: Secret")
}

func TestEveryKnownChainHasAFile(t *testing.T) {
	t.Parallel()
	chains, _, err := profile.All()
	require.NoError(t, err)
	for _, p := range chains {
		_, all := file(t, options(t, func(o *Options) { o.Profile, o.Image = p, "x" }))
		require.Contains(t, all, "ValidatorNetwork "+p.Name)
	}
}

func TestDefinitions(t *testing.T) {
	t.Parallel()
	text, err := ClusterObjects()
	require.NoError(t, err)
	all := objects(t, text)
	require.Contains(t, all, "CustomResourceDefinition validatornetworks.rollcall.dev")
	require.Contains(t, all, "CustomResourceDefinition deploymentlocks.rollcall.dev")
	require.Contains(t, all, "ValidatingAdmissionPolicyBinding keep-newer-crds.rollcall.dev")
	require.Contains(t, all, "ClusterRole rollcall-admin")
}

func TestAStatefulSetForEach(t *testing.T) {
	t.Parallel()
	text, all := file(t, options(t, func(o *Options) { o.StatefulSetPerValidator, o.Accounts = true, 6 }))
	require.NotRegexp(t, `<[a-zA-Z]+>|!(each|new|existing|shared|own)`, text)
	network := as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork pocket"])
	require.Equal(t, v1alpha1.WorkloadSpec{
		StatefulSet: "{name}-node", Template: "validator-0-node",
		Names: []string{"validator-0", "validator-1", "validator-2", "validator-3", "validator-4", "validator-5"},
	}, network.Spec.Workload)
	var sets []string
	for _, v := range []string{"validator-0", "validator-1", "validator-2", "validator-3"} {
		sets = append(sets, v+"-node")
		set := as[appsv1.StatefulSet](t, all["StatefulSet "+v+"-node"])
		require.Nil(t, set.Spec.Replicas)
		require.Equal(t, v, set.Spec.Selector.MatchLabels["rollcall.dev/validator"])
		require.Subset(t, set.Spec.Template.Labels, set.Spec.Selector.MatchLabels)
		require.Equal(t, v+"-keys", set.Spec.Template.Spec.Volumes[4].Secret.SecretName, "its own keys only")
	}
	require.NotContains(t, all, "StatefulSet validator")
	require.NotContains(t, all, "StatefulSet validator-4-node", "Rollcall makes those of the others")
	require.Equal(t, sets, as[rbacv1.Role](t, all["Role genesis"]).Rules[1].ResourceNames)
	rules := as[rbacv1.Role](t, all["Role rollcall-network-pocket"]).Rules
	deleting := slices.IndexFunc(rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Verbs, "delete") })
	require.Contains(t, rules[deleting].ResourceNames, "validator-5-node-0", "pods that it may restart")
	require.Contains(t, all, "Role rollcall-own-workloads")
}

// Without the signing state, a key that comes from another network would begin at height 0.
func TestAPodGetsAllThatItsNodeReadsOfItsSecret(t *testing.T) {
	t.Parallel()
	_, shared := file(t, options(t))
	_, own := file(t, options(t, func(o *Options) { o.StatefulSetPerValidator = true }))
	for _, items := range [][]corev1.KeyToPath{
		as[appsv1.StatefulSet](t, shared["StatefulSet validator"]).Spec.Template.Spec.Volumes[4].Projected.Sources[1].Secret.Items,
		as[appsv1.StatefulSet](t, own["StatefulSet validator-0-node"]).Spec.Template.Spec.Volumes[4].Secret.Items,
	} {
		var entries []string
		for _, item := range items {
			require.Equal(t, item.Key, strings.TrimPrefix(item.Path, "validator-0/"))
			entries = append(entries, item.Key)
		}
		require.ElementsMatch(t, []string{"priv_validator_key.json", "pub_validator_key.json", "priv_validator_state.json", "node_key.json"}, entries)
	}
}

// By default pocketd waits a minute for a proposer, which halts a devnet whenever one pod restarts.
func TestADevnetDoesNotKeepTheRoundTimeoutsOfASlowChain(t *testing.T) {
	t.Parallel()
	_, all := file(t, options(t))
	settings := as[corev1.ConfigMap](t, all["ConfigMap chain-settings"]).Data["config.toml"]
	for _, want := range []string{`timeout_propose = "3s"`, `timeout_prevote = "1s"`, `timeout_precommit = "1s"`} {
		require.Contains(t, settings, "consensus."+want)
	}
}
