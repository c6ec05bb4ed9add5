//go:build e2e

package e2e

import (
	"fmt"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

const (
	valuesFile  = "nodes/values.yaml"
	rpcFile     = "nodes/rpc.yaml"
	networkFile = "network/network.yaml"

	exampleNodes = "app.kubernetes.io/instance=chain"
	exampleImage = "local.test/my-chain:"
)

// gitOpsSite is a copy of an example in a Git repository, and the network that a tool makes of it.
type gitOpsSite struct {
	*network
	tool     gitOpsTool
	checkout string
	head     string // the latest commit
	tag      string // of the running image
	commits  int

	seen   map[types.UID]bool
	starts map[string]int // new pods since requireStarts, by name
}

func newGitOpsSite(t *testing.T, name string, tool gitOpsTool, dir string) *gitOpsSite {
	t.Helper()
	s := &gitOpsSite{network: newNetwork(t, options{name: name}, dir), tool: tool, tag: "v1", seen: map[types.UID]bool{}, starts: map[string]int{}}
	s.namespace, s.checkout = name+"-chain", filepath.Join(s.dir, "my-chain")
	return s
}

func (s *gitOpsSite) start(t *testing.T) {
	t.Helper()
	execute(t, "", "../../examples/gitops/prepare.sh", s.name, s.checkout)
	execute(t, "", "cp", "-r", "../../out/"+s.namespace+"/genesis", filepath.Join(s.dir, s.namespace))
	s.chainCLI(t, "", "keys", "rename", "validator-0", "operator", "--yes")
	s.operator = s.chainCLI(t, "", "keys", "show", "operator", "--address")

	s.git(t, "init", "--initial-branch=main")
	s.commit(t, "the example")
	server := httptest.NewServer(&cgi.Handler{
		Path: binary(t, "git"), Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + s.dir, "GIT_HTTP_EXPORT_ALL=1"},
	})
	t.Cleanup(server.Close)
	s.tool.start(t, s, reachFromCluster(t, server)+"my-chain")
}

func (s *gitOpsSite) plugin(t *testing.T, args ...string) string {
	t.Helper()
	return execute(t, "", "kubectl-rollcall", append([]string{"-n", s.namespace}, args...)...)
}

func (s *gitOpsSite) git(t *testing.T, args ...string) string {
	t.Helper()
	return execute(t, "", "git", append([]string{"-C", s.checkout, "-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
}

func (s *gitOpsSite) read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(s.checkout, file))
	require.NoError(t, err)
	return string(text)
}

func (s *gitOpsSite) write(t *testing.T, file, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(s.checkout, file), []byte(text), 0o600))
}

// edit replaces the matches of a regular expression in a file.
func (s *gitOpsSite) edit(t *testing.T, file, pattern, with string) {
	t.Helper()
	require.Regexp(t, pattern, s.read(t, file))
	s.write(t, file, regexp.MustCompile(pattern).ReplaceAllLiteralString(s.read(t, file), with))
}

func (s *gitOpsSite) commit(t *testing.T, message string) {
	t.Helper()
	s.git(t, "add", "--all")
	s.git(t, "commit", "--message", message)
	s.head, s.commits = strings.TrimSpace(s.git(t, "rev-parse", "HEAD")), s.commits+1
	t.Logf("height %d: committed %s", s.audit.height, message)
}

func (s *gitOpsSite) revert(t *testing.T) {
	t.Helper()
	s.git(t, "revert", "--no-commit", "HEAD")
	s.commit(t, "a revert")
}

// commitUnrelated causes a Helm upgrade or a sync that changes no node, and waits until the tool has applied it.
func (s *gitOpsSite) commitUnrelated(t *testing.T) {
	t.Helper()
	s.edit(t, valuesFile, `\z`, fmt.Sprintf("unused%d: true\n", s.commits))
	s.write(t, "network/notes.yaml", fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: notes}\ndata: {commit: '%d'}\n", s.commits))
	s.commit(t, "an unrelated change")
	s.until(t, "the tool to apply the commit", func() bool { return s.tool.applied(t, s) })
}

func (s *gitOpsSite) status(t *testing.T) v1alpha1.ValidatorNetworkStatus {
	t.Helper()
	return objectStatus[v1alpha1.ValidatorNetworkStatus](t, s, "validatornetworks.v1alpha1.rollcall.dev", s.namespace, "my-chain")
}

// message returns the message of a condition if it is true.
func (s *gitOpsSite) message(t *testing.T, conditionType string) string {
	t.Helper()
	if c := meta.FindStatusCondition(s.status(t).Conditions, conditionType); c != nil && c.Status == metav1.ConditionTrue {
		return c.Message
	}
	return ""
}

// awaitResult waits until the tool shows a result. It must not show success for a commit that fails.
func (s *gitOpsSite) awaitResult(t *testing.T, want commitResult) {
	t.Helper()
	s.until(t, "the tool to show the result of the commit", func() bool {
		got := s.tool.result(t, s)
		require.False(t, got == commitHealthy && want != got, "the tool shows a success")
		return got == want
	})
}

func (s *gitOpsSite) countStarts(t *testing.T) {
	t.Helper()
	for _, p := range s.listPods(t, exampleNodes) {
		if !s.seen[p.UID] {
			s.seen[p.UID] = true
			s.starts[p.Name]++
		}
	}
}

// requireStarts checks that exactly these pods were created since the last call.
func (s *gitOpsSite) requireStarts(t *testing.T, pods ...string) {
	t.Helper()
	s.countStarts(t)
	want := map[string]int{}
	for _, pod := range pods {
		want[pod]++
	}
	require.Equal(t, want, s.starts, "new pods")
	clear(s.starts)
}

func (s *gitOpsSite) sets(t *testing.T) []appsv1.StatefulSet {
	t.Helper()
	l, err := s.kube.AppsV1().StatefulSets(s.namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	return l.Items
}

func (s *gitOpsSite) holds(t *testing.T) bool {
	t.Helper()
	return slices.ContainsFunc(s.sets(t), func(set appsv1.StatefulSet) bool { return set.Annotations[workload.HoldAnnotation] != "" })
}

// killWatcher ends the run in the watcher's process without any cleanup.
func (s *gitOpsSite) killWatcher(t *testing.T) {
	t.Helper()
	hit := 0
	for _, p := range s.listPods(t, "") {
		if strings.HasPrefix(p.Name, "rollcall-watch") || strings.HasPrefix(p.Name, "rollcall-reconcile") && p.Status.Phase == corev1.PodRunning {
			pids := processesOf(t, &p)
			signalAll(pids, syscall.SIGSTOP)
			s.kubectl(t, "delete", "pod", p.Name, "--wait=false")
			signalAll(pids, syscall.SIGKILL)
			hit += len(pids)
		}
	}
	require.Positive(t, hit, "killed processes")
}

func (s *gitOpsSite) logFailure(t *testing.T) {
	t.Helper()
	if t.Failed() {
		t.Log(tryExecute(t, "", "kubectl", "-n", s.namespace, "get", "pods", "--label-columns=controller-revision-hash"))
		t.Log(s.status(t).Conditions)
		t.Log(tryExecute(t, "", "kubectl", "-n", s.namespace, "logs", "deployment/rollcall-watch", "--tail=60"))
		t.Log(s.tool.report(t, s))
	}
}
