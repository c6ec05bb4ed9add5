package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func (x *examination) network(ctx context.Context, name string) bool {
	const check = "network"
	store, err := network.Find(ctx, x.d.Clients, name)
	if err == nil {
		x.d.WorkOn(store)
		x.n, err = x.d.Discover(ctx)
	}
	if errors.Is(err, network.ErrNone) {
		x.add(check, Failed, remedy.New("select another namespace with -n, or adopt running validators: %s", remedy.Adopt().In(x.d.Clients.Namespace)),
			"there is no ValidatorNetwork in namespace %s", x.d.Clients.Namespace)
		return false
	}
	if err != nil {
		x.addError(check, err, x.kubectl("get validatornetworks"))
		x.clusters(ctx) // if this cluster's copy was read, the members show the cause
		x.n = nil
		return false
	}
	x.order = roster.OrderOf(x.n)
	if err := x.d.Use(x.n); err != nil {
		x.addError(check, err, x.editNetwork())
		return false
	}
	if order, err := x.d.Workload.Order(ctx); err == nil { // the next check reports the error
		x.order = order
	}
	x.note(check, OK, "%s/%s has %d desired validators on chain %s", x.n.Namespace, x.n.Name, x.wanted(), x.n.Spec.Chain.ChainID)
	x.count()
	return true
}

// count reports a desired count outside the safety limits, which makes every operation fail.
func (x *examination) count() {
	if err := network.CheckCount(x.n, x.wanted()); err != nil && x.wanted() > 0 {
		x.addError("validator count", err, x.editNetwork())
	}
}

// ordinals are those of the wanted validators; none without a network.
func (x *examination) ordinals() []int {
	if x.n == nil {
		return nil
	}
	all, _ := x.order.First(x.wanted()) // too few names are reported with the pods
	return all
}

func (x *examination) workload(ctx context.Context) {
	const check = "validators' pods"
	units, err := x.d.Workload.List(ctx)
	if err != nil {
		x.addError(check, err, x.kubectl("get statefulsets,pods"))
		return
	}
	x.units, x.order = units, units.Order // only this order has the names of selected pods
	var problems []string
	if _, err := x.order.First(x.wanted()); err != nil {
		problems = append(problems, err.Error())
	}
	kind := "the validators' workloads"
	if set := units.Set; set != nil {
		kind = "StatefulSet " + set.Name
		if r := x.order.Count(workload.Replicas(set)); r != x.wanted() {
			problems = append(problems, fmt.Sprintf("%s is scaled to %d, but the desired count is %d", kind, r, x.wanted()))
		}
	}
	var fix remedy.Advice
	if len(problems) > 0 {
		fix = remedy.New("to change the count, run %s", x.plugin(remedy.ScaleN()))
	}
	known, refused := roster.Ordinals(x.readable(check)).Without(plan.StoppedSources(x.n, units)), x.refusedPods(ctx, check)
	var findings []census.Finding
	for _, o := range known.Without(refused) {
		f := census.Subject{Network: x.n, Order: x.order, Ordinal: o, Pod: units.Each[o].Pod}.PodFinding(time.Now())
		if f.Reason == census.ReasonPodMissing {
			f.Message = cmp.Or(units.Each[o].Lacks, x.order.Pod(o)+" does not exist")
		}
		if f.Reason != census.ReasonSilent {
			findings, problems = append(findings, f), append(problems, f.Message)
		}
	}
	if len(findings) > 0 {
		fix = remedy.Join("; ", x.fix(census.Foremost(findings)), fix)
	}
	if len(problems) > 0 || len(refused) == 0 {
		x.addProblems(check, fmt.Sprintf("%d pods of %s are ready", len(known), kind), fix, problems)
	}
	x.containerFailures(ctx)
}

func (x *examination) lock(ctx context.Context) {
	const check = "lock"
	l, err := x.d.LockView(x.n)
	if err != nil {
		x.addError(check, err, x.editNetwork())
		return
	}
	s, err := l.Look(ctx)
	switch {
	case err != nil:
		x.note(check, Unknown, "%v", err)
	case !s.Info.Held:
		x.note(check, OK, "free (last token %d)", s.Info.Token)
	case s.Over != "":
		x.add(check, Failed, remedy.New("start a run, which takes over the lock immediately: %s",
			x.plugin(remedy.Scale(x.wanted()))), "%s, but its %s", s.Line(), s.Over)
	default:
		x.note(check, OK, "%s", s.Line())
	}
}

func (x *examination) conditions() {
	const check = "conditions"
	var problems []remedy.Advice
	for _, t := range []string{v1alpha1.ConditionStalled, v1alpha1.ConditionDrifted, v1alpha1.ConditionUpgradeUnprepared} {
		if c := meta.FindStatusCondition(x.n.Status.Conditions, t); c != nil && c.Status == metav1.ConditionTrue {
			problems = append(problems, remedy.New("%s: %s", t, network.Advice(x.n, c.Message)))
		}
	}
	if len(problems) == 0 {
		x.note(check, OK, "neither stalled nor drifted")
		return
	}
	x.add(check, Failed, x.storedFix(problems), "%s", remedy.Join("; ", problems...))
}

// storedFix returns the command of the stored messages if they have exactly one. A choice needs their whole text.
func (x *examination) storedFix(messages []remedy.Advice) remedy.Advice {
	all := remedy.Join("; ", messages...)
	if command := all.OnlyCommandLine(); !command.Empty() {
		return x.qualified(command)
	}
	if len(all.Commands()) > 0 {
		return remedy.New("follow the advice of the condition, and check the result: %s", x.plugin(remedy.Status()))
	}
	return remedy.New("remove the cause, and check the result: %s", x.plugin(remedy.Status()))
}
