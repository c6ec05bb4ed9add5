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
)

const scheduleExample = "examples/schedule"

// scheduledScaling follows the example's README, and changes only the times.
func scheduledScaling(t *testing.T, d *demo) {
	for _, c := range []struct {
		kind, section, everyMinute string
		wait                       func(t *testing.T, name string)
	}{
		{"CronWorkflow", "With Argo Workflows", `"schedules":["* * * * *"]`, func(t *testing.T, name string) {
			d.named(t, name).wait(t).succeeded(t)
		}},
		{"CronJob", "Without Argo Workflows", `"schedule":"* * * * *"`, func(t *testing.T, name string) {
			o := job{d: d, name: name}.wait(t)
			require.Equal(t, "Complete", o.phase, o.message)
		}},
	} {
		t.Run(c.kind, func(t *testing.T) {
			d.at(t, 5)
			t.Cleanup(func() { d.kubectl(t, "delete", "--ignore-not-found", c.kind, "weekend", "weekday") })
			for range 2 { // the commands are repeated after an upgrade
				d.ok(t, "bash", "-euo", "pipefail", "-c", "cd "+scheduleExample+"\n"+d.scheduleCommands(t, c.section))
			}
			for _, s := range []struct {
				name       string
				validators int
			}{{"weekend", 4}, {"weekday", 5}} {
				d.scene(t, s.name, func(t *testing.T) string {
					d.kubectl(t, "patch", c.kind, s.name, "--type=merge", "-p", `{"spec":{`+c.everyMinute+`}}`)
					run := d.scheduledRun(t, strings.TrimPrefix(c.kind, "Cron"), s.name)
					d.kubectl(t, "patch", c.kind, s.name, "--type=merge", "-p", `{"spec":{"suspend":true}}`)
					c.wait(t, run)

					op := d.resource(t).Status.LastOperation
					require.Equal(t, run, op.Run.Name)
					require.Equal(t, "schedule", op.User)
					return run + ": " + d.requireSigning(t, s.validators)
				})
			}
		})
	}
}

// scheduleCommands returns the first block of commands in a section of the example's README, for the demo's namespace.
func (d *demo) scheduleCommands(t *testing.T, section string) string {
	t.Helper()
	readme, err := os.ReadFile(d.root + "/" + scheduleExample + "/README.md")
	require.NoError(t, err)
	_, text, _ := strings.Cut(string(readme), "## "+section)
	_, text, found := strings.Cut(text, "```sh\n")
	require.True(t, found, "no commands in section %s", section)
	commands, _, _ := strings.Cut(text, "```")
	return strings.ReplaceAll(commands, "my-chain", namespace)
}

// scheduledRun waits for the first Workflow or Job that a schedule owns, and returns its name.
func (d *demo) scheduledRun(t *testing.T, kind, schedule string) (name string) {
	t.Helper()
	owned := fmt.Sprintf(`jsonpath={.items[?(@.metadata.ownerReferences[0].name==%q)].metadata.name}`, schedule)
	eventuallyEvery(t, time.Second, runLimit, "a run of "+schedule, func(context.Context) (bool, string) {
		name, _, _ = strings.Cut(d.kubectl(t, "get", kind, "-o", owned), " ")
		return name != "", "none was created"
	})
	return name
}
