package restartcheck

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// keyTemplate returns a pod template whose node has a command, and mounts a volume at /secrets unless source is empty.
func keyTemplate(command, source string) string {
	if source == "" {
		return fmt.Sprintf(`{spec: {containers: [{name: node, command: [%s]}]}}`, command)
	}
	return fmt.Sprintf(`{spec: {containers: [{name: node, command: [%s], volumeMounts: [{name: keys, mountPath: /secrets}]}], volumes: [{name: keys, %s}]}}`,
		command, source)
}

// projection returns a volume with the entries of some Secrets, each in the directory of its pod.
func projection(secrets ...string) string {
	var sources []string
	for _, name := range secrets {
		sources = append(sources, fmt.Sprintf(`{secret: {name: %s, items: [{key: private, path: %[1]s/private}, {key: public, path: %[1]s/public}]}}`, name))
	}
	return "projected: {sources: [" + strings.Join(sources, ", ") + "]}"
}

// keyChecker returns a checker for two validators that run the revision "old" while "new" is pending.
// Secret v-1 has only the named entry.
func keyChecker(t *testing.T, running, pending, entry string) Checker {
	t.Helper()
	client := fake.NewSimpleClientset(
		&corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: "v-1", Annotations: map[string]string{roster.CandidateAnnotation: "v-1"}},
			Data:       map[string][]byte{entry: nil},
		},
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "renamed"}, Data: map[string][]byte{"private": nil}},
	)
	for name, text := range map[string]string{"old": running, "new": pending} {
		var set appsv1.StatefulSet
		require.NoError(t, yaml.UnmarshalStrict([]byte(text), &set.Spec.Template))
		raw, err := json.Marshal(set)
		require.NoError(t, err)
		require.NoError(t, client.Tracker().Add(&appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: runtime.RawExtension{Raw: raw}}))
	}
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "v"
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "v-{ordinal}", ConsensusEntry: "private", PublicEntry: "public"}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), SharedStatefulSet: &appsv1.StatefulSet{}, ByOrdinal: map[int]workload.NodeState{}}
	for o := range 2 {
		u.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: &corev1.Pod{}, PodRevision: "old", NextPodRevision: "old", TemplateRevision: "new"}
	}
	return Checker{Clients: &kube.Clients{Kube: client}, Network: n, NodeStates: u, Cache: &Cache{}}
}

func TestWhichTemplateLacksTheKey(t *testing.T) {
	t.Parallel()
	const (
		managed, script = "rollcall-node", "start.sh"
		own, csi        = "secret: {secretName: v-1}", "csi: {driver: secrets-store.csi.k8s.io}"
		injected        = `{metadata: {annotations: {vault.hashicorp.com/agent-inject: "true"}}, spec: {containers: [{name: node, command: [start.sh]}]}}`
		variable        = `{spec: {containers: [{name: node, env: [{name: KEY, valueFrom: {secretKeyRef: {name: v-1, key: private}}}]}]}}`
	)
	both, onlyFirst := projection("v-0", "v-1"), projection("v-0")
	subPath := func(source, field string) string {
		return strings.Replace(keyTemplate(script, source), "mountPath: /secrets", "mountPath: /elsewhere, "+field, 1)
	}
	for name, c := range map[string]struct {
		running, pending string
		remote           bool
		want             diag.Severity
	}{
		"an unchanged mount":       {running: keyTemplate(managed, both), pending: keyTemplate(managed, both)},
		"another mount":            {running: keyTemplate(script, both), pending: subPath(both, `subPathExpr: "$(POD)/private"`)},
		"a variable":               {running: keyTemplate(script, own), pending: variable},
		"always from a CSI driver": {running: keyTemplate(managed, csi), pending: keyTemplate(managed, csi)},
		"always from an injector":  {running: injected, pending: injected},
		"always on the volume":     {running: keyTemplate(script, ""), pending: keyTemplate(script, "")},
		"only its key elsewhere":   {running: keyTemplate(script, onlyFirst), pending: keyTemplate(script, onlyFirst)},
		"a remote signer":          {running: keyTemplate(script, both), pending: keyTemplate(script, onlyFirst), remote: true},
		"only the public entry": {
			running: keyTemplate(managed, own), pending: keyTemplate(managed, "secret: {secretName: v-1, items: [{key: public, path: public}]}"), remote: true,
		},

		"a move to a CSI driver":   {running: keyTemplate(managed, both), pending: keyTemplate(managed, csi), want: diag.Warning},
		"a move to an injector":    {running: keyTemplate(script, own), pending: injected, want: diag.Warning},
		"a move to the volume":     {running: keyTemplate(script+", --keys, /secrets", own), pending: keyTemplate(script, ""), want: diag.Warning},
		"a move to another Secret": {running: keyTemplate(managed, both), pending: keyTemplate(managed, projection("v-0", "renamed")), want: diag.Warning},

		"a removed Secret":           {running: keyTemplate(managed, both), pending: keyTemplate(managed, onlyFirst), want: diag.Failed},
		"that and another flag":      {running: keyTemplate(script, both), pending: keyTemplate(script+", --keyring", onlyFirst), want: diag.Failed},
		"a removed volume":           {running: keyTemplate(script, own), pending: keyTemplate(script+", --pruning", ""), want: diag.Failed},
		"a removed subPath":          {running: subPath(own, "subPath: private"), pending: subPath(own, "subPath: node"), want: diag.Failed},
		"a misspelled Secret":        {running: keyTemplate(managed, own), pending: keyTemplate(managed, "secret: {secretName: v1, optional: true}"), want: diag.Failed},
		"another validator's Secret": {running: keyTemplate(script, own), pending: keyTemplate(script, "secret: {secretName: v-0}"), want: diag.Failed},
		"a removed public key":       {running: keyTemplate(managed, both), pending: keyTemplate(managed, onlyFirst), remote: true, want: diag.Failed},
		"a pod that lacks it now":    {running: keyTemplate(managed, onlyFirst), pending: keyTemplate(managed, onlyFirst), want: diag.Failed},
		"a removed entry": {
			running: keyTemplate(managed, own), pending: keyTemplate(managed, "secret: {secretName: v-1, items: [{key: public, path: public}]}"), want: diag.Failed,
		},
	} {
		entry := "private"
		if c.remote {
			entry = "public"
		}
		checker := keyChecker(t, c.running, c.pending, entry)
		require.Equal(t, c.want, verdict(t, checker, diag.KeyMount, Restart{Ordinal: 1, Revision: "new"}), name)
	}
}

func TestAReportNamesTheValidatorAndItsMissingMount(t *testing.T) {
	t.Parallel()
	c := keyChecker(t, keyTemplate("rollcall-node", projection("v-0", "v-1")), keyTemplate("rollcall-node", projection("v-0")), "private")
	var lines []string
	for _, r := range c.Report(t.Context(), PossibleRestarts(c.NodeStates, roster.Ordinals{0, 1})) {
		if r.Check == diag.KeyMount {
			lines = append(lines, r.Text().String(), r.Advice.String())
		}
	}
	require.Equal(t, []string{
		"v-1: the pod template of StatefulSet v does not mount the key in Secret v-1",
		"restore the mount with kubectl rollcall add-candidate v-1, or mount Secret v-1 in the pod template",
	}, lines)
}
