//go:build e2e

package devnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// limit is the longest that anything here may take, on a machine that is busy.
const limit = 5 * time.Minute

func TestDevnet(t *testing.T) {
	define(t)
	var table strings.Builder
	for _, chain := range chains(t) {
		first := "FAILED"
		t.Run(chain, func(t *testing.T) { devnet(t, site{chain: chain, name: chain}, &first) })
		fmt.Fprintf(&table, "%-12s %s\n", chain, first)
	}
	t.Logf("from apply to the first block that all 4 signed:\n%s", &table)
}

// chains are those whose images run.sh has made.
func chains(t *testing.T) []string {
	t.Helper()
	all := strings.Fields(os.Getenv("CHAINS"))
	require.NotEmpty(t, all, "run.sh says which")
	return all
}

// define gives the cluster Rollcall's custom resources.
func define(t *testing.T) {
	t.Helper()
	definitions := filepath.Join(t.TempDir(), "definitions.yaml")
	require.NoError(t, os.WriteFile(definitions, []byte(run(t, "kubectl-rollcall", "new", "definitions")), 0o600))
	run(t, "kubectl", "apply", "--server-side", "-f", definitions)
}

// devnet takes a new network from 4 validators to 5 and back. first is set to how long the
// first block took that all 4 signed.
func devnet(t *testing.T, s site, first *string) {
	defer s.tellIfFailed(t)
	// Somebody takes a wrong image first. The file is applied again with the right one.
	s.apply(t, s.file(t, "local.test/rollcall-node:dev"))
	s.awaitDoctor(t, "is not in this image")

	file := s.file(t, "local.test/"+s.chain+":dev")
	began := time.Now()
	s.apply(t, file)
	s.awaitSigned(t, 4)
	*first = time.Since(began).Round(time.Second).String()
	before := s.pods(t)
	s.apply(t, file)

	s.scale(t, 5)
	s.awaitSigned(t, 5)
	require.Subset(t, s.pods(t), before, "a file that is applied twice restarts nobody")
	before = s.pods(t)
	s.apply(t, file)
	s.apply(t, s.file(t, "local.test/rollcall-node:dev"))
	s.apply(t, file)
	s.awaitSigned(t, 5)
	require.Equal(t, before, s.pods(t), "no file stops or restarts a validator")

	s.scale(t, 4)
	s.awaitSigned(t, 4)
	run(t, "kubectl", "delete", "namespace", s.name) // the next one needs the processors
}

// Each validator has a StatefulSet of its own, of which Rollcall makes the fifth one's.
func TestAWorkloadForEach(t *testing.T) {
	define(t)
	s := site{chain: chains(t)[0], name: "each", each: true}
	defer s.tellIfFailed(t)
	file := s.file(t, "local.test/"+s.chain+":dev", "--each")
	s.apply(t, file)
	s.awaitSigned(t, 4)
	s.scale(t, 5)
	s.awaitSigned(t, 5)
	run(t, "kubectl-rollcall", "-n", s.name, "remove", "validator-1")
	s.awaitSigned(t, 4)
	before := s.pods(t)
	require.NotContains(t, strings.Join(before, " "), "validator-1-node-0 ")
	file = s.file(t, "local.test/"+s.chain+":dev", "--each", "--block-time=2s") // it has another Job
	s.apply(t, file)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	s.kubectl(t, "wait", "--for=condition=Complete", "--timeout="+limit.String(), "job/"+regexp.MustCompile(`genesis-[0-9a-f]{8}`).FindString(string(text)))
	s.awaitSigned(t, 4)
	require.Equal(t, before, s.pods(t), "no file starts one that was stopped")
	run(t, "kubectl", "delete", "namespace", s.name)
}

// Equal newcomers could never join two validators, so they get less stake.
func TestTwoGetCompanyAfterASlipInTheSettings(t *testing.T) {
	define(t)
	s := site{chain: chains(t)[0], name: "pair"}
	defer s.tellIfFailed(t)
	file := s.file(t, "local.test/"+s.chain+":dev", "--validators=2")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	// It is put right, and the Job goes on by itself.
	slip := filepath.Join(t.TempDir(), "slip.yaml")
	require.NoError(t, os.WriteFile(slip, bytes.Replace(text, []byte("unbonding_time"), []byte("unbonding_tim"), 1), 0o600))
	s.apply(t, slip)
	s.awaitDoctor(t, "the chain's genesis has no staking.params.unbonding_tim;")
	s.apply(t, file)
	s.awaitSigned(t, 2)
	s.scale(t, 3)
	s.awaitSigned(t, 3)
}

// site is a network in a namespace of the same name.
type site struct {
	chain, name string
	each        bool // each validator has a StatefulSet
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s %s: %s%s", program, strings.Join(args, " "), out, stderr.String())
	return string(out)
}

func (s site) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "kubectl", append([]string{"-n", s.name}, args...)...)
}

func (s site) file(t *testing.T, image string, more ...string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "devnet.yaml")
	args := []string{"new", "devnet", "--chain", s.chain, "--name", s.name, "--image", image, "--rollcall-image", "local.test/rollcall:dev", "--without-argo"}
	text := run(t, "kubectl-rollcall", append(args, more...)...)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s site) awaitDoctor(t *testing.T, words string) {
	t.Helper()
	observe.Until(t, limit, time.Second, "doctor to say "+words, func(context.Context) error {
		said, err := exec.CommandContext(t.Context(), "kubectl-rollcall", "-n", s.name, "doctor").Output()
		if err == nil || !strings.Contains(string(said), words) {
			return errors.New(string(said))
		}
		return nil
	})
}

func (s site) apply(t *testing.T, file string) {
	t.Helper()
	run(t, "kubectl", "apply", "-f", file)
}

// pods are the validators' by name, with what tells a restart.
func (s site) pods(t *testing.T) []string {
	t.Helper()
	return strings.Split(strings.TrimSpace(s.kubectl(t, "get", "pods", "-l", "app.kubernetes.io/component=validator",
		"-o", `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.status.containerStatuses[0].restartCount}{"\n"}{end}`)), "\n")
}

// scale to a number of validators: by a Job, since the namespace has no workflow templates.
func (s site) scale(t *testing.T, validators int) {
	t.Helper()
	// A plan counts who has missed one of the last blocks as silent, as one that has just started.
	s.awaitCommits(t, "three blocks in a row that all signed", 3, func(c chainview.Commit) bool { return len(c.Signers) == c.Members })
	began := time.Now()
	out := run(t, "kubectl-rollcall", "-n", s.name, "scale", strconv.Itoa(validators))
	require.Contains(t, out, "job scale-")
	t.Logf("%s: scaled to %d in %s", s.chain, validators, time.Since(began).Round(time.Second))
}

// awaitSigned waits for a new block that a number of validators have signed, and nobody else
// was to.
func (s site) awaitSigned(t *testing.T, validators int) {
	t.Helper()
	from, _ := s.node(t).Height(t.Context()) // 0 while no node runs
	s.awaitCommits(t, fmt.Sprintf("a block with %d signatures", validators), 1, func(c chainview.Commit) bool {
		return c.Height >= from && len(c.Signers) == validators && c.Members == validators
	})
}

// node is the first validator's, through the API server.
func (s site) node(t *testing.T) chainview.Node {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	require.NoError(t, err)
	pod := "validator-0"
	if s.each {
		pod = "validator-0-node-0"
	}
	return chainview.InPod(kubernetes.NewForConfigOrDie(config).CoreV1().Pods(s.name), pod)
}

// awaitCommits waits until so many of the last blocks are signed as wanted.
func (s site) awaitCommits(t *testing.T, what string, blocks int64, wanted func(chainview.Commit) bool) {
	t.Helper()
	node := s.node(t)
	observe.Until(t, limit, time.Second, what, func(ctx context.Context) error { return node.Lately(ctx, blocks, wanted) })
}

// tellIfFailed tells what there is, for whoever has to find out why.
func (s site) tellIfFailed(t *testing.T) {
	if !t.Failed() {
		return
	}
	for _, args := range [][]string{
		{"get", "pods,jobs,vnet,statefulset", "-o", "wide"}, {"get", "events", "--sort-by=.lastTimestamp"}, {"logs", "-l", "app.kubernetes.io/component=genesis", "--all-containers", "--tail=20"},
		{"logs", "validator-0", "--all-containers", "--tail=40"}, {"logs", "-l", "batch.kubernetes.io/job-name", "--all-containers", "--tail=40"},
	} {
		out, err := exec.Command("kubectl", append([]string{"-n", s.name}, args...)...).CombinedOutput() //nolint:noctx // t's context may have ended
		t.Logf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
