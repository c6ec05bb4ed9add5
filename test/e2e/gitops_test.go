//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

var (
	chartPods   = []string{"validator-0", "validator-1", "validator-2", "validator-3", "sentry-0", "sentry-1"}
	examplePods = append([]string{"rpc-0"}, chartPods...)
)

// operateByCommits runs stages that build on each other. Apart from the resync and the faults, they only commit and vote.
func operateByCommits(t *testing.T, s *gitOpsSite) {
	defer s.logFailure(t)
	s.awaitResult(t, commitHealthy)
	s.requireStarts(t, examplePods...)
	for _, c := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"doctor", s.doctorPasses},
		{"scale", s.scale},
		{"crashing-change", s.crashingChange},
		{"change", s.change},
		{"resync", s.resync},
		{"mistyped-image", s.mistypedImage},
		{"upgrade", s.upgrade},
		{"silent-change", s.silentChange},
		{"changed-configmap", s.changedConfigMap},
		{"renamed-configmap", s.renamedConfigMap},
		{"upgrade-with-a-crashing-validator", s.upgradeWithACrash},
	} {
		passed := t.Run(c.name, func(t *testing.T) {
			s.onPoll = func() { s.countStarts(t) }
			c.run(t)
			s.until(t, "the end of all holds", func() bool { return !s.holds(t) })
			s.requireStarts(t)
		})
		require.True(t, passed, "the later cases need the network")
	}
}

func (s *gitOpsSite) doctorPasses(t *testing.T) {
	s.until(t, "the end of any drift", func() bool { return s.message(t, v1alpha1.ConditionDrifted) == "" })
	out := s.plugin(t, "doctor", "--verbose")
	require.Regexp(t, `GitOps results +ok`, out)
	require.NotRegexp(t, `(GitOps self-heal|node settings|rollback) +(warning|failed)`, out)
}

// The run is killed after its first restart. Under the policy report, reconcile must still finish the roll.
func (s *gitOpsSite) change(t *testing.T) {
	sent := s.transactions(t)
	s.edit(t, valuesFile, `pruning: .*`, "pruning: nothing")
	s.commit(t, "another pruning strategy")
	s.awaitResult(t, commitInProgress)
	s.until(t, "the second restart", func() bool { return len(s.starts) > 1 })
	s.killWatcher(t)
	s.awaitResult(t, commitHealthy)
	s.requireStarts(t, chartPods...)
	require.Equal(t, v1alpha1.OperationSucceeded, s.status(t).LastOperation.Phase, "the tool is healthy before the proof")
	for _, p := range s.listPods(t, exampleNodes) {
		require.Equal(t, p.Name != "rpc-0", slices.Contains(p.Spec.Containers[0].Args, "nothing"), p.Name)
	}
	require.Equal(t, sent, s.transactions(t))
}

func (s *gitOpsSite) crashingChange(t *testing.T) {
	s.edit(t, valuesFile, `pruning: .*`, "pruning: none")
	s.commit(t, "an invalid pruning strategy")
	s.awaitResult(t, commitFailed)
	require.Regexp(t, "was rolled back.*unknown pruning strategy", s.message(t, v1alpha1.ConditionStalled))
	s.awaitHealthy(t)
	s.requireStarts(t, "validator-0", "validator-0")
	s.revert(t)
	s.awaitResult(t, commitHealthy)
}

// Once its only pod is ready, a StatefulSet forgets the previous revision, so the rollback must replace the tool's template. The
// run is killed at that point.
func (s *gitOpsSite) silentChange(t *testing.T) {
	s.edit(t, rpcFile, `name: PEERS, value: .*\}`, "name: PEERS}")
	s.commit(t, "an RPC node without peers")
	s.until(t, "the rollback", func() bool {
		require.NotEqual(t, commitHealthy, s.tool.result(t, s))
		return strings.Contains(fmt.Sprint(s.sets(t)[0].Spec.Template.Spec.Containers[0].Env), "$(SENTRIES)") && s.starts["rpc-0"] > 0
	})
	delete(s.starts, "rpc-0") // the roll has first restarted the node again, so that it dials its peers
	s.killWatcher(t)
	s.until(t, "the end of the rollback", func() bool {
		require.NotEqual(t, commitHealthy, s.tool.result(t, s))
		require.LessOrEqual(t, s.starts["rpc-0"], 1, "the tool has defeated the rollback")
		return strings.Contains(s.message(t, v1alpha1.ConditionStalled), "was rolled back")
	})
	s.awaitResult(t, commitFailed)
	s.requireStarts(t, "rpc-0")
	s.awaitRPCNode(t)
	s.revert(t)
	s.awaitResult(t, commitHealthy)
}

func (s *gitOpsSite) awaitRPCNode(t *testing.T) {
	t.Helper()
	height := s.height(t)
	s.until(t, "the RPC node to follow the chain", func() bool {
		own, err := s.node("rpc-0").Height(t.Context())
		return err == nil && own > height
	})
}

func (s *gitOpsSite) scale(t *testing.T) {
	s.edit(t, networkFile, `policy: .*`, "policy: restore")
	s.edit(t, networkFile, `validators: .*`, "validators: 5")
	s.commit(t, "five validators")
	s.awaitResult(t, commitHealthy)
	require.Len(t, s.validatorSet(t), 5)
	s.commitUnrelated(t)
	require.EqualValues(t, 5, *s.statefulSet(t).Spec.Replicas)
	s.awaitHealthy(t)
	s.requireStarts(t, "validator-4")

	s.edit(t, networkFile, `validators: .*`, "validators: 4")
	s.commit(t, "four validators")
	s.awaitResult(t, commitHealthy)
	require.Len(t, s.validatorSet(t), 4)
	s.edit(t, networkFile, `policy: .*`, "policy: report")
	s.commitUnrelated(t)
}

// The download lasts until the tool has applied a commit.
func (s *gitOpsSite) resync(t *testing.T) {
	archive := recoveryArchive(t, s.network, 0)
	applied, resume := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := s.kube.CoreV1().Pods(s.namespace).Get(r.Context(), "rpc-0", metav1.GetOptions{}); err != nil {
			<-applied.Done()
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(archive))
	}))
	defer server.Close()
	defer resume()
	p := s.submit(t, "resync", "rpc-0", "--yes", "--snapshot", reachFromCluster(t, server)+"data.tar.lz4")
	s.during(t, p, "the stop of the node", func() bool { return *s.sets(t)[0].Spec.Replicas == 0 })
	s.commitUnrelated(t)
	require.Zero(t, *s.sets(t)[0].Spec.Replicas, "the tool has started the node")
	resume()
	s.requireExit(t, p, fault.OK)
	s.awaitRPCNode(t)
	s.requireStarts(t, "rpc-0", "rpc-0") // a second Job deletes the previous data
}

func (s *gitOpsSite) declare(t *testing.T, name, tag string) {
	t.Helper()
	if !strings.Contains(s.read(t, networkFile), "upgrades:") {
		s.edit(t, networkFile, `\z`, "  upgrades:\n")
	}
	s.edit(t, networkFile, `\z`, fmt.Sprintf("    - {name: %s, image: %q}\n", name, exampleImage+tag))
}

func (s *gitOpsSite) setTag(t *testing.T, tag string) {
	t.Helper()
	s.edit(t, valuesFile, `tag: .*`, "tag: "+tag)
	s.edit(t, rpcFile, `image: .*`, "image: "+exampleImage+tag)
}

func (s *gitOpsSite) mistypedImage(t *testing.T) {
	s.declare(t, "v2", "v2-mistyped")
	s.commit(t, "a mistyped image")
	s.awaitResult(t, commitFailed)
	require.Contains(t, s.message(t, v1alpha1.ConditionUpgradeUnprepared), exampleImage+"v2-mistyped")
	s.revert(t)
	s.awaitResult(t, commitHealthy)
}

// commitUpgrade commits the entry and the image of the next release together.
func (s *gitOpsSite) commitUpgrade(t *testing.T) {
	t.Helper()
	s.tag = map[string]string{"v1": "v2", "v2": "v3"}[s.tag]
	if s.tag == "v3" {
		archive := buildImage(t, exampleImage+s.tag, binary(t, "demo-chain"), withBusybox(t), "--env", "DEMO_CHAIN_UPGRADES=v2 v3")
		execute(t, "", "cluster", clusterArgs("load", archive)...)
	}
	s.declare(t, s.tag, s.tag)
	s.setTag(t, s.tag)
	s.commit(t, "upgrade "+s.tag)
}

// vote plans the committed upgrade, and waits until the chain has passed it.
func (s *gitOpsSite) vote(t *testing.T) {
	t.Helper()
	height := s.planUpgrade(t, s.tag, 20)
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	s.until(t, "the last blocks before the upgrade", func() bool { return s.audit.height >= height-6 })
	s.requireStarts(t)
	s.until(t, "the blocks after the upgrade", func() bool { return s.audit.height > height+1 })
}

func (s *gitOpsSite) upgrade(t *testing.T) {
	s.commitUpgrade(t)
	s.awaitResult(t, commitHealthy)
	require.Equal(t, []string{exampleImage + s.tag}, s.status(t).TriedImages)
	s.vote(t)
	s.until(t, "the end of the upgrade", func() bool { return s.status(t).LastOperation.Phase == v1alpha1.OperationSucceeded })
	s.awaitRPCNode(t)
	s.requireStarts(t, examplePods...)
	s.requireImage(t, exampleImage+s.tag)
	s.awaitResult(t, commitHealthy)
}

func (s *gitOpsSite) changedConfigMap(t *testing.T) {
	require.NotContains(t, s.plugin(t, "status"), "older settings")
	s.edit(t, "charts/sentries/files/start.sh", `"10ms"`, `"20ms"`)
	s.edit(t, "charts/sentries/Chart.yaml", `(?m)^version: .*`, "version: 0.2.0")
	s.commit(t, "another start script")
	s.until(t, "the new ConfigMap", func() bool {
		m, err := s.kube.CoreV1().ConfigMaps(s.namespace).Get(t.Context(), "start", metav1.GetOptions{})
		return err == nil && strings.Contains(m.Data["start.sh"], "20ms")
	})
	require.Regexp(t, `ConfigMap start, and may run older settings, so a drain waits\s+run: kubectl rollcall roll --outdated`, s.plugin(t, "status"))
}

// A name with a hash changes like this. The guard denies the pruning until the roll has ended, and the tool retries.
func (s *gitOpsSite) renamedConfigMap(t *testing.T) {
	s.edit(t, "charts/sentries/templates/start.yaml", `name: start`, "name: start-2")
	s.edit(t, "charts/sentries/Chart.yaml", `(?m)^version: .*`, "version: 0.3.0")
	for _, file := range []string{"charts/sentries/templates/nodes.yaml", rpcFile} {
		s.edit(t, file, `configMap: \{name: start\}`, "configMap: {name: start-2}")
	}
	s.commit(t, "another name for the start script")
	s.until(t, "the pruning", func() bool {
		_, err := s.kube.CoreV1().ConfigMaps(s.namespace).Get(t.Context(), "start", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
	for _, pod := range s.listPods(t, tutorialPods) {
		require.Contains(t, workload.NodeConfigMaps(&pod), "start-2", "%s has lost its start script", pod.Name)
	}
	s.awaitResult(t, commitHealthy)
	s.requireStarts(t, examplePods...)
}

// The crashing validator keeps its StatefulSet pinned, so a lost pod gets whatever template the tool applies.
func (s *gitOpsSite) upgradeWithACrash(t *testing.T) {
	previous := s.tag
	s.kubectl(t, "exec", "validator-3", "--", "busybox", "sh", "-c", "echo '[' >>/home/node/config/app.toml && kill 1")
	s.awaitPod(t, 3, "to crash", func(p *corev1.Pod) bool { return p.Status.ContainerStatuses[0].RestartCount > 0 })
	s.commitUpgrade(t)
	s.until(t, "the tool to apply the commit", func() bool {
		require.NotContains(t, s.tool.report(t, s), "UpgradeFailed")
		return s.tool.applied(t, s)
	})
	s.vote(t)
	s.onPoll = func() {
		s.countStarts(t)
		spec := s.statefulSet(t).Spec
		require.Equal(t, appsv1.OnDeleteStatefulSetStrategyType, spec.UpdateStrategy.Type, "a lost pod would get the old binary")
		require.Equal(t, exampleImage+s.tag, spec.Template.Spec.Containers[0].Image, "a lost pod would get the old binary")
	}
	s.awaitResult(t, commitFailed)
	s.commitUnrelated(t)
	s.setTag(t, previous)
	s.commit(t, "the old image")
	s.until(t, "the tool to report the denial", func() bool { return strings.Contains(s.tool.report(t, s), "predates the last upgrade") })
	s.revert(t)
	s.until(t, "the tool to apply the commit", func() bool { return s.tool.applied(t, s) })
	require.Contains(t, s.message(t, v1alpha1.ConditionStalled), "validator-3")
	s.requireStarts(t, "validator-0", "validator-1", "validator-2", "sentry-0", "sentry-1", "rpc-0")
}
