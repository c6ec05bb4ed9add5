package board

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// advise says what to do, the most urgent first; nothing while all is well.
func advise(f *Facts, r *roll, s state) (all []Advice) {
	switch s {
	case stale:
		all = append(all, f.reconnect())
	case empty:
		return append(all, Advice{"Set the validator count", "Rollcall starts, stakes and records the validators, and verifies that they sign.",
			f.Caller.Line(remedy.Scale(max(f.Network.Spec.Safety.MinValidators, f.Network.Spec.Validators)))})
	case unheard:
		all = append(all, f.ask())
	case standsStill:
		all = append(all, r.bringBack(f))
	case blocksCome:
		all = append(all, r.awaken(f)...)
		if vital := len(r.vital()); vital > 0 && vital < len(r.live) && len(r.newcomers()) == 0 {
			all = append(all, Advice{"Distribute the voting power more evenly", "A validator with a third of the voting power can halt the chain alone. Delegate more stake to the other validators.", ""})
		}
	}
	all = slices.Concat(all, f.unreadable(), f.diagnosed(s))
	if s == blocksCome || s == unheard || s == unasked {
		all = append(all, f.resume()...)
	}
	if apierrors.IsForbidden(f.LockErr) {
		all = append(all, f.right("The lock holder cannot be shown", "get", "deploymentlocks.rollcall.dev"))
	}
	if apierrors.IsForbidden(f.PodsErr) && (s == standsStill || r.missed()) {
		all = append(all, f.right("Pod status cannot be shown", "list", "pods"))
	}
	return all
}

// right names one that is missing.
func (f *Facts) right(what, verb, resource string) Advice {
	kind, sub, _ := strings.Cut(resource, "/")
	if sub != "" {
		sub = " --subresource=" + sub
	}
	return Advice{what, fmt.Sprintf("The board needs permission to %s %s in namespace %s.", verb, resource, f.Network.Namespace),
		f.Caller.Line(remedy.Kubectl("auth can-i %s %s%s", verb, kind, sub))}
}

// reconnect is for a board that can't read any more.
func (f *Facts) reconnect() Advice {
	const again = " The page recovers automatically."
	switch err := f.NetworkErr; {
	case f.silence(f.NetworkAt) < old:
		return f.ask()
	case errors.Is(err, network.ErrNotFound):
		return Advice{"Find the network", fmt.Sprintf("ValidatorNetwork %s was deleted.%s", f.Network.Name, again), f.Caller.Line(remedy.Kubectl("get validatornetworks --all-namespaces"))}
	case apierrors.IsForbidden(err):
		return f.right("The ValidatorNetwork cannot be read", "get", "validatornetworks.rollcall.dev")
	case err != nil:
		return Advice{"Check your connection to the cluster", text(err) + again, f.Caller.Line(remedy.Kubectl("get --raw /readyz"))}
	}
	return Advice{"Check your connection to the cluster", "The API server is not responding." + again, f.Caller.Line(remedy.Kubectl("get --raw /readyz"))}
}

// ask is for nodes that give no sound answer.
func (f *Facts) ask() Advice {
	errs := f.Chain.Errs
	if len(errs) == 0 {
		return Advice{"Check the chain nodes", "The nodes are not responding.", f.Caller.Line(remedy.Doctor())}
	}
	if slices.ContainsFunc(errs, apierrors.IsForbidden) {
		return f.right("The chain nodes cannot be queried", "create", "pods/proxy")
	}
	why := text(errs[0])
	if len(errs) > 1 {
		why += fmt.Sprintf(" Queries to the other nodes (%d) also failed.", len(errs)-1)
	}
	what := "Check the chain nodes"
	if errors.Is(errs[0], comet.ErrGarbage) || fault.Is(errs[0], fault.Config) {
		what = "Fix spec.chain.rpc of the ValidatorNetwork"
	}
	return Advice{what, why, f.Caller.Line(remedy.Doctor())}
}

// bringBack says who is enough to make blocks come again.
func (r *roll) bringBack(f *Facts) Advice {
	var missing []member
	for _, m := range r.members {
		if m.place == silent && m.power > 0 {
			missing = append(missing, m)
		}
	}
	if f.Pods == nil || r.power.OK() || len(missing) == 0 {
		return Advice{"Check the logs of the chain nodes", "No validator can be staked or unstaked until the chain resumes.", f.Caller.Line(remedy.Doctor())}
	}
	slices.SortStableFunc(missing, func(a, b member) int { return cmp.Compare(a.power, b.power) })
	need, with := 0, r.power
	for ; need < len(missing) && !with.OK(); need++ {
		with.Live += missing[need].power // the weakest: then any so many are enough
	}
	slices.SortFunc(missing, func(a, b member) int { return a.ordinal - b.ordinal })
	names := namesOf(missing)
	what := "Recover " + list(names, "and")
	switch {
	case need == 1 && len(missing) > 1:
		what = "Recover " + list(names, "or") + ": one is enough"
	case need < len(missing):
		what = fmt.Sprintf("Recover %d of %s", need, list(names, "and"))
	}
	trouble := f.trouble(missing)
	return Advice{what, trouble + " No validator can be staked or unstaked until the chain resumes.", f.inspect(missing)}
}

// awaken is about those who are missing while blocks come, by what their pods tell.
func (r *roll) awaken(f *Facts) (all []Advice) {
	groups := map[string][]member{}
	var order []string
	for _, m := range r.members {
		if m.place != silent && m.place != out || r.run.restarts(m.ordinal) {
			continue // the run at work brings back whom it restarts
		}
		why := f.why(m)
		if groups[why] == nil {
			order = append(order, why)
		}
		groups[why] = append(groups[why], m)
	}
	for _, why := range order {
		ms := groups[why]
		is := "is"
		if len(ms) > 1 {
			is = "are"
		}
		if ms[0].place == out {
			all = append(all, Advice{list(namesOf(ms), "and") + " " + is + " not in the consensus set", why, f.Caller.Line(remedy.Verify())})
			continue
		}
		all = append(all, Advice{list(namesOf(ms), "and") + " " + is + " not signing", why, f.inspect(ms)})
	}
	const most = 4 // more wouldn't be read
	return all[:min(len(all), most)]
}

// why says why a validator is missing, as far as that is known.
func (f *Facts) why(m member) string {
	if m.place == out {
		switch chain.Status(m.entry.State) {
		case chain.Jailed:
			return "The validator was jailed for missing too many blocks. Find the cause before you unjail it."
		case chain.Tombstoned:
			return "The validator is tombstoned: its key double-signed and can never be used again."
		case chain.Moved:
			return "The validator’s key was handed over to another network."
		}
		return "The validator was unstaked or jailed, or a run ended before staking it."
	}
	return f.trouble([]member{m})
}

// podProblems are the reasons that census.PodProblem gives, the most informative first.
var podProblems = []census.Reason{
	census.ReasonNodeLost, census.ReasonPodOverdue, census.ReasonPodCrashing, census.ReasonPodStuck,
	census.ReasonPodMissing, census.ReasonPodTerminating, census.ReasonPodNotReady,
}

// worst returns the validator whose pod explains most, with its problem; no reason when all pods
// are ready or were not read.
func (f *Facts) worst(ms []member) (member, census.Reason, string) {
	for _, want := range podProblems {
		for _, m := range ms {
			if reason, message := census.PodProblem(f.Pods[m.ordinal], f.Now); f.Pods != nil && reason == want && !f.Unknown.Has(m.ordinal) {
				return m, reason, message
			}
		}
	}
	if i := slices.IndexFunc(ms, func(m member) bool { return f.Unknown.Has(m.ordinal) }); i >= 0 {
		return ms[i], census.ReasonClusterUnknown, ""
	}
	return ms[0], "", ""
}

// trouble says what is wrong with the pods of validators.
func (f *Facts) trouble(ms []member) string {
	switch m, reason, message := f.worst(ms); {
	case f.Pods == nil:
		return "Check the pods and their logs for the cause."
	case reason == census.ReasonClusterUnknown:
		return "The pod is unknown, because cluster " + plain(f.clusterOf(m.ordinal)) + " cannot be read."
	case reason == "":
		return "The pod is ready. Check its log for the cause."
	case reason == census.ReasonPodMissing:
		return "The pod does not exist, and Kubernetes has not recreated it."
	case reason == census.ReasonPodNotReady, reason == census.ReasonPodTerminating:
		return "The pod is not ready."
	default:
		return strings.TrimSpace(capitalize(sentence(message)) + " " + capitalize(sentence(f.Caller.Render(census.PodAdvice(f.Pods[m.ordinal], f.Now)))))
	}
}

// inspect is the command that shows more about validators that do not sign.
func (f *Facts) inspect(ms []member) string {
	m, reason, _ := f.worst(ms)
	switch {
	case reason == census.ReasonClusterUnknown:
		return f.kubectlFor(m.ordinal, "get --raw /readyz")
	case reason == census.ReasonPodMissing && roster.OrderOf(f.Network).Uneditable(m.ordinal):
		return f.kubectlFor(m.ordinal, "events --types=Warning")
	case reason == census.ReasonPodMissing:
		w := roster.OrderOf(f.Network).Workload(m.ordinal)
		return f.kubectlFor(m.ordinal, "describe "+w.Resource()+" "+w.Name)
	case reason == census.ReasonPodCrashing:
		return f.kubectlFor(m.ordinal, "logs "+m.pod+" --previous")
	case reason == "" && f.Pods != nil:
		return f.kubectlFor(m.ordinal, "logs "+m.pod)
	}
	ms = slices.DeleteFunc(slices.Clone(ms), func(other member) bool { return f.clusterOf(other.ordinal) != f.clusterOf(m.ordinal) })
	command := "describe pod"
	for _, m := range ms[:min(len(ms), 3)] {
		command += " " + m.pod
	}
	return f.kubectlFor(m.ordinal, command)
}

// resume is about a run that failed, if nobody is at work now.
func (f *Facts) resume() []Advice {
	op, stalled := f.Network.Status.LastOperation, meta.FindStatusCondition(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
	if op == nil || op.Phase != v1alpha1.OperationFailed || stalled == nil || stalled.Status != metav1.ConditionTrue || f.Lock != nil && f.Lock.Busy() {
		return nil
	}
	a := Advice{"The " + plan.Title(op) + " failed", f.stored(op.Message), f.Caller.Line(remedy.History())}
	// The condition's reason is the name of the exit code: after these, running again helps.
	if slices.Contains([]string{fault.TimedOut.String(), fault.Transient.String(), fault.Unexpected.String()}, stalled.Reason) {
		a.Why += " Run it again to resume."
		a.Run = cmp.Or(f.Caller.Line(plan.Retry(op, roster.OrderOf(f.Network))), a.Run)
	}
	return []Advice{a}
}

func namesOf(ms []member) (names []string) {
	for _, m := range ms {
		names = append(names, m.name)
	}
	return names
}
