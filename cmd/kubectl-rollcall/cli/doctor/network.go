package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func (x *examination) network(ctx context.Context, name string) bool {
	const check = "network"
	store, err := network.Find(ctx, x.d.Clients, name)
	if err == nil {
		x.d.WorkOn(store)
		x.n, err = store.Get(ctx)
	}
	if errors.Is(err, network.ErrNone) {
		x.add(check, Failed, "write a ValidatorNetwork manifest and apply it (docs/guides/adopt-a-network.md), or select another namespace with -n",
			"there is no ValidatorNetwork in namespace %s", x.d.Clients.Namespace)
		return false
	}
	if err != nil {
		x.add(check, Failed, "", "%v", step.AdaptHints(step.Plugin, err))
		return false
	}
	if err := x.d.Use(x.n); err != nil {
		x.add(check, Failed, "", "%v", err)
		return false
	}
	if x.order, err = x.d.Workload.Order(ctx); err != nil {
		x.order = x.d.Order // told by the next check
	}
	x.add(check, OK, "", "%s/%s has %d desired validators on chain %s", x.n.Namespace, x.n.Name, x.wanted(), x.n.Spec.Chain.ChainID)
	return true
}

// ordinals are those of the wanted validators; none without a network.
func (x *examination) ordinals() []int {
	if x.n == nil {
		return nil
	}
	all, _ := x.order.First(x.wanted()) // too few names are told of with the pods
	return all
}

func (x *examination) workload(ctx context.Context) {
	const check = "validators' pods"
	units, err := x.d.Workload.List(ctx)
	if err != nil {
		x.add(check, Failed, "", "%v", err)
		return
	}
	x.units = units
	var problems []string
	if _, err := x.order.First(x.wanted()); err != nil {
		problems = append(problems, err.Error())
	}
	kind := "the workloads " + x.n.Spec.Workload.StatefulSet
	if set := units.Set; set != nil {
		kind = "StatefulSet " + set.Name
		if r := x.order.Count(workload.Replicas(set)); r != x.wanted() {
			problems = append(problems, fmt.Sprintf("%s is scaled to %d, but the desired count is %d", kind, r, x.wanted()))
		}
	}
	for _, o := range x.ordinals() {
		switch reason, message := census.PodProblem(units.Each[o].Pod, time.Now()); reason {
		case "":
		case census.ReasonPodMissing:
			problems = append(problems, cmp.Or(units.Each[o].Lacks, x.order.Pod(o)+" does not exist"))
		default:
			problems = append(problems, message)
		}
	}
	x.addProblems(check, fmt.Sprintf("%d pods of %s are ready", len(units.Pods()), kind),
		fmt.Sprintf("kubectl -n %s describe pod; to change the count, run kubectl rollcall scale N", x.n.Namespace), problems)
}

func (x *examination) keys(ctx context.Context) {
	const check = "keys"
	var problems []string
	signers := 0
	owner := map[string]string{}
	for _, o := range x.ordinals() {
		name := census.SecretName(x.n, o)
		s, err := x.d.Clients.Kube.CoreV1().Secrets(x.n.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsForbidden(err) {
			x.add(check, Unknown, "", "you do not have permission to read Secret %s; the ServiceAccount's permissions are checked below", name)
			return
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("Secret %s: %v", name, err))
			continue
		}
		k, err := census.LoadKeys(x.n, s.Data, "Secret "+name, o)
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		if k.Remote {
			signers++
		}
		a := keys.Address(k.Consensus)
		if other := owner[a]; other != "" {
			problems = append(problems, fmt.Sprintf("Secrets %s and %s hold the same consensus key", other, name))
		}
		owner[a] = name
	}
	valid := fmt.Sprintf("%d Secrets exist and are valid", len(owner))
	if signers > 0 {
		valid += fmt.Sprintf("; %d contain only a public key, for a remote signer", signers)
	}
	x.addProblems(check, valid,
		"restore the missing keys from your backup; see docs/guides/manage-keys.md", problems)
}

func (x *examination) lock(ctx context.Context) {
	const check = "lock"
	l, err := x.d.LockView(x.n)
	if err != nil {
		x.add(check, Failed, "", "%v", err)
		return
	}
	s, err := l.Look(ctx)
	switch {
	case err != nil:
		x.add(check, Unknown, "", "%v", err)
	case !s.Info.Held:
		x.add(check, OK, "", "free (last token %d)", s.Info.Token)
	case s.Over != "":
		x.add(check, Failed, "start a run, which takes over the lock immediately: kubectl rollcall scale N", "%s, but its %s", s.Line(), s.Over)
	default:
		x.add(check, OK, "", "%s", s.Line())
	}
}

func (x *examination) conditions() {
	const check = "conditions"
	var problems []string
	for _, t := range []string{v1alpha1.ConditionStalled, v1alpha1.ConditionDrifted, v1alpha1.ConditionUpgradeUnprepared} {
		if c := meta.FindStatusCondition(x.n.Status.Conditions, t); c != nil && c.Status == metav1.ConditionTrue {
			problems = append(problems, fmt.Sprintf("%s: %s", t, c.Message))
		}
	}
	x.addProblems(check, "neither stalled nor drifted", "see kubectl rollcall status and kubectl rollcall history, then run the operation again", problems)
}
