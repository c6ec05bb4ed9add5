package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// liveNetwork returns the ValidatorNetwork with its status updated from the census, the live snapshot of all
// validators. Without a census, it returns the stored object.
func (p statusView) liveNetwork() *v1alpha1.ValidatorNetwork {
	if p.census == nil {
		return p.Network
	}
	n := p.Network.DeepCopy()
	network.Record(n, p.census)
	return n
}

// headline returns the dashboard's view of the network. All parts of the output use its verdict on the network's
// health, so that they cannot contradict each other.
func (p statusView) headline() board.View {
	if p.census == nil {
		return p.withoutCensus.Incomplete()
	}
	var standing *lock.Standing
	if p.Lock != nil {
		standing = &lock.Standing{Info: *p.Lock, Alive: p.Lock.Held}
	}
	return board.RenderCensus(p.Network, p.census, standing)
}

func (p statusView) verdict() verdict.Verdict { return p.headline().Verdict }

// signersUnknown reports whether a census was taken, but does not show which validators are signing now.
func (p statusView) signersUnknown() bool { return p.census != nil && !p.verdict().Observed }

// writeText prints the status for a terminal. Every value that is not live is marked as recorded.
func (p statusView) writeText(w io.Writer) error {
	n := p.liveNetwork()
	at := fmt.Sprintf("at height %d", n.Status.Height)
	if p.census == nil {
		at = p.recordAge()
	}
	fmt.Fprintf(w, "Network %s/%s on chain %s, %s\n", n.Namespace, n.Name, n.Spec.Chain.ChainID, at)
	t := newTable(w)
	row := func(label, text string) { fmt.Fprintf(t, "  %s\t%s\n", label, text) }
	if p.censusErr != nil {
		row("Not live", paint(w, yellow, p.whyNotLive()))
	}
	p.validatorRows(w, n, row)
	p.followerRows(w, row)
	for _, f := range p.Failures {
		row("Failure", paint(w, red, "pod "+f.Pod+", "+f.Message))
	}
	for _, stale := range p.StaleSettings {
		row("Settings", paint(w, yellow, p.caller.Render(remedy.New("%s; run: %s", stale, remedy.Roll(stale.Nodes...)))))
	}
	p.diagnosisRows(w, row)
	p.domainRows(w, row)
	p.conditionRows(w, n, row)
	p.pendingRows(w, n, row)
	row("Lock", p.lock())
	if op := n.Status.LastOperation; op != nil {
		row("Last operation", fmt.Sprintf("%s by %s (%s): %s in step %s%s", plan.Title(op),
			op.User, plan.DescribeRun(op), lastPhase(n), op.Step, finishedAgo(op)))
		if op.Message != "" && op.Phase == v1alpha1.OperationFailed {
			row("", paint(w, red, p.storedMessage(op.Message)))
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if err := p.writeRoster(w, n); err != nil {
		return err
	}
	if err := p.writeFollowers(w); err != nil {
		return err
	}
	return p.writeDomains(w)
}

// recordAge describes the age of the stored status. The time of its last write, from managedFields, gives a lower
// bound.
func (p statusView) recordAge() string {
	if p.Network.Status.Height == 0 {
		return "with no recorded status yet"
	}
	var written time.Time
	for _, m := range p.Network.ManagedFields {
		if m.Subresource == "status" && m.Time != nil && m.Time.After(written) {
			written = m.Time.Time
		}
	}
	text := fmt.Sprintf("as recorded at height %d", p.Network.Status.Height)
	if written.IsZero() {
		return text
	}
	return text + ", at least " + duration.HumanDuration(time.Since(written)) + " ago"
}

func (p statusView) validatorRows(w io.Writer, n *v1alpha1.ValidatorNetwork, row func(label, text string)) {
	s, f := n.Status, network.Facts{Runs: n.Status.Validators}
	if p.Lock != nil {
		f.Token = p.Lock.Token
	}
	desired := network.DesiredFor(n, f)
	counts := fmt.Sprintf("%d desired", desired.Wanted)
	if s.Height > 0 {
		signing := fmt.Sprint(s.Signing)
		if p.signersUnknown() {
			signing = "?"
		}
		counts += fmt.Sprintf(", %d running, %d in consensus, %s signing, %d jailed", s.Validators, s.Bonded, signing, s.Jailed)
	}
	row("Validators", counts)
	retired := roster.Retired(n)
	if len(retired) > 0 {
		row("Retired", strings.Join(retired, ", "))
	}
	if desired.Overridden != nil {
		row("Overridden", paint(w, yellow, p.caller.Render(desired.Advice(n))))
	}
	if p.census == nil {
		return
	}
	unknownRows(w, p.census.Units, row)
	for _, v := range p.census.Validators {
		if v.SharesSigner {
			signerRows(w, p.census, v, row)
		}
	}
	for _, v := range p.verdict().Problems() {
		label := "Not signing"
		if v.Signs() {
			label = "Warning"
		}
		if v.Signs() && v.Finding.Reason == census.ReasonClusterUnknown { // unknownRows has reported it
			continue
		}
		if v.Finding.Reason == census.ReasonKeyMismatch { // the loop over KeyFindings prints it
			continue
		}
		row(label, paint(w, yellow, v.Name+": "+v.Finding.Message))
		p.fixRow(v.Ordinal, v.Finding, row)
	}
	for _, f := range p.census.KeyFindings(n) {
		row("Key", paint(w, yellow, f.Node+": "+f.Message))
		row("", p.caller.Render(f.Next()))
	}
}

// fixRow prints the advice for a node's problem. A node with a transition (an unfinished change, such as a restart)
// gets the advice of that transition instead, unless its Kubernetes node is lost or its pod is overdue.
func (p statusView) fixRow(ordinal int, f census.Finding, row func(label, text string)) {
	lost := f.Reason == census.ReasonNodeLost || f.Reason == census.ReasonPodOverdue
	if !f.Next().Empty() && (lost || network.Transition(p.Network, ordinal) == nil) {
		row("", p.caller.Render(f.Next()))
	}
}

// unknownRows lists the member clusters that cannot be read.
func unknownRows(w io.Writer, units *workload.Units, row func(label, text string)) {
	groups := units.Order.ByCluster(units.Unknown())
	for _, cluster := range slices.Sorted(maps.Keys(groups)) {
		nodes := groups[cluster]
		row("Unknown", paint(w, yellow, fmt.Sprintf("cluster %s cannot be read, so the pods of %s are unknown and may still run",
			cluster, strings.Join(units.Order.Names(nodes), ", "))))
		if cause := fault.Describe(units.Each[nodes[0]].Unknown).Cause; cause != "" {
			row("", cause)
		}
	}
}

// signerRows lists the nodes of a validator that has several.
func signerRows(w io.Writer, c *census.Census, v census.Validator, row func(label, text string)) {
	nodes := c.NodesOf(v)
	row("Shared signer", fmt.Sprintf("%s has %d nodes", c.Title(v.Ordinal), len(nodes)))
	for _, node := range nodes {
		state := "ready and synced"
		if problem := c.NodeProblem(node); problem != "" {
			state = paint(w, yellow, problem)
		}
		row("", c.Units.Order.Name(node.Ordinal)+": "+state)
	}
}

func (p statusView) conditionRows(w io.Writer, n *v1alpha1.ValidatorNetwork, row func(label, text string)) {
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady); c != nil {
		text := p.conditionText(w, c, green, yellow)
		if p.census == nil {
			text = p.conditionText(w, c, yellow, yellow) + " (recorded)"
		}
		row("Ready", text)
		stored := meta.FindStatusCondition(p.Network.Status.Conditions, v1alpha1.ConditionReady)
		if stored != nil && stored.Status != c.Status {
			row("", fmt.Sprintf("the ValidatorNetwork still has Ready=%s (%s), %s", stored.Status, stored.Reason, p.recordAge()))
		}
	}
	for _, kind := range []struct{ name, colour string }{
		{v1alpha1.ConditionDrifted, yellow}, {v1alpha1.ConditionStalled, red}, {v1alpha1.ConditionUpgradeUnprepared, red},
	} {
		c := meta.FindStatusCondition(n.Status.Conditions, kind.name)
		if c != nil && c.Reason == v1alpha1.ReasonCosmovisor {
			row("Upgrade", p.storedMessage(c.Message))
		}
		if c == nil || c.Status != metav1.ConditionTrue {
			continue
		}
		age := " (recorded)"
		if !c.LastTransitionTime.IsZero() {
			age = " (recorded; true for " + duration.HumanDuration(time.Since(c.LastTransitionTime.Time)) + ")"
		}
		row(kind.name, p.conditionText(w, c, kind.colour, green)+age)
	}
}

// pendingRows lists accepted work that is not finished: transitions, and the entries of spec.upgrades.
func (p statusView) pendingRows(w io.Writer, n *v1alpha1.ValidatorNetwork, row func(label, text string)) {
	for _, o := range network.InTransition(n) {
		t := network.Transition(n, o)
		text := fmt.Sprintf("%s of %s since height %d", strings.ToLower(string(t.Kind)), roster.OrderOf(n).Name(o), t.Height)
		if t.ToCluster != "" {
			text += fmt.Sprintf(", from cluster %s to %s", t.FromCluster, t.ToCluster)
		}
		row("Transition", text+p.caller.Render(jailClause(n, o)))
		if t.Stalled != "" {
			row("", paint(w, red, "stalled: "+p.storedMessage(t.Stalled)))
		}
	}
	for _, u := range n.Spec.Upgrades {
		state := "not started"
		if i := slices.IndexFunc(n.Status.Upgrades, func(s v1alpha1.UpgradeStatus) bool { return s.Name == u.Name }); i >= 0 {
			state = fmt.Sprintf("in progress at height %d", n.Status.Upgrades[i].Height)
			if n.Status.Upgrades[i].Skipped {
				state = fmt.Sprintf("skipped at height %d", n.Status.Upgrades[i].Height)
			} else if n.Status.Upgrades[i].Applied {
				state = fmt.Sprintf("applied at height %d", n.Status.Upgrades[i].Height)
			}
		}
		row("Upgrade", fmt.Sprintf("%s with %s: %s", u.Name, cmp.Or(u.Image, "the pod template"), state))
	}
}

func (p statusView) writeRoster(w io.Writer, n *v1alpha1.ValidatorNetwork) error {
	if len(n.Status.Roster) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	t := newTable(w)
	signs := "SIGNS"
	if p.census == nil {
		signs = "SIGNED"
	}
	order, unknown := roster.OrderOf(n), p.signersUnknown()
	head := "VALIDATOR" + column(order.Spread(), "CLUSTER") + "\tSTATE\t" + signs + "\tPOWER\tJOINED\tLEFT\tADDRESS"
	if p.wide {
		head += "\tOPERATOR\tTX"
	}
	fmt.Fprintln(t, head)
	for _, r := range n.Status.Roster {
		signing := "no"
		if r.Signing {
			signing = "yes"
		} else if unknown && r.Power > 0 {
			signing = "?"
		}
		name := order.Name(int(r.Ordinal)) + column(order.Spread(), order.Cluster(int(r.Ordinal)))
		row := fmt.Sprintf("%s\t%s\t%s\t%d\t%s\t%s\t%s", name, r.State, signing, r.Power,
			heightOrDash(r.JoinedHeight), heightOrDash(r.LeftHeight), r.Address)
		if p.wide {
			row += "\t" + r.Operator + "\t" + r.Tx
		}
		fmt.Fprintln(t, row)
	}
	return t.Flush()
}
