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

// checkNetwork reads the ValidatorNetwork, and reports whether the other checks can use it.
func (x *examination) checkNetwork(ctx context.Context, name string) bool {
	const check = "network"
	store, err := network.Find(ctx, x.session.Clients, name)
	if err == nil {
		x.session.WorkOn(store)
		x.network, err = x.session.Discover(ctx)
	}
	if errors.Is(err, network.ErrNone) {
		x.add(check, Failed, remedy.New("select another namespace with -n, or adopt running validators: %s",
			remedy.Adopt().In(x.session.Clients.Namespace)),
			"there is no ValidatorNetwork in namespace %s", x.session.Clients.Namespace)
		return false
	}
	if err != nil {
		x.addError(check, err, x.kubectl("get validatornetworks"))
		x.checkClusters(ctx) // if only the other member clusters have failed, this check shows the cause
		x.network = nil
		return false
	}
	x.order = roster.OrderOf(x.network)
	if err := x.session.Use(x.network); err != nil {
		x.addError(check, err, x.editNetwork())
		return false
	}
	if order, err := x.session.Workload.Order(ctx); err == nil { // the next check reports the error
		x.order = order
	}
	x.note(check, OK, "%s/%s has %d desired validators on chain %s", x.network.Namespace,
		x.network.Name, x.desiredCount(), x.network.Spec.Chain.ChainID)
	x.checkCount()
	return true
}

// checkCount reports a desired count outside the safety limits, which makes every operation fail.
func (x *examination) checkCount() {
	if err := network.CheckCount(x.network, x.desiredCount()); err != nil && x.desiredCount() > 0 {
		x.addError("validator count", err, x.editNetwork())
	}
}

// desiredOrdinals returns the ordinals (indexes in the network) of the desired validators, or nil without a network.
func (x *examination) desiredOrdinals() []int {
	if x.network == nil {
		return nil
	}
	all, _ := x.order.First(x.desiredCount()) // checkWorkloads reports a spec with too few names
	return all
}

func (x *examination) checkWorkloads(ctx context.Context) {
	const check = "validators' pods"
	units, err := x.session.Workload.List(ctx)
	if err != nil {
		x.addError(check, err, x.kubectl("get statefulsets,pods"))
		return
	}
	x.units, x.order = units, units.Order // only this order has the names of the pods that a selector has matched
	var problems []string
	if _, err := x.order.First(x.desiredCount()); err != nil {
		problems = append(problems, err.Error())
	}
	kind := "the validators' workloads"
	if set := units.Set; set != nil {
		kind = "StatefulSet " + set.Name
		if r := x.order.Count(workload.Replicas(set)); r != x.desiredCount() {
			problems = append(problems, fmt.Sprintf("%s is scaled to %d, but the desired count is %d", kind, r, x.desiredCount()))
		}
	}
	var fix remedy.Advice
	if len(problems) > 0 {
		fix = remedy.New("to change the count, run %s", x.plugin(remedy.ScaleN()))
	}
	known := roster.Ordinals(x.readableValidators(check)).Without(plan.StoppedSources(x.network, units))
	refused := x.checkRefusedPods(ctx, check)
	var findings []census.Finding
	for _, o := range known.Without(refused) {
		f := census.Subject{Network: x.network, Order: x.order, Ordinal: o, Pod: units.Each[o].Pod}.PodFinding(time.Now())
		if f.Reason == census.ReasonPodMissing {
			f.Message = cmp.Or(units.Each[o].Lacks, x.order.Pod(o)+" does not exist")
		}
		if f.Reason != census.ReasonSilent {
			findings = append(findings, f)
			problems = append(problems, f.Message)
		}
	}
	if len(findings) > 0 {
		fix = remedy.Join("; ", x.fix(census.Foremost(findings)), fix)
	}
	if len(problems) > 0 || len(refused) == 0 {
		x.addProblems(check, fmt.Sprintf("%d pods of %s are ready", len(known), kind), fix, problems)
	}
	x.checkContainerFailures(ctx)
}

func (x *examination) checkLock(ctx context.Context) {
	const check = "lock"
	l, err := x.session.LockView(x.network)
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
			x.plugin(remedy.Scale(x.desiredCount()))), "%s, but its %s", s.Line(), s.Over)
	default:
		x.note(check, OK, "%s", s.Line())
	}
}

func (x *examination) checkConditions() {
	const check = "conditions"
	var problems []remedy.Advice
	for _, t := range []string{v1alpha1.ConditionStalled, v1alpha1.ConditionDrifted, v1alpha1.ConditionUpgradeUnprepared} {
		if c := meta.FindStatusCondition(x.network.Status.Conditions, t); c != nil && c.Status == metav1.ConditionTrue {
			problems = append(problems, remedy.New("%s: %s", t, network.Advice(x.network, c.Message)))
		}
	}
	if len(problems) == 0 {
		x.note(check, OK, "neither stalled nor drifted")
		return
	}
	x.add(check, Failed, x.fixForConditions(problems), "%s", remedy.Join("; ", problems...))
}

// fixForConditions returns the command that the conditions' messages advise, if there is exactly one. With several
// commands, the user must read the messages to choose.
func (x *examination) fixForConditions(messages []remedy.Advice) remedy.Advice {
	all := remedy.Join("; ", messages...)
	if command := all.OnlyCommandLine(); !command.Empty() {
		return x.qualified(command)
	}
	if len(all.Commands()) > 0 {
		return remedy.New("follow the advice of the condition, and check the result: %s", x.plugin(remedy.Status()))
	}
	return remedy.New("remove the cause, and check the result: %s", x.plugin(remedy.Status()))
}
