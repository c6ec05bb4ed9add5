//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// matrixLimit bounds the start of a network, and each cell.
const matrixLimit = 8 * time.Minute

// matrixSite is the network of a row.
type matrixSite struct {
	adoptSite
	row           matrixRow
	release       matrixRelease
	forked, fixed string // the images of the upgrade and of the recovery
	signer        string
	refusal       string // that the current cell expects
	rollBlocks    int64  // that the roll has taken
	passed        int    // cells

	contract   string // its address
	executions int
}

func newMatrixSite(t *testing.T, row matrixRow, release matrixRelease, dir string) *matrixSite {
	t.Helper()
	n := newNetwork(t, options{name: row.name(), each: row.plain, candidates: 5, jailAfter: 63}, dir)
	n.voter = matrixJailed
	n.cli, n.fee = release.path, fmt.Sprintf(`{"gas_limit": "5000000", "amount": [{"denom": %q, "amount": "100000"}]}`, release.Denom)
	return &matrixSite{adoptSite: adoptSite{network: n}, row: row, release: release}
}

// start runs a devnet's validators without a ValidatorNetwork, and installs Rollcall's chart.
func (s *matrixSite) start(t *testing.T) {
	t.Helper()
	s.limitWaits(t)
	objects := kubetest.Decode(t, []byte(execute(t, "", "kubectl-rollcall", "new", "devnet", "--part=network", "--chain="+s.row.profile,
		"--name="+s.namespace, "--chain-id="+chainID, fmt.Sprint("--accounts=", s.candidates), fmt.Sprint("--each=", s.each),
		"--image="+s.image, "--node-image="+chainImage, "--rollcall-image="+rollcallImage)))
	for _, o := range objects {
		switch o.GetKind() {
		case "ConfigMap":
			settings := s.genesisSettings()
			if !s.row.contracts { // only wasmd votes, and the parameters of x/gov differ among the other chains
				_, rest, found := strings.Cut(settings, "slashing:")
				require.True(t, found, settings)
				settings = "slashing:" + rest
			}
			require.NoError(t, unstructured.SetNestedField(o.Object, settings, "data", "genesis.yaml"))
			recoverable(options{}).adapt(t, o)
		case "StatefulSet":
			if s.adaptStatefulSet(t, o); s.row.plain {
				s.makePlain(t, o)
			}
		case "Job":
			skipValidation(t, o)
		}
	}
	s.apply(t, objects)
	s.until(t, "the genesis", func() bool {
		pods := s.listPods(t, "app.kubernetes.io/component=genesis")
		if len(pods) > 0 && pods[0].Status.Phase == corev1.PodFailed {
			require.FailNow(t, "the genesis Job has failed", s.kubectl(t, "logs", pods[0].Name, "--all-containers", "--ignore-errors"))
		}
		return len(pods) > 0 && pods[0].Status.Phase == corev1.PodSucceeded
	})
	if s.row.plain {
		s.publishPeers(t)
	}
	s.kubectl(t, "delete", "validatornetwork", s.namespace) // only the genesis Job needed it
	s.helm(t, adoptHelm4, "install", "rollcall", "../../manifests/chart", "--skip-crds", "--set",
		fmt.Sprint("image.repository=local.test/rollcall,argo.enabled=false,resyncJob.enabled=", s.row.plain))
	s.awaitNodes(t, s.validators)
	if s.row.contracts {
		s.storeContract(t)
	}
}

// makePlain replaces rollcall-node in a StatefulSet with a shell script.
func (s *matrixSite) makePlain(t *testing.T, o *unstructured.Unstructured) {
	t.Helper()
	script, err := os.ReadFile("testdata/plain-daemon.sh")
	require.NoError(t, err)
	var set appsv1.StatefulSet
	require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &set))
	pod := &set.Spec.Template
	pod.Labels["app.kubernetes.io/instance"] = strings.TrimSuffix(set.Name, "-node") // adopt takes the validator's name from it
	pod.Spec.InitContainers = nil
	node := &pod.Spec.Containers[0]
	node.Command = []string{"busybox", "sh", "-c", string(script), "start", s.row.daemon, chainID, s.release.Denom}
	node.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: "peers"}}}}
	node.ReadinessProbe.HTTPGet = &corev1.HTTPGetAction{Path: "/health", Port: intstr.FromInt32(26657)}
	o.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(&set)
	require.NoError(t, err)
}

// publishPeers gives each plain node a stable address, as adopt advises. The pods wait for the list.
func (s *matrixSite) publishPeers(t *testing.T) {
	t.Helper()
	var peers []string
	for i := range s.validators {
		service, err := s.kube.CoreV1().Services(s.namespace).Create(t.Context(), &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("peer-", i)},
			Spec:       corev1.ServiceSpec{Selector: adoptReleases(validator(i))[0], PublishNotReadyAddresses: true, Ports: []corev1.ServicePort{{Port: 26656}}},
		}, metav1.CreateOptions{})
		require.NoError(t, err)
		id, err := genesis.NodeID(s.secret(t, i).Data[nodeEntry])
		require.NoError(t, err)
		peers = append(peers, id+"@"+service.Spec.ClusterIP+":26656")
	}
	s.createConfigMap(t, "peers", map[string][]byte{"PEERS": []byte(strings.Join(peers, ","))})
}

// limitWaits fails the test at the first poll after matrixLimit.
func (s *matrixSite) limitWaits(t *testing.T) {
	t.Helper()
	began := time.Now()
	s.onPoll = func() { require.Less(t, time.Since(began), matrixLimit, "the chain is at height %d", s.audit.height) }
}

// operate runs an operation, and reports whether it took place. A refusal that the cell expects must
// name its reason and change nothing.
func (s *matrixSite) operate(t *testing.T, args ...string) bool {
	t.Helper()
	if s.refusal == "" {
		out := s.run(t, fault.OK, args...)
		t.Log(out)
		require.NotContains(t, out, "the restart is not proven yet", "a retry has hidden a failure")
		return true
	}
	before, p := s.effects(t), s.submit(t, args...)
	require.Contains(t, []fault.Code{fault.Config, fault.Refused}, s.exitCode(t, p))
	t.Log(p.output.String())
	require.Contains(t, p.output.String(), s.refusal)
	require.Equal(t, before, s.effects(t))
	return false
}

// effects describes everything that an operation may change. It omits a pod's generation, which the ephemeral container
// of a read-only inspection raises.
func (s *matrixSite) effects(t *testing.T) string {
	t.Helper()
	describe := func(resources, fields string) string {
		return s.kubectl(t, "get", resources, "-l", "app.kubernetes.io/component in (validator,settings)",
			"-o", `jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid} `+fields+`{"\n"}{end}`)
	}
	return describe("pods", "{.spec.containers} {.status.containerStatuses[*].restartCount}") +
		describe("statefulsets,persistentvolumeclaims,configmaps", "{.metadata.generation} {.data}") +
		fmt.Sprintf("generation %d, %d transactions", s.resource(t).Generation, s.transactions(t))
}

// requireSettled audits the chain until all validators sign, and requires that Rollcall agrees.
func (s *matrixSite) requireSettled(t *testing.T) {
	t.Helper()
	s.awaitNodes(t, s.validators)
	require.Len(t, s.validatorSet(t), s.validators)
	for _, e := range s.resource(t).Status.Roster {
		require.Nil(t, e.Transition, "the transition of validator %d", e.Ordinal)
	}
	s.awaitReady(t, metav1.ConditionTrue)
	require.NotEqual(t, metav1.ConditionTrue, s.condition(t, v1alpha1.ConditionStalled))
}

// runOnly keeps the pods of the first validators, without Rollcall.
func (s *matrixSite) runOnly(t *testing.T, count int) {
	t.Helper()
	if s.each {
		for i := range s.validators {
			forceScale(t, s.namespace, "statefulset/"+validator(i)+"-node", min(1, max(0, count-i)))
		}
	} else {
		forceScale(t, s.namespace, "statefulset/validator", count)
	}
	s.until(t, fmt.Sprint(count, " pods"), func() bool { return len(s.listPods(t, validatorSelector)) == count })
}

func (s *matrixSite) operatorFlag(t *testing.T, ordinal int) string {
	t.Helper()
	return s.operatorKey(t, validator(ordinal), adoptKeys{mnemonicEntry: []byte(s.mnemonic(t, ordinal))})
}

// rest returns an answer with only text fields from the chain's REST API.
func (s *matrixSite) rest(t *testing.T, path string) (answer map[string]string) {
	t.Helper()
	s.query(t, path, func(ctx context.Context, node chainview.Node) error { return node.REST(ctx, path, &answer) })
	return answer
}
