//go:build integration && long

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// testnet is a real chain that charges fees, and an administrator who uses the plugin.
type testnet struct {
	*world
	chain                  *localnet.Network
	gateway                *gateway
	binary, userKubeconfig string
	printed                map[string]string // by the plugin
}

func TestATestnetGrowsAndVotes(t *testing.T) {
	binary := plugin(t)
	kubetest.Start(t)
	w, n, g := worldOn(t, localnet.Options{MinGasPrices: "0.001stake", MaxValidators: 8}, setup{network: func(spec map[string]any) {
		spec["safety"] = map[string]any{"maxValidators": int64(5)}
		spec["keys"] = map[string]any{"operatorSecret": "{pod}-operator"}
	}})
	n.WaitHeight(0, 12)
	nodesOfPods(t, w, n, 4)
	x := &testnet{world: w, chain: n, gateway: g, binary: binary, userKubeconfig: w.administrator(t, g.URL).kubeconfig, printed: map[string]string{}}

	t.Run("a refused scale-up names add-candidate", x.refusalsNameTheCommand)
	t.Run("bad input changes nothing", x.badCandidatesChangeNothing)
	t.Run("a killed payment is made once", x.killedPaymentIsMadeOnce)
	t.Run("the edits for a staked validator are restored", x.editsOfAMemberAreRestored)
	t.Run("edits that a tool would revert are printed", x.managedEditsArePrinted)
	t.Run("a named candidate is listed", x.namedCandidateIsListed)
	t.Run("a bad proposal sends nothing", x.badProposalsSendNothing)
	t.Run("a rejected proposal costs only fees", x.rejectedProposalCostsOnlyFees)
	t.Run("a killed run makes no second proposal", x.killedProposalIsContinued)
	t.Run("a handler in the running binary has a remedy", x.earlyHandlerHasARemedy)
	t.Run("no key is printed", func(t *testing.T) {
		for _, secret := range x.storedSecrets(t) {
			w.held = append(w.held, secret)
		}
		done := make(chan struct{})
		close(done)
		w.processes = append(w.processes, &process{done: done, left: x.printed})
		w.requireNoKeyShows(t, n)
	})
}

func (x *testnet) command(t *testing.T, line string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), x.binary, strings.Fields(line)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+x.userKubeconfig)
	return cmd
}

// rollcall runs the plugin, and checks its exit code and parts of its output.
func (x *testnet) rollcall(t *testing.T, line string, code int, parts ...string) string {
	t.Helper()
	cmd := x.command(t, line)
	raw, _ := cmd.CombinedOutput() // the exit code is checked
	out := string(raw)
	x.printed[line] += out
	t.Logf("$ kubectl rollcall %s\n%s", line, out)
	require.Equal(t, code, cmd.ProcessState.ExitCode())
	for _, part := range parts {
		require.Contains(t, out, part)
	}
	return out
}

func (x *testnet) storedSecrets(t *testing.T) map[string]map[string][]byte {
	t.Helper()
	list, err := x.Admin().CoreV1().Secrets(x.NS).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	all := map[string]map[string][]byte{}
	for _, s := range list.Items {
		all[s.Name] = s.Data
	}
	return all
}

// rest queries a node that has executed every block so far.
func (x *testnet) rest(t *testing.T, path string, into any) {
	t.Helper()
	x.chain.WaitHeight(0, x.chain.Height(0)+2)
	require.NoError(t, x.chain.View(0).REST(t.Context(), path, into))
}

func (x *testnet) balance(t *testing.T, account string) (sum int64) {
	t.Helper()
	var answer struct {
		Balances []struct {
			Amount int64 `json:",string"`
		}
	}
	x.rest(t, "cosmos/bank/v1beta1/balances/"+account, &answer)
	for _, coin := range answer.Balances {
		sum += coin.Amount
	}
	return sum
}

func (x *testnet) proposals(t *testing.T) (statuses []string) {
	t.Helper()
	var answer struct{ Proposals []struct{ Status string } }
	x.rest(t, "cosmos/gov/v1/proposals", &answer)
	for _, p := range answer.Proposals {
		statuses = append(statuses, strings.TrimPrefix(p.Status, "PROPOSAL_STATUS_"))
	}
	return statuses
}

// interceptBroadcast keeps the next transaction from the nodes. The returned function waits for that transaction,
// and returns a function that delivers it.
func (x *testnet) interceptBroadcast(t *testing.T) (await func() (deliver func())) {
	held := make(chan string, 1)
	x.gateway.intercept.Store(&held)
	return func() func() {
		observe.Until(t, stepLimit, stepLimit/1000, "a broadcast", func(context.Context) error {
			if len(held) == 0 {
				return fmt.Errorf("%d transactions so far", x.gateway.sent.Load())
			}
			return nil
		})
		return func() {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, x.chain.RPC(0), strings.NewReader(<-held))
			require.NoError(t, err)
			answer, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			require.NoError(t, answer.Body.Close())
		}
	}
}

func (x *testnet) refusalsNameTheCommand(t *testing.T) {
	const command = "kubectl rollcall add-candidate validator-5 --from ACCOUNT"
	x.rollcall(t, "scale 6", 2, "above the limit of 5", command)
	x.patchNetwork(t, `{"spec":{"safety":{"maxValidators":6}}}`)
	defer x.patchNetwork(t, `{"spec":{"safety":{"maxValidators":5}}}`)
	x.run(t, "run", "keyless", map[string]string{"VALIDATORS": "6"}).is(t, 2, "validator-5-keys does not exist", command)
}

func (x *testnet) badCandidatesChangeNothing(t *testing.T) {
	x.createSecret(t, "empty", map[string][]byte{"operator.mnemonic": newKeys(t)["operator.mnemonic"]})
	secrets, version := x.storedSecrets(t), x.network(t).ResourceVersion
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"validator-5 --from validator-0 --dry-run", 0, "send 101008000stake to the operator of validator-5, from account " + x.chain.Node(0).Account},
		{"validator-5 --from validator-0 --dry-run -o json", 0, `"candidates": []`},
		{"validator-5 --from validator-0", 2, "add --yes"},
		{"validator-5 --yes --from secret/empty", 7, "has 0stake, but the payment needs 101008000stake"},
		{"validator-5 --yes --from secret/absent", 2, "absent"},
		{"validator-5 --yes --from " + x.chain.Node(0).Account, 2, "--from is neither a validator"},
		{"validator-5 --yes --from validator-0 --amount 200000000uatom", 2, "bond denomination of chain " + x.chain.ChainID + " is stake"},
		{"validator-5 --yes --from validator-0 --amount 200000000stake,5uatom", 7, "has 0uatom"},
		{"validator-5 --yes --from validator-0 --amount 200000000", 2, "not an integer with a denomination"},
		{"validator-5 --yes --from validator-0 --amount 5stake", 2, "does not cover the stake"},
		{"validator-1 --yes --from validator-0", 2, "validator-1 already"},
		{"validator-4 --yes --from validator-0", 2, "validator-4 already has keys"},
		{"validator-6 --yes --from validator-0", 2, "validator-5 joins earlier, and has no keys"},
		{"validator-5 validator-6 validator-7 validator-8 --yes --from validator-0", 5, "the set is full (max_validators 8)"},
		{"validator-5000 --yes --from validator-0", 2, "at most 1000 validators"},
		{"erin --yes --from validator-0", 2, "such as validator-5"},
	} {
		x.rollcall(t, "add-candidate "+c.args, c.code, c.says)
	}
	require.Equal(t, secrets, x.storedSecrets(t))
	require.Equal(t, version, x.network(t).ResourceVersion)
	require.Zero(t, x.gateway.sent.Load())
}

var operatorAccount = regexp.MustCompile(`operator account (cosmos1\w+)`)

// The transaction reaches the chain only after the repeated command has found the operator unfunded. That command
// has another funder, so the account sequence cannot prevent a second payment.
func (x *testnet) killedPaymentIsMadeOnce(t *testing.T) {
	x.patchNetwork(t, `{"spec":{"lock":{"ttlSeconds":5},"chain":{"options":{"txTimeoutBlocks":"1000"}}}}`)
	await, first := x.interceptBroadcast(t), x.command(t, "add-candidate validator-5 --yes --from validator-0")
	require.NoError(t, first.Start())
	deliver := await()
	require.NoError(t, first.Process.Kill())
	require.Error(t, first.Wait())
	require.Equal(t, v1alpha1.TxFund, x.network(t).Status.Transactions[0].Kind)
	x.patchNetwork(t, `{"spec":{"lock":{"ttlSeconds":null}}}`)
	secrets := x.storedSecrets(t)
	require.NotContains(t, secrets["validator-5-keys"], "operator.mnemonic", "a pod mounts this Secret")

	var out observe.Output
	second := x.command(t, "add-candidate validator-5 --yes --from validator-1")
	second.Stdout, second.Stderr = &out, &out
	require.NoError(t, second.Start())
	observe.Until(t, stepLimit, stepLimit/1000, "the wait for the first payment", func(context.Context) error {
		if !strings.Contains(out.String(), "the outcome of transaction") {
			return fmt.Errorf("the output is: %s", &out)
		}
		return nil
	})
	deliver()
	require.NoError(t, second.Wait(), &out)
	x.printed["second"] = out.String()
	t.Log(&out)

	third := x.rollcall(t, "add-candidate validator-5 --from validator-0", 0, "nothing to change", "mount Secret validator-5-keys", "scale 6")
	require.EqualValues(t, 101008000, x.balance(t, operatorAccount.FindStringSubmatch(third)[1]))
	require.EqualValues(t, 1, x.gateway.sent.Load())
	require.Equal(t, secrets, x.storedSecrets(t))
	require.Empty(t, x.network(t).Status.Transactions)
	x.requireFreeLock(t)
	e := x.must(t, "run", "planned", map[string]string{"VALIDATORS": "6", "DRY_RUN": "true"}) // with the runs' own permissions
	require.Contains(t, e.stdout, "Pods to start: validator-4, validator-5")
}

// The operator of validator-5 holds less than this amount, as it does once it has staked.
func (x *testnet) editsOfAMemberAreRestored(t *testing.T) {
	before, secrets, sent := x.network(t).Status.Roster, x.storedSecrets(t), x.gateway.sent.Load()
	setRoster := func(entries []v1alpha1.RosterEntry) {
		raw, err := json.Marshal(entries)
		require.NoError(t, err)
		x.patchAsRun(t, `{"status":{"roster":`+string(raw)+`}}`, "status")
	}
	setRoster(append(slices.Clone(before), v1alpha1.RosterEntry{Ordinal: 5, State: "Bonded"}))
	defer setRoster(before)
	x.patchNetwork(t, `{"spec":{"safety":{"maxValidators":5}}}`)

	x.rollcall(t, "add-candidate validator-5 --yes --from validator-0 --amount 500000000stake", 0, "raise spec.safety.maxValidators to 6")
	require.EqualValues(t, 6, x.network(t).Spec.Safety.MaxValidators)
	require.Equal(t, sent, x.gateway.sent.Load())
	require.Equal(t, secrets, x.storedSecrets(t))
}

func (x *testnet) managedEditsArePrinted(t *testing.T) {
	x.patchNetwork(t, `{"metadata":{"labels":{"kustomize.toolkit.fluxcd.io/name":"chain"}}}`)
	defer x.patchNetwork(t, `{"metadata":{"labels":null}}`)
	saved := "\ufeff" + strings.ToUpper(x.chain.Keys(4).Mnemonic) + "\r\n"
	x.createSecret(t, "faucet", map[string][]byte{"mnemonic.txt": []byte(saved)})
	x.rollcall(t, "add-candidate validator-6 validator-7 --yes", 0, "send 101008000stake to the operator account of validator-7")
	out := x.rollcall(t, "add-candidate validator-6 validator-7 --yes --from secret/faucet --amount 150000000stake", 0,
		"from which Flux applies ValidatorNetwork demo, raise spec.safety.maxValidators to 8")
	accounts := operatorAccount.FindAllStringSubmatch(out, -1)
	require.Len(t, accounts, 2)
	for _, account := range accounts {
		require.EqualValues(t, 150000000, x.balance(t, account[1]))
	}
	require.EqualValues(t, 6, x.network(t).Spec.Safety.MaxValidators)
	x.grantNetwork(t) // add-candidate has applied the whole Role
}

func proposing(more map[string]string) map[string]string {
	env := map[string]string{"OPERATION": "upgrade", "IMAGE": "chain:v2", "PROPOSE": "v2", "LOCK_WAIT": "1m"}
	maps.Copy(env, more)
	return env
}

func (x *testnet) badProposalsSendNothing(t *testing.T) {
	sent := x.gateway.sent.Load()
	x.rollcall(t, "upgrade chain:v2 --propose v2 --dry-run", 0, "validator-0 proposes it with a deposit of 10000000stake", "power 400 of 400")
	x.run(t, "run", "space", proposing(map[string]string{"PROPOSE": "v2\u00a0x"})).is(t, 2, "invalid upgrade name")
	x.run(t, "run", "both", proposing(map[string]string{"HALT_HEIGHT": "9000"})).is(t, 2, "has no proposal")
	x.run(t, "run", "early", proposing(map[string]string{"HEIGHT": "5"})).is(t, 5, "before the voting period of 10s ends")
	x.run(t, "run", "same", proposing(map[string]string{"IMAGE": "none"})).is(t, 2, "nothing to deploy")
	require.Equal(t, sent, x.gateway.sent.Load())
	require.Empty(t, x.network(t).Spec.Upgrades)
}

// The run is killed before its votes, and retried only after the voting period.
func (x *testnet) rejectedProposalCostsOnlyFees(t *testing.T) {
	before := x.balance(t, x.chain.Node(0).Account)
	await, p := x.interceptBroadcast(t), x.start(t, "run", "rejected", proposing(nil))
	deliver := await()
	p.kill(t)
	deliver()
	observe.Until(t, stepLimit, stepLimit/1000, "the end of the vote", func(context.Context) error {
		if all := x.proposals(t); len(all) == 0 || all[0] != "REJECTED" {
			return fmt.Errorf("the proposals are %v", all)
		}
		return nil
	})
	e := x.run(t, "run", "rejected", proposing(nil)).is(t, 7, `proposal 1 for upgrade "v2"`, "was rejected")
	t.Log(e.log)
	require.Equal(t, []string{"REJECTED"}, x.proposals(t))
	require.InDelta(t, before, x.balance(t, x.chain.Node(0).Account), 1000, "the deposit is refunded")
	require.Empty(t, x.network(t).Spec.Upgrades, "the retry removes the entry of the first attempt")
	x.requireFreeLock(t)
}

func (x *testnet) killedProposalIsContinued(t *testing.T) {
	await, p := x.interceptBroadcast(t), x.start(t, "run", "killed", proposing(map[string]string{"RUN_KIND": "Pod", "RUN_NAME": "gone"}))
	deliver := await()
	p.kill(t)
	p = x.start(t, "run", "repeated", proposing(nil))
	p.await(t, "the outcome of transaction")
	deliver()
	require.Contains(t, p.succeeds(t).stdout, "Vote:  proposal 2 is in its voting period")
	x.requireUpgraded(t, "chain:v2")
	require.Empty(t, x.network(t).Status.Transactions)

	x.must(t, "run", "again", proposing(nil))
	x.run(t, "run", "used", proposing(map[string]string{"IMAGE": "chain:v3"})).is(t, 2, `upgrade "v2" already took place`)
	require.Equal(t, []string{"REJECTED", "PASSED"}, x.proposals(t))
}

// The chain has applied v2, and gets the binary for v3 without that upgrade.
func (x *testnet) earlyHandlerHasARemedy(t *testing.T) {
	_, err := x.Admin().AppsV1().StatefulSets(x.NS).Patch(t.Context(), "validator", types.StrategicMergePatchType,
		[]byte(`{"spec":{"template":{"spec":{"containers":[{"name":"node","image":"chain:v3"}]}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	x.must(t, "run", "early-roll", map[string]string{"OPERATION": "roll"})
	patch, sent := proposing(map[string]string{"IMAGE": "chain:v3.1", "PROPOSE": "v3"}), x.gateway.sent.Load()
	x.rollcall(t, "upgrade chain:v3.1 --propose v3 --dry-run", 5, "probably has the handler", "spec.upgrades")
	x.run(t, "run", "suspected", patch).is(t, 5, "probably has the handler")
	require.Equal(t, sent, x.gateway.sent.Load())

	x.patchNetwork(t, `{"spec":{"upgrades":[{"name":"v3","image":"chain:v3.1"}]}}`)
	x.rollcall(t, "upgrade chain:v3.1 --propose v3 --dry-run", 0, "Warning: the running binary may have the handler")
	p := x.start(t, "run", "confirmed", patch)
	for i := range 4 {
		x.crashWithLog(t, i, regexp.MustCompile(`BINARY UPDATED BEFORE TRIGGER.*?Downgrade your binary`))
	}
	t.Log(p.wait(t).is(t, 7, "BINARY UPDATED BEFORE TRIGGER", "recover").log)

	x.must(t, "run", "downgrade", map[string]string{"OPERATION": "recover", "IMAGE": "chain:v2"})
	x.must(t, "run", "continued", patch)
	x.requireUpgraded(t, "chain:v3.1")
}

// crashWithLog waits for a message in a node's log. It then stops the node, and reports the message as a kubelet would.
func (x *testnet) crashWithLog(t *testing.T, ordinal int, message *regexp.Regexp) {
	t.Helper()
	var found []byte
	observe.Until(t, stepLimit, stepLimit/1000, "the node's failure", func(context.Context) error {
		log, err := os.ReadFile(x.chain.LogPath(ordinal))
		found = message.Find(log)
		if err == nil && found == nil {
			return fmt.Errorf("the log lacks %s", message)
		}
		return err
	})
	if x.chain.Running(ordinal) {
		x.chain.StopNode(ordinal, syscall.SIGKILL)
	}
	x.patchStatus(t.Context(), x.pod(t, ordinal), fmt.Sprintf(`{"conditions":[{"type":"Ready","status":"False"}],"containerStatuses":[{
		"name":"node","image":"","imageID":"","ready":false,"restartCount":1,
		"state":{"waiting":{"reason":"CrashLoopBackOff"}},"lastState":{"terminated":{"exitCode":1,"message":%q}}}]}`, found))
}

// The second ValidatorNetwork has a StatefulSet for each validator, which another tool installs.
func (x *testnet) namedCandidateIsListed(t *testing.T) {
	var secrets []map[string][]byte
	for i := range 4 {
		k := x.chain.Keys(i)
		secrets = append(secrets, map[string][]byte{"priv_validator_key.json": k.PrivValidatorKey, "operator.mnemonic": []byte(k.Mnemonic)})
	}
	named := *x
	named.world = newWorld(t, setup{chainID: x.chain.ChainID, rpc: x.gateway.URL + "/{ordinal}", names: people[:4], keys: secrets, network: func(spec map[string]any) {
		spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": []any{"alice", "bob", "carol", "dave"}}
		spec["keys"] = map[string]any{"secret": "{name}-keys"}
	}})
	for _, name := range people[:4] {
		named.podReady(t, name+"-node-0")
	}
	named.userKubeconfig = named.administrator(t, x.gateway.URL).kubeconfig
	named.rollcall(t, "add-candidate bob --from alice --yes", 2, "bob already has keys")
	out := named.rollcall(t, "add-candidate erin --from dave --yes", 0, "install StatefulSet erin-node with the keys in Secret erin-keys", "scale 5")
	require.EqualValues(t, 101008000, x.balance(t, operatorAccount.FindStringSubmatch(out)[1]))
	require.Equal(t, []string{"alice", "bob", "carol", "dave", "erin"}, named.network(t).Spec.Workload.Names)
	named.must(t, "load-keys", "", map[string]string{"VALIDATORS": "5", "DRY_RUN": "true"})
}
