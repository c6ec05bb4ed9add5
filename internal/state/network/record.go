package network

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Record writes a census (the observed state of the pods and the chain) to the status: status.roster, the
// counters and the Ready condition.
func Record(n *v1alpha1.ValidatorNetwork, c *census.Census) {
	st, judged := &n.Status, Verdict(n, c, verdict.Options{})
	st.Height, st.Block, st.Validators = c.Height, c.Landmark(), 0
	if c.Units.Set != nil { // pods of workloads of their own have no selector in common
		st.Selector = metav1.FormatLabelSelector(c.Units.Set.Spec.Selector)
	}
	skipped := c.Units.Order.Skipped() // once, because it visits every member
	for _, v := range c.Validators {
		e := Ensure(n, v.Ordinal)
		e.Address, e.Operator = v.Identity.Address, v.Identity.Operator
		e.State, e.Power = v1alpha1.BondState(v.Record.Status), v.Power()
		e.Signing = judged.Get(v.Ordinal).Signs()
		e.KeyMismatch = v.KeyMismatch
		recordPlacement(e, c, v)
		expirePrepared(n, v)
		switch {
		case v.Member != nil && (e.JoinedHeight == 0 || e.LeftHeight > 0):
			e.JoinedHeight, e.LeftHeight = firstHeightInSet(c, e.Address), 0
		case v.Member == nil && e.JoinedHeight > 0 && e.LeftHeight == 0:
			e.LeftHeight = c.Set.Height - int64(c.Out(e.Address))
		}
		if e.Signing || (v.Member == nil && e.LeftHeight > 0) {
			e.Tx = "" // the transaction has taken effect
		}
		if c.MayRun(c.Serving(v)) && !c.Units.Order.IsRetired(v.Ordinal) && !skipped.Has(v.Ordinal) {
			st.Validators++
		}
	}
	recordFollowers(n, c)
	observeRevisions(n, c)
	pruneRollouts(n, c.Units)
	count(n)
	f := Facts{Runs: int32(c.Running())}
	observe(n, f)
	setReadiness(n, c, judged, f)
}

// Recheck updates only the signing state, the keys observed in Secrets, and Ready. Unlike Record, it accepts
// no new validator, key or stake into status.roster, so a run that has failed may call it.
func Recheck(n *v1alpha1.ValidatorNetwork, c *census.Census) {
	judged := Verdict(n, c, verdict.Options{})
	for i := range n.Status.Roster {
		e := &n.Status.Roster[i]
		v := judged.Get(int(e.Ordinal))
		e.Signing = v.Address == e.Address && v.Signs()
		if seen := c.Get(int(e.Ordinal)); seen != nil && v.Address == e.Address {
			e.KeyMismatch = seen.KeyMismatch
		}
	}
	recordFollowers(n, c)
	count(n)
	setReadiness(n, c, judged, Facts{})
}

// setReadiness sets the Ready condition. status.roster and the counters must already reflect the census.
func setReadiness(n *v1alpha1.ValidatorNetwork, c *census.Census, judged verdict.Verdict, f Facts) {
	if judged.State == verdict.Halted {
		SetReady(n, false, string(judged.Reason), judged.Failure())
		return
	}
	if !judged.Observed {
		SetReady(n, false, ReasonUnverified, judged.WhyUnknown())
		return
	}
	if nodes := c.Units.Unknown(); len(nodes) > 0 {
		SetReady(n, false, v1alpha1.ReasonClusterUnknown, fmt.Sprintf("%s; %d of %d validators are signing", c.Units.Each[nodes[0]].Lacks, judged.Count(verdict.Signing), judged.Expected()))
		return
	}
	ready, reason, message := readiness(n, f)
	if failure := judged.Failure(); failure != "" && (ready || reason == ReasonNotAllSigning) {
		ready, reason, message = false, ReasonNotAllSigning, describeCounts(n, f)+"; "+failure
	}
	var stuck []string
	for _, v := range judged.Validators {
		if v.Finding.Reason == census.ReasonStuck {
			stuck = append(stuck, c.Title(v.Ordinal))
		}
	}
	if reason == ReasonNotAllSigning && len(stuck) > 0 {
		reason, message = string(census.ReasonStuck), "the chain continues, but the node of "+fault.Names(stuck)+" is stuck; "+message
	}
	SetReady(n, ready, reason, message)
}

// Reasons of the Ready condition, besides census.ReasonHalted and census.ReasonStuck.
const (
	ReasonAllSigning        = v1alpha1.ReasonAllSigning
	ReasonNotAllSigning     = v1alpha1.ReasonNotAllSigning
	ReasonTransitionPending = v1alpha1.ReasonTransitionPending
	// ReasonTransactionPending: the outcome of a transaction is not known yet.
	ReasonTransactionPending = v1alpha1.ReasonTransactionPending
	// ReasonUnreachable: the chain cannot be queried, because no node responds or none is synced.
	ReasonUnreachable = v1alpha1.ReasonChainUnreachable
	// ReasonUnverified: a run has failed and the chain has not been checked since, or the check did not show who signs.
	ReasonUnverified = v1alpha1.ReasonUnverified
)

// Changes reports whether recording a census would change Ready, a counter or a validator's
// state. A new height or voting power alone is no change: a healthy network causes no writes.
func Changes(n *v1alpha1.ValidatorNetwork, c *census.Census) bool {
	after := n.DeepCopy()
	Record(after, c)
	was, is := &n.Status, &after.Status
	countersDiffer := was.Validators != is.Validators || was.Bonded != is.Bonded ||
		was.Signing != is.Signing || was.Jailed != is.Jailed
	if countersDiffer || !equality.Semantic.DeepEqual(was.Followers, is.Followers) {
		return true
	}
	// An older CRD prunes the field, and each reconciliation would write it again.
	if len(was.ProvenRevisions) > 0 && !maps.Equal(was.ProvenRevisions, is.ProvenRevisions) {
		return true
	}
	for _, e := range was.Roster {
		now := Entry(after, int(e.Ordinal))
		if now.State != e.State || now.Signing != e.Signing ||
			now.Cluster != e.Cluster || now.KeyMismatch != e.KeyMismatch {
			return true
		}
	}
	a := meta.FindStatusCondition(was.Conditions, v1alpha1.ConditionReady)
	b := meta.FindStatusCondition(is.Conditions, v1alpha1.ConditionReady)
	if a == nil {
		return true
	}
	return a.Status != b.Status || a.Reason != b.Reason || a.Message != b.Message
}

// RecordUnreachable records that the chain cannot be queried, so no validator is known to sign. It returns
// false if that is already recorded. It keeps the first cause, because the wording varies between attempts.
func RecordUnreachable(n *v1alpha1.ValidatorNetwork, cause string) bool {
	// A run that was killed leaves Stalled cleared, and without the chain no drift check sets it again.
	stalls := !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled) && stallForTransitions(n)
	ready := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady)
	if ready != nil && ready.Reason == ReasonUnreachable && ready.ObservedGeneration == n.Generation {
		return stalls
	}
	for i := range n.Status.Roster {
		n.Status.Roster[i].Signing = false
	}
	count(n)
	SetReady(n, false, ReasonUnreachable, clip(cause))
	return true
}

// DescribeTransitions lists the node restarts in progress, such as "restart of validator-2"; empty if there
// are none.
func DescribeTransitions(n *v1alpha1.ValidatorNetwork) string {
	const most = 5
	var all []string
	order := roster.OrderOf(n)
	for _, o := range InBlockingTransition(n) {
		all = append(all, strings.ToLower(string(Transition(n, o).Kind))+" of "+order.Name(o))
	}
	if len(all) > most {
		all = append(all[:most], fmt.Sprintf("and %d more", len(all)-most))
	}
	return strings.Join(all, ", ")
}

// count recomputes the status counters from status.roster. Every status write of a run calls it, so Ready
// becomes false in the same write that records a transition.
func count(n *v1alpha1.ValidatorNetwork) {
	st := &n.Status
	if len(st.Roster) == 0 {
		return
	}
	st.Bonded, st.Signing, st.Jailed = 0, 0, 0
	for i := range st.Roster {
		e := &st.Roster[i]
		if in := e.JoinedHeight > 0 && e.LeftHeight == 0; in {
			st.Bonded++
		} else {
			e.Signing = false
		}
		if e.Signing {
			st.Signing++
		}
		if s := chain.Status(e.State); s == chain.Jailed || s == chain.Tombstoned {
			st.Jailed++
		}
	}
	ready := meta.FindStatusCondition(st.Conditions, v1alpha1.ConditionReady)
	replaceable := ready != nil && (ready.Status == metav1.ConditionTrue || ready.Reason == ReasonTransitionPending)
	if pending := DescribeTransitions(n); pending != "" && replaceable {
		SetReady(n, false, ReasonTransitionPending, "in progress: "+pending)
	}
}

// acknowledge updates observedGeneration and Ready after a failed run, without querying the chain. Stored
// values can show that the network is not ready, but never that it is ready.
func acknowledge(n *v1alpha1.ValidatorNetwork, f Facts) {
	observe(n, f)
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady); c != nil && chainIsDown(c.Reason) {
		return
	}
	ready, reason, message := readiness(n, f)
	if ready {
		reason, message = ReasonUnverified, "a run has failed and the chain has not been checked since; the next reconciliation or run checks it"
	}
	SetReady(n, false, reason, message)
}

// observe sets every observedGeneration to the current generation. Clients wait for that after an edit.
func observe(n *v1alpha1.ValidatorNetwork, f Facts) {
	st := &n.Status
	st.ObservedGeneration = n.Generation
	for i := range st.Conditions {
		st.Conditions[i].ObservedGeneration = n.Generation
	}
	setOverridden(n, f)
}

// readiness compares the roster and the counters with the desired validators.
func readiness(n *v1alpha1.ValidatorNetwork, f Facts) (ready bool, reason, message string) {
	if pending := DescribeTransitions(n); pending != "" {
		return false, ReasonTransitionPending, "in progress: " + pending
	}
	if sent := WithTxInFlight(n); len(sent) > 0 {
		return false, ReasonTransactionPending, "a transaction may still be included for " + fault.Names(roster.OrderOf(n).Names(sent))
	}
	st, want := &n.Status, Target(n, f)
	wanted, _ := roster.OrderOf(n).First(int(want)) // Session.Choose reports too few names
	local := want - int32(len(wanted)-len(wanted.Without(census.Elsewhere(n))))
	// A validator whose key has moved to another network needs no pod.
	podsMatch := local <= st.Validators && st.Validators <= want
	if podsMatch && st.Bonded == local && st.Signing == local {
		return true, ReasonAllSigning, fmt.Sprintf("all %d validators are in the consensus set and signing", local)
	}
	return false, ReasonNotAllSigning, describeCounts(n, f)
}

func describeCounts(n *v1alpha1.ValidatorNetwork, f Facts) string {
	st := &n.Status
	return fmt.Sprintf("%d desired, %d running, %d in the consensus set, %d signing", Target(n, f), st.Validators, st.Bonded, st.Signing)
}

// setOverridden sets the Overridden condition, which is true if a manifest specifies a count that is not in
// effect.
func setOverridden(n *v1alpha1.ValidatorNetwork, f Facts) {
	w := DesiredFor(n, f)
	if w.Overridden != nil {
		advise(n, v1alpha1.ConditionOverridden, true, v1alpha1.ReasonManifestSaysAnother, w.Advice(n))
		return
	}
	if meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionOverridden) {
		condition(n, v1alpha1.ConditionOverridden, false, v1alpha1.ReasonAsWanted, "no manifest specifies a different count")
	}
}

// Forget removes from status.roster the validators that were enrolled but never started: their state was never
// recorded, they have no pod, and they have no stake. It reports whether it removed any.
func Forget(n *v1alpha1.ValidatorNetwork, c *census.Census) (changed bool) {
	for _, v := range c.Validators {
		e := Entry(n, v.Ordinal)
		if e == nil || e.State != unknown {
			continue
		}
		nothingPending := e.Transition == nil && e.InFlight == nil
		unstaked := v.Member == nil && v.Record.Status == chain.Unstaked
		if nothingPending && v.Pod == nil && unstaked {
			n.Status.Roster = slices.DeleteFunc(n.Status.Roster, func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == v.Ordinal })
			changed = true
		}
	}
	return changed
}

// firstHeightInSet returns the first height in the census at which an address is in the validator set.
func firstHeightInSet(c *census.Census, address string) int64 {
	for _, k := range c.Commits {
		if _, ok := k.Votes[address]; ok {
			return k.Height
		}
	}
	return c.Set.Height
}
