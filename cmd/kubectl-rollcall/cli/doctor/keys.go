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

// loadKeys returns a validator's keys, as an operation would read them.
func (x *examination) loadKeys(ctx context.Context, ordinal int) (keys.Validator, error) {
	if key := x.order.PublicKey(ordinal); key != nil {
		return keys.Validator{Ordinal: ordinal, Consensus: key,
			Source: "the entry " + x.order.Name(ordinal) + " of spec.workload.nodes"}, nil
	}
	name := census.SecretName(x.network, ordinal)
	source := "Secret " + name + kube.InCluster(x.order.Cluster(ordinal))
	s, err := x.clientsOf(ordinal).Kube.CoreV1().Secrets(x.network.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return keys.Validator{}, fmt.Errorf("%s: %w", source, err)
	}
	return census.LoadKeys(x.network, s.Data, source, ordinal)
}

func (x *examination) checkKeys(ctx context.Context) {
	const check = "keys"
	if x.awaitsGenesis {
		x.note(check, Unknown, "the genesis Job has not generated them yet")
		return
	}
	var problems []string
	var loaded []keys.Validator
	remoteSigners := 0
	x.sources = map[string]string{}
	for _, o := range x.readableValidators(check) {
		k, err := x.loadKeys(ctx, o)
		if apierrors.IsForbidden(err) {
			x.note(check, Unknown, "you do not have permission to read Secret %s; the ServiceAccount's permissions are checked below",
				census.SecretName(x.network, o))
			return
		}
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		loaded = append(loaded, k)
		if k.Remote {
			remoteSigners++
		}
		address := keys.Address(k.Consensus)
		if other := x.sources[address]; other != "" {
			problems = append(problems, fmt.Sprintf("%s and %s hold the same consensus key", other, k.Source))
		}
		x.sources[address] = k.Source
	}
	valid := fmt.Sprintf("%d consensus keys are valid and distinct", len(x.sources))
	if remoteSigners > 0 {
		valid += fmt.Sprintf("; %d Secrets contain only a public key, for a remote signer", remoteSigners)
	}
	x.addProblems(check, valid,
		remedy.New("correct the Secrets (docs/guides/manage-keys.md), or restore missing ones from a backup: %s",
			x.plugin(remedy.Restore())), problems)
	x.checkStakedKeys(loaded)
	x.checkOperatorKeys(ctx, loaded)
}

// checkStakedKeys reports each valid key that differs from the key that the validator has staked. It queries no
// chain node.
func (x *examination) checkStakedKeys(loaded []keys.Validator) {
	ready := meta.FindStatusCondition(x.network.Status.Conditions, v1alpha1.ConditionReady)
	halted := ready != nil && (ready.Reason == v1alpha1.ReasonChainHalted || ready.Reason == v1alpha1.ReasonChainUnreachable)
	for _, k := range loaded {
		recorded := network.Entry(x.network, k.Ordinal)
		if recorded == nil {
			continue
		}
		e := *recorded
		e.KeyMismatch = census.SecretKeyOf(x.network, e, k)
		subject := census.Subject{Network: x.network, Order: x.order, Ordinal: k.Ordinal, Halted: halted}
		if f, found := subject.KeyFinding(e); found {
			x.add("staked keys", Failed, x.fix(f), "%s: %s", f.Node, f.Message)
		}
	}
}

// checkNextCandidate checks the validator that a scale-up or a replacement would add. A missing candidate is not an
// error; only an unusable candidate fails the check.
func (x *examination) checkNextCandidate(ctx context.Context) {
	const check, blocked = "next candidate", "so scale-up and replace would fail"
	more, err := x.order.First(x.desiredCount() + 1)
	if err != nil {
		fix := x.order.OrAddCandidate(remedy.AdoptSpare("NAME").Advice(), x.order.Next(x.desiredCount()))
		x.add(check, Absent, fix.Map(x.qualified), "spec.workload.names has no further validator, "+blocked)
		return
	}
	ordinal := more.Without(x.desiredOrdinals())[0]
	name, secret := x.order.Name(ordinal), census.SecretName(x.network, ordinal)
	if x.clusterUnreadable(ordinal) {
		x.note(check, Unknown, "not checked for %s: %s", name, x.units.Each[ordinal].Lacks)
		return
	}
	k, err := x.loadKeys(ctx, ordinal)
	if apierrors.IsNotFound(err) {
		x.add(check, Absent, x.createKeys(ordinal), "Secret %s of %s does not exist, "+blocked, secret, name)
		return
	}
	x.candidate = []int{ordinal}
	other := x.sources[keys.Address(k.Consensus)]
	if err == nil && other == "" {
		secret = x.operatorSecret(ordinal)
		err = x.validateOperatorKey(ctx, k)
	}
	switch {
	case errors.Is(err, census.ErrNoOperatorKey):
		x.add(check, Absent, x.storeOperatorKey(ordinal), "the operator key of %s is not in the cluster, "+blocked, name)
	case apierrors.IsForbidden(err):
		x.note(check, Unknown, "you do not have permission to read Secret %s of %s", secret, name)
	case err != nil:
		x.addError(check, err, x.kubectlFor(ordinal, "edit secret %s", secret))
	case other != "":
		x.add(check, Failed, remedy.New("give it a new key: %s", x.kubectlFor(ordinal, "edit secret %s", secret)),
			"%s has the same consensus key as %s, and would double-sign", name, other)
	default:
		x.checkCandidateMount(ctx, check, ordinal)
	}
}

// createKeys returns the command that gives a candidate its missing Secret.
func (x *examination) createKeys(ordinal int) remedy.Advice {
	hadKeys := network.Entry(x.network, ordinal) != nil || x.units != nil && workload.Ready(x.units.Each[ordinal].Pod)
	if x.order.GeneratesKeys() && !hadKeys {
		return x.plugin(remedy.AddCandidate(x.order.Name(ordinal)))
	}
	return x.kubectlFor(ordinal, "create secret generic %s --from-file=%s=FILE", x.order.Secret(ordinal), x.order.ConsensusEntry(ordinal))
}

// checkCandidateMount reports whether the pod of a candidate with valid keys would get them.
func (x *examination) checkCandidateMount(ctx context.Context, check string, ordinal int) {
	var r restartcheck.Result
	var err error
	if x.units != nil {
		r, err = x.session.Checks(x.units).CheckFirstPod(ctx, ordinal)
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
