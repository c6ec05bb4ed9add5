//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

// plainOptions are the values of testdata/plain.yaml.
type plainOptions struct {
	Policy appsv1.PodManagementPolicyType
	Flags  string // of the daemon
	// SlowPod waits for SlowSeconds before each start but its first.
	SlowPod     string
	SlowSeconds int

	// Genesis has further flags for makeGenesis.
	Genesis      []string
	VotingPeriod string // 2s by default

	// Set by startPlain.
	Image, Peers string
	Validators   int
}

// startPlain starts the site's validators in a StatefulSet that knows nothing of Rollcall, and installs Rollcall's chart.
func startPlain(t *testing.T, s *adoptSite, o plainOptions) {
	t.Helper()
	o.Validators = s.validators
	count := fmt.Sprint(s.validators)
	document, keys := makeGenesis(t, append([]string{"-chain-id", s.namespace, "-validators", count, "-accounts", count, "-signed-blocks-window=1200"}, o.Genesis...)...)
	s.createConfigMap(t, "chain", map[string][]byte{"genesis.json": withQuickVotes(t, document, cmp.Or(o.VotingPeriod, "2s"))})
	var peers []string
	for i, k := range keys {
		s.createSecret(t, validator(i)+"-keys", k.files())
		id, err := genesis.NodeID(k[genesis.NodeEntry])
		require.NoError(t, err)
		peers = append(peers, fmt.Sprintf("%s@%s.nodes.%s.svc.cluster.local:26656", id, validator(i), s.namespace))
	}
	s.chainCLI(t, string(keys[0][genesis.OperatorEntry])+"\n", "keys", "add", "operator", "--recover")
	s.operator = s.chainCLI(t, "", "keys", "show", "operator", "--address")

	s.image = plainImage(t, s, "v1")
	o.Policy, o.Image, o.Peers = cmp.Or(o.Policy, appsv1.ParallelPodManagement), s.image, strings.Join(peers, ",")
	var manifest strings.Builder
	require.NoError(t, template.Must(template.ParseFiles("testdata/plain.yaml")).Execute(&manifest, o))
	execute(t, manifest.String(), "kubectl", "-n", s.namespace, "apply", "-f", "-")
	s.installRollcall(t, adoptHelm4, true)
	s.awaitNodes(t, s.validators)
}

// plainImage returns an image with the demo chain, a shell and these variables.
func plainImage(t *testing.T, s *adoptSite, tag string, env ...string) string {
	t.Helper()
	flags := []string{withBusybox(t)}
	for _, variable := range env {
		flags = append(flags, "--env", variable)
	}
	return loadImage(t, s.namespace+"-"+tag, binary(t, "demo-chain"), flags...)
}

// withQuickVotes lets one validator pass a proposal within the voting period.
func withQuickVotes(t *testing.T, document, period string) []byte {
	t.Helper()
	var g map[string]any
	require.NoError(t, json.Unmarshal([]byte(document), &g))
	if _, votes, _ := unstructured.NestedFieldNoCopy(g, "app_state", "gov"); !votes {
		return []byte(document)
	}
	for name, value := range map[string]string{"voting_period": period, "expedited_voting_period": "1s", "quorum": "0.1"} {
		require.NoError(t, unstructured.SetNestedField(g, value, "app_state", "gov", "params", name))
	}
	changed, err := json.Marshal(g)
	require.NoError(t, err)
	return changed
}

// foreignPanic makes every node panic at one height, and returns it once the chain is there. Only the
// containers restart, so the pods keep their addresses.
func foreignPanic(t *testing.T, s *adoptSite) int64 {
	t.Helper()
	height := s.height(t) + 30
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	for i := range s.validators {
		s.kubectl(t, "exec", validator(i), "--", "busybox", "sh", "-c", fmt.Sprintf("echo %d >/home/node/panic-height && kill 1", height))
	}
	s.until(t, "the height of the panic", func() bool { return s.audit.height >= height })
	return height
}
