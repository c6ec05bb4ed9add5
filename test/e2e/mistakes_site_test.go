//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

const (
	// answerLimit bounds a command that restarts no pod, and operationLimit any other command.
	answerLimit    = time.Minute
	operationLimit = 4 * time.Minute
	troubleAfter   = 10 * time.Second

	// An upgrade is planned so many blocks ahead. A distant upgrade does not hold back other operations.
	nearUpgrade, distantUpgrade = 25, 100000
)

// scriptedOptions describe a release of the chart testdata/charts/scripted.
type scriptedOptions struct {
	name         string
	hidden       bool     // the start script, not the pod's spec, has the home and the settings
	keysOnVolume bool     // no Secret has a consensus key
	ownTags      bool     // no other network uses the images, so a case may move their tags
	values       []string // further values of the chart
}

// scriptedSite is an adopted release of that chart.
type scriptedSite struct {
	*adoptSite
	release  scriptedOptions
	adoption string // the output of adopt
}

// auditHistory returns the check that a scenario has kept the chain's history.
func (s *scriptedSite) auditHistory(t *testing.T) func() {
	t.Helper()
	height := s.height(t)
	hash := s.blockHash(t, height)
	return func() {
		s.onPoll = nil
		require.Equal(t, hash, s.blockHash(t, height), "the hash of block %d", height)
	}
}

func (s *scriptedSite) install(t *testing.T) {
	t.Helper()
	s.createNamespace(t)
	count := fmt.Sprint(s.validators)
	document, keys := makeGenesis(t, "-chain-id", s.namespace, "-validators", count, "-accounts", count, "-signed-blocks-window=200")
	chain := adoptChain{configMap: "chain"}
	var secrets, operatorKeys []string
	for i, k := range keys {
		chain.peers = append(chain.peers, map[string]string{appsv1.StatefulSetPodNameLabel: validator(i)})
		secrets, operatorKeys = append(secrets, validator(i)+"-keys"), append(operatorKeys, s.operatorKey(t, validator(i), k))
		s.createSecret(t, secrets[i], k.files())
	}
	// The chain jails no validator during its first window, so the window is short and most of it may be missed.
	var g map[string]any
	require.NoError(t, json.Unmarshal(withQuickVotes(t, document, "2s"), &g))
	require.NoError(t, unstructured.SetNestedField(g, "0.1", "app_state", "slashing", "params", "min_signed_per_window"))
	changed, err := json.Marshal(g)
	require.NoError(t, err)
	s.publishChain(t, chain, changed, keys)

	s.image = s.imageFor(t)
	s.helmUpgrade(t)
	s.installRollcall(t, adoptHelm4, false)
	s.importOperator(t, string(keys[0][genesis.OperatorEntry]))
	s.awaitNodes(t, s.validators)
	if s.release.keysOnVolume {
		s.kubectl(t, append([]string{"delete", "secret"}, secrets...)...)
	}
	s.adoption = s.adopt(t, operatorKeys...)
}

// helmUpgrade deploys the release with further values, which the next call drops. It returns the template's revision.
func (s *scriptedSite) helmUpgrade(t *testing.T, values ...string) string {
	t.Helper()
	own := fmt.Sprintf("image=%s,hidden=%t,keysOnVolume=%t", s.image, s.release.hidden, s.release.keysOnVolume)
	s.helm(t, adoptHelm4, "upgrade", "--install", "node", s.chart, "--force-conflicts", "--set", strings.Join(slices.Concat([]string{own}, s.release.values, values), ","))
	return s.statefulSet(t).Status.UpdateRevision
}

// imageFor returns an image with the handlers of these upgrades.
func (s *scriptedSite) imageFor(t *testing.T, upgrades ...string) string {
	t.Helper()
	tag, handlers := strings.Join(append([]string{"scripted"}, upgrades...), "-"), "--env=DEMO_CHAIN_UPGRADES="+strings.Join(upgrades, " ")
	if !s.release.ownTags {
		return loadImage(t, tag, binary(t, "demo-chain"), withBusybox(t), handlers)
	}
	image := chainRepository + ":" + tag + "-" + s.namespace
	pushImage(t, image, binary(t, "demo-chain"), withBusybox(t), handlers)
	return image
}

// pushImage loads an image under its tag and under its digest, as a pull from a registry does. The
// runtime reports no repository digest for an image that has only a tag.
func pushImage(t *testing.T, image, chainBinary string, flags ...string) {
	t.Helper()
	dir := t.TempDir()
	layout, byDigest := filepath.Join(dir, "layout"), filepath.Join(dir, "index.tar")
	byTag := buildImage(t, image, chainBinary, append(flags, "--oci", layout)...)
	execute(t, "", "go", "-C", "../../images/build", "run", "./cmd/image", "index", "--tag", image, "--oci", byDigest, layout)
	execute(t, "", "cluster", clusterArgs("load", byDigest, byTag)...)
}

// nextUpgrade returns the name and the image of an upgrade that the chain has not applied.
func (s *scriptedSite) nextUpgrade(t *testing.T) (name, image string) {
	t.Helper()
	name = fmt.Sprint("v", len(s.upgrades)+2)
	return name, s.imageFor(t, append(slices.Clone(s.upgrades), name)...)
}

// planHalt has the chain plan an upgrade that it reaches soon, and returns the height.
func (s *scriptedSite) planHalt(t *testing.T, name string) int64 {
	t.Helper()
	height := s.planUpgrade(t, name, nearUpgrade)
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	return height
}

// upgrade runs an upgrade that must succeed, and requires that the chain reports it as applied.
func (s *scriptedSite) upgrade(t *testing.T, name, image string, height int64) {
	t.Helper()
	s.operate(t, fault.OK, "upgrade", image)
	s.requireImage(t, image)
	s.awaitHealthy(t)
	var applied struct {
		Height int64 `json:",string"`
	}
	s.query(t, "the applied plan", func(ctx context.Context, node chainview.Node) error {
		return node.REST(ctx, "cosmos/upgrade/v1beta1/applied_plan/"+name, &applied)
	})
	require.Equal(t, height, applied.Height, "the height of the applied plan")
	s.image, s.upgrades = image, append(s.upgrades, name)
}

func (s *scriptedSite) blockHash(t *testing.T, height int64) string {
	t.Helper()
	var block struct {
		ID struct{ Hash string } `json:"block_id"`
	}
	s.query(t, fmt.Sprint("block ", height), func(ctx context.Context, node chainview.Node) error {
		return node.RPC(ctx, "block", map[string]string{"height": fmt.Sprint(height)}, &block)
	})
	require.NotEmpty(t, block.ID.Hash)
	return block.ID.Hash
}

// within runs a command of the plugin that must end in time, and returns its exit code and output.
func (s *scriptedSite) within(t *testing.T, timeout time.Duration, args ...string) (fault.Code, string) {
	t.Helper()
	p, started := s.submit(t, args...), time.Now()
	s.until(t, "the end of "+p.cmd.String(), func() bool { return p.exited() || time.Since(started) > timeout })
	require.True(t, p.exited(), "%s did not end within %s", p.cmd, timeout)
	return s.exitCode(t, p), p.output.String()
}

// operate runs an operation, requires its exit code, and returns its output.
func (s *scriptedSite) operate(t *testing.T, want fault.Code, args ...string) string {
	t.Helper()
	code, out := s.within(t, operationLimit, append(args, "--without-argo", "--trouble-after="+troubleAfter.String())...)
	require.Equal(t, want, code, "exit code of %v", args)
	t.Log(out)
	return out
}

// requireRefused requires that an operation and its dry run are refused with these words, and delete no pod.
func (s *scriptedSite) requireRefused(t *testing.T, args []string, words ...string) {
	t.Helper()
	pods := s.podUIDs(t)
	for _, mode := range []string{"--dry-run", "--dry-run=false"} {
		code, out := s.within(t, answerLimit, append(args, "--without-argo", mode)...)
		assert.Equal(t, fault.Refused, code, "exit code of %v %s", args, mode)
		assertMentions(t, out, words...)
		require.Empty(t, s.replaced(t, pods), "pods that a refused operation has replaced")
	}
}

// assertCheck compares a check of doctor with the expected result and words.
func (s *scriptedSite) assertCheck(t *testing.T, name diag.Check, want diag.Severity, words ...string) {
	t.Helper()
	code, out := s.within(t, answerLimit, "doctor", "-o", "json")
	var report struct{ Checks []doctor.Row }
	require.NoError(t, json.NewDecoder(strings.NewReader(out)).Decode(&report)) // an error message may follow
	named := slices.DeleteFunc(report.Checks, func(c doctor.Row) bool { return c.Name != name })
	i := slices.IndexFunc(named, func(c doctor.Row) bool { return c.Result == want })
	if i < 0 {
		t.Errorf("doctor's check %q is not %s: %v", name, want, named)
		return
	}
	assertMentions(t, named[i].Message, words...)
	if want == diag.Failed {
		assert.Equal(t, fault.Config, code, "exit code of doctor")
	}
}

func assertMentions(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		assert.Contains(t, text, word)
	}
}

// replaced returns the names of the pods of before that are deleted.
func (s *scriptedSite) replaced(t *testing.T, before map[string]types.UID) (names []string) {
	t.Helper()
	now := s.podUIDs(t)
	for name, uid := range before {
		if now[name] != uid {
			names = append(names, name)
		}
	}
	return names
}

// allowOneRestart fails the case as soon as a second validator loses its pod. It returns the current pods.
func (s *scriptedSite) allowOneRestart(t *testing.T) map[string]types.UID {
	t.Helper()
	pods := s.podUIDs(t)
	s.onPoll = func() {
		names := s.replaced(t, pods)
		require.LessOrEqual(t, len(names), 1, "more than one validator was restarted: %v", names)
	}
	return pods
}
