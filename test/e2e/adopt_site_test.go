//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const adoptHelm3, adoptHelm4 = "helm3", "helm4"

// adoptSite is a namespace in which a third party's chart runs a chain. The chain ID is the
// namespace's name, so adopt gives the network the name that the harness expects.
type adoptSite struct {
	*network
	chart string // a copy of the chart, with its library
}

func (s *adoptSite) createNamespace(t *testing.T) {
	t.Helper()
	execute(t, "", "kubectl", "create", "namespace", s.namespace)
}

// withChart returns the same site, with another chart for deploy.
func (s *adoptSite) withChart(t *testing.T, chart string) *adoptSite {
	t.Helper()
	dir := filepath.Join(s.dir, chart)
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "charts", chart))))
	require.NoError(t, os.CopyFS(filepath.Join(dir, "charts", "node"), os.DirFS(filepath.Join("testdata", "charts", "node"))))
	return &adoptSite{s.network, dir}
}

// adoptKeys are the keys of one node, by the name of their file.
type adoptKeys map[string][]byte

// files returns the keys that a node needs. The operator key stays outside the cluster.
func (k adoptKeys) files() map[string][]byte {
	return map[string][]byte{genesis.NodeEntry: k[genesis.NodeEntry], genesis.ConsensusEntry: k[genesis.ConsensusEntry]}
}

func (k adoptKeys) address(t *testing.T) string {
	t.Helper()
	public, err := keys.ParseConsensus(k[genesis.ConsensusEntry])
	require.NoError(t, err)
	return keys.Address(public)
}

// adoptChain describes a genesis.
type adoptChain struct {
	configMap, id string
	// peers are the label selectors of the genesis validators' pods.
	peers    []map[string]string
	accounts int
	// window is the number of blocks of which a validator must sign half; 600 by default.
	window int
}

// adoptReleases returns the selectors of releases' pods.
func adoptReleases(names ...string) (selectors []map[string]string) {
	for _, name := range names {
		selectors = append(selectors, map[string]string{"app.kubernetes.io/instance": name})
	}
	return selectors
}

// makeGenesis returns a genesis, and the keys of all accounts. The flags are those of localnet's command network.
func makeGenesis(t *testing.T, flags ...string) (document string, all []adoptKeys) {
	t.Helper()
	var made struct {
		Items []struct {
			Kind string
			Data json.RawMessage
		}
	}
	args := append([]string{"run", "../localnet/cmd/network", "-program", binary(t, "demo-chain"), "-unbonding-time=10m"}, flags...)
	require.NoError(t, json.Unmarshal([]byte(execute(t, "", "go", args...)), &made))
	var public map[string]string
	for _, o := range made.Items {
		if o.Kind == "ConfigMap" {
			require.NoError(t, json.Unmarshal(o.Data, &public))
			continue
		}
		var k adoptKeys
		require.NoError(t, json.Unmarshal(o.Data, &k))
		all = append(all, k)
	}
	return public["genesis.json"], all
}

// createChain creates a genesis and a Service for each peer, and returns the keys of all accounts.
func (s *adoptSite) createChain(t *testing.T, c adoptChain) []adoptKeys {
	t.Helper()
	document, all := makeGenesis(t, "-denom=uadopt", "-chain-id", c.id, "-validators", strconv.Itoa(len(c.peers)), "-accounts", strconv.Itoa(c.accounts),
		"-signed-blocks-window", strconv.Itoa(cmp.Or(c.window, 600)))
	s.publishChain(t, c, []byte(document), all)
	return all
}

// publishChain creates a Service for each peer, and the ConfigMap with the genesis and the settings.
func (s *adoptSite) publishChain(t *testing.T, c adoptChain, document []byte, all []adoptKeys) {
	t.Helper()
	var peers []string
	for i, selector := range c.peers {
		service := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s-peer-%d", c.configMap, i)},
			Spec:       corev1.ServiceSpec{Selector: selector, PublishNotReadyAddresses: true, Ports: []corev1.ServicePort{{Port: 26656}}},
		}
		service, err := s.kube.CoreV1().Services(s.namespace).Create(t.Context(), service, metav1.CreateOptions{})
		require.NoError(t, err)
		id, err := genesis.NodeID(all[i][genesis.NodeEntry])
		require.NoError(t, err)
		peers = append(peers, id+"@"+service.Spec.ClusterIP+":26656")
	}
	s.createConfigMap(t, c.configMap, map[string][]byte{"genesis.json": document, "config.toml": fmt.Appendf(nil, adoptSettings, strings.Join(peers, ","))})
}

// adoptSettings give one block per second.
const adoptSettings = `
[consensus]
timeout_commit = "1s"
timeout_propose = "1s"
timeout_prevote = "200ms"
timeout_precommit = "200ms"
[p2p]
persistent_peers = %q
persistent_peers_max_dial_period = "2s"
addr_book_strict = false
allow_duplicate_ip = true
pex = false
flush_throttle_timeout = "10ms"
`

func (s *adoptSite) createConfigMap(t *testing.T, name string, files map[string][]byte) {
	t.Helper()
	m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{}}
	for file, content := range files {
		m.Data[file] = string(content)
	}
	_, err := s.kube.CoreV1().ConfigMaps(s.namespace).Create(t.Context(), m, metav1.CreateOptions{})
	require.NoError(t, err)
}

func (s *adoptSite) createSecret(t *testing.T, name string, files map[string][]byte) {
	t.Helper()
	_, err := s.kube.CoreV1().Secrets(s.namespace).Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: files}, metav1.CreateOptions{})
	require.NoError(t, err)
}

func (s *adoptSite) helm(t *testing.T, version string, args ...string) string {
	t.Helper()
	helm := strings.TrimSpace(execute(t, "", "../tool.sh", version))
	return execute(t, "", "sh", append([]string{"-c", `exec "$@" 2>&1`, "sh", helm, "-n", s.namespace}, args...)...) // with the warnings
}

// deploy installs or upgrades a release of the site's chart.
func (s *adoptSite) deploy(t *testing.T, version, release string, values ...string) {
	t.Helper()
	s.helm(t, version, "upgrade", "--install", release, s.chart, "--set", strings.Join(values, ","))
}

// installRollcall installs Rollcall's chart. Without Argo every run is a Job, which starts faster.
func (s *adoptSite) installRollcall(t *testing.T, version string, argo bool) {
	t.Helper()
	s.helm(t, version, "install", "rollcall", "../../manifests/chart", "--skip-crds", "--set", "image.repository=local.test/rollcall,argo.enabled="+strconv.FormatBool(argo))
}

// awaitNodes waits until a number of validator pods run, and all validators sign.
func (s *adoptSite) awaitNodes(t *testing.T, count int) {
	t.Helper()
	s.until(t, fmt.Sprint(count, " pods"), func() bool { return len(s.podUIDs(t)) == count })
	s.awaitHealthy(t)
}

// operatorKey saves an operator key as a Windows editor does, and returns the flag for it.
func (s *adoptSite) operatorKey(t *testing.T, name string, k adoptKeys) string {
	t.Helper()
	path := filepath.Join(s.dir, name+".mnemonic")
	require.NoError(t, os.WriteFile(path, []byte("\ufeff"+strings.TrimSpace(string(k[genesis.OperatorEntry]))+"\r\n"), 0o600))
	return "--operator-key=" + name + "=" + path
}

// run runs a command of the plugin, requires its exit code, and returns its output.
func (s *adoptSite) run(t *testing.T, want fault.Code, args ...string) string {
	t.Helper()
	p := s.submit(t, args...)
	s.requireExit(t, p, want)
	return p.output.String()
}

// adopt runs adopt, and requires that it moves no stake and restarts no pod or container.
func (s *adoptSite) adopt(t *testing.T, args ...string) string {
	t.Helper()
	restarts := func() map[string]string {
		all := map[string]string{}
		for _, p := range s.listPods(t, validatorSelector) {
			all[p.Name] = fmt.Sprint(p.UID, p.DeletionTimestamp, p.Status.ContainerStatuses[0].RestartCount)
		}
		return all
	}
	pods, transactions := restarts(), s.transactions(t)
	out := s.run(t, fault.OK, append([]string{"adopt", "--yes"}, args...)...)
	t.Log(out)
	s.until(t, "the watcher to check the network", func() bool {
		n := s.resource(t)
		return n.Status.ObservedGeneration == n.Generation
	})
	s.awaitHealthy(t)
	require.Equal(t, pods, restarts(), "pods after the adoption")
	require.Equal(t, transactions, s.transactions(t), "transactions after the adoption")
	require.Equal(t, v1alpha1.DriftReport, s.resource(t).Spec.Drift.Policy)
	return out
}

// awaitReady waits for the watcher's verdict.
func (s *adoptSite) awaitReady(t *testing.T, want metav1.ConditionStatus) {
	t.Helper()
	s.until(t, "Ready="+string(want), func() bool { return s.condition(t, v1alpha1.ConditionReady) == want })
}

// adopted returns the names of the objects that adopt creates.
func (s *adoptSite) adopted(t *testing.T) []string {
	t.Helper()
	var names []string
	for name := range strings.FieldsSeq(s.kubectl(t, "get", "vnet,roles,rolebindings,services,secrets", "-o", "name")) {
		if strings.HasPrefix(name, "validatornetwork") || strings.Contains(name, "/rollcall-network-") || strings.Contains(name, "/rollcall-rpc-") || strings.HasPrefix(name, "secret/") && strings.HasSuffix(name, "-operator") {
			names = append(names, name)
		}
	}
	return names
}

// requireAllRestarted requires that no pod of before is left.
func (s *adoptSite) requireAllRestarted(t *testing.T, before map[string]types.UID) {
	t.Helper()
	after := s.podUIDs(t)
	for name, uid := range before {
		require.Contains(t, after, name)
		require.NotEqual(t, uid, after[name], "pod %s", name)
	}
}
