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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// loadKeys returns a validator's keys, as an operation would read them. ordinal is the validator's index in the network.
func (e *examination) loadKeys(ctx context.Context, ordinal int) (keys.Validator, error) {
	if key := e.layout.PublicKey(ordinal); key != nil {
		return keys.Validator{Ordinal: ordinal, Consensus: key,
			Source: "the entry " + e.layout.Name(ordinal) + " of spec.workload.nodes"}, nil
	}
	name := census.SecretName(e.network, ordinal)
	source := "Secret " + name + kube.ClusterSuffix(e.layout.Cluster(ordinal))
	secret, err := e.clientsOf(ordinal).Kube.CoreV1().Secrets(e.network.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return keys.Validator{}, fmt.Errorf("%s: %w", source, err)
	}
	return census.LoadKeys(e.network, secret.Data, source, ordinal)
}

// checkKeys checks that the consensus keys of the desired validators are valid and distinct.
func (e *examination) checkKeys(ctx context.Context) {
	const check = diag.Keys
	if e.awaitsGenesis {
		e.report(check, diag.Unknown, "the genesis Job has not generated them yet")
		return
	}
	var problems []string
	var loaded []keys.Validator
	remoteSigners := 0
	e.keyLocations = map[string]string{}
	for _, ordinal := range e.readableValidators(check) {
		validatorKeys, err := e.loadKeys(ctx, ordinal)
		if apierrors.IsForbidden(err) {
			e.report(check, diag.Unknown, "you do not have permission to read Secret %s; the ServiceAccount's permissions are checked below",
				census.SecretName(e.network, ordinal))
			return
		}
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		loaded = append(loaded, validatorKeys)
		if validatorKeys.HasRemoteSigner {
			remoteSigners++
		}
		address := keys.Address(validatorKeys.Consensus)
		if otherLocation := e.keyLocations[address]; otherLocation != "" {
			problems = append(problems, fmt.Sprintf("%s and %s hold the same consensus key", otherLocation, validatorKeys.Source))
		}
		e.keyLocations[address] = validatorKeys.Source
	}
	okMessage := fmt.Sprintf("%d consensus keys are valid and distinct", len(e.keyLocations))
	if remoteSigners > 0 {
		okMessage += fmt.Sprintf("; %d Secrets contain only a public key, for a remote signer", remoteSigners)
	}
	e.reportProblems(check, okMessage,
		remedy.New("correct the Secrets (docs/guides/manage-keys.md), or restore missing ones from a backup: %s",
			e.pluginCommand(remedy.Restore())), problems)
	e.checkStakedKeys(loaded)
	e.checkOperatorKeys(ctx, loaded)
}

// checkStakedKeys reports each valid consensus key that differs from the key with which the validator is staked. It takes the staked key from
// the ValidatorNetwork's status, and queries no chain node.
func (e *examination) checkStakedKeys(loaded []keys.Validator) {
	ready := meta.FindStatusCondition(e.network.Status.Conditions, v1alpha1.ConditionReady)
	halted := ready != nil && (ready.Reason == v1alpha1.ReasonChainHalted || ready.Reason == v1alpha1.ReasonChainUnreachable)
	for _, validatorKeys := range loaded {
		recorded := network.RosterEntryOf(e.network, validatorKeys.Ordinal)
		if recorded == nil {
			continue
		}
		entry := *recorded
		entry.KeyMismatch = census.KeyMismatchOf(e.network, entry, validatorKeys)
		subject := census.FindingSubject{Network: e.network, Layout: e.layout, Ordinal: validatorKeys.Ordinal, Halted: halted}
		if finding, found := subject.KeyFinding(entry); found {
			e.reportWithFix(diag.StakedKeys, diag.Failed, e.adviceForFinding(finding), "%s: %s", finding.Subject(), finding.Message)
		}
	}
}

// checkNextCandidate checks the candidate, which is the validator that the next scale-up or replacement would add. A network need not have a
// candidate, so the check fails only if the candidate exists and is unusable.
func (e *examination) checkNextCandidate(ctx context.Context) {
	const check, consequence = diag.NextCandidate, "so scale-up and replace would fail"
	afterScaleUp, err := e.layout.ValidatorsForCount(e.desiredCount() + 1)
	if err != nil {
		fix := e.layout.AppendAddCandidateAdvice(remedy.AdoptSpare("NAME").Advice(), e.layout.NextValidatorToJoin(e.desiredCount()))
		e.reportWithFix(check, diag.Absent, fix.MapCommands(e.qualifyCommand), "spec.workload.names has no further validator, "+consequence)
		return
	}
	ordinal := afterScaleUp.Without(e.desiredOrdinals())[0]
	name, secret := e.layout.Name(ordinal), census.SecretName(e.network, ordinal)
	if e.isClusterUnreadable(ordinal) {
		e.report(check, diag.Unknown, "not checked for %s: %s", name, e.workloads.ByOrdinal[ordinal].NoPodReason)
		return
	}
	validatorKeys, err := e.loadKeys(ctx, ordinal)
	if apierrors.IsNotFound(err) {
		e.reportWithFix(check, diag.Absent, e.createKeysCommand(ordinal), "Secret %s of %s does not exist, "+consequence, secret, name)
		return
	}
	e.nextCandidate = []int{ordinal}
	duplicateLocation := e.keyLocations[keys.Address(validatorKeys.Consensus)]
	if err == nil && duplicateLocation == "" {
		secret = e.operatorSecretName(ordinal)
		err = e.validateOperatorKey(ctx, validatorKeys)
	}
	switch {
	case errors.Is(err, census.ErrNoOperatorKey):
		e.reportWithFix(check, diag.Absent, e.storeOperatorKeyCommand(ctx, ordinal), "the operator key of %s is not in the cluster, "+consequence, name)
	case apierrors.IsForbidden(err):
		e.report(check, diag.Unknown, "you do not have permission to read Secret %s of %s", secret, name)
	case err != nil:
		e.reportError(check, err, e.kubectlCommandFor(ordinal, "edit secret %s", secret))
	case duplicateLocation != "":
		e.reportWithFix(check, diag.Failed, remedy.New("give it a new key: %s", e.kubectlCommandFor(ordinal, "edit secret %s", secret)),
			"%s has the same consensus key as %s, and would double-sign", name, duplicateLocation)
	default:
		e.checkCandidateMount(ctx, check, ordinal)
	}
}

// createKeysCommand returns the command that creates a candidate's missing Secret.
func (e *examination) createKeysCommand(ordinal int) remedy.Advice {
	hadKeys := network.RosterEntryOf(e.network, ordinal) != nil || e.workloads != nil && workload.IsReady(e.workloads.ByOrdinal[ordinal].Pod)
	if e.layout.CanGenerateKeys() && !hadKeys {
		return e.pluginCommand(remedy.AddCandidate(e.layout.Name(ordinal)))
	}
	return e.kubectlCommandFor(ordinal, "create secret generic %s --from-file=%s=FILE", e.layout.SecretName(ordinal), e.layout.ConsensusKeyEntry(ordinal))
}

// checkCandidateMount checks whether the future pod of a candidate with valid keys would mount those keys.
func (e *examination) checkCandidateMount(ctx context.Context, check diag.Check, ordinal int) {
	var mount diag.Finding
	var err error
	if e.workloads != nil {
		mount, err = e.session.RestartChecker(e.workloads).CheckFirstPodKeyMount(ctx, ordinal)
	}
	switch name := e.layout.Name(ordinal); {
	case err != nil:
		e.report(check, diag.Unknown, "the keys of %s are valid, but their mount was not checked: %v", name, err)
	case mount.Severity == diag.Failed:
		e.reportWithFix(check, diag.Warning, mount.Advice.MapCommands(e.qualifyCommand), "%s, so scale-up and replace would fail", mount.Text())
	default:
		e.report(check, diag.OK, "the keys of %s are valid", name)
	}
}
