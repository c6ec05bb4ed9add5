//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// argoPipeline runs examples/pipeline, and retries failed runs. The demo's namespace has Pod Security "restricted".
func argoPipeline(t *testing.T, d *demo) {
	d.at(t, 5)
	image := loadImage(t, "shell", binary(t, "demo-chain"), withBusybox(t))
	submit := func(t *testing.T, validators string) workflow {
		t.Helper()
		return d.named(t, d.ok(t, "argo", "submit", "-n", namespace, "-o", "name", "examples/pipeline/workflow.yaml",
			"-p", "validators="+validators, "-p", "ticket=OPS-7", "-p", "image="+image))
	}

	d.scene(t, "nobody is unstaked before the approval", func(t *testing.T) string {
		height := d.chain().heightNow(t)
		w := submit(t, "4")
		eventually(t, runLimit, "the approval", func(context.Context) (bool, string) {
			phases := d.kubectl(t, "get", "workflow", w.name, "-o", `jsonpath={.status.phase} {range .status.nodes.*}{.type}={.phase} {end}`)
			require.NotContains(t, phases, "Pod=Failed")
			return strings.Contains(phases, "Suspend=Running"), phases
		})
		require.Contains(t, d.ok(t, "argo", "logs", "-n", namespace, w.name), "Plan: scale-down from 5 to 4")
		d.sent(t, height, 0)
		d.ok(t, "argo", "resume", "-n", namespace, w.name)
		w.wait(t).succeeded(t)
		require.Regexp(t, `(?s)"total":"4".*notification: \S+ Succeeded`, d.ok(t, "argo", "logs", "-n", namespace, w.name))

		var report v1alpha1.Operation
		require.NoError(t, json.Unmarshal([]byte(d.kubectl(t, "get", "workflow", w.name, "-o",
			`jsonpath={.status.outputs.parameters[?(@.name=="report")].value}`)), &report))
		recorded := d.resource(t).Status.LastOperation
		require.Equal(t, []string{"validator-4"}, report.Changed)
		require.Equal(t, "ticket OPS-7", recorded.Reason)
		require.Equal(t, []any{recorded.Phase, recorded.Bonded, recorded.Height}, []any{report.Phase, report.Bonded, report.Height})
		return d.requireSigning(t, 4) + "; " + d.sent(t, height, 1)
	})

	d.scene(t, "the notification follows a failure", func(t *testing.T) string {
		w := submit(t, "1")
		require.Equal(t, "Failed", w.wait(t).phase)
		require.Regexp(t, `notification: \S+ Failed`, d.ok(t, "argo", "logs", "-n", namespace, w.name))
		return w.name
	})

	d.scene(t, "argo retry", func(t *testing.T) string {
		fail := func() workflow {
			original := d.replaceKey(t, 4, "priv_validator_key.json", []byte("{}"))
			defer d.replaceKey(t, 4, "priv_validator_key.json", original)
			w := d.submit(t, "scale", 5)
			require.Equal(t, "Failed", w.wait(t).phase)
			described := d.ok(t, "argo", "get", "-n", namespace, w.name)
			t.Log(described)
			require.Contains(t, described, "validator-4-keys", "the cause")
			return w
		}
		retry := func(w workflow) outcome {
			d.ok(t, "argo", "retry", "-n", namespace, w.name)
			return w.wait(t)
		}
		older := fail()
		newer := d.run(t, "scale", 4).succeeded(t)
		require.Contains(t, retry(older).failure(t).Message, newer.name)
		d.requireConverged(t, 4)

		w := fail()
		retry(w).succeeded(t)
		w.requireOutputs(t, "succeeded", "verified at height")
		return d.requireSigning(t, 5)
	})
}

// conflictingRequests submits two requests for different counts at once, and sometimes deletes the pod of the first.
func conflictingRequests(t *testing.T, d *demo) {
	const rounds = 20
	random := rand.New(rand.NewPCG(1, 0))
	for round := range rounds {
		later := 4 + random.IntN(2)
		earlier, deletesPod := 9-later, round%2 == 1
		d.scene(t, fmt.Sprintf("round %d: %d then %d", round+1, earlier, later), func(t *testing.T) string {
			first, second := d.submit(t, "scale", earlier), d.submit(t, "scale", later)
			if deletesPod {
				selector := "workflows.argoproj.io/workflow=" + first.name
				eventually(t, runLimit, "the first run's pod", func(context.Context) (bool, string) { return len(d.pods(t, selector)) > 0, "no pod" })
				d.kubectl(t, "delete", "pod", "-l", selector, "--wait=false")
			}
			second.wait(t).succeeded(t)
			o := first.wait(t)
			if o.phase != "Succeeded" {
				require.Contains(t, o.failure(t).Message, second.name)
			}
			return "the earlier request: " + o.phase + ", with a deleted pod: " + strconv.FormatBool(deletesPod) + "; " + d.requireConverged(t, later)
		})
	}
}
