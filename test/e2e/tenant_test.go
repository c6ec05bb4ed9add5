//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The stages share one chain, and all need the first stage.
func namespaceAdmin(t *testing.T, n *network) {
	s := newSharedSite(t, n)
	require.True(t, t.Run("adopt", s.installAndAdopt))
	t.Run("roll", s.roll)
	t.Run("resync", s.resyncFromAPrivateArchive)
	t.Run("upgrade and recover", s.upgradeAndRecover)
	s.requireOnlyRollcallRemoved(t, func() { s.helm(t, "helm4", "uninstall rollcall --wait") })

	s.helm(t, "helm3", "install rollcall ./"+chartArchive+" --skip-crds -f values.yaml --set argo.enabled=false,watcher.enabled=false")
	t.Run("long reconcile", s.reconcileBeyondTheFirstDeadline)
	s.requireOnlyRollcallRemoved(t, func() { s.helm(t, "helm3", "uninstall rollcall --wait") })
	t.Run("uninstall", s.uninstallWithoutHelm)
}

func (s *sharedSite) installAndAdopt(t *testing.T) {
	s.helm(t, "helm4", "install rollcall ./"+chartArchive+" --skip-crds")
	s.record(t, "adopt-refused", fault.Config, "adopt --selector app=typo")
	s.record(t, "adopt", fault.OK, "adopt --yes --network "+s.namespace)
	doctor := s.submit(t, "doctor", "--as=ann")
	require.NotEqual(t, fault.OK, s.exitCode(t, doctor))
	require.Regexp(t, `new pods +failed .*minimum memory usage per Container is 64Mi`, doctor.output.String())
	s.compare(t, "doctor-refused", "doctor", doctor.output.String())

	s.helm(t, "helm4", "upgrade rollcall ./"+chartArchive+" --wait -f values.yaml")
	s.until(t, "the watcher's first reconciliation", func() bool { return s.condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue })
	s.record(t, "doctor", fault.OK, "doctor")
}

func (s *sharedSite) roll(t *testing.T) {
	before := s.podUIDs(t)
	s.record(t, "roll", fault.OK, "roll")
	for name, uid := range s.podUIDs(t) {
		require.NotEqual(t, before[name], uid, "pod %s", name)
	}
}

func (s *sharedSite) resyncFromAPrivateArchive(t *testing.T) {
	const secret = "s3cret"
	archive, searched := recoveryArchive(t, s.network, 0), make(chan struct{})
	requests := make(chan *http.Request, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r
		select {
		case <-searched:
			_, _ = w.Write(archive) // the node reports a truncated archive
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	at, err := url.Parse(server.URL)
	require.NoError(t, err)
	host := strings.TrimSpace(execute(t, "", "cluster", clusterArgs("reach", at.Port())...))

	p := s.submit(t, "resync", validator(2), "--yes", "--as=ann", fmt.Sprintf("--snapshot=http://ann:%[1]s@%[2]s/%[1]s.tar.lz4?token=%[1]s", secret, host))
	s.during(t, p, "the download", func() bool { return len(requests) > 0 })
	request := <-requests
	_, password, _ := request.BasicAuth()
	require.Equal(t, []string{secret, secret}, []string{password, request.URL.Query().Get("token")})
	readable := s.kubectl(t, "get", "-o", "json", "vnet,dlock,workflows,jobs,pods,configmaps,events") + execute(t, "", "kubectl-rollcall", "-n", s.namespace, "backup", "--without-keys")
	close(searched)
	s.requireExit(t, p, fault.OK)
	readable += p.output.String() + s.kubectl(t, "logs", validator(2)) + s.kubectl(t, "logs", "--tail=-1", "--all-containers", "-l", "rollcall.dev/operation=resync")
	require.Empty(t, regexp.MustCompile(".*"+secret+".*").FindAllString(readable, -1))
	require.Empty(t, s.kubectl(t, "get", "secret/rollcall-snapshots", "-o", "jsonpath={.data.*}"))
	s.compare(t, "resync", "resync validator-2 --yes --snapshot URL", p.output.String())
}

// The upgraded binary panics some blocks after its upgrade.
func (s *sharedSite) upgradeAndRecover(t *testing.T) {
	fixed := mirroredImage(t, "v2.1", "DEMO_CHAIN_UPGRADES=v2")
	s.record(t, "recover-refused", fault.Refused, "recover --without-argo")
	s.record(t, "upgrade-refused", fault.Config, "upgrade "+fixed+" --without-argo")

	height := s.height(t) + 60
	defect := height + 30
	s.audit.plannedHalts = append(s.audit.plannedHalts, height, defect)
	s.planUpgradeAt(t, "v2", height)
	s.upgrades = append(s.upgrades, "v2")
	faulty := mirroredImage(t, "v2", "DEMO_CHAIN_UPGRADES=v2", fmt.Sprint("DEMO_CHAIN_PANIC=", defect))
	s.record(t, "upgrade", fault.OK, "upgrade "+faulty)
	s.requireImage(t, mirror+faulty)
	require.Equal(t, []string{chainImage}, s.resource(t).Status.Upgrades[0].PreviousImages)

	s.until(t, "the height of the defect", func() bool { return s.audit.height >= defect })
	s.record(t, "recover", fault.OK, "recover --image "+fixed)
	s.requireImage(t, mirror+fixed)
	require.Greater(t, s.height(t), defect)
}

// The Job waits for an upgrade's height. A block takes at least a second.
func (s *sharedSite) reconcileBeyondTheFirstDeadline(t *testing.T) {
	s.asAdmin(t, "", "patch", "cronjob/reconcile", "-p", `{"spec": {"suspend": true}}`)
	schedule, err := s.kube.BatchV1().CronJobs(s.namespace).Get(t.Context(), "reconcile", metav1.GetOptions{})
	require.NoError(t, err)
	deadline := *schedule.Spec.JobTemplate.Spec.ActiveDeadlineSeconds
	image := mirroredImage(t, "v3", "DEMO_CHAIN_UPGRADES="+strings.Join(append(s.upgrades, "v3"), " "))
	s.audit.plannedHalts = append(s.audit.plannedHalts, s.planUpgrade(t, "v3", deadline+15))
	s.asAdmin(t, "", "patch", "vnet", s.namespace, "--type=merge", "-p", fmt.Sprintf(`{"spec": {"upgrades": [{"name": "v3", "image": %q}]}}`, image))

	s.reconcile(t)
	job, err := s.kube.BatchV1().Jobs(s.namespace).Get(t.Context(), "reconcile-1", metav1.GetOptions{})
	require.NoError(t, err)
	require.NotNil(t, job.Status.CompletionTime, "%v", job.Status.Conditions)
	require.Zero(t, job.Status.Failed)
	took := job.Status.CompletionTime.Sub(job.Status.StartTime.Time)
	t.Logf("the Job worked for %s; its first deadline was %d s", took, deadline)
	require.Greater(t, took.Seconds(), float64(deadline), s.kubectl(t, "logs", "job/"+job.Name))
	s.requireImage(t, mirror+image)
}

func (s *sharedSite) uninstallWithoutHelm(t *testing.T) {
	var manifests string
	for _, name := range []string{"install-namespaced.yaml", "install-argo.yaml"} {
		manifests += "---\n" + strings.ReplaceAll(readFile(t, filepath.Join(s.release.dir, name)), "rollcall # namespace", s.namespace)
	}
	s.asAdmin(t, manifests, "apply", "-f", "-")
	s.requireOnlyRollcallRemoved(t, func() { s.asAdmin(t, manifests, "delete", "--ignore-not-found", "-f", "-") })

	s.asAdmin(t, manifests, "apply", "-f", "-")
	s.requireOnlyRollcallRemoved(t, func() {
		guide := readFile(t, "../../docs/guides/upgrade-rollcall.md")
		for _, command := range regexp.MustCompile(`kubectl -n my-chain (delete \S+ -l \S+)`).FindAllStringSubmatch(guide, -1) {
			s.asAdmin(t, "", strings.Fields(command[1])...)
		}
	})

	s.asAdmin(t, "", "apply", "-k", "../../manifests/base")
	s.requireOnlyRollcallRemoved(t, func() { s.asAdmin(t, "", "delete", "-k", "../../manifests/base") })
}
