package devnet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

func joining(j Join) func(*Options) {
	return func(o *Options) { o.Name, o.ChainID, o.Validators, o.Join = "guest", "host-1", 1, &j }
}

func TestAJoinedValidatorExposesOnlyItsPeerPort(t *testing.T) {
	t.Parallel()
	text, all := file(t, options(t, joining(Join{GenesisURL: "https://example.com/genesis.json", GenesisSHA256: "abc", RPC: []chain.Endpoint{"https://a:443", "https://b:443"}})))
	require.NotContains(t, all, "Service validator-rpc")
	require.NotContains(t, text, "1317")
	require.NotContains(t, text, "ort: 9090")
	require.Contains(t, as[corev1.ConfigMap](t, all["ConfigMap chain-settings"]).Data["app.toml"], "api.enable = false\ngrpc.address = \"127.0.0.1:9090\"")
	require.Equal(t, []string{"https://a:443", "https://b:443"}, as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork guest"]).Spec.Chain.Witnesses)

	policy := as[networkingv1.NetworkPolicy](t, all["NetworkPolicy validator"])
	require.Subset(t, as[appsv1.StatefulSet](t, all["StatefulSet validator"]).Spec.Template.Labels, policy.Spec.PodSelector.MatchLabels)
	var open []int
	for _, rule := range policy.Spec.Ingress {
		require.NotEmpty(t, rule.Ports, "a rule without ports opens all of them")
		for _, p := range rule.Ports {
			if len(rule.From) == 0 {
				open = append(open, p.Port.IntValue())
			}
		}
	}
	require.Equal(t, []int{26656}, open)

	_, all = file(t, options(t))
	require.Contains(t, all, "Service validator-rpc", "a devnet serves clients")
}

func TestTheManifestHasNoCredentialsOfAnRPCProvider(t *testing.T) {
	t.Parallel()
	o := options(t, joining(Join{
		GenesisURL: "https://path.example.com/s3cret/genesis", SnapshotURL: "https://files.example.com/data.tar", GenesisSHA256: "abc",
		RPC: []chain.Endpoint{"https://path.example.com:443/s3cret", "https://open.example.com:443", "https://me:s3cret@user.example.com:443", "https://query.example.com:443?key=s3cret"},
	}))
	text, all := file(t, o)
	advice := strings.Join(o.Advice(), "\n")
	require.NotContains(t, text+advice, "s3cret")
	require.Contains(t, advice, "--from-literal=ROLLCALL_RPC_1='https://path.example.com:443/...'")

	want := []string{"{ROLLCALL_RPC_1}", "https://open.example.com:443", "{ROLLCALL_RPC_3}", "{ROLLCALL_RPC_4}"}
	require.Equal(t, want, as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork guest"]).Spec.Chain.Witnesses)
	node := as[appsv1.StatefulSet](t, all["StatefulSet validator"]).Spec.Template.Spec.Containers[0]
	require.Subset(t, node.Command, []string{"--rpc=" + strings.Join(want, ","), "--genesis-url={ROLLCALL_RPC_GENESIS}", "--snapshot=https://files.example.com/data.tar"})
	var fromSecret []string
	for _, e := range node.Env {
		if e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil {
			fromSecret = append(fromSecret, e.ValueFrom.SecretKeyRef.Key)
		}
	}
	require.Equal(t, []string{"ROLLCALL_RPC_1", "ROLLCALL_RPC_3", "ROLLCALL_RPC_4", "ROLLCALL_RPC_GENESIS"}, fromSecret)
}
