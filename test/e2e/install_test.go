//go:build e2e

package e2e

import (
	"context"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// installRelease installs Rollcall by the files of a release, into a namespace of its
// own beside the demo's: nodes find the image by the digest that the files name, and
// nothing crashes before there is a network.
func installRelease(t *testing.T, d *demo) {
	const ns, image = "rollcall-install", "registry.invalid/rollcall"
	dir := folder(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	t.Cleanup(func() { d.ok(t, "kubectl", "delete", "namespace", ns, "--ignore-not-found") })

	d.scene(t, "two files install it, twice in a row", func(t *testing.T) string {
		// As make dist does, for this machine's processor only.
		d.ok(t, "images/rollcall/image.sh", "bin", "--tag", image+":v1", "--oci", at("native"))
		out := d.ok(t, "go", "-C", "images/build", "run", "./cmd/image", "index", "--tag", image+":v1", "--oci", at("image.tar"), at("native"))
		digest := regexp.MustCompile(`sha256:[0-9a-f]{64}`).FindString(out)
		d.ok(t, "go", "run", "./tools/dist", "-image", image, "-digest", digest, "-namespace", ns, "-output", dir)
		d.ok(t, "bin/cluster", "--name", clusterName(), "load", at("image.tar"))
		d.ok(t, "kubectl", "create", "namespace", ns)
		for range 2 {
			d.ok(t, "kubectl", "apply", "-f", at("install-namespaced.yaml"), "-f", at("install-argo.yaml"))
		}
		return digest
	})
	d.scene(t, "the watcher waits for a network, and is ready meanwhile", func(t *testing.T) string {
		d.ok(t, "kubectl", "-n", ns, "rollout", "status", "deployment/rollcall-watch", "--timeout=2m")
		return d.ok(t, "kubectl", "-n", ns, "get", "pods", "-o", `jsonpath={.items[*].status.containerStatuses[*].restartCount} restarts`)
	})
	d.scene(t, "a Job from the schedule finds nothing to do", func(t *testing.T) string {
		d.ok(t, "kubectl", "-n", ns, "create", "job", "now", "--from=cronjob/reconcile")
		d.ok(t, "kubectl", "-n", ns, "wait", "--for=condition=complete", "--timeout=2m", "job/now")
		out := d.ok(t, "kubectl", "-n", ns, "logs", "job/now")
		require.Contains(t, out, "nothing to do yet: there is no ValidatorNetwork in namespace "+ns)
		return "it says so"
	})
	d.scene(t, "the doctor tells what is missing", func(t *testing.T) string {
		const missing = `network +failed +there is no ValidatorNetwork in namespace ` + ns
		var out string
		eventually(t, time.Minute, "the doctor's word", func(_ context.Context) (bool, string) {
			out, _ = d.command(t, "kubectl", "rollcall", "-n", ns, "doctor", "--verbose")
			return regexp.MustCompile(missing).MatchString(out) && regexp.MustCompile(`new pods +ok`).MatchString(out), out
		})
		require.Len(t, regexp.MustCompile(`  failed  `).FindAllString(out, -1), 1, out)
		return regexp.MustCompile(missing).FindString(out)
	})
}
