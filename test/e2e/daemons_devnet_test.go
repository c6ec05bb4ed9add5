//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// daemonChain is a profile of the plugin, and its daemon in test/daemons. Its scenarios apply the output of
// "new" unchanged, with an image that has only the daemon.
type daemonChain struct{ profile, daemon string }

func (c daemonChain) loadImage(t *testing.T) string {
	t.Helper()
	image, archive := "local.test/"+c.profile+":dev", filepath.Join(t.TempDir(), "image.tar")
	execute(t, "", "go", "-C", "../../images/build", "run", "./cmd/image", "build", "--tag", image, "--output", archive,
		"--file", buildRelease(t, c.daemon, c.daemon).path+":/bin/"+c.daemon, "--entrypoint", "/bin/"+c.daemon, "--env", "PATH=/bin")
	execute(t, "", "cluster", clusterArgs("load", archive)...)
	return image
}

func (c daemonChain) manifest(t *testing.T, n *network, image string, flags ...string) string {
	t.Helper()
	args := []string{"new", "devnet", "--chain", c.profile, "--name", n.namespace, "--image", image, "--rollcall-image", rollcallImage, "--without-argo"}
	manifest := execute(t, "", "kubectl-rollcall", append(args, flags...)...)
	// The version of AtomOne that can be built here predates this module, so the genesis Job would refuse the entry.
	return regexp.MustCompile(`(?m)^ +dynamicfee:\n +params:\n +fee_denom: uphoton\n`).ReplaceAllString(manifest, "")
}

// scaleDevnet takes a new network from 4 validators to 5 and back.
func (c daemonChain) scaleDevnet(t *testing.T, n *network) {
	wrongImage, manifest := c.manifest(t, n, nodeImage), c.manifest(t, n, c.loadImage(t))
	applyText(t, wrongImage)
	n.awaitFinding(t, "is not in this image")
	applyText(t, manifest)
	n.awaitSigned(t, 4)

	before := n.containerStarts(t)
	applyText(t, manifest)
	n.scaleByJob(t, 5)
	n.awaitSigned(t, 5)
	require.Subset(t, n.containerStarts(t), before, "a manifest that is applied twice restarts no validator")

	before = n.containerStarts(t)
	applyText(t, manifest)
	applyText(t, wrongImage)
	applyText(t, manifest)
	n.awaitSigned(t, 5)
	require.Equal(t, before, n.containerStarts(t), "no manifest stops or restarts a validator")

	n.scaleByJob(t, 4)
	n.awaitSigned(t, 4)
}

// Each validator has its own StatefulSet, and Rollcall creates the fifth.
func (c daemonChain) workloadForEach(t *testing.T, n *network) {
	image := c.loadImage(t)
	applyText(t, c.manifest(t, n, image, "--each"))
	n.awaitSigned(t, 4)
	n.scaleByJob(t, 5)
	n.awaitSigned(t, 5)
	n.rollcall(t, "remove", validator(1), "--yes")
	n.awaitSigned(t, 4)

	before := n.containerStarts(t)
	require.NotContains(t, strings.Join(before, " "), "validator-1-node-0 ")
	manifest := c.manifest(t, n, image, "--each", "--block-time=2s") // it has another Job
	applyText(t, manifest)
	n.kubectl(t, "wait", "--for=condition=Complete", "--timeout=5m", "job/"+regexp.MustCompile(`genesis-[0-9a-f]{8}`).FindString(manifest))
	n.awaitSigned(t, 4)
	require.Equal(t, before, n.containerStarts(t), "no manifest starts a removed validator")
}

// The genesis Job continues once a setting is corrected. A third validator with an equal stake could never
// join two, so it gets less.
func (c daemonChain) misspelledGenesis(t *testing.T, n *network) {
	manifest := c.manifest(t, n, c.loadImage(t), "--validators=2")
	applyText(t, strings.Replace(manifest, "unbonding_time", "unbonding_tim", 1))
	n.awaitFinding(t, "the chain's genesis has no staking.params.unbonding_tim;")
	applyText(t, manifest)
	n.awaitSigned(t, 2)
	n.scaleByJob(t, 3)
	n.awaitSigned(t, 3)
}

func applyText(t *testing.T, manifest string) {
	t.Helper()
	execute(t, manifest, "kubectl", "apply", "-f", "-")
}

// awaitFinding waits until doctor fails with a text.
func (n *network) awaitFinding(t *testing.T, text string) {
	t.Helper()
	n.until(t, "doctor to report "+text, func() bool {
		out, err := tryExecute(t, "", "kubectl-rollcall", "-n", n.namespace, "doctor")
		return err != nil && strings.Contains(out, text)
	})
}

// containerStarts returns the name, the UID and the restart count of each validator's pod.
func (n *network) containerStarts(t *testing.T) []string {
	t.Helper()
	const fields = `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.status.containerStatuses[0].restartCount}{"\n"}{end}`
	return strings.Split(strings.TrimSpace(n.kubectl(t, "get", "pods", "-l", validatorSelector, "-o", fields)), "\n")
}

// scaleByJob requires that the plugin chooses a Job, because the namespace has no WorkflowTemplates.
func (n *network) scaleByJob(t *testing.T, validators int) {
	t.Helper()
	n.awaitHealthy(t) // a plan counts a validator that has just started as silent
	require.Contains(t, n.outputOf(t, fault.OK, "scale", strconv.Itoa(validators)), "job scale-")
}

// awaitSigned waits for a new block that the whole validator set of this size has signed.
func (n *network) awaitSigned(t *testing.T, validators int) {
	t.Helper()
	from := n.height(t)
	n.query(t, fmt.Sprintf("a block with %d signatures", validators), func(ctx context.Context, node chainview.Node) error {
		return node.Lately(ctx, 1, func(c chainview.Commit) bool {
			return c.Height >= from && len(c.Signers) == validators && c.Members == validators
		})
	})
}
