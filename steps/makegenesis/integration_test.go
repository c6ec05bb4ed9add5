//go:build integration

package makegenesis_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/makegenesis"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// defaults is a genesis as a chain's program writes it, with the modules that are needed.
const defaults = `{"chain_id": "pocket-devnet-1", "app_state": {"auth": {"accounts": []}, "bank": {"balances": [], "supply": []}, "genutil": {"gen_txs": []},
	"slashing": {"params": {"downtime_jail_duration": "600s"}}, "staking": {"params": {"bond_denom": "stake", "unbonding_time": "1814400s", "min_commission_rate": "0.0"}}}}`

// place is a namespace with the network's part of the file, but for its Job: the test is that.
type place struct {
	kubetest.Site
	makegenesis.Config
}

func newPlace(t *testing.T, change ...func(*devnet.Options)) place {
	t.Helper()
	p := place{Site: kubetest.NewSite(t)}
	chain, err := profile.Find("pocket")
	require.NoError(t, err)
	o := devnet.Options{Profile: chain, Image: "x", RollcallImage: "x", NodeImage: "x", Name: p.NS, Validators: 4, Accounts: 5, BlockTime: time.Second}
	for _, c := range change {
		c(&o)
	}
	require.NoError(t, o.Complete())
	text, err := o.NetworkManifest()
	require.NoError(t, err)
	for _, u := range kubetest.Decode(t, text) {
		if u.GetKind() != "Namespace" && u.GetKind() != "Job" {
			p.Create(t, u)
		}
	}
	p.Folder, p.Settings = t.TempDir(), t.TempDir()
	p.Funds, p.Stake = "100000000000upokt", "100000000upokt"
	require.NoError(t, os.WriteFile(filepath.Join(p.Folder, "genesis.json"), []byte(defaults), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(p.Settings, "genesis.yaml"), []byte("staking: {params: {unbonding_time: 60s}}"), 0o600))
	return p
}

// run the step with the rights of its Job. edit changes its way to the API server.
func (p place) run(ctx context.Context, edit func(*rest.Config)) (string, error) {
	c := p.Site.Config()
	c.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:" + p.NS + ":genesis"}
	if edit != nil {
		edit(c)
	}
	s, err := step.Connect("make-genesis", step.Common{Namespace: p.NS}, c, p.NS, slog.New(slog.DiscardHandler))
	if err != nil {
		return "", err
	}
	res, err := makegenesis.Step.With(p.Config).In(ctx, s)
	return res.Message, err
}

func (p place) secrets(t *testing.T) map[string]corev1.Secret {
	t.Helper()
	l, err := p.Admin().CoreV1().Secrets(p.NS).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	all := map[string]corev1.Secret{}
	for _, s := range l.Items {
		all[s.Name] = s
	}
	return all
}

func (p place) set(t *testing.T) *appsv1.StatefulSet { return p.StatefulSet(t, "validator") }

// mortal ends a process after its next write, as a kill does: the write has happened, and
// nothing follows.
type mortal struct {
	http.RoundTripper
	kill   context.CancelFunc
	killed atomic.Bool
}

func (m *mortal) RoundTrip(r *http.Request) (*http.Response, error) {
	if m.killed.Load() {
		return nil, context.Canceled
	}
	res, err := m.RoundTripper.RoundTrip(r)
	if r.Method != http.MethodGet {
		m.killed.Store(true)
		m.kill()
	}
	return res, err
}

func TestKilledAfterEachWriteItGoesOn(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	kills := 0
	for before := p.secrets(t); ; kills++ {
		require.Less(t, kills, 20)
		ctx, kill := context.WithCancel(t.Context())
		m := &mortal{kill: kill}
		_, err := p.run(ctx, func(c *rest.Config) {
			c.Wrap(func(way http.RoundTripper) http.RoundTripper { m.RoundTripper = way; return m })
		})
		kill()
		now := p.secrets(t)
		for name := range before {
			require.Equal(t, before[name], now[name], "what exists is used as it is")
		}
		before = now
		if !m.killed.Load() {
			require.NoError(t, err)
			break
		}
	}
	// Ten Secrets, the genesis, the end of the pod that waited for it, and the start.
	require.Equal(t, 13, kills)
	require.Len(t, p.secrets(t), 10)
	for name, secret := range p.secrets(t) {
		_, hasOperatorKey := secret.Data["operator.mnemonic"]
		require.Equal(t, strings.HasSuffix(name, "-operator"), hasOperatorKey, "whether %s has an operator key", name)
		require.Nil(t, secret.Immutable, "every pod mounts %s, so no kubelet would refresh it", name)
		require.NotContains(t, secret.Labels, "app.kubernetes.io/part-of", "uninstalling Rollcall keeps %s", name)
	}
	set := p.set(t)
	require.EqualValues(t, 4, *set.Spec.Replicas)
	require.Equal(t, "4", set.Annotations["rollcall.dev/replicas"])

	stored, err := p.Admin().CoreV1().ConfigMaps(p.NS).Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.NoError(t, err)
	var doc struct {
		State struct {
			Bank    struct{ Balances []any }
			Genutil struct {
				Txs []any `json:"gen_txs"`
			}
			Staking struct{ Params map[string]string }
		} `json:"app_state"`
	}
	require.NoError(t, json.Unmarshal([]byte(stored.Data["genesis.json"]), &doc))
	require.Len(t, doc.State.Bank.Balances, 5)
	require.Len(t, doc.State.Genutil.Txs, 4)
	require.Equal(t, "upokt", doc.State.Staking.Params["bond_denom"])
	require.Equal(t, "60s", doc.State.Staking.Params["unbonding_time"])
	require.Regexp(t, `^([0-9a-f]{40}@validator-[0-3]\.validator:26656,?){4}\n$`, stored.Data["persistent_peers"])
	require.Regexp(t, `^[0-9a-f]{40}@validator-4\.validator:26656\n$`, stored.Data["later_peers"])

	said, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, "chain pocket-devnet-1 has 5 accounts, and 4 validators in its genesis", said, "nobody is started twice")
	require.Equal(t, set.Generation, p.set(t).Generation, "its controller still writes the status")

	require.NoError(t, p.Admin().CoreV1().Secrets(p.NS).Delete(t.Context(), "validator-2-keys", metav1.DeleteOptions{}))
	_, err = p.run(t.Context(), nil)
	require.ErrorContains(t, err, "Secret "+p.NS+"/validator-2-keys is missing, and a new key would identify a different validator; restore the Secret")
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}

// As after `kubectl replace`, Argo CD's Replace=true, or in a demo that is older than its Job.
func TestValidatorsThatRunWithoutAMarkAreLeftAlone(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	_, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	before, err := p.Admin().AppsV1().StatefulSets(p.NS).Patch(t.Context(), "validator", types.MergePatchType,
		[]byte(`{"metadata":{"annotations":null},"spec":{"replicas":5}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	said, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, "chain pocket-devnet-1 has 5 accounts, and 4 validators in its genesis", said)
	require.Equal(t, before.Generation, p.set(t).Generation)
}

func TestForAChainThatExistsOnlyKeysAreMade(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.KeysOnly, p.Folder, p.Funds = true, t.TempDir(), ""
	said, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, "5 validators have keys for chain pocket-devnet-1; ConfigMap chain-genesis lists their accounts, which must be funded before staking; started 4", said)
	require.Len(t, p.secrets(t), 10)
	require.EqualValues(t, 4, *p.set(t).Spec.Replicas)
	stored, err := p.Admin().CoreV1().ConfigMaps(p.NS).Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.NoError(t, err)
	require.NotContains(t, stored.Data, "genesis.json")
	require.Regexp(t, `^(validator-[0-4] pokt1[0-9a-z]+\n){5}$`, stored.Data["accounts"])
}

func TestEachWithAStatefulSetIsStarted(t *testing.T) {
	t.Parallel()
	p := newPlace(t, func(o *devnet.Options) { o.StatefulSetPerValidator = true })
	said, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, "chain pocket-devnet-1 has 5 accounts, and 4 validators in its genesis; started 4", said)
	stored, err := p.Admin().CoreV1().ConfigMaps(p.NS).Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.NoError(t, err)
	require.Regexp(t, `^([0-9a-f]{40}@validator-[0-3]-node-0\.validator:26656,?){4}\n$`, stored.Data["persistent_peers"])
	for v := range 4 {
		set := p.StatefulSet(t, fmt.Sprintf("validator-%d-node", v))
		require.EqualValues(t, 1, *set.Spec.Replicas)
		require.Equal(t, "1", set.Annotations["rollcall.dev/replicas"])
	}

	// Rollcall makes the fifth one's workload, and stops the fourth one's. The Job of a file
	// that is applied again leaves it so.
	s, err := step.Connect("scale", step.Common{Namespace: p.NS}, p.Site.Config(), p.NS, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	require.NoError(t, s.FindNetwork(t.Context()))
	n, err := s.Store.Get(t.Context())
	require.NoError(t, err)
	_, err = workload.New(s.Clients, n).ScaleTo(t.Context(), roster.Ordinals{0, 1, 2, 4}, workload.WriteAuth{Token: 1, CheckLock: func(context.Context) error { return nil }})
	require.NoError(t, err)
	require.Equal(t, "validator-4-keys", p.StatefulSet(t, "validator-4-node").Spec.Template.Spec.Volumes[4].Secret.SecretName)
	said, err = p.run(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, "chain pocket-devnet-1 has 5 accounts, and 4 validators in its genesis", said)
	require.Zero(t, *p.StatefulSet(t, "validator-3-node").Spec.Replicas)
}

func TestTwoAtOnceMakeOneNetwork(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	var both sync.WaitGroup
	errs := make([]error, 2)
	for i := range errs {
		both.Go(func() { _, errs[i] = p.run(t.Context(), nil) })
	}
	both.Wait()
	require.NoError(t, errors.Join(errs...))
	require.Len(t, p.secrets(t), 10)
	require.EqualValues(t, 4, *p.set(t).Spec.Replicas)
	_, err := p.run(t.Context(), nil)
	require.NoError(t, err, "the genesis counts on the Secrets that are there")
}

func TestANamespaceThatAnotherNetworkHas(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	other := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "chain-genesis"}, Data: map[string]string{"network.json": `{"chainID":"osmosis-devnet-1"}`}}
	other, err := p.Admin().CoreV1().ConfigMaps(p.NS).Create(t.Context(), other, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = p.run(t.Context(), nil)
	require.EqualError(t, err, "namespace "+p.NS+" has the genesis of chain osmosis-devnet-1, but the network specifies pocket-devnet-1; use another --name: a namespace holds only one network")
	require.Equal(t, fault.Config, fault.CodeOf(err))

	other.Data = map[string]string{"genesis.json": "{}"}
	_, err = p.Admin().CoreV1().ConfigMaps(p.NS).Update(t.Context(), other, metav1.UpdateOptions{})
	require.NoError(t, err)
	_, err = p.run(t.Context(), nil)
	require.ErrorContains(t, err, "Rollcall did not create this ConfigMap; use another namespace")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.Empty(t, p.secrets(t), "nothing is changed")
}

func TestWhatNoGenesisCanBeMadeOf(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	for want, change := range map[string]func(*place){
		"ConfigMap chain-settings, entry genesis.yaml: ": func(p *place) {
			require.NoError(t, os.WriteFile(filepath.Join(p.Settings, "genesis.yaml"), []byte("a: b: c"), 0o600))
		},
		"the chain's genesis has no staking.params.unbonding; available fields: ": func(p *place) {
			require.NoError(t, os.WriteFile(filepath.Join(p.Settings, "genesis.yaml"), []byte("staking: {params: {unbonding: 60s}}"), 0o600))
		},
		"the chain's genesis has no module stakng with settings; ": func(p *place) {
			require.NoError(t, os.WriteFile(filepath.Join(p.Settings, "genesis.yaml"), []byte("app_state: {stakng: {}}"), 0o600))
		},
		`ROLLCALL_GENESIS_FUNDS: "5" is not an amount such as 1000000000stake`: func(p *place) { p.Funds = "5" },
		"the chain binary's default genesis.json is missing from ":             func(p *place) { p.Folder = t.TempDir() },
	} {
		changed := p
		changed.Settings = t.TempDir()
		change(&changed)
		_, err := changed.run(t.Context(), nil)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
	_, err := p.Admin().CoreV1().ConfigMaps(p.NS).Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.True(t, apierrors.IsNotFound(err), "no genesis is created: %v", err)
}
