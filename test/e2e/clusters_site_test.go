//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// memberNames are the clusters of fourClusters. Members a and b have a watcher.
var memberNames = []string{"a", "b", "c", "d"}

// clustersSite is a chain in connected clusters. It reads pods and blocks in every member whose API
// server is connected.
type clustersSite struct {
	*network
	in       map[string]*network // the namespace in each member
	isCut    map[string]bool
	memberOf map[string]string // by the name of a pod
}

func newClustersSite(t *testing.T, dir string) *clustersSite {
	t.Helper()
	s := &clustersSite{
		network: newNetwork(t, options{each: true}, dir),
		in:      map[string]*network{}, isCut: map[string]bool{}, memberOf: map[string]string{},
	}
	s.namespace, s.spread = "demo", s
	for _, m := range memberNames {
		config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{CurrentContext: m}).ClientConfig()
		require.NoError(t, err)
		config.QPS, config.Burst = 100, 200
		s.in[m] = &network{options: s.options, installed: thisRelease, namespace: s.namespace, kube: kubernetes.NewForConfigOrDie(config), dynamic: dynamic.NewForConfigOrDie(config)}
	}
	return s
}

// startChain replaces any earlier chain by one with a validator in each of these members.
func (s *clustersSite) startChain(t *testing.T, placement ...string) {
	t.Helper()
	for _, wait := range []string{"--wait=false", "--wait"} {
		for _, m := range memberNames {
			s.kubectl(t, "--context", m, "delete", "namespace", s.namespace, "--ignore-not-found", wait)
		}
	}
	s.script(t, append([]string{"chain"}, placement...)...)
	s.awaitHealthy(t)
}

func (s *clustersSite) script(t *testing.T, args ...string) {
	t.Helper()
	execute(t, "", "env", append([]string{"NAMESPACE=" + s.namespace, "../demo/clusters.sh"}, args...)...)
}

func onMember(t *testing.T, member string, args ...string) string {
	t.Helper()
	return execute(t, "", "cluster", append([]string{"--name", os.Getenv("ROLLCALL_CLUSTER") + "-" + member}, args...)...)
}

func (s *clustersSite) connected() []string {
	return slices.DeleteFunc(slices.Clone(memberNames), func(m string) bool { return s.isCut[m] })
}

func (s *clustersSite) podsOfMembers(t *testing.T, selector string) (all []corev1.Pod) {
	t.Helper()
	for _, m := range s.connected() {
		for _, p := range s.in[m].listPods(t, selector) {
			all, s.memberOf[p.Name] = append(all, p), m
		}
	}
	return all
}

func (s *clustersSite) nodeInMember(pod string) chainview.Node {
	if m := s.memberOf[pod]; m != "" && !s.isCut[m] {
		return s.in[m].node(pod)
	}
	return func(context.Context, string, string, map[string]string) ([]byte, error) {
		return nil, fmt.Errorf("pod %q is in no connected member", pod)
	}
}

// cut disconnects a member until heal, or until the test ends.
func (s *clustersSite) cut(t *testing.T, member string, flags ...string) {
	t.Helper()
	t.Cleanup(func() { s.heal(t, member) })
	onMember(t, member, append([]string{"cut"}, flags...)...)
	s.isCut[member] = true
	t.Logf("height %d: cut %s %s", s.audit.height, member, strings.Join(flags, " "))
}

func (s *clustersSite) heal(t *testing.T, member string) {
	t.Helper()
	if s.isCut[member] {
		onMember(t, member, "heal")
		s.isCut[member] = false
		t.Logf("height %d: healed %s", s.audit.height, member)
	}
}

// run runs a command of the plugin in a member's context, requires its exit code, and returns its output.
func (s *clustersSite) run(t *testing.T, member string, want fault.Code, args ...string) string {
	t.Helper()
	p := s.submit(t, append(args, "--context", member)...)
	s.requireExit(t, p, want)
	t.Log(p.output.String())
	return p.output.String()
}

func (s *clustersSite) adopt(t *testing.T, flags ...string) {
	t.Helper()
	s.run(t, "a", fault.OK, append([]string{"adopt", "--yes", "--network", s.namespace, "--clusters", strings.Join(memberNames, ",")}, flags...)...)
}

// adoptedName is the name that adopt derives from a validator's StatefulSet.
func adoptedName(ordinal int) string { return validator(ordinal) + "-node" }

// awaitReady waits until every member's copy of the network is Ready.
func (s *clustersSite) awaitReady(t *testing.T) {
	t.Helper()
	s.awaitHealthy(t)
	for _, m := range memberNames {
		s.until(t, "Ready in member "+m, func() bool { return s.in[m].condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue })
	}
}

// stageTemplate changes the pod template of every validator.
func (s *clustersSite) stageTemplate(t *testing.T) {
	t.Helper()
	for _, pod := range slices.Sorted(maps.Keys(s.podUIDs(t))) {
		s.kubectl(t, "--context", s.memberOf[pod], "set", "env", "statefulset/"+strings.TrimSuffix(pod, "-0"), "SCENARIO="+t.Name())
	}
}

// rolled reports whether every validator has a pod with the template of stageTemplate.
func (s *clustersSite) rolled(t *testing.T) bool {
	t.Helper()
	return s.validators == len(slices.DeleteFunc(s.listPods(t, validatorSelector), func(p corev1.Pod) bool {
		return !slices.Contains(p.Spec.Containers[0].Env, corev1.EnvVar{Name: "SCENARIO", Value: t.Name()})
	}))
}

// blocksSince returns the blocks from a height to the latest.
func (s *clustersSite) blocksSince(t *testing.T, height int64) (blocks []chainview.Block) {
	t.Helper()
	s.query(t, "the blocks", func(ctx context.Context, node chainview.Node) (err error) {
		blocks, err = node.Blocks(ctx, height, s.audit.height)
		return err
	})
	return blocks
}

// longestGap returns the longest time between two blocks since a height, except for planned halts.
func (s *clustersSite) longestGap(t *testing.T, height int64) (longest time.Duration) {
	t.Helper()
	blocks := s.blocksSince(t, height)
	for i, b := range blocks[1:] {
		if !s.audit.mayHalt(b.Height) {
			longest = max(longest, b.Time.Sub(blocks[i].Time))
		}
	}
	return longest
}

// logMembers logs what is needed to find the cause of a failure.
func (s *clustersSite) logMembers(t *testing.T) {
	t.Helper()
	for _, m := range s.connected() {
		for _, args := range [][]string{
			{"get", "pods,jobs,deploymentlocks"},
			{"get", "vnet", "-o", "jsonpath={.items[*].status}"},
			{"logs", "--prefix", "--tail=25", "-l", "app.kubernetes.io/name=rollcall", "--all-containers"},
			{"logs", "--prefix", "--tail=5", "-l", validatorSelector},
		} {
			out, err := tryExecute(t, "", "kubectl", append([]string{"--context", m, "-n", s.namespace}, args...)...)
			if err != nil {
				out = err.Error()
			}
			t.Logf("member %s: kubectl %s\n%s", m, strings.Join(args, " "), out)
		}
	}
}
