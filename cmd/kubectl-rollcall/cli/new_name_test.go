package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestTheNamespaceFlagNamesANewNetwork(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"-n pr-42", "--network pr-42", "-n pr-42 --name pr-42"} {
		file, said, err := newDevnet(t, append(strings.Fields(flags), nowhere(t), "--chain=juno")...)
		require.NoError(t, err)
		objects := kubetest.Decode(t, []byte(file))
		require.Equal(t, "Namespace pr-42", objects[0].GetKind()+" "+objects[0].GetName(), flags)
		for _, o := range objects[1:] {
			require.Equal(t, "pr-42", o.GetNamespace(), flags)
		}
		require.Contains(t, said, "kubectl rollcall -n pr-42 status")
	}
}

func TestTwoNamesForANewNetworkAreRefused(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"devnet", "node --join=juno-1 --rpc=http://127.0.0.1:1,http://127.0.0.1:2"} {
		args := strings.Fields("new " + command + " --chain=juno --image=x --rollcall-image=x -n pr-42 --name mine")
		_, _, err := typed(t, append(args, nowhere(t))...)
		require.EqualError(t, err, "--name mine and --namespace pr-42 differ, but a new network and its namespace have one name; specify only one of them")
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}

// With the Namespace in it, the manifest would restrict the pods of others, and its deletion would delete them.
func TestADevnetDoesNotTakeOverTheNamespaceThatItIsAddedTo(t *testing.T) {
	t.Parallel()
	for labels, ownsNamespace := range map[string]bool{`{}`: false, `{"app.kubernetes.io/part-of":"rollcall"}`: true} {
		responses := map[string]string{"/api/v1/namespaces/team": `{"metadata":{"name":"team","labels":` + labels + `}}`}
		file, _, err := newDevnet(t, cluster(t, responses), "--chain=juno", "-n", "team")
		require.NoError(t, err)
		require.Equal(t, ownsNamespace, strings.Contains(file, "kind: Namespace\n"), labels)
		require.Equal(t, ownsNamespace, strings.HasPrefix(file, `# Never "kubectl delete -f"`), labels)
	}
}
