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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file prints the text output of "kubectl rollcall status". The write...Rows functions each add labeled lines to the summary at the top,
// through the callback row. Tables of the validators, the followers and the failure domains follow.

// liveNetwork returns the ValidatorNetwork with its status updated from the census. Without a census, it returns the stored object.
func (view statusView) liveNetwork() *v1alpha1.ValidatorNetwork {
	if view.census == nil {
		return view.Network
	}
	n := view.Network.DeepCopy()
	network.RecordCensus(n, view.census)
	return n
}

// dashboardView returns the network as Rollcall's web dashboard would show it. All parts of the output take the evaluation of the network's
// health (the verdict) from this view, so that they cannot contradict each other.
func (view statusView) dashboardView() board.View {
	if view.census == nil {
		return view.fallbackView.WithUnknownHealth()
	}
	var lockState *lock.HolderState
	if view.Lock != nil {
		lockState = &lock.HolderState{Info: *view.Lock, IsRunAlive: view.Lock.IsHeld}
	}
	return board.RenderCensus(view.Network, view.census, lockState)
}

func (view statusView) verdict() verdict.Verdict { return view.dashboardView().Verdict }

// signersUnknown reports whether a census was taken, but does not show which validators are signing now.
func (view statusView) signersUnknown() bool {
	return view.census != nil && !view.verdict().SignersKnown
}

// writeText prints the status for a terminal. Values that come from the stored status, and not from the census, are marked with the word
// "recorded".
func (view statusView) writeText(w io.Writer) error {
	n := view.liveNetwork()
	heightText := fmt.Sprintf("at height %d", n.Status.Height)
	if view.census == nil {
		heightText = view.describeStatusAge()
	}
	fmt.Fprintf(w, "Network %s/%s on chain %s, %s\n", n.Namespace, n.Name, n.Spec.Chain.ChainID, heightText)
	table := newTable(w)
	row := func(label, text string) { fmt.Fprintf(table, "  %s\t%s\n", label, text) }
	if view.censusErr != nil {
		row("Not live", colourize(w, yellow, view.censusErrorText()))
	}
	view.writeCauseRows(w, row)
	view.writeValidatorRows(w, n, row)
	view.writeFollowerRows(w, row)
	view.writeDomainRows(w, row)
	view.writeConditionRows(w, n, row)
	view.writePendingWorkRows(w, n, row)
	row("Lock", view.lockText())
	if op := n.Status.LastOperation; op != nil {
		row("Last operation", fmt.Sprintf("%s by %s (%s): %s in step %s%s", plan.Title(op),
			op.User, plan.DescribeRun(op), lastPhase(n), op.Step, finishedAgo(op)))
		if op.Message != "" && op.Phase == v1alpha1.OperationFailed {
			row("", colourize(w, red, view.renderStoredMessage(op.Message)))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if err := view.writeValidatorTable(w, n); err != nil {
		return err
	}
	if err := view.writeFollowers(w); err != nil {
		return err
	}
	return view.writeDomains(w)
}

// describeStatusAge describes how old the stored status is. The time of the last write to the status, taken from managedFields, gives a
// lower bound for that age.
func (view statusView) describeStatusAge() string {
	if view.Network.Status.Height == 0 {
		return "with no recorded status yet"
	}
	var lastWrite time.Time
	for _, managed := range view.Network.ManagedFields {
		if managed.Subresource == "status" && managed.Time != nil && managed.Time.After(lastWrite) {
			lastWrite = managed.Time.Time
		}
	}
	text := fmt.Sprintf("as recorded at height %d", view.Network.Status.Height)
	if lastWrite.IsZero() {
		return text
	}
	return text + ", at least " + duration.HumanDuration(time.Since(lastWrite)) + " ago"
}

func (view statusView) writeValidatorRows(w io.Writer, n *v1alpha1.ValidatorNetwork, row func(label, text string)) {
	status, countInputs := n.Status, network.CountInputs{RunningValidators: n.Status.Validators}
	if view.Lock != nil {
		countInputs.LockToken = view.Lock.Token
	}
	desired := network.ResolveDesiredCount(n, countInputs)
	counts := fmt.Sprintf("%d desired", desired.Count)
	if status.Height > 0 {
		signing := fmt.Sprint(status.Signing)
		if view.signersUnknown() {
			signing = "?"
		}
		counts += fmt.Sprintf(", %d running, %d in consensus, %s signing, %d jailed", status.Validators, status.Bonded, signing, status.Jailed)
	}
	row("Validators", counts)
	retired := roster.RetiredNames(n)
	if len(retired) > 0 {
		row("Retired", strings.Join(retired, ", "))
	}
	if desired.OverriddenManifest != nil {
		row("Overridden", colourize(w, yellow, view.caller.Render(desired.Advice(n))))
	}
	if view.census == nil {
		return
	}
	writeUnreachableClusterRows(w, view.census.NodeStates, row)
	for _, v := range view.census.Validators {
		if v.SharesSigner {
			writeSharedSignerRows(w, view.census, v, row)
		}
	}
	for _, v := range view.verdict().ValidatorsWithProblems() {
		label := "Not signing"
		if v.IsSigning() {
			label = "Warning"
		}
		if v.IsSigning() && v.Finding.Reason == census.ReasonClusterUnknown { // writeUnreachableClusterRows has reported this problem
			continue
		}
		if v.Finding.Reason == census.ReasonKeyMismatch { // the loop over KeyFindings below reports this problem
			continue
		}
		row(label, colourize(w, yellow, v.Name+": "+v.Finding.Message))
		view.writeAdviceRow(v.Ordinal, v.Finding, row)
	}
	for _, f := range view.census.KeyFindings(n) {
		row("Key", colourize(w, yellow, f.Subject()+": "+f.Message))
		row("", view.caller.Render(f.FullAdvice()))
	}
}

// writeAdviceRow prints the advice for a chain node's problem. It prints nothing for a chain node with a transition, because the
// transition's own row has the advice. The advice for a lost Kubernetes node or an overdue pod is printed even during a transition.
func (view statusView) writeAdviceRow(ordinal int, problem diag.Finding, row func(label, text string)) {
	isPodLost := problem.Reason == census.ReasonNodeLost || problem.Reason == census.ReasonPodOverdue
	hasOtherAdvice := network.TransitionOf(view.Network, ordinal) != nil || view.hasRepairAdvice(problem.Subject())
	if !problem.FullAdvice().IsEmpty() && (isPodLost || !hasOtherAdvice) {
		row("", view.caller.Render(problem.FullAdvice()))
	}
}

// writeUnreachableClusterRows lists the network's Kubernetes clusters that cannot be read.
func writeUnreachableClusterRows(w io.Writer, workloads *workload.NodeStates, row func(label, text string)) {
	ordinalsByCluster := workloads.Layout.GroupByCluster(workloads.UnreadableNodes())
	for _, cluster := range slices.Sorted(maps.Keys(ordinalsByCluster)) {
		ordinals := ordinalsByCluster[cluster]
		row("Unknown", colourize(w, yellow, fmt.Sprintf("cluster %s cannot be read, so the pods of %s are unknown and may still run",
			cluster, strings.Join(workloads.Layout.Names(ordinals), ", "))))
		if cause := fault.Describe(workloads.ByOrdinal[ordinals[0]].ClusterErr).Cause; cause != "" {
			row("", cause)
		}
	}
}

// writeSharedSignerRows lists the chain nodes of a validator whose remote signer serves several chain nodes.
func writeSharedSignerRows(w io.Writer, c *census.Census, v census.Validator, row func(label, text string)) {
	nodes := c.NodesOf(v)
	row("Shared signer", fmt.Sprintf("%s has %d nodes", c.DisplayName(v.Ordinal), len(nodes)))
	for _, node := range nodes {
		state := "ready and synced"
		if problem := c.NodeProblem(node); problem != "" {
			state = colourize(w, yellow, problem)
		}
		row("", c.NodeStates.Layout.Name(node.Ordinal)+": "+state)
	}
}

func (view statusView) writeConditionRows(w io.Writer, n *v1alpha1.ValidatorNetwork, row func(label, text string)) {
	if condition := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady); condition != nil {
		text := view.conditionText(w, condition, green, yellow)
		if view.census == nil {
			text = view.conditionText(w, condition, yellow, yellow) + " (recorded)"
		}
		row("Ready", text)
		stored := meta.FindStatusCondition(view.Network.Status.Conditions, v1alpha1.ConditionReady)
		if stored != nil && stored.Status != condition.Status {
			row("", fmt.Sprintf("the ValidatorNetwork still has Ready=%s (%s), %s", stored.Status, stored.Reason, view.describeStatusAge()))
		}
	}
	for _, kind := range []struct{ name, colour string }{
		{v1alpha1.ConditionDrifted, yellow}, {v1alpha1.ConditionStalled, red}, {v1alpha1.ConditionUpgradeUnprepared, red},
	} {
		condition := meta.FindStatusCondition(n.Status.Conditions, kind.name)
		if condition != nil && condition.Reason == v1alpha1.ReasonCosmovisor {
			row("Upgrade", view.renderStoredMessage(condition.Message))
		}
		if condition == nil || condition.Status != metav1.ConditionTrue {
			continue
		}
		age := " (recorded)"
		if !condition.LastTransitionTime.IsZero() {
			age = " (recorded; true for " + duration.HumanDuration(time.Since(condition.LastTransitionTime.Time)) + ")"
		}
		row(kind.name, view.conditionText(w, condition, kind.colour, green)+age)
	}
}

// writePendingWorkRows lists the work that a user has requested and that is not finished: transitions, and the entries of spec.upgrades.
func (view statusView) writePendingWorkRows(w io.Writer, n *v1alpha1.ValidatorNetwork, row func(label, text string)) {
	for _, ordinal := range network.NodesInTransition(n) {
		transition := network.TransitionOf(n, ordinal)
		text := fmt.Sprintf("%s of %s since height %d", strings.ToLower(string(transition.Kind)), roster.LayoutOf(n).Name(ordinal), transition.Height)
		if transition.ToCluster != "" {
			text += fmt.Sprintf(", from cluster %s to %s", transition.FromCluster, transition.ToCluster)
		}
		row("Transition", text+view.caller.Render(describeJailRisk(n, ordinal)))
		if transition.Stalled != "" {
			row("", colourize(w, red, "stalled: "+view.renderStoredMessage(transition.Stalled)))
		}
	}
	for _, upgrade := range n.Spec.Upgrades {
		state := "not started"
		if i := slices.IndexFunc(n.Status.Upgrades, func(s v1alpha1.UpgradeStatus) bool { return s.Name == upgrade.Name }); i >= 0 {
			state = fmt.Sprintf("in progress at height %d", n.Status.Upgrades[i].Height)
			if n.Status.Upgrades[i].Skipped {
				state = fmt.Sprintf("skipped at height %d", n.Status.Upgrades[i].Height)
			} else if n.Status.Upgrades[i].Applied {
				state = strings.TrimSuffix(fmt.Sprintf("applied at height %d", n.Status.Upgrades[i].Height), " at height 0")
			}
		}
		row("Upgrade", fmt.Sprintf("%s with %s: %s", upgrade.Name, cmp.Or(upgrade.Image, "the pod template"), state))
	}
}

func (view statusView) writeValidatorTable(w io.Writer, n *v1alpha1.ValidatorNetwork) error {
	if len(n.Status.Roster) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	table := newTable(w)
	signingHeading := "SIGNS"
	if view.census == nil {
		signingHeading = "SIGNED"
	}
	layout, signersUnknown := roster.LayoutOf(n), view.signersUnknown()
	heading := "VALIDATOR" + optionalColumn(layout.IsMultiCluster(), "CLUSTER") + "\tSTATE\t" + signingHeading + "\tPOWER\tJOINED\tLEFT\tADDRESS"
	if view.wide {
		heading += "\tOPERATOR\tTX"
	}
	fmt.Fprintln(table, heading)
	for _, entry := range n.Status.Roster {
		signing := "no"
		if entry.Signing {
			signing = "yes"
		} else if signersUnknown && entry.Power > 0 {
			signing = "?"
		}
		name := layout.Name(int(entry.Ordinal)) + optionalColumn(layout.IsMultiCluster(), layout.Cluster(int(entry.Ordinal)))
		row := fmt.Sprintf("%s\t%s\t%s\t%d\t%s\t%s\t%s", name, entry.State, signing, entry.Power,
			heightOrDash(entry.JoinedHeight), heightOrDash(entry.LeftHeight), entry.Address)
		if view.wide {
			row += "\t" + entry.Operator + "\t" + entry.Tx
		}
		fmt.Fprintln(table, row)
	}
	return table.Flush()
}
