//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// deployedSite has four validators that are Helm releases with a Deployment each.
type deployedSite struct{ *adoptSite }

// start installs and adopts the releases. From then on, two pods of one release fail the test.
func (s deployedSite) start(t *testing.T) {
	t.Helper()
	names := []string{"alice", "bob", "carol", "dave"}
	document, keys := makeGenesis(t, "-chain-id", s.namespace, "-validators=4", "-accounts=4", "-signed-blocks-window=1200")
	s.publishChain(t, adoptChain{configMap: "chain", peers: adoptReleases(names...)}, withQuickVotes(t, document, "2s"), keys)
	s.importOperator(t, string(keys[0][genesis.OperatorEntry]))
	for i, name := range names {
		s.createConfigMap(t, name+"-config", keys[i].files())
		s.release(t, name, chainImage)
	}
	s.helm(t, adoptHelm4, "install", "rollcall", "../../manifests/chart", "--skip-crds", "--set", "image.repository=local.test/rollcall,argo.enabled=true,resyncJob.enabled=true")
	s.awaitNodes(t, len(names))
	s.adopt(t)
	s.forbidOverlaps(t)
}

// release installs or upgrades a validator: alice with Helm 3, and the others with Helm 4.
func (s deployedSite) release(t *testing.T, name, image string) {
	t.Helper()
	version := adoptHelm4
	if name == "alice" {
		version = adoptHelm3
	}
	s.deploy(t, version, name, "keys="+name+"-config", "gasPrices=0stake", "image="+image)
}

// forbidOverlaps follows every change of the pods, because a poll could miss a short overlap.
func (s deployedSite) forbidOverlaps(t *testing.T) {
	t.Helper()
	var overlaps sync.Map
	running := map[string]string{} // the release of each pod
	see := func(object any, exists bool) {
		if missed, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = missed.Obj
		}
		p, _ := object.(*corev1.Pod)
		if delete(running, p.Name); !exists || p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			return
		}
		running[p.Name] = p.Labels["app.kubernetes.io/instance"]
		for other, release := range running {
			if other != p.Name && release == running[p.Name] {
				overlaps.Store(p.Name, other)
			}
		}
	}
	factory := informers.NewSharedInformerFactoryWithOptions(s.kube, 0, informers.WithNamespace(s.namespace),
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = validatorSelector }))
	handler, err := factory.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { see(o, true) }, UpdateFunc: func(_, o any) { see(o, true) }, DeleteFunc: func(o any) { see(o, false) },
	})
	require.NoError(t, err)
	factory.Start(t.Context().Done())
	s.until(t, "the watch of the pods", handler.HasSynced)
	s.onPoll = func() {
		for pod, other := range overlaps.Range {
			require.Failf(t, "two pods with one key", "%s existed before %s had ended", pod, other)
		}
	}
}

// operate runs a command, and requires that it replaces so many pods.
func (s deployedSite) operate(t *testing.T, replaced int, args ...string) {
	t.Helper()
	gone := s.podUIDs(t)
	t.Log(s.run(t, fault.OK, append(args, "--without-argo")...))
	s.awaitNodes(t, 4)
	for name := range s.podUIDs(t) {
		delete(gone, name)
	}
	require.Len(t, gone, replaced, "pods that %s has replaced", args[0])
}

// archive returns the chain data of a release, whose node is paused meanwhile.
func (s deployedSite) archive(t *testing.T, release string) []byte {
	t.Helper()
	pids := processesOf(t, &s.listPods(t, "app.kubernetes.io/instance="+release)[0])
	signalAll(pids, syscall.SIGSTOP)
	defer signalAll(pids, syscall.SIGCONT)
	return recoveryCompress(t, []byte(execute(t, "", "cluster", clusterArgs("exec", "--", "tar", "-C", s.hostPath(t, release+"-data"), "-c", "data")...)))
}

func stageDeployments(t *testing.T, site *adoptSite) {
	s := deployedSite{site}
	s.start(t)
	names, pods := []string{"alice", "bob", "carol", "dave"}, s.podUIDs(t)
	upgrade := func(value string) {
		for _, name := range names {
			version := map[bool]string{true: adoptHelm3, false: adoptHelm4}[name == "alice"]
			require.Contains(t, s.helm(t, version, "upgrade", name, s.chart, "--reuse-values", "--wait", "--timeout=1m", "--set", value), "roll --outdated")
		}
	}
	s.operate(t, 0, "roll", "--outdated")

	s.kubectl(t, "set", "image", "deployment", "alice-validator", "node=local.test/mistyped")
	s.kubectl(t, "set", "image", "deployment", "alice-validator", "node="+chainImage)
	upgrade("gasPrices=invalid")
	s.awaitNewBlocks(t, 3)
	require.Equal(t, pods, s.podUIDs(t), "pods after the edits")
	require.Contains(t, s.run(t, fault.TimedOut, "roll", "--outdated", "--trouble-after=10s", "--without-argo"), "was rolled back")
	s.awaitNodes(t, 4)

	upgrade("gasPrices=0.0stake")
	s.operate(t, 4, "roll", "--outdated")
	for _, pod := range s.listPods(t, validatorSelector) {
		require.Contains(t, pod.Spec.Containers[0].Args, "--minimum-gas-prices=0.0stake", pod.Name)
	}
	s.operate(t, 0, "roll", "--outdated")
	upgrade("gasPrices=0stake") // the Deployments are paused again
}

func rollAndResyncDeployments(t *testing.T, site *adoptSite) {
	s := deployedSite{site}
	s.start(t)

	pods := s.podUIDs(t)
	s.kubectl(t, "patch", "deployment/dave-validator", "-p", `{"metadata":{"annotations":{"rollcall.dev/break-glass":"test"}},"spec":{"strategy":{"type":"RollingUpdate"}}}`)
	s.kubectl(t, "annotate", "deployment/dave-validator", "rollcall.dev/break-glass-")
	const fix = `{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}`
	require.Contains(t, s.run(t, fault.Refused, "roll", "--without-argo"), fix)
	s.kubectl(t, "patch", "deployment/dave-validator", "-p", fix)
	require.Equal(t, pods, s.podUIDs(t))

	roll := s.submit(t, "roll")
	s.during(t, roll, "the first restart", func() bool { return !maps.Equal(pods, s.podUIDs(t)) })
	s.killRun(t)
	s.awaitNodes(t, 4)
	s.rollcall(t, "roll", "--without-argo")
	for name := range s.podUIDs(t) {
		require.NotContains(t, pods, name)
	}

	published := recoveryPublish(t, map[string][]byte{"data": s.archive(t, "alice")})
	s.awaitHealthy(t)
	s.operate(t, 1, "resync", "carol", "--yes", "--snapshot", published+"data", "--run-as=65532")
	s.awaitReady(t, metav1.ConditionTrue)
}

func upgradeAndRecoverDeployments(t *testing.T, site *adoptSite) {
	s := deployedSite{site}
	fixed := plainImage(t, s.adoptSite, "fixed", "DEMO_CHAIN_UPGRADES=v2")
	s.start(t)

	upgradeAt := s.height(t) + 90
	panicAt := upgradeAt + 60
	s.audit.plannedHalts = []int64{upgradeAt, panicAt}
	defective := plainImage(t, s.adoptSite, "v2", "DEMO_CHAIN_UPGRADES=v2", fmt.Sprint("DEMO_CHAIN_PANIC=", panicAt))
	s.planUpgradeAt(t, "v2", upgradeAt)
	s.operate(t, 4, "upgrade", defective)
	s.requireImage(t, defective)

	s.until(t, "the height of the panic", func() bool { return s.audit.height >= panicAt })
	s.operate(t, 4, "recover", "--image", fixed, "--yes")
	s.requireImage(t, fixed)

	// A release with the deployed image meets no conflict, and keeps the annotation of the last restart.
	pods := s.podUIDs(t)
	s.release(t, "alice", fixed)
	s.release(t, "bob", fixed)
	s.awaitHealthy(t)
	require.Equal(t, pods, s.podUIDs(t), "pods after helm upgrade")
	s.awaitReady(t, metav1.ConditionTrue)
}
