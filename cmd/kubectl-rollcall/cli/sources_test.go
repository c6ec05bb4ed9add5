package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

const privateArchive = "https://ann:s3cret@example.com/s3cret.tar?token=s3cret"

func TestAPathThatNoSecretCanHoldGetsAWarningBeforeTheQuestion(t *testing.T) {
	t.Parallel()
	for address, warns := range map[string]bool{"https://example.com/s3cret.tar": true, "https://example.com/{ROLLCALL_RPC_TOKEN}": false, "{ROLLCALL_RPC_SNAPSHOT}": false} {
		var j finishedJob
		var screen strings.Builder
		require.NoError(t, answered(t, &j, "resync validator-1 --snapshot "+address, strings.NewReader("yes"), &screen))
		require.Equal(t, warns, strings.HasPrefix(screen.String(), "warning: "), address)
		require.NotContains(t, screen.String(), "s3cret")
		require.Contains(t, j.variables(), "SNAPSHOT="+address)
	}
}

// withSnapshotSecret serves a Secret in which validator-1 has privateArchive, and a pod with a node
// container. It returns the Secret's patches.
func withSnapshotSecret(j *finishedJob, node string) <-chan string {
	patches := make(chan string, 2)
	j.routes = map[string]http.HandlerFunc{
		"/pods/validator-1": func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"apiVersion":"v1","kind":"Pod","spec":{"containers":[%s]}}`, node)
		},
		"/cronjobs/resync": func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"apiVersion":"batch/v1","kind":"CronJob","spec":{"jobTemplate":{"spec":{"template":{
				"metadata":{"labels":{"app.kubernetes.io/name":"rollcall"}},"spec":{"containers":[{"name":"run"}]}}}}}}`)
		},
		"/secrets": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusConflict) },
		"/secrets/rollcall-snapshots": func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPatch && !r.URL.Query().Has("dryRun") {
				patches <- string(body)
			}
			fmt.Fprintf(w, `{"apiVersion":"v1","kind":"Secret","data":{"ROLLCALL_RPC_STORED_1_A":%q}}`, base64.StdEncoding.EncodeToString([]byte(privateArchive)))
		},
	}
	return patches
}

func TestAURLWithCredentialsIsPassedInASecret(t *testing.T) {
	t.Parallel()
	const current = `{"command":["rollcall-node"],"envFrom":[{"secretRef":{"name":"rollcall-snapshots"}}]}`
	for name, c := range map[string]struct {
		node, suffix, submitted string
		patches                 int
		fails                   bool
	}{
		"a repeated command":    {node: current, submitted: `{ROLLCALL_RPC_STORED_1_A}`, patches: 1},
		"another URL":           {node: current, suffix: "2", submitted: `{ROLLCALL_RPC_STORED_1_\w{8}}`, patches: 1},
		"a failed run":          {node: current, suffix: " --wait", fails: true, submitted: `{\w+}`, patches: 1},
		"a dry run":             {node: current, suffix: " --dry-run", submitted: `https://example.com/\.\.\.`},
		"without rollcall-node": {node: `{}`, submitted: `{\w+}`, patches: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var j finishedJob
			patches := withSnapshotSecret(&j, c.node)
			out, log, err := typed(t, append(strings.Fields("resync validator-1 --yes --wait=false --snapshot "+privateArchive+c.suffix), j.cluster(t))...)
			require.Equal(t, c.fails, err != nil, err)
			require.NotContains(t, out+log, "s3cret")
			require.NotContains(t, log, "warning: ")
			require.Regexp(t, "(?m)^SNAPSHOT="+c.submitted+"$", strings.Join(j.variables(), "\n"))
			require.Len(t, patches, c.patches, "only a success removes the entry")
		})
	}
}

func TestAPathIsPassedInASecretUnlessThatBreaksTheRun(t *testing.T) {
	t.Parallel()
	const inPath, withReference = "https://example.com/s3cret/a.tar", "https://example.com/a.tar?token={ROLLCALL_RPC_TOKEN}"
	for name, c := range map[string]struct {
		address, submitted string
	}{
		"a token in the path":    {address: inPath, submitted: "{ROLLCALL_RPC_STORED_1_"},
		"a reference in the URL": {address: withReference, submitted: withReference},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var j finishedJob
			withSnapshotSecret(&j, `{}`)
			_, log, err := typed(t, "resync", "validator-1", "--yes", "--wait=false", "--snapshot", c.address, j.cluster(t))
			require.NoError(t, err)
			require.NotContains(t, log, "warning: ")
			require.Contains(t, strings.Join(j.variables(), "\n"), "SNAPSHOT="+c.submitted)
		})
	}
}

func TestStatusOmitsTheCredentialsOfASnapshot(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Status.Roster[1].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionResync, Resync: &v1alpha1.ResyncRequest{Snapshot: privateArchive}}
	got := decoded[statusView](t, "status", cluster(t, withNetwork(t, n)))
	require.Equal(t, "https://example.com/...", got.Network.Status.Roster[1].Transition.Resync.Snapshot)
}

func TestAnInvalidImageIsNotSubmitted(t *testing.T) {
	t.Parallel()
	for _, image := range []string{"chain:{{workflow.uid}}", `chain:"v2"`, "chain:v2\nb"} {
		var j finishedJob
		_, _, err := typed(t, "upgrade", image, j.cluster(t))
		require.ErrorContains(t, err, "not a valid image name")
		require.Empty(t, j.variables())
	}
}
