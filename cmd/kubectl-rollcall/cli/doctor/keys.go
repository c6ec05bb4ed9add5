package doctor

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// load returns a validator's keys, as a run would read them.
func (x *examination) load(ctx context.Context, ordinal int) (keys.Validator, error) {
	if key := x.order.PublicKey(ordinal); key != nil {
		return keys.Validator{Ordinal: ordinal, Consensus: key, Source: "the entry " + x.order.Name(ordinal) + " of spec.workload.nodes"}, nil
	}
	name := census.SecretName(x.n, ordinal)
	source := "Secret " + name + kube.InCluster(x.order.Cluster(ordinal))
	s, err := x.clientsOf(ordinal).Kube.CoreV1().Secrets(x.n.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return keys.Validator{}, fmt.Errorf("%s: %w", source, err)
	}
	return census.LoadKeys(x.n, s.Data, source, ordinal)
}

func (x *examination) keys(ctx context.Context) {
	const check = "keys"
	if x.awaitsGenesis {
		x.note(check, Unknown, "the genesis Job has not generated them yet")
		return
	}
	var problems []string
	var loaded []keys.Validator
	signers := 0
	x.sources = map[string]string{}
	for _, o := range x.readable(check) {
		k, err := x.load(ctx, o)
		if apierrors.IsForbidden(err) {
			x.note(check, Unknown, "you do not have permission to read Secret %s; the ServiceAccount's permissions are checked below", census.SecretName(x.n, o))
			return
		}
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		loaded = append(loaded, k)
		if k.Remote {
			signers++
		}
		address := keys.Address(k.Consensus)
		if other := x.sources[address]; other != "" {
			problems = append(problems, fmt.Sprintf("%s and %s hold the same consensus key", other, k.Source))
		}
		x.sources[address] = k.Source
	}
	valid := fmt.Sprintf("%d consensus keys are valid and distinct", len(x.sources))
	if signers > 0 {
		valid += fmt.Sprintf("; %d Secrets contain only a public key, for a remote signer", signers)
	}
	x.addProblems(check, valid, remedy.New("correct the Secrets (docs/guides/manage-keys.md), or restore missing ones from a backup: %s", x.plugin(remedy.Restore())), problems)
	x.stakedKeys(loaded)
	x.operatorKeys(ctx, loaded)
}

// stakedKeys reports the valid keys that are not the staked ones. It needs no chain node.
func (x *examination) stakedKeys(loaded []keys.Validator) {
	ready := meta.FindStatusCondition(x.n.Status.Conditions, v1alpha1.ConditionReady)
	halted := ready != nil && (ready.Reason == v1alpha1.ReasonChainHalted || ready.Reason == v1alpha1.ReasonChainUnreachable)
	for _, k := range loaded {
		recorded := network.Entry(x.n, k.Ordinal)
		if recorded == nil {
			continue
		}
		e := *recorded
		e.SecretKey = census.SecretKeyOf(x.n, e, k)
		subject := census.Subject{Network: x.n, Order: x.order, Ordinal: k.Ordinal, Halted: halted}
		if f, found := subject.KeyFinding(e); found {
			x.add("staked keys", Failed, x.fix(f), "%s: %s", f.Node, f.Message)
		}
	}
}

// nextCandidate checks the validator that a scale-up or a replacement would add. A network needs no
// candidate, so only an unusable one fails the check.
func (x *examination) nextCandidate(ctx context.Context) {
	const check, blocked = "next candidate", "so scale-up and replace would fail"
	more, err := x.order.First(x.wanted() + 1)
	if err != nil {
		fix := x.order.OrAddCandidate(remedy.AdoptSpare("NAME").Advice(), x.order.Next(x.wanted()))
		x.add(check, Absent, fix.Map(x.qualified), "spec.workload.names has no further validator, "+blocked)
		return
	}
	ordinal := more.Without(x.ordinals())[0]
	name, secret := x.order.Name(ordinal), census.SecretName(x.n, ordinal)
	if x.unknown(ordinal) {
		x.note(check, Unknown, "not checked for %s: %s", name, x.units.Each[ordinal].Lacks)
		return
	}
	k, err := x.load(ctx, ordinal)
	if apierrors.IsNotFound(err) {
		x.add(check, Absent, x.createKeys(ordinal), "Secret %s of %s does not exist, "+blocked, secret, name)
		return
	}
	x.candidate = []int{ordinal}
	other := x.sources[keys.Address(k.Consensus)]
	if err == nil && other == "" {
		secret, err = x.operatorSecret(ordinal), x.operatorKey(ctx, k)
	}
	switch {
	case errors.Is(err, census.ErrNoOperatorKey):
		x.add(check, Absent, x.storeOperatorKey(ordinal), "the operator key of %s is not in the cluster, "+blocked, name)
	case apierrors.IsForbidden(err):
		x.note(check, Unknown, "you do not have permission to read Secret %s of %s", secret, name)
	case err != nil:
		x.addError(check, err, x.kubectlFor(ordinal, "edit secret %s", secret))
	case other != "":
		x.add(check, Failed, remedy.New("give it a new key: %s", x.kubectlFor(ordinal, "edit secret %s", secret)), "%s has the same consensus key as %s, and would double-sign", name, other)
	default:
		x.candidateMount(ctx, check, ordinal)
	}
}

// createKeys returns the command that gives a candidate its missing Secret.
func (x *examination) createKeys(ordinal int) remedy.Advice {
	hadKeys := network.Entry(x.n, ordinal) != nil || x.units != nil && workload.Ready(x.units.Each[ordinal].Pod)
	if x.order.GeneratesKeys() && !hadKeys {
		return x.plugin(remedy.AddCandidate(x.order.Name(ordinal)))
	}
	return x.kubectlFor(ordinal, "create secret generic %s --from-file=%s=FILE", x.order.Secret(ordinal), x.order.ConsensusEntry(ordinal))
}

// candidateMount reports whether the pod of a candidate with valid keys would get them.
func (x *examination) candidateMount(ctx context.Context, check string, ordinal int) {
	var r restartcheck.Result
	var err error
	if x.units != nil {
		r, err = x.d.Checks(x.units).CheckFirstPod(ctx, ordinal)
	}
	switch name := x.order.Name(ordinal); {
	case err != nil:
		x.note(check, Unknown, "the keys of %s are valid, but their mount was not checked: %v", name, err)
	case r.Verdict == restartcheck.Refused:
		x.add(check, Warning, r.Fix.Map(x.qualified), "%s, so scale-up and replace would fail", r.Text())
	default:
		x.note(check, OK, "the keys of %s are valid", name)
	}
}
