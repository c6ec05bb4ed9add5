//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// base is the number of validators that the scenes of bad input begin and end with.
const base = 5

// asked is a run that must fail.
type asked struct {
	name       string
	operation  string
	validators string
	parameters []string
	network    string // whose lock must be free; the demo's when empty
	code       int
	says       []string // regular expressions that the one line matches
}

const notDigits = `ROLLCALL_VALIDATORS: must be a whole number from 1 to 1000 in plain digits, such as 5, not `

// badInput asks for what can't be, and checks that nothing comes of it.
func badInput(t *testing.T, d *demo) {
	all := []asked{
		{name: "shell text", validators: "5; rm -rf /", code: 2, says: []string{notDigits + `"5; rm -rf /"`}},
		{name: "17, above the limit", validators: "17", code: 2, says: []string{`17 validators are above the limit of 16`, `maxValidators`}},
		{name: "3, below the minimum", operation: "scale-down", validators: "3", code: 2, says: []string{`3 validators are below the safety minimum of 4`, `minValidators`}},
	}
	for i := range all {
		all[i].parameters = []string{"network=" + networkName}
	}
	d.otherNetworks(t, all)
	d.scene(t, "a refused run without the parameter user is recorded with its creator", d.refusedWithoutUser)
	d.scene(t, "a misspelled dry run", d.misspelledDryRun)
	d.malformedKey(t)
	d.missingRights(t, right{"patch", "apps", "statefulsets", statefulSet})
}

// rareBadInput has the cases for which the landing has no time.
func rareBadInput(t *testing.T, d *demo) {
	t.Run("input", func(t *testing.T) {
		d.describe(t, "no-pods", func(s *v1alpha1.ValidatorNetworkSpec) { s.Workload.StatefulSet = "nope" })
		spec := d.resourceNamed(t, "no-pods").Spec
		all := []asked{
			{name: "a network that isn't there", validators: "7", parameters: []string{"network=nope"}, network: "nope", code: 2,
				says: []string{`ValidatorNetwork rollcall-demo/nope does not exist`, `kubectl get vnet`}},
			{name: "a StatefulSet that isn't there", validators: "7", parameters: []string{"network=no-pods"}, network: "no-pods", code: 2, says: []string{`StatefulSet rollcall-demo/nope does not exist`, `spec.workload.statefulSet`}},
		}
		for _, v := range []string{"it's", "5.0", "-1", " 5", "1e9", "", "0"} {
			all = append(all, asked{
				name: fmt.Sprintf("%q", v), validators: v, parameters: []string{"network=" + networkName},
				code: 2, says: []string{notDigits + regexp.QuoteMeta(strconv.Quote(v))},
			})
		}
		d.refused(t, "the wrong input", all)
		require.Equal(t, spec, d.resourceNamed(t, "no-pods").Spec)
	})
	d.missingSecret(t)

	// These take the network's one lock, so one after another.
	d.refused(t, "scale-up to fewer", []asked{{name: "scale-up to fewer", validators: fmt.Sprint(base - 1), code: 2, says: []string{`scale-down`}}})
	d.refused(t, "scale-down to more", []asked{{name: "scale-down to more", operation: "scale-down", validators: fmt.Sprint(base + 1), code: 2, says: []string{`scale-up`}}})
	d.missingImage(t)
	d.missingRights(t, right{"list", "rollcall.dev", "validatornetworks", ""}, right{"get", "", "secrets", nextSecret})
}

// refused submits all the runs at once, each as a row of the table, and one
// more for all of them: none may change anything or send a transaction.
func (d *demo) refused(t *testing.T, what string, all []asked) {
	t.Helper()
	t.Run(what, func(t *testing.T) {
		d.at(t, base)
		before, height := d.facts(t), d.chain().heightNow(t)
		runs := make([]workflow, len(all))
		for i, a := range all {
			// Without waiting for each other.
			runs[i] = d.submitText(t, cmp.Or(a.operation, "scale-up"), a.validators, append([]string{"lockWait=0s"}, a.parameters...)...)
		}
		for i, a := range all {
			d.scene(t, a.name, func(t *testing.T) string {
				return d.requireRefused(t, runs[i].wait(t), a)
			})
		}
		d.scene(t, "nothing was changed by "+what, func(t *testing.T) string {
			d.requireUnchanged(t, before)
			return "StatefulSet, spec, roster and pods as before; " + d.sent(t, height, 0)
		})
	})
}

// refusedWithoutUser submits a scale-down that is refused under the lock, so that the history has it.
func (d *demo) refusedWithoutUser(t *testing.T) string {
	t.Helper()
	d.at(t, base)
	w := d.named(t, d.ok(t, "argo", "submit", "-n", namespace, "-o", "name", "workflows/scale-down.yaml",
		"-p", "network="+networkName, "-p", fmt.Sprint("validators=", base+1)))
	d.requireRefused(t, w.wait(t), asked{code: 2, says: []string{`scale-up`}})
	u, err := d.dynamic.Resource(workflowResource).Namespace(namespace).Get(request(t), w.name, metav1.GetOptions{})
	require.NoError(t, err)
	op := d.resource(t).Status.LastOperation
	require.Equal(t, w.name, op.Run.Name)
	require.Equal(t, cmp.Or(u.GetLabels()["workflows.argoproj.io/creator"], "Argo"), op.User)
	return "by " + op.User
}

// requireRefused checks how a run failed, and returns its one line.
func (d *demo) requireRefused(t *testing.T, o outcome, a asked) string {
	t.Helper()
	require.Equal(t, "Failed", o.phase, o.message)
	f := o.failure(t)
	require.Equal(t, a.code, f.ExitCode, f.Message)
	result := d.kubectl(t, "get", "workflow", o.name, "-o", `jsonpath={.status.outputs.parameters[?(@.name=="result")].value}`)
	for _, says := range a.says {
		require.Regexp(t, says, result)
	}
	require.Contains(t, o.message+d.ok(t, "argo", "get", "-n", namespace, o.name), strings.TrimSpace(result), "the cause as a sentence")
	d.requireFree(t, cmp.Or(a.network, networkName))
	return fmt.Sprintf("exit %d in %s: %s", f.ExitCode, f.Step, clip(f.Message))
}

func clip(s string) string { return fault.Truncate(s, 300) }

// otherNetworks describes networks that can't be worked on, over the same pods,
// and submits runs for them: none of them gets to the demo's lock.
func (d *demo) otherNetworks(t *testing.T, all []asked) {
	t.Run("input", func(t *testing.T) {
		d.describe(t, "other-chain", func(s *v1alpha1.ValidatorNetworkSpec) { s.Chain.ChainID = "other-1" })
		d.describe(t, "rpc-down", func(s *v1alpha1.ValidatorNetworkSpec) {
			s.Chain.RPC = "http://{pod}.validator.{namespace}:26699"
		})
		// The metrics port answers everything with a page of text.
		d.describe(t, "rpc-garbage", func(s *v1alpha1.ValidatorNetworkSpec) {
			s.Chain.RPC = "http://{pod}.validator.{namespace}:26660"
		})
		specs := map[string]v1alpha1.ValidatorNetworkSpec{}
		all = append(all, []asked{
			{name: "several networks and none named", validators: "7", code: 2, says: []string{`has several ValidatorNetworks: .*demo.*other-chain`, `-p network=NAME`}},
			{name: "a second network over the same pods", validators: "7", network: "other-chain", code: 5, says: []string{`StatefulSet rollcall-demo/validator belongs to ValidatorNetwork demo`}},
		}...)
		for i := range all {
			if n := all[i].network; n != "" {
				all[i].parameters = []string{"network=" + n}
				specs[n] = d.resourceNamed(t, n).Spec
			}
		}
		d.refused(t, "the wrong input", all)

		// A run reaches the nodes only if the StatefulSet belongs to its network, so these take turns.
		assign := func(network string) {
			d.kubectl(t, "annotate", "--overwrite", "statefulset/"+statefulSet, workload.NetworkAnnotation+"="+network)
		}
		defer assign(networkName)
		for _, a := range []asked{
			{name: "nodes of another chain", network: "other-chain", code: 2, says: []string{`is a node of chain "rollcall-demo-1", but the network's chain is "other-1"`, `kubectl rollcall forget-chain`}},
			{name: "RPC down", network: "rpc-down", code: 75, says: []string{`no validator's RPC endpoint responded`, `:26699`, `connection refused`, `check .*spec.chain.rpc`}},
			{name: "RPC returns garbage", network: "rpc-garbage", code: 7, says: []string{`:26660`, `check .*RPC`}},
		} {
			a.validators, a.parameters = "7", []string{"network=" + a.network}
			specs[a.network] = d.resourceNamed(t, a.network).Spec
			assign(a.network)
			d.refused(t, a.name, []asked{a})
		}
		for n, spec := range specs {
			require.Equal(t, spec, d.resourceNamed(t, n).Spec)
		}
	})
}

// describe creates a changed copy of the demo's ValidatorNetwork until the test ends.
func (d *demo) describe(t *testing.T, name string, change func(*v1alpha1.ValidatorNetworkSpec)) {
	n := &v1alpha1.ValidatorNetwork{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion.String(), Kind: v1alpha1.NetworkKind.Kind},
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace},
		Spec:       d.resource(t).Spec,
	}
	n.Spec.Token = 0
	change(&n.Spec)
	u := object(t, n)
	delete(u.Object, "status")
	_, err := d.dynamic.Resource(v1alpha1.NetworkResource).Namespace(namespace).Create(request(t), u, metav1.CreateOptions{})
	require.NoError(t, err)
	t.Cleanup(func() {
		err := d.dynamic.Resource(v1alpha1.NetworkResource).Namespace(namespace).Delete(request(t), name, metav1.DeleteOptions{})
		require.NoError(t, err)
		if err = d.dynamic.Resource(v1alpha1.LockResource).Namespace(namespace).Delete(request(t), name, metav1.DeleteOptions{}); statusOf(err).Code != 404 {
			require.NoError(t, err)
		}
	})
}

// nextSecret has the keys of the first validator beyond base.
var nextSecret = fmt.Sprintf("%s-%d-keys", statefulSet, base)

// removeNextSecret deletes that Secret until the test ends, and returns it.
func (d *demo) removeNextSecret(t *testing.T) *corev1.Secret {
	t.Helper()
	secrets := d.kube.CoreV1().Secrets(namespace)
	good, err := secrets.Get(request(t), nextSecret, metav1.GetOptions{})
	require.NoError(t, err)
	good.ObjectMeta = metav1.ObjectMeta{Name: nextSecret, Labels: good.Labels, Annotations: good.Annotations}
	t.Cleanup(func() {
		d.kubectl(t, "delete", "secret", nextSecret, "--ignore-not-found")
		_, err := secrets.Create(request(t), good, metav1.CreateOptions{})
		require.NoError(t, err)
	})
	require.NoError(t, secrets.Delete(request(t), nextSecret, metav1.DeleteOptions{}))
	return good.DeepCopy()
}

func (d *demo) missingSecret(t *testing.T) {
	t.Run("keys", func(t *testing.T) {
		d.at(t, base)
		d.removeNextSecret(t)
		d.refused(t, "a missing Secret", []asked{{name: "a Secret that isn't there", validators: fmt.Sprint(base + 1), code: 2,
			says: []string{fmt.Sprintf(`validator-%d: Secret rollcall-demo/%s does not exist`, base, nextSecret), `create the Secret with the entries`}}})
	})
}

func (d *demo) malformedKey(t *testing.T) {
	t.Run("keys", func(t *testing.T) {
		bad := d.removeNextSecret(t)
		bad.Data = map[string][]byte{"node_key.json": bad.Data["node_key.json"], "priv_validator_key.json": []byte(`{"priv_key": "` + planted + `"}`)}
		_, err := d.kube.CoreV1().Secrets(namespace).Create(request(t), bad, metav1.CreateOptions{})
		require.NoError(t, err)
		d.refused(t, "a malformed key", []asked{{name: "a malformed key", validators: fmt.Sprint(base + 1), code: 2,
			says: []string{`Secret rollcall-demo/` + nextSecret, `priv_validator_key.json`}}})
	})
}

// right is a permission of the steps' Role.
type right struct{ verb, group, resource, name string }

// missingRights takes one right after another from the steps' Roles.
func (d *demo) missingRights(t *testing.T, rights ...right) {
	for _, c := range rights {
		t.Run("rights", func(t *testing.T) {
			t.Cleanup(func() { d.allowed(t, c.verb, c.group, c.resource, c.name, true) })
			d.revoke(t, "rollcall", c)
			d.revoke(t, "rollcall-network-"+networkName, c)
			d.allowed(t, c.verb, c.group, c.resource, c.name, false)
			d.refused(t, c.verb+" "+c.resource, []asked{{name: fmt.Sprintf("no right to %s %s", c.verb, c.resource), validators: fmt.Sprint(base + 1), code: 2,
				says: []string{fmt.Sprintf(`grant this service account permission to %s %s\S* in namespace rollcall-demo`, c.verb, c.resource)}}})
		})
	}
}

// revoke removes a right from a Role until the test ends.
func (d *demo) revoke(t *testing.T, name string, c right) {
	t.Helper()
	roles := d.kube.RbacV1().Roles(namespace)
	good, err := roles.Get(request(t), name, metav1.GetOptions{})
	require.NoError(t, err)
	good.ResourceVersion = ""
	t.Cleanup(func() {
		_, err := roles.Update(request(t), good, metav1.UpdateOptions{})
		require.NoError(t, err)
	})
	reduced := good.DeepCopy()
	for i, r := range reduced.Rules {
		if r.APIGroups[0] == c.group && r.Resources[0] == c.resource {
			reduced.Rules[i].Verbs = slices.DeleteFunc(r.Verbs, func(v string) bool { return v == c.verb })
		}
	}
	reduced.Rules = slices.DeleteFunc(reduced.Rules, func(r rbacv1.PolicyRule) bool { return len(r.Verbs) == 0 })
	_, err = roles.Update(request(t), reduced, metav1.UpdateOptions{})
	require.NoError(t, err)
}

// allowed waits until the API server knows of a changed right.
func (d *demo) allowed(t *testing.T, verb, group, resource, name string, want bool) {
	t.Helper()
	eventually(t, time.Minute, "the changed role", func(ctx context.Context) (bool, string) {
		r, err := d.kube.AuthorizationV1().SubjectAccessReviews().Create(ctx, &authv1.SubjectAccessReview{Spec: authv1.SubjectAccessReviewSpec{
			User: "system:serviceaccount:" + namespace + ":rollcall",
			ResourceAttributes: &authv1.ResourceAttributes{
				Namespace: namespace, Verb: verb, Group: group, Resource: resource, Name: name,
			},
		}}, metav1.CreateOptions{})
		if err != nil {
			return false, err.Error()
		}
		return r.Status.Allowed == want, fmt.Sprintf("allowed: %t", r.Status.Allowed)
	})
}

// missingImage lets new pods need an image that isn't there, while the pods that
// run stay as they are.
func (d *demo) missingImage(t *testing.T) {
	d.scene(t, "an image that isn't there is found out and rolled back", func(t *testing.T) string {
		d.at(t, base)
		before, height := d.facts(t), d.chain().heightNow(t)
		good := d.set(t)
		image := func(strategy any, image string, policy corev1.PullPolicy) {
			d.patchJSON(t, "statefulset", statefulSet, []map[string]any{
				{"op": "replace", "path": "/spec/updateStrategy", "value": strategy},
				{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": image},
				{"op": "replace", "path": "/spec/template/spec/containers/0/imagePullPolicy", "value": policy},
			})
		}
		t.Cleanup(func() {
			node := good.Spec.Template.Spec.Containers[0]
			image(good.Spec.UpdateStrategy, node.Image, node.ImagePullPolicy)
			d.kubectl(t, "rollout", "status", "statefulset/"+statefulSet, "--timeout=3m")
		})
		// A pull would depend on the host's DNS, and a run waits longer for a registry that times out.
		image(map[string]any{"type": "OnDelete"}, "local.test/nothing:none", corev1.PullNever)
		o := d.run(t, "scale-up", base+1, "lockWait=0s")
		seen := d.requireRefused(t, o, asked{code: 6, says: []string{fmt.Sprintf(`validator-%d failed to start: pod %s-%d`, base, statefulSet, base), `local.test/nothing:none`, `run the command again`}})
		after := d.facts(t)
		require.Equal(t, before.Replicas, after.Replicas)
		require.Equal(t, before.Network.Validators, after.Network.Validators)
		eventually(t, time.Minute, "pods of before", func(context.Context) (bool, string) {
			after = d.facts(t)
			return len(after.Pods) == len(before.Pods), fmt.Sprintf("%d pods", len(after.Pods))
		})
		require.Equal(t, before.Pods, after.Pods)
		for operator, sequence := range after.Sequences {
			// The validator that came too far to be unknown has sent nothing either.
			want, known := before.Sequences[operator]
			if !known {
				want = "0"
			}
			require.Equal(t, want, sequence, "transactions sent by %s", operator)
		}
		return seen + "; " + d.sent(t, height, 0) + fmt.Sprintf("; %d replicas as before", after.Replicas)
	})
}

func (d *demo) patchJSON(t *testing.T, resource, name string, ops any) {
	t.Helper()
	b, err := json.Marshal(ops)
	require.NoError(t, err)
	d.kubectl(t, "patch", resource, name, "--type=json", "-p", string(b))
}
