package restartcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file checks that a validator's next pod mounts the Secret with its consensus key.

// CheckFirstPodKeyMount checks the key mount for a validator that a scale-up is about to start for the first time.
func (c Checker) CheckFirstPodKeyMount(ctx context.Context, ordinal int) (diag.Finding, error) {
	c.NodeStates = c.NodeStates.WithValidator(ordinal)
	return c.Check(ctx, diag.KeyMount, Restart{Ordinal: ordinal, Revision: c.NodeStates.ByOrdinal[ordinal].NextPodRevision})
}

// RequireFirstPodHasKey is like CheckFirstPodKeyMount, but returns a fault.Refused error if the check fails.
func (c Checker) RequireFirstPodHasKey(ctx context.Context, ordinal int) error {
	result, err := c.CheckFirstPodKeyMount(ctx, ordinal)
	return cmp.Or(err, Refusal(result, "started"))
}

// checkKeyMount checks that the new pod gets its validator's key. A key can also come from a CSI driver, an injector
// or the data volume. A missing mount is therefore a problem only if the node's previous pod had the mount, or if the
// pod template mounts the keys of other validators.
func (in *checkInput) checkKeyMount(ctx context.Context) (diag.Finding, error) {
	layout := in.NodeStates.Layout
	// Skip the nodes that need no key Secret: auxiliary nodes (such as sentries), validators whose public key is stated
	// in the spec, and validators that a user has removed for good.
	if roster.IsAuxiliary(in.Ordinal) || layout.PublicKey(in.Ordinal) != nil || layout.IsRetired(in.Ordinal) {
		return diag.Finding{}, nil
	}
	nextPod, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
	if err != nil || in.mountsKey(nextPod, in.Ordinal) {
		return diag.Finding{}, err
	}
	previous, err := in.podFromPreviousRevision(ctx)
	if err != nil {
		return diag.Finding{}, err
	}
	mountWasRemoved, mountsOnlyOtherKeys := previous != nil && in.mountsKey(previous, in.Ordinal), in.mountsOtherKey(nextPod)
	// A node that has already run without the mount might get its key in another way. That is unlikely with
	// rollcall-node, which reads all keys from one directory. So for rollcall-node, require proof: the current pod must
	// be ready.
	mayHaveOtherSource := previous != nil && (workload.IsReady(in.nodeState.Pod) || !runsRollcallNode(nextPod))
	if !mountWasRemoved && (!mountsOnlyOtherKeys || mayHaveOtherSource) {
		return diag.Finding{}, nil
	}
	secret, needed, err := in.neededSecret(ctx, nextPod)
	if err != nil || !needed {
		return diag.Finding{}, err
	}
	if mountWasRemoved {
		keySource, err := in.findReplacementKeySource(ctx, previous, nextPod, mountsOnlyOtherKeys)
		if err != nil {
			return diag.Finding{}, err
		}
		if keySource != "" {
			return diag.Finding{
				Severity: diag.Warning, Message: fmt.Sprintf("%s, so the key must come from %s", in.describeUnmounted(), keySource),
				Advice: remedy.Text("check that before the restart"),
			}, nil
		}
	}
	advice, err := in.adviseMount(ctx, nextPod, secret)
	return diag.Finding{Severity: diag.Failed, Message: in.describeUnmounted(), Advice: advice}, err
}

func runsRollcallNode(pod *corev1.Pod) bool { return nodepod.UsesWrapper(workload.NodeContainer(pod)) }

func (in *checkInput) mountsKey(pod *corev1.Pod, ordinal int) bool {
	return workload.ReadsSecretEntry(&pod.Spec, in.NodeStates.Layout.SecretName(ordinal), in.NodeStates.Layout.ConsensusKeyEntry(ordinal))
}

// mountsOtherKey reports whether a pod mounts the key of another validator.
func (in *checkInput) mountsOtherKey(pod *corev1.Pod) bool {
	for ordinal := range in.NodeStates.ByOrdinal {
		if ordinal != in.Ordinal && !roster.IsAuxiliary(ordinal) && in.mountsKey(pod, ordinal) {
			return true
		}
	}
	return false
}

// podFromPreviousRevision returns a pod built from the revision that the node runs now or, if it has no pod, from the last revision
// that worked for it. The result is nil if there is no such revision, or if it was deleted.
func (in *checkInput) podFromPreviousRevision(ctx context.Context) (*corev1.Pod, error) {
	revision := cmp.Or(in.nodeState.PodRevision, in.Network.Status.ProvenRevisions[in.NodeStates.Layout.Name(in.Ordinal)])
	if revision == "" {
		return nil, nil
	}
	pod, err := in.PodFromRevision(ctx, in.Ordinal, revision)
	if fault.HasCode(err, fault.Config) && in.nodeState.PodRevision == "" {
		return nil, nil
	}
	return pod, err
}

// neededSecret is called for a pod that does not mount the validator's private key. It returns what is known about the
// validator's Secret, and whether the pod needs a key from that Secret that it does not mount.
func (in *checkInput) neededSecret(ctx context.Context, pod *corev1.Pod) (secret objectInfo, needed bool, _ error) {
	layout := in.NodeStates.Layout
	name := layout.SecretName(in.Ordinal)
	secret, err := in.referencedObject(ctx, in.Ordinal, workload.Reference{Kind: workload.KindSecret, Name: name})
	if err != nil || secret.missing { // a different check reports a missing Secret
		return secret, false, err
	}
	hasPrivateKey := slices.Contains(secret.keys, layout.ConsensusKeyEntry(in.Ordinal))
	if secret.forbidden { // the Secret cannot be read, so assume a private key unless the status records a remote signer
		hasPrivateKey = !slices.ContainsFunc(in.Network.Status.Roster, func(entry v1alpha1.RosterEntry) bool {
			return int(entry.Ordinal) == in.Ordinal && entry.RemoteSigner
		})
	}
	// With a remote signer, rollcall-node still reads the public key.
	lacksPublic := runsRollcallNode(pod) && !workload.ReadsSecretEntry(&pod.Spec, name,
		layout.ExpandPlaceholders(in.Network.Spec.Keys.PublicEntry, in.Ordinal))
	return secret, hasPrivateKey || lacksPublic, nil
}

func (in *checkInput) usesCurrentTemplate() bool {
	return in.Revision == "" || in.Revision == in.nodeState.TemplateRevision
}

func (in *checkInput) describeUnmounted() string {
	description := "the pod template of " + in.NodeStates.Layout.Workload(in.Ordinal).String()
	if !in.usesCurrentTemplate() {
		description = "revision " + in.Revision + ", which its next pod gets,"
	}
	return description + " does not mount the key in Secret " + in.NodeStates.Layout.SecretName(in.Ordinal)
}

// adviseMount returns the advice for a pod template that does not mount the validator's key.
func (in *checkInput) adviseMount(ctx context.Context, nextPod *corev1.Pod, secret objectInfo) (remedy.Advice, error) {
	layout := in.NodeStates.Layout
	template, err := in.PodFromRevision(ctx, in.Ordinal, "")
	if err != nil {
		return remedy.None, err
	}
	if in.mountsKey(template, in.Ordinal) {
		return remedy.New("the pending pod template mounts it, so deploy it first: %s", remedy.RollOutdated()), nil
	}
	name, inSharedStatefulSet := layout.Name(in.Ordinal), in.NodeStates.SharedStatefulSet != nil
	advice := remedy.FixTemplate.WithText("mount Secret %s in the pod template", layout.SecretName(in.Ordinal)).Advice()
	if inSharedStatefulSet && runsRollcallNode(nextPod) && name == fmt.Sprint("validator-", in.Ordinal) {
		accounts := max(in.Ordinal+1, int(in.Network.Spec.Safety.MaxValidators), len(in.NodeStates.ExpectedValidators()))
		advice = remedy.New("%s (for a generated manifest, generate it again with --accounts %d, and apply it)", advice, accounts)
	}
	needsRoll := !in.usesCurrentTemplate() || in.nodeState.PodRevision == in.nodeState.TemplateRevision || !in.nodeState.ExpectsPod
	if inSharedStatefulSet && needsRoll { // until a rolling restart deploys the edited template, a new pod gets the revision of the running pods
		advice = remedy.New("%s, and deploy that with %s", advice, remedy.RollOutdated())
	}
	switch {
	case inSharedStatefulSet && secret.generatedFor == name:
		advice = remedy.New("restore the mount with %s, or %s", remedy.RestoreCandidate(name), advice)
	case !runsRollcallNode(nextPod):
		advice = remedy.New("%s; if the node gets its key in another way, set publicKey in its entry of spec.workload.nodes", advice)
	}
	return advice, nil
}
