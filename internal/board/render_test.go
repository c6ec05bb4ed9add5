package board

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

// all is a validator that signed every block.
const all = "SSSSSSSSSSSSSSSSSSSS"

// facts are those of a network whose validators did this in the last 20 blocks, up to
// 186: a letter for each, as on the page. powers are 100 where none is given.
func facts(lines []string, powers ...int64) *Facts {
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "ns"}}
	n.Spec.Workload.StatefulSet, n.Spec.Chain.ChainID, n.Spec.Chain.Adapter = "validator", "chain-1", "cosmos"
	n.Spec.Safety.SignedBlocks, n.Spec.Safety.MinValidators = 5, 4
	n.Spec.Wanted, n.Status.Wanted, n.Status.Validators, n.Status.Height = int32(len(lines)), int32(len(lines)), int32(len(lines)), 180
	f := &Facts{
		Now: noon, PollingSince: noon.Add(-time.Minute), Network: n, NetworkReadAt: noon, CommandContext: remedy.Caller{Namespace: "ns", FlagsFirst: true},
		Lock:  &lock.HolderState{Info: lock.Info{ID: "demo-5", Token: 5}},
		Chain: ChainObservation{RespondedAt: noon, Height: 187, LastBlockAt: noon, BlockInterval: 1200 * time.Millisecond},
	}
	for i := range len(all) {
		f.Chain.Commits = append(f.Chain.Commits, chain.Commit{Height: 167 + int64(i), Votes: map[string]chain.Vote{}})
	}
	f.Chain.Set.Height = 187
	for o, line := range lines {
		power := int64(100)
		if o < len(powers) {
			power = powers[o]
		}
		a := f.member(line, power)
		e := v1alpha1.RosterEntry{Ordinal: int32(o), Address: a, State: "Bonded", JoinedHeight: 1, Signing: true}
		if strings.HasPrefix(line, "-") {
			e.JoinedHeight, e.State, e.Signing = 0, "Unknown", false
		}
		n.Status.Roster = append(n.Status.Roster, e)
	}
	return f
}

// member adds one to the chain, in the set if it was in the last block's.
func (f *Facts) member(line string, power int64) (address string) {
	address = fmt.Sprintf("A%d", len(f.Chain.Set.Members)+1000*len(f.Network.Status.Roster))
	for i, letter := range line {
		if v, in := map[rune]chain.Vote{'S': chain.VoteForBlock, 'N': chain.VoteForNil, 'A': chain.VoteAbsent}[letter]; in {
			f.Chain.Commits[i].Votes[address] = v
		}
	}
	if !strings.HasSuffix(line, "-") {
		f.Chain.Set.Members = append(f.Chain.Set.Members, chain.SetMember{Address: address, Power: power})
	}
	return address
}

// many is a line for each of n validators, those who sign every block first.
func many(n int, rest ...string) (lines []string) {
	for range n - len(rest) {
		lines = append(lines, all)
	}
	return append(lines, rest...)
}

const (
	gone  = "SSSSSSSSAAAAAAAAAAAA"
	newer = "-----------------ASS"
	ahead = "--------------------"
)

// at is the facts with a run at work.
func (f *Facts) at(step, operation string, from, to int32) *Facts {
	f.Lock.Info.IsHeld = true
	f.Lock.Info.Holder = v1alpha1.Holder{User: "ana", Reason: "quieter", Step: step, Operation: operation, Run: v1alpha1.RunReference{Kind: "Workflow", Name: "up-1", UID: "u"}}
	f.Lock.Info.AcquiredAt = &metav1.MicroTime{Time: noon.Add(-21 * time.Second)}
	f.accept(to)
	does, p := "stake", plan.Plan{Replicas: int(from)}
	if to < from {
		does = "unstake"
	}
	for o := min(from, to); o < max(from, to); o++ {
		p.Changes = append(p.Changes, plan.Change{Ordinal: int(o), Action: does})
	}
	b, err := json.Marshal(p)
	if err != nil {
		panic(err)
	}
	f.Network.Status.LastOperation = &v1alpha1.Operation{Type: operation, Validators: to, Phase: v1alpha1.OperationRunning, Step: step, Run: f.Lock.Info.Holder.Run, Plan: string(b)}
	return f
}

// accept makes the first validators the desired ones, as a plan does.
func (f *Facts) accept(count int32) {
	n := f.Network
	n.Spec.Wanted, n.Status.Wanted, n.Status.Members = count, count, nil
	for o := range count {
		n.Status.Members = append(n.Status.Members, fmt.Sprintf("validator-%d", o))
	}
}

// recordedAs is the facts after a reconciliation has found a validator outside the set.
func (f *Facts) recordedAs(ordinal int, state v1alpha1.BondState) *Facts {
	e := &f.Network.Status.Roster[ordinal]
	e.State, e.JoinedHeight, e.LeftHeight, e.Signing = state, 1, 100, false
	return f
}

func (f *Facts) others(n int, line string) *Facts {
	for range n {
		f.member(line, 100)
	}
	return f
}

// halted is a chain without a block for four minutes; of these ordinals the pods are ready.
func (f *Facts) halted(ready ...int) *Facts {
	f.Chain.Stopped, f.Chain.LastBlockAt, f.Pods = true, noon.Add(-4*time.Minute), map[int]*corev1.Pod{}
	for _, e := range f.Network.Status.Roster {
		f.Pods[int(e.Ordinal)] = pod(int(e.Ordinal), false, "")
	}
	for _, o := range ready {
		f.Pods[o] = pod(o, true, "")
	}
	return f
}

func pod(ordinal int, ready bool, waiting string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("validator-%d", ordinal)}}
	p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: map[bool]corev1.ConditionStatus{true: "True", false: "False"}[ready]}}
	if waiting != "" {
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: waiting, Message: "back-off"}}}}
	}
	return p
}

func TestHeadlines(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts            *Facts
		mood             Severity
		headline, detail string
	}{
		"one":                     {facts(many(1)), SeverityWarning, "The only validator is signing", "If it fails, the chain halts."},
		"three":                   {facts(many(3)), SeverityWarning, "All 3 validators are signing, and none may fail", "If any validator fails, the chain halts."},
		"four":                    {facts(many(4)), SeverityHealthy, "All 4 validators are signing", "Any one of them can fail without halting the chain."},
		"five":                    {facts(many(5)), SeverityHealthy, "All 5 validators are signing", "Any one of them can fail without halting the chain."},
		"150":                     {facts(many(150)), SeverityHealthy, "All 150 validators are signing", "Any 49 of them can fail without halting the chain."},
		"150 without two":         {facts(many(150, gone, gone)), SeverityWarning, "148 of 150 validators are signing", "validator-148 and validator-149 are not signing. Any 47 more can fail without halting the chain."},
		"seven without one":       {facts(many(7, gone)), SeverityWarning, "6 of 7 validators are signing", "validator-6 is not signing. One more can fail without halting the chain."},
		"five without one":        {facts(many(5, gone)), SeverityWarning, "4 of 5 validators are signing, and no other may fail", "validator-4 is not signing. If one more validator fails, the chain halts."},
		"one missed block":        {facts(many(4, "SSSSSSSSSSSSSSSSSASS")), SeverityHealthy, "All 4 validators are signing", "Any one of them can fail without halting the chain."},
		"one too strong":          {facts(many(4), 40, 25, 20, 15), SeverityWarning, "All 4 validators are signing, but one must not fail", "validator-0 has 40 % of the voting power. Any one of the others can fail without halting the chain."},
		"two too strong":          {facts(many(4), 40, 40, 10, 10), SeverityWarning, "All 4 validators are signing, but 2 must not fail", "Each of these can halt the chain alone: validator-0, validator-1. Any one of the others can fail without halting the chain."},
		"one joins":               {facts(many(5, newer)).at("verify-consensus", "scale-up", 4, 5), SeverityWarning, "All 4 validators are signing, 1 is joining", "Until validator-4 is verified to be signing, no other validator may fail."},
		"one has just begun":      {facts(many(5, "-----------------SSS")).at("verify-consensus", "scale-up", 4, 5), SeverityWarning, "All 5 validators are signing, 1 is not verified yet", "Until validator-4 is verified to be signing, no other validator may fail."},
		"one will join":           {facts(many(5, ahead)).at("wait-ready", "scale-up", 4, 5), SeverityHealthy, "All 4 validators are signing, 1 is joining", "Any one of them can fail without halting the chain."},
		"two join":                {facts(many(6, newer, newer)).at("verify-consensus", "scale-up", 4, 6), SeverityWarning, "All 4 validators are signing, 2 are joining", "Until validator-4 and validator-5 are verified to be signing, no other validator may fail."},
		"one never came":          {facts(many(5, ahead)), SeverityWarning, "4 of 5 validators are signing", "validator-4 is not staked. One more can fail without halting the chain."},
		"one leaves":              {facts(many(5)).at("unstake", "scale-down", 5, 4), SeverityHealthy, "All 5 validators are signing", "Any one of them can fail without halting the chain."},
		"one has left":            {facts(many(5, "SSSSSSSSSSSSSSSSSS--")).at("scale", "scale-down", 5, 4), SeverityHealthy, "All 4 validators are signing", "Any one of them can fail without halting the chain."},
		"one is missing":          {facts(many(5, "SSSSSSSSSSSSSSSSSS--")), SeverityWarning, "4 of 5 validators are signing", "validator-4 is not in the consensus set. One more can fail without halting the chain."},
		"one was jailed long ago": {facts(many(5, ahead)).recordedAs(4, v1alpha1.BondJailed), SeverityWarning, "4 of 5 validators are signing", "validator-4 is jailed. One more can fail without halting the chain."},
		"our three":               {facts(many(3)).others(147, all), SeverityHealthy, "All 3 managed validators are signing", "Any 49 of the 150 in the set can fail without halting the chain."},
		"two of our three":        {facts(many(3, gone)).others(147, all), SeverityWarning, "2 of 3 managed validators are signing", "validator-2 is not signing. Any 48 more of the 150 in the set can fail without halting the chain."},
		"none of ours":            {facts([]string{gone, gone}).others(20, all), SeverityWarning, "None of the 2 managed validators is signing", "validator-0 and validator-1 are not signing. Any 5 more of the 22 in the set can fail without halting the chain."},
		"our only one":            {facts(many(1)).others(9, all), SeverityHealthy, "The only managed validator is signing", "Any 3 of the 10 in the set can fail without halting the chain."},
		"our only one silent":     {facts([]string{gone}).others(9, all), SeverityWarning, "The only managed validator is not signing", "validator-0 is not signing. Any 2 more of the 10 in the set can fail without halting the chain."},
		"a strong stranger":       {facts(many(3), 10, 10, 10).others(1, all), SeverityWarning, "All 3 managed validators are signing, but one must not fail", "An external validator has 77 % of the voting power. Any one of the others can fail without halting the chain."},
		"halted":                  {facts(many(5)).halted(0, 1, 2), SeverityCritical, "The chain is halted", "No new block for 4 min. The ready pods have only 60 % of the voting power."},
		"halted, none ready":      {facts(many(5)).halted(), SeverityCritical, "The chain is halted", "No new block for 4 min. No validator pod is ready."},
		"halted, all ready":       {facts(many(5)).halted(0, 1, 2, 3, 4), SeverityCritical, "The chain is halted", "No new block for 4 min. The ready pods have enough voting power, so either the nodes cannot reach each other or the chain’s application has stopped."},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := Render(c.facts)
			require.Equal(t, c.headline, p.Headline)
			require.Equal(t, c.detail, p.Detail)
			require.Equal(t, c.mood, p.Severity)
			require.Equal(t, c.headline, p.SpokenHeadline)
			require.Equal(t, c.headline+" · demo", p.Title)
		})
	}
}

func forbidden(resource, name string) error {
	return apierrors.NewForbidden(schema.GroupResource{Resource: resource}, name, errors.New("no"))
}

func TestWhatCanNotBeTold(t *testing.T) {
	t.Parallel()
	quiet := func(f *Facts) *Facts { f.Chain = ChainObservation{}; return f }
	for name, c := range map[string]struct {
		change                func(*Facts)
		headline, detail, do  string // of the first advice
		why, run, block, last string // last: of the last advice
	}{
		"the first moment": {change: func(f *Facts) { quiet(f) }, headline: "Loading", detail: "Querying the chain nodes for signatures.", block: "recorded at block 180"},
		"no roster": {change: func(f *Facts) { f.Network.Status.Roster = nil; quiet(f); f.Network.Status.Height = 0 }, headline: "No validators recorded yet",
			detail: "Rollcall has not run on this network yet.", do: "Set the validator count", why: "Rollcall starts, stakes and records the validators, and verifies that they sign.", run: "kubectl rollcall -n ns scale 4"},
		"another kind of chain": {change: func(f *Facts) { quiet(f).Chain.UnsupportedReason = "They are elsewhere." }, headline: "Signing status unknown",
			detail: "They are elsewhere. The last recorded status is shown below.", block: "recorded at block 180"},
		"HTML": {change: func(f *Facts) {
			quiet(f).Chain.Errs = []error{fault.New(fault.Chain, "http://validator-0:8080 %w", comet.ErrInvalidResponse), errors.New("x"), errors.New("x")}
		}, headline: "Signing status unknown", detail: "No chain node returned a valid response. The last recorded status is shown below.",
			do: "Fix spec.chain.rpc of the ValidatorNetwork", why: "http://validator-0:8080 returned an invalid response to a CometBFT RPC request. Queries to the other nodes (2) also failed.", run: "kubectl rollcall -n ns doctor", block: "recorded at block 180"},
		"another chain": {change: func(f *Facts) {
			quiet(f).Chain.Errs = []error{fault.New(fault.Config, "it is a node of chain \"x\"")}
		}, headline: "Signing status unknown", detail: "No chain node returned a valid response. The last recorded status is shown below.",
			do: "Fix spec.chain.rpc of the ValidatorNetwork", why: "it is a node of chain \"x\".", run: "kubectl rollcall -n ns doctor", block: "recorded at block 180"},
		"no right to the nodes": {change: func(f *Facts) {
			quiet(f).Chain.Errs = []error{fault.New(fault.Transient, "ask: %w", forbidden("pods/proxy", "http:validator-0:26657"))}
		}, headline: "Signing status unknown", detail: "Permission to query the chain nodes is missing. The last recorded status is shown below.",
			do: "The chain nodes cannot be queried", why: "This needs permission to create pods/proxy in namespace ns.",
			run: "kubectl -n ns auth can-i create pods --subresource=proxy", block: "recorded at block 180"},
		"the cluster is away": {change: func(f *Facts) {
			f.NetworkReadAt, f.Chain.RespondedAt, f.Chain.LastBlockAt = noon.Add(-40*time.Second), noon.Add(-39*time.Second), noon.Add(-39*time.Second)
			f.NetworkErr = fault.New(fault.Transient, "get network: no route")
		}, headline: "This data is 40 s old", detail: "The API server is not responding. At the last update, all 5 validators were signing.",
			do: "Check your connection to the cluster", why: "get network: no route. The page recovers automatically.", run: "kubectl -n ns get --raw /readyz", block: "block 187, 39 s ago"},
		"the network was deleted": {change: func(f *Facts) {
			f.NetworkReadAt, f.NetworkErr = noon.Add(-40*time.Second), fault.New(fault.Config, "get: it %w", network.ErrNotFound)
		}, headline: "This data is 40 s old", detail: "The ValidatorNetwork can no longer be read. At the last update, all 5 validators were signing.",
			do: "Find the network", why: "ValidatorNetwork demo was deleted. The page recovers automatically.", run: "kubectl get validatornetworks --all-namespaces", block: "block 187, 0 s ago"},
		"the right to it was withdrawn": {change: func(f *Facts) {
			f.NetworkReadAt, f.NetworkErr = noon.Add(-40*time.Second), fault.New(fault.Config, "get: %w", forbidden("validatornetworks", "demo"))
		}, headline: "This data is 40 s old", detail: "The ValidatorNetwork can no longer be read. At the last update, all 5 validators were signing.",
			do: "The ValidatorNetwork cannot be read", why: "This needs permission to get validatornetworks.rollcall.dev in namespace ns.",
			run: "kubectl -n ns auth can-i get validatornetworks.rollcall.dev", block: "block 187, 0 s ago"},
		"all nodes are down": {change: func(f *Facts) {
			f.Chain.RespondedAt, f.Chain.LastBlockAt, f.Chain.Errs = noon.Add(-20*time.Second), noon.Add(-20*time.Second), []error{errors.New("refused")}
		}, headline: "This data is 20 s old", detail: "The chain nodes are not responding. At the last update, all 5 validators were signing.",
			do: "Check the chain nodes", why: "refused.", run: "kubectl rollcall -n ns doctor", block: "block 187, 20 s ago"},
		"somebody has only just come back": {change: func(f *Facts) {
			f.PollingSince, f.NetworkReadAt, f.Chain.RespondedAt = noon.Add(-time.Second), noon, noon.Add(-time.Hour)
		}, headline: "Loading", detail: "Querying the chain nodes for signatures.", block: "block 187, one every 1.2 s"},
		"no right to the lock": {change: func(f *Facts) {
			f.Lock, f.LockErr = nil, fault.New(fault.Config, "get: %w", forbidden("deploymentlocks", "demo"))
		}, headline: "All 5 validators are signing", detail: "Any one of them can fail without halting the chain.", do: "The lock holder cannot be shown",
			why: "This needs permission to get deploymentlocks.rollcall.dev in namespace ns.", run: "kubectl -n ns auth can-i get deploymentlocks.rollcall.dev", block: "block 187, one every 1.2 s"},
		"a chain that waits for transactions": {change: func(f *Facts) { f.Chain.Stopped, f.Chain.Idle = true, true },
			headline: "All 5 validators are signing", detail: "Any one of them can fail without halting the chain.", block: "block 187, waiting for a transaction"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := facts(many(5))
			c.change(f)
			p := Render(f)
			require.Equal(t, c.headline, p.Headline)
			require.Equal(t, c.detail, p.Detail)
			require.Equal(t, c.block, p.LatestBlock)
			require.NotContains(t, p.SpokenHeadline, "40 s", "an age would be said again and again")
			if c.do == "" {
				require.Empty(t, p.Advice)
				return
			}
			require.Equal(t, Advice{c.do, c.why, c.run}, p.Advice[0])
		})
	}
}
