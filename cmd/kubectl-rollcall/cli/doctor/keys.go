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

// loadKeys returns a validator's keys, as an operation would read them. ordinal is the validator's index in the network.
func (e *examination) loadKeys(ctx context.Context, ordinal int) (keys.Validator, error) {
	if key := e.order.PublicKey(ordinal); key != nil {
		return keys.Validator{Ordinal: ordinal, Consensus: key,
			Source: "the entry " + e.order.Name(ordinal) + " of spec.workload.nodes"}, nil
	}
	name := census.SecretName(e.network, ordinal)
	source := "Secret " + name + kube.InCluster(e.order.Cluster(ordinal))
	secret, err := e.clientsOf(ordinal).Kube.CoreV1().Secrets(e.network.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return keys.Validator{}, fmt.Errorf("%s: %w", source, err)
	}
	return census.LoadKeys(e.network, secret.Data, source, ordinal)
}

// checkKeys checks that the consensus keys of the desired validators are valid and distinct.
func (e *examination) checkKeys(ctx context.Context) {
	const check = "keys"
	if e.awaitsGenesis {
		e.note(check, Unknown, "the genesis Job has not generated them yet")
		return
	}
	var problems []string
	var loaded []keys.Validator
	remoteSigners := 0
	e.sources = map[string]string{}
	for _, ordinal := range e.readableValidators(check) {
		validatorKeys, err := e.loadKeys(ctx, ordinal)
		if apierrors.IsForbidden(err) {
			e.note(check, Unknown, "you do not have permission to read Secret %s; the ServiceAccount's permissions are checked below",
				census.SecretName(e.network, ordinal))
			return
		}
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		loaded = append(loaded, validatorKeys)
		if validatorKeys.Remote {
			remoteSigners++
		}
		address := keys.Address(validatorKeys.Consensus)
		if otherLocation := e.sources[address]; otherLocation != "" {
			problems = append(problems, fmt.Sprintf("%s and %s hold the same consensus key", otherLocation, validatorKeys.Source))
		}
		e.sources[address] = validatorKeys.Source
	}
	okMessage := fmt.Sprintf("%d consensus keys are valid and distinct", len(e.sources))
	if remoteSigners > 0 {
		okMessage += fmt.Sprintf("; %d Secrets contain only a public key, for a remote signer", remoteSigners)
	}
	e.addProblems(check, okMessage,
		remedy.New("correct the Secrets (docs/guides/manage-keys.md), or restore missing ones from a backup: %s",
			e.plugin(remedy.Restore())), problems)
	e.checkStakedKeys(loaded)
	e.checkOperatorKeys(ctx, loaded)
}

// checkStakedKeys reports each valid consensus key that differs from the key with which the validator is staked. It takes the staked key from
// the ValidatorNetwork's status, and queries no chain node.
func (e *examination) checkStakedKeys(loaded []keys.Validator) {
	ready := meta.FindStatusCondition(e.network.Status.Conditions, v1alpha1.ConditionReady)
	halted := ready != nil && (ready.Reason == v1alpha1.ReasonChainHalted || ready.Reason == v1alpha1.ReasonChainUnreachable)
	for _, validatorKeys := range loaded {
		recorded := network.Entry(e.network, validatorKeys.Ordinal)
		if recorded == nil {
			continue
		}
		entry := *recorded
		entry.KeyMismatch = census.SecretKeyOf(e.network, entry, validatorKeys)
		subject := census.Subject{Network: e.network, Order: e.order, Ordinal: validatorKeys.Ordinal, Halted: halted}
		if finding, found := subject.KeyFinding(entry); found {
			e.add("staked keys", Failed, e.fix(finding), "%s: %s", finding.Node, finding.Message)
		}
	}
}

// checkNextCandidate checks the candidate, which is the validator that the next scale-up or replacement would add. A network need not have a
// candidate, so the check fails only if the candidate exists and is unusable.
func (e *examination) checkNextCandidate(ctx context.Context) {
	const check, consequence = "next candidate", "so scale-up and replace would fail"
	afterScaleUp, err := e.order.First(e.desiredCount() + 1)
	if err != nil {
		fix := e.order.OrAddCandidate(remedy.AdoptSpare("NAME").Advice(), e.order.Next(e.desiredCount()))
		e.add(check, Absent, fix.Map(e.qualified), "spec.workload.names has no further validator, "+consequence)
		return
	}
	ordinal := afterScaleUp.Without(e.desiredOrdinals())[0]
	name, secret := e.order.Name(ordinal), census.SecretName(e.network, ordinal)
	if e.clusterUnreadable(ordinal) {
		e.note(check, Unknown, "not checked for %s: %s", name, e.units.Each[ordinal].Lacks)
		return
	}
	validatorKeys, err := e.loadKeys(ctx, ordinal)
	if apierrors.IsNotFound(err) {
		e.add(check, Absent, e.createKeys(ordinal), "Secret %s of %s does not exist, "+consequence, secret, name)
		return
	}
	e.candidate = []int{ordinal}
	duplicateLocation := e.sources[keys.Address(validatorKeys.Consensus)]
	if err == nil && duplicateLocation == "" {
		secret = e.operatorSecret(ordinal)
		err = e.validateOperatorKey(ctx, validatorKeys)
	}
	switch {
	case errors.Is(err, census.ErrNoOperatorKey):
		e.add(check, Absent, e.storeOperatorKey(ordinal), "the operator key of %s is not in the cluster, "+consequence, name)
	case apierrors.IsForbidden(err):
		e.note(check, Unknown, "you do not have permission to read Secret %s of %s", secret, name)
	case err != nil:
		e.addError(check, err, e.kubectlFor(ordinal, "edit secret %s", secret))
	case duplicateLocation != "":
		e.add(check, Failed, remedy.New("give it a new key: %s", e.kubectlFor(ordinal, "edit secret %s", secret)),
			"%s has the same consensus key as %s, and would double-sign", name, duplicateLocation)
	default:
		e.checkCandidateMount(ctx, check, ordinal)
	}
}

// createKeysCommand returns the command that creates a candidate's missing Secret.
func (e *examination) createKeys(ordinal int) remedy.Advice {
	hadKeys := network.Entry(e.network, ordinal) != nil || e.units != nil && workload.Ready(e.units.Each[ordinal].Pod)
	if e.order.GeneratesKeys() && !hadKeys {
		return e.plugin(remedy.AddCandidate(e.order.Name(ordinal)))
	}
	return e.kubectlFor(ordinal, "create secret generic %s --from-file=%s=FILE", e.order.Secret(ordinal), e.order.ConsensusEntry(ordinal))
}

// checkCandidateMount checks whether the future pod of a candidate with valid keys would mount those keys.
func (e *examination) checkCandidateMount(ctx context.Context, check string, ordinal int) {
	var mount restartcheck.Result
	var err error
	if e.units != nil {
		mount, err = e.session.Checks(e.units).CheckFirstPod(ctx, ordinal)
	}
	switch name := e.order.Name(ordinal); {
	case err != nil:
		e.note(check, Unknown, "the keys of %s are valid, but their mount was not checked: %v", name, err)
	case mount.Verdict == restartcheck.Refused:
		e.add(check, Warning, mount.Fix.Map(e.qualified), "%s, so scale-up and replace would fail", mount.Text())
	default:
		e.note(check, OK, "the keys of %s are valid", name)
	}
}
