//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const tutorialPods = "app.kubernetes.io/instance=chain"

var (
	// tutorialSteps matches the numbered sections. The others start and stop the cluster.
	tutorialSteps = regexp.MustCompile(`(?s)\n## 1\. .*\n## Clean up\n`)
	// tutorialBlock matches a script, or the name of a transcript and its command.
	tutorialBlock = regexp.MustCompile("```sh\n([^`]*)```|/([\\w-]+)\\.txt -->\n```console\n\\$ (.*)")
)

// tutorial runs the code blocks of a page in their order, as a reader does.
type tutorial struct {
	recorder
	blocks  [][]string // matches of tutorialBlock that have not run yet
	env     []string
	workDir string
}

func helmTutorial(t *testing.T, u *tutorial) {
	u.useHelm(t, "helm4")
	u.run(t, "helm install chain", fault.OK)
	u.awaitHealthy(t)

	installed := u.uids(t)
	require.Regexp(t, `sentry-1 +yes.* yes`, u.run(t, "adopt --dry-run", fault.OK))
	u.run(t, "helm install rollcall", fault.OK)
	u.run(t, "adopt --yes", fault.OK)
	u.run(t, "kubectl wait", fault.OK)
	u.run(t, "status", fault.OK)
	require.Contains(t, u.run(t, "pruning=none", fault.OK), "roll --outdated")
	require.Equal(t, installed, u.uids(t), "neither adopt nor Helm restarts a pod")

	require.Contains(t, u.run(t, "rollcall roll", fault.TimedOut), "unknown pruning strategy none")
	u.awaitHealthy(t)
	u.requireNodes(t, "v1", "default")
	u.run(t, "pruning=nothing", fault.OK)
	u.run(t, "rollcall roll", fault.OK)
	u.requireNodes(t, "v1", "nothing")
	deployed := u.uids(t)
	u.run(t, "kubectl rollcall verify", fault.OK)
	require.Equal(t, deployed, u.uids(t), "a repeated deploy restarts no pod")

	planned := regexp.MustCompile(`height (\d+)`).FindStringSubmatch(u.run(t, "vote.sh", fault.OK))
	require.NotNil(t, planned)
	height, err := strconv.ParseInt(planned[1], 10, 64)
	require.NoError(t, err)
	u.audit.plannedHalts = append(u.audit.plannedHalts, height)
	u.run(t, "rollcall upgrade", fault.OK)
	require.Greater(t, u.height(t), height)
	u.requireNodes(t, "v2", "nothing")

	upgraded := u.uids(t)
	u.run(t, "image.tag=v2", fault.OK)
	u.run(t, "verify", fault.OK)
	require.Equal(t, upgraded, u.uids(t), "the new values restart no pod")
	require.Empty(t, u.blocks, "blocks of the tutorial that were not run")
}

func firstValidatorTutorial(t *testing.T, u *tutorial) {
	u.useHelm(t, "helm4")
	u.run(t, "helm install chain", fault.OK)
	u.awaitHealthy(t)
	require.Contains(t, u.run(t, "adopt --dry-run", fault.OK), "Scaling to 5: no")
	u.run(t, "adopt --yes", fault.OK)
	u.run(t, "add-candidate", fault.OK)
	u.run(t, "helm upgrade", fault.OK)
	u.run(t, "argo submit", fault.OK)
	require.Len(t, u.validatorSet(t), 5)

	scaled := u.uids(t)
	u.run(t, "helm upgrade", fault.OK)
	require.Equal(t, scaled, u.uids(t), "Helm keeps the new validator")
	require.Empty(t, u.blocks, "blocks of the tutorial that were not run")
}

func newTutorial(t *testing.T, page, namespace, dir string) *tutorial {
	t.Helper()
	n := newNetwork(t, options{}, dir)
	n.namespace = namespace
	kubeconfig := filepath.Join(n.dir, "kubeconfig") // the tutorial changes the context's namespace
	require.NoError(t, os.WriteFile(kubeconfig, []byte(execute(t, "", "kubectl", "config", "view", "--minify", "--flatten")), 0o600))
	return &tutorial{
		recorder: recorder{network: n},
		blocks:   tutorialBlock.FindAllStringSubmatch(tutorialSteps.FindString(readFile(t, "../../docs/tutorials/"+page)), -1),
		env:      append(os.Environ(), "KUBECONFIG="+kubeconfig),
		workDir:  "../..",
	}
}

// run runs the next block, which must contain a text, and returns its output.
func (u *tutorial) run(t *testing.T, text string, want fault.Code) string {
	t.Helper()
	require.NotEmpty(t, u.blocks, "the tutorial ends before %q", text)
	script, transcript := u.blocks[0][1]+u.blocks[0][3], u.blocks[0][2]
	u.blocks = u.blocks[1:]
	require.Contains(t, script, text, "the next block of the tutorial")
	output := u.shell(t, want, script)
	if transcript != "" {
		u.keep(t, transcript, script, output)
	}
	return output
}

func (u *tutorial) uids(t *testing.T) (all []types.UID) {
	t.Helper()
	for _, p := range u.listPods(t, tutorialPods) {
		require.Nil(t, p.DeletionTimestamp, p.Name)
		all = append(all, p.UID)
	}
	return all
}

// requireNodes checks what the validators and the sentries run.
func (u *tutorial) requireNodes(t *testing.T, tag, pruning string) {
	t.Helper()
	pods := u.listPods(t, tutorialPods)
	require.Len(t, pods, 6)
	for _, p := range pods {
		require.Equal(t, "local.test/my-chain:"+tag, imageOf(&p), p.Name)
		require.Contains(t, p.Spec.Containers[0].Args, pruning, p.Name)
	}
}
