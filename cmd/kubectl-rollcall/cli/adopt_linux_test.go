package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// adoptable selects a cluster with one validator, and reports whether its StatefulSet was written.
func adoptable(t *testing.T, strategy string) (flag string, written *atomic.Bool) {
	t.Helper()
	const (
		core, apps = "/api/v1/namespaces/chain/", "/apis/apps/v1/namespaces/chain/"
		validator  = `{"address":"EFFE59D7C7F52B4061F3C11428D37B1D5B0ECB92","voting_power":"100",
			"pub_key":{"type":"tendermint/PubKeyEd25519","value":"o1/b5IWWZVNFRXlAN6QOG9B0+VEs7FJP+f6fLirRGA0="}}`
		spec = `{"containers":[{"name":"node","image":"chain:v1","ports":[{"containerPort":26657}],"volumeMounts":[{"name":"data","mountPath":"/node"}]}],
			"volumes":[{"name":"data","persistentVolumeClaim":{"claimName":"data"}}]}`
		pod = `{"metadata":{"name":"alice-0","labels":{"app":"alice","statefulset.kubernetes.io/pod-name":"alice-0"},
			"ownerReferences":[{"apiVersion":"apps/v1","kind":"StatefulSet","name":"alice","uid":"a","controller":true}]},"status":{"phase":"Running"},"spec":` + spec + `}`
	)
	set := `{"metadata":{"name":"alice","namespace":"chain","uid":"a","resourceVersion":"1"},"spec":{"replicas":1,"updateStrategy":{"type":"` + strategy + `"},
		"selector":{"matchLabels":{"app":"alice"}},"template":{"metadata":{"labels":{"app":"alice"}},"spec":` + spec + `}}}`
	responses := map[string]string{
		core + "pods": `{"items":[` + pod + `]}`, core + "pods/alice-0": pod, core + "services": "{}", core + "persistentvolumeclaims/data": "{}",
		apps + "statefulsets": `{"items":[` + set + `]}`, apps + "statefulsets/alice": set, apps + "deployments": "{}",
		networksPath: `{"apiVersion":"rollcall.dev/v1alpha1","kind":"ValidatorNetworkList","items":[]}`,
		lockPath:     `{"apiVersion":"rollcall.dev/v1alpha1","kind":"DeploymentLock","metadata":{"name":"demo"}}`,
	}
	results := map[string]string{
		"abci_query": `{"response":{"code":0,"height":"5"}}`,
		"validators": `{"block_height":"HEIGHT","count":"1","total":"1","validators":[` + validator + `]}`,
		"status": `{"node_info":{"id":"00","network":"demo"},"validator_info":` + validator + `,
			"sync_info":{"latest_app_hash":"","latest_block_height":"5","latest_block_time":"2026-01-01T00:00:00Z","catching_up":false}}`,
	}
	written = &atomic.Bool{}
	return kubeconfig(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch path, writes := r.URL.Path, r.Method != http.MethodGet; {
		case strings.Contains(path, "/proxy"):
			call := struct {
				Method string
				Params struct{ Height string }
			}{Method: "status"} // GET /status has no body
			_ = json.NewDecoder(r.Body).Decode(&call)
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":%s}`, strings.ReplaceAll(results[call.Method], "HEIGHT", call.Params.Height))
		case writes && (path == networksPath || strings.HasPrefix(path, "/apis/rbac.")):
			object, _ := io.ReadAll(r.Body)
			_, _ = w.Write(object)
		default:
			if writes && path == apps+"statefulsets/alice" && !r.URL.Query().Has("dryRun") {
				written.Store(true)
			}
			respond(w, r, responses)
		}
	})), written
}

func TestOnATerminalAdoptOffersToPauseRollouts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags, strategy, answer string
		asks, pauses            bool
	}{
		"the user agrees":            {"", "RollingUpdate", "yes", true, true},
		"the user declines":          {"", "RollingUpdate", "no", true, false},
		"a flag requests the pause":  {"--pause-rollouts", "RollingUpdate", "no", false, true},
		"a flag skips all questions": {"--yes", "RollingUpdate", "yes", false, false},
		"there is nothing to pause":  {"", "OnDelete", "yes", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			user, terminal := openTerminal(t)
			fmt.Fprintf(user, "yes\n%s\n", c.answer)
			selected, written := adoptable(t, c.strategy)
			root := Command()
			root.SetIn(terminal)
			root.SetOut(io.Discard)
			root.SetErr(terminal)
			root.SetArgs(append(strings.Fields("adopt "+c.flags), selected))
			require.NoError(t, root.ExecuteContext(t.Context()))
			require.Equal(t, c.pauses, written.Load())

			fmt.Fprint(terminal, "#")
			require.NoError(t, user.SetReadDeadline(time.Now().Add(time.Minute)))
			screen, err := bufio.NewReader(user).ReadString('#')
			require.NoError(t, err)
			require.Equal(t, c.asks, strings.Contains(screen, "Also "), screen)
		})
	}
}
