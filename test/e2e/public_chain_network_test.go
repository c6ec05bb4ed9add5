//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/wallet"
)

const (
	// liveStake outranks the third stranger's 100, and is far below a third of the voting power.
	liveStake = "150000000"
	// liveSnapshots is the number of blocks between two state sync snapshots of the strangers.
	liveSnapshots = 10
	liveMoniker   = `Ünï & "Co" <1>: #$HOME`
)

// liveOptions describe a chain of strangers, and our network on it.
type liveOptions struct {
	name string
	// operators are the accounts of our candidates; by default one 2-of-3 multisig.
	operators []wallet.Account
	// maxValidators is the size of the active set; by default 3, which the strangers fill.
	maxValidators int
	jailAfter     int
	rotatesKeys   bool
}

// live is a chain that other operators run, and a network of one validator that has joined it.
type live struct {
	liveOptions
	// strangers has three validators. The first two have 1000 voting power each, and are our
	// witnesses. Rollcall does not manage them.
	strangers *network
	// ours is the output of "new node". It shares the strangers' audit.
	ours   *network
	wallet wallet.Wallet
}

func newLive(t *testing.T, o liveOptions, dir string) *live {
	t.Helper()
	if o.operators == nil {
		o.operators = []wallet.Account{wallet.Multisig}
	}
	l := &live{liveOptions: o}
	l.strangers = newNetwork(t, options{name: o.name + "-strangers", validators: 3, candidates: 3, jailAfter: o.jailAfter, rotatesKeys: o.rotatesKeys}, dir)
	l.ours = newNetwork(t, options{name: o.name, validators: 1, candidates: len(o.operators), rotatesKeys: o.rotatesKeys}, dir)
	l.ours.host, l.ours.audit = l.strangers, l.strangers.audit
	return l
}

func (l *live) auditRemainingBlocks(t *testing.T) {
	t.Helper()
	l.strangers.auditRemainingBlocks(t)
}

func (l *live) close(t *testing.T) {
	t.Helper()
	l.ours.close(t)
	l.strangers.close(t)
}

// start returns when our node is synced. Its validator is not staked, and the cluster has no
// key of its operator.
func (l *live) start(t *testing.T) {
	t.Helper()
	l.startStrangers(t)
	l.wallet = liveWallet(t, l.rotatesKeys)
	l.strangers.awaitHealthy(t)
	l.delegateAndFund(t)

	l.ours.apply(t, l.manifest(t))
	l.ours.installReconcile(t)
	l.ours.awaitPod(t, 0, "to be synced", isReady)
	l.requireNoOperatorKey(t)
}

func (l *live) startStrangers(t *testing.T) {
	t.Helper()
	objects := l.strangers.manifest(t)
	settings := liveSettings(t, objects)
	settings["genesis.yaml"] = strings.Replace(l.strangers.genesisSettings(), "unbonding_time:", fmt.Sprintf("max_validators: %d, unbonding_time:", cmp.Or(l.maxValidators, 3)), 1)
	settings["app.toml"] = fmt.Sprintf("%sstate-sync.snapshot-interval = %d\nstate-sync.snapshot-keep-recent = 10\n", settings["app.toml"], liveSnapshots)
	l.strangers.apply(t, objects)
}

// liveSettings returns the data of a manifest's ConfigMap chain-settings, not a copy.
func liveSettings(t *testing.T, objects []*unstructured.Unstructured) map[string]any {
	t.Helper()
	i := slices.IndexFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetName() == "chain-settings" })
	require.GreaterOrEqual(t, i, 0, "the manifest has no chain-settings")
	return objects[i].Object["data"].(map[string]any)
}

// delegateAndFund delegates to the first two strangers, and funds our operators.
func (l *live) delegateAndFund(t *testing.T) {
	t.Helper()
	s := l.strangers
	var answer struct{ Validators []liveRecord }
	s.query(t, "the validators", func(ctx context.Context, node chainview.Node) error {
		return node.REST(ctx, "cosmos/staking/v1beta1/validators", &answer)
	})
	operators := map[string]string{}
	for _, v := range answer.Validators {
		operators[v.Description.Moniker] = v.Operator
	}
	var messages []string
	for i := range 2 {
		messages = append(messages, l.delegation(t, operators[validator(i)], "900000000"))
	}
	for _, a := range l.operators {
		messages = append(messages, liveSend(s.operatorAddress(t), l.wallet.Address(t, a), "1000000000"))
	}
	l.transact(t, messages...)
}

// transact sends a transaction from the first stranger's account, and waits for its block.
func (l *live) transact(t *testing.T, messages ...string) {
	t.Helper()
	s := l.strangers
	before := s.transactions(t)
	s.broadcast(t, s.operatorAddress(t), strings.Join(messages, ","))
	s.until(t, "the transaction's block", func() bool { return s.transactions(t) > before })
}

func (l *live) delegation(t *testing.T, operator, amount string) string {
	t.Helper()
	return fmt.Sprintf(`{"@type": "/cosmos.staking.v1beta1.MsgDelegate", "delegator_address": %q, "validator_address": %q, "amount": {"denom": "stake", "amount": %q}}`,
		l.strangers.operatorAddress(t), operator, amount)
}

func liveSend(from, to, amount string) string {
	return fmt.Sprintf(`{"@type": "/cosmos.bank.v1beta1.MsgSend", "from_address": %q, "to_address": %q, "amount": [{"denom": "stake", "amount": %q}]}`, from, to, amount)
}

// manifest runs "new node" in the cluster's network namespace, from where it reaches the strangers.
func (l *live) manifest(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	s := l.strangers
	genesis := s.kubectl(t, "get", "configmap", "chain-genesis", "-o", `jsonpath={.data.genesis\.json}`)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, genesis) }))
	t.Cleanup(server.Close)
	address, err := url.Parse(server.URL)
	require.NoError(t, err)
	published := strings.TrimSpace(execute(t, "", "cluster", clusterArgs("reach", address.Port())...))
	s.until(t, "a snapshot", func() bool { return s.audit.height > liveSnapshots+2 })

	var accounts []string
	for _, a := range l.operators {
		accounts = append(accounts, l.wallet.Address(t, a))
	}
	// The cluster has its own /tmp, but sees its own directory.
	plugin := filepath.Join(filepath.Dir(os.Getenv("KUBECONFIG")), "kubectl-rollcall-"+l.ours.namespace)
	execute(t, "", "cp", binary(t, "kubectl-rollcall"), plugin)
	objects := kubetest.Decode(t, []byte(execute(t, "", "cluster", clusterArgs("exec", "--", plugin, "new", "node", "--chain=demo-chain", "--without-reconcile",
		"--name="+l.ours.namespace, "--image="+l.ours.image, "--node-image="+chainImage, "--rollcall-image="+rollcallImage, "--accounts="+strconv.Itoa(len(accounts)),
		"--join="+chainID, "--genesis=http://"+published+"/genesis.json", "--rpc="+l.witness(t, 0)+","+l.witness(t, 1),
		"--operator="+strings.Join(accounts, ","), "--stake="+liveStake+"stake", "--moniker="+liveMoniker, "--commission-rate=0.05")...)))
	require.NoError(t, os.Remove(plugin))
	l.ours.createRestrictedNamespace(t)

	// A validator that waits longer between blocks than the others misses them.
	settings := liveSettings(t, objects)
	settings["config.toml"] = fmt.Sprintf("%sconsensus.timeout_commit = \"1s\"\n", settings["config.toml"])
	for _, o := range objects {
		if o.GetKind() == "StatefulSet" {
			l.ours.adaptStatefulSet(t, o)
		}
	}
	return objects
}

// createRestrictedNamespace runs the commands that "new node" advises before its manifest is applied.
func (n *network) createRestrictedNamespace(t *testing.T) {
	t.Helper()
	execute(t, "", "kubectl", "create", "namespace", n.namespace)
	execute(t, "", "kubectl", "label", "namespace", n.namespace, "pod-security.kubernetes.io/enforce=restricted")
}

// witness returns the RPC URL of a stranger's node. It is valid until the pod is deleted.
func (l *live) witness(t *testing.T, ordinal int) string {
	t.Helper()
	return "http://" + l.strangers.pod(t, ordinal).Status.PodIP + ":26657"
}

// requireNoOperatorKey checks every Secret of our namespace.
func (l *live) requireNoOperatorKey(t *testing.T) {
	t.Helper()
	secrets, err := l.ours.kube.CoreV1().Secrets(l.ours.namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	require.NotEmpty(t, secrets.Items)
	for _, s := range secrets.Items {
		for entry := range s.Data {
			require.NotContains(t, entry, "operator", "entry of Secret %s", s.Name)
		}
	}
}

// stake stakes our first validator with an offline signature.
func (l *live) stake(t *testing.T) {
	t.Helper()
	l.expect(t, fault.SignatureRequired, "tx show "+validator(0), "scale", "1", "--without-argo")
	l.ours.rollcall(t, "tx", "submit", l.sign(t, 0), "--without-argo")
	require.Contains(t, l.ours.validatorSet(t), l.address(t, 0))
}

// expect runs a command in our network, and checks its exit code and a part of its output.
func (l *live) expect(t *testing.T, code fault.Code, text string, args ...string) {
	t.Helper()
	p := l.ours.submit(t, args...)
	l.ours.requireExit(t, p, code)
	require.Contains(t, strings.Join(strings.Fields(p.output.String()), " "), text)
	if code != fault.OK {
		t.Logf("%s", &p.output)
	}
}

// address returns the consensus address of one of our validators.
func (l *live) address(t *testing.T, ordinal int) string {
	t.Helper()
	return l.ours.rosterEntry(t, ordinal).Address
}

// liveRecord is a validator in x/staking.
type liveRecord struct {
	Operator    string `json:"operator_address"`
	Jailed      bool
	Description struct{ Moniker string }
	Commission  struct {
		Rates struct{ Rate string } `json:"commission_rates"`
	}
}

func (l *live) record(t *testing.T, ordinal int) liveRecord {
	t.Helper()
	var answer struct{ Validator liveRecord }
	path := "cosmos/staking/v1beta1/validators/" + l.ours.rosterEntry(t, ordinal).Operator
	l.ours.query(t, "the validator's record", func(ctx context.Context, node chainview.Node) error { return node.REST(ctx, path, &answer) })
	return answer.Validator
}

// freeze stops the processes of our first node until thaw is called, or the test ends.
func (l *live) freeze(t *testing.T) (thaw func()) {
	t.Helper()
	pids := processesOf(t, l.ours.pod(t, 0))
	require.NotEmpty(t, pids)
	signalAll(pids, syscall.SIGSTOP)
	thaw = sync.OnceFunc(func() { signalAll(pids, syscall.SIGCONT) })
	t.Cleanup(thaw)
	return thaw
}
