package devnet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

func theJob(t *testing.T, all map[string]*unstructured.Unstructured) batchv1.Job {
	t.Helper()
	for name, u := range all {
		if strings.HasPrefix(name, "Job ") {
			return as[batchv1.Job](t, u)
		}
	}
	require.FailNow(t, "no Job")
	return batchv1.Job{}
}

func TestNodesThatJoin(t *testing.T) {
	t.Parallel()
	o := options(t, func(o *Options) {
		var err error
		o.Profile, err = profile.Find("osmosis")
		require.NoError(t, err)
		o.ChainID, o.Validators, o.Accounts = "osmosis-1", 1, 3
		o.Join = &Join{GenesisURL: "https://example.com/genesis.json", GenesisSHA256: "abc", RPC: []chain.Endpoint{"https://a:443", "https://b:443"}}
	})
	text, all := file(t, o)
	require.NotRegexp(t, `<[a-zA-Z]+>|!(each|new|existing)`, text)
	require.Empty(t, o.Advice())

	set := as[appsv1.StatefulSet](t, all["StatefulSet validator"])
	require.Equal(t, []string{
		"/rollcall/rollcall-node", "run", "--join=osmosis-1", "--genesis-url=https://example.com/genesis.json", "--genesis-sha256=abc", "--rpc=https://a:443,https://b:443",
		"--", "osmosisd", "start", "--reject-config-defaults",
	}, set.Spec.Template.Spec.Containers[0].Command)

	settings := as[corev1.ConfigMap](t, all["ConfigMap chain-settings"]).Data
	require.NotContains(t, settings, "genesis.yaml")
	require.NotContains(t, settings["config.toml"], "timeout", "the times of consensus are the chain's own")
	require.Contains(t, settings["app.toml"], `minimum-gas-prices = "0.1uosmo"`)

	network := as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork osmosis"])
	require.Equal(t, "osmosis-1", network.Spec.Chain.ChainID)
	require.Equal(t, "1000000uosmo", network.Spec.Stake.Amount)
	require.EqualValues(t, 1, network.Spec.Safety.MinValidators)

	job := theJob(t, all)
	require.Empty(t, job.Spec.Template.Spec.InitContainers, "there is no genesis to make")
	require.Equal(t, []corev1.EnvVar{{Name: "ROLLCALL_ROLE_BINDING", Value: "genesis"}, {Name: "ROLLCALL_KEYS_ONLY", Value: "true"}}, job.Spec.Template.Spec.Containers[0].Env)
	require.Len(t, job.Spec.Template.Spec.Volumes, 1)

	_, all = file(t, options(t))
	job = theJob(t, all)
	require.Len(t, job.Spec.Template.Spec.InitContainers, 4)
	require.Len(t, job.Spec.Template.Spec.Containers[0].Env, 6)
	require.Len(t, job.Spec.Template.Spec.Volumes, 5)
}

func TestAJoinOmitsOnlyTheArgumentsThatSetTheBlockTime(t *testing.T) {
	t.Parallel()
	celestia, err := profile.Find("celestia")
	require.NoError(t, err)
	run := (&Options{Profile: celestia, Join: &Join{}}).nodeCommand()
	require.Equal(t, []string{"start", "--force-no-bbr"}, run[len(run)-2:])
}
