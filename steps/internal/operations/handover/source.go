package handover

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file keeps a consensus key from signing again in the pod that had it before (the source), after a handover has
// moved the key elsewhere. To release a key is to remove it from the source's pod. To fence a StatefulSet is to scale
// it to zero, and to add a scheduling gate that keeps its pod from starting.

func sourceSecret(ctx context.Context, s *step.Session, ordinal int) (*corev1.Secret, error) {
	clients, name := s.ClientsOf(ordinal), s.Layout.SecretName(ordinal)
	secret, err := clients.Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	return secret, kube.WrapAPIError(err, "get", "secrets", clients.Namespace, name)
}

// checkKeyWillStayRemoved returns an error if a deployment tool would put the private key back into the Secret. If the
// Secret still holds the key, there is no removal to check yet; a dry run then logs a reminder to remove the key.
// Callers skip this check once the release has begun, because the validator is then missing blocks.
func checkKeyWillStayRemoved(ctx context.Context, s *step.Session, ordinal int) error {
	secret, err := sourceSecret(ctx, s, ordinal)
	if err != nil {
		return err
	}
	if keys.FindPrivateKeyEntry(secret.Data, network.RosterEntryOf(s.Network, ordinal).Address) != s.Layout.ConsensusKeyEntry(ordinal) {
		return keycopy.CheckKeyRemovedAtOrigin(s.Network, ordinal, secret)
	}
	if s.LockHold == nil {
		s.Log.Warn("before the run, replace the private key in Secret " + secret.Name + " with the public key" + deployerAdvice(secret))
	}
	return nil
}

// secretDeployerAdvice reads a validator's Secret and returns deployerAdvice for it, or an empty string if the Secret
// cannot be read.
func secretDeployerAdvice(ctx context.Context, s *step.Session, ordinal int) string {
	secret, err := sourceSecret(ctx, s, ordinal)
	if err != nil {
		return ""
	}
	return deployerAdvice(secret)
}

// deployerAdvice returns text to append to the advice to edit a Secret. The text names the tool that deploys the
// Secret, and is empty if no tool is known.
func deployerAdvice(secret *corev1.Secret) string {
	tool := fieldmanager.SecretDeployer(secret)
	if tool == "" {
		return ""
	}
	return fmt.Sprintf("; %s deploys the Secret, so make that change at its origin", tool)
}

// secretHoldsPrivateKey reports whether a validator's Secret has the private key for its address in status.roster.
func secretHoldsPrivateKey(ctx context.Context, s *step.Session, ordinal int) (bool, error) {
	address, publicKeyOnly, err := precondition.ReadSecretKey(ctx, s, ordinal)
	return err == nil && !publicKeyOnly && address == network.RosterEntryOf(s.Network, ordinal).Address, err
}

// checkKeyRemovedFromSource returns an error if the validator's next pod in its current cluster would get the private
// key.
func checkKeyRemovedFromSource(ctx context.Context, s *step.Session, ordinal int) error {
	hasKey, err := secretHoldsPrivateKey(ctx, s, ordinal)
	if !hasKey {
		return err
	}
	return fault.New(fault.Config, "Secret %s in cluster %s still holds the consensus key of %s",
		s.Layout.SecretName(ordinal), s.Layout.Cluster(ordinal), s.Layout.DisplayName(ordinal)).
		WithAdvice("%s, which holds only the public key, and %s; keep the private key%s",
			remedy.RemovePrivateKey.WithText("replace the entry %s with %s",
				s.Layout.ConsensusKeyEntry(ordinal), s.Network.Spec.Keys.PublicEntry), remedy.RunAgain, secretDeployerAdvice(ctx, s, ordinal))
}

// checkKeyNotRestored returns an error if the private key has returned to the Secret during the release.
func checkKeyNotRestored(ctx context.Context, s *step.Session, ordinal int) error {
	hasKey, err := secretHoldsPrivateKey(ctx, s, ordinal)
	if fault.HasCode(err, fault.Config) { // a missing or invalid Secret gives a pod no key
		return nil
	}
	if !hasKey {
		return err
	}
	return fault.New(fault.Refused, "the private key of %s has returned to Secret %s, so its pod could double-sign",
		s.Layout.DisplayName(ordinal), s.Layout.SecretName(ordinal)).
		WithAdvice("do not start the new signer; %s, also in the Secret's manifest, then run: %s",
			remedy.RemovePrivateKey.WithText("replace the entry %s with %s",
				s.Layout.ConsensusKeyEntry(ordinal), s.Network.Spec.Keys.PublicEntry), releaseCommand(s, ordinal))
}

// statefulSetToFence returns the StatefulSet to fence when a validator's key moves to another ValidatorNetwork; nil if the source needs
// no fence. A fault.Config error means that the source needs a fence, and cannot have one.
func statefulSetToFence(ctx context.Context, s *step.Session, ordinal int) (*appsv1.StatefulSet, error) {
	statefulSet, err := workload.StatefulSetOf(ctx, s.Clients, s.Layout, ordinal)
	switch {
	case err != nil:
		return nil, err
	case nodepod.UsesWrapper(workload.TemplateNodeContainer(statefulSet)): // rollcall-node refuses a released key
		return nil, nil
	case !s.Layout.HasOwnStatefulSet(ordinal) || s.Layout.SharesSigner(ordinal):
		return nil, fault.New(fault.Config, "the fence needs a validator with one node in a StatefulSet of its own")
	case s.Network.Spec.Workload.Template != "":
		return nil, fault.New(fault.Config, "spec.workload.template is set, so Rollcall copies and starts the StatefulSets")
	}
	return statefulSet, nil
}

// requireFence refuses to release a key to another ValidatorNetwork if fenceSource would fail. It accepts a release that has begun,
// because the validator is then missing blocks.
func requireFence(ctx context.Context, s *step.Session, ordinal int) error {
	pending := network.TransitionOf(s.Network, ordinal)
	if pending != nil && pending.Side == plan.SideOut || slices.Contains(census.ValidatorsWithMovedKey(s.Network), ordinal) {
		return nil
	}
	if err := s.Layout.RequireRestartable(ordinal); err != nil { // no confirmation would help
		return err
	}
	statefulSet, err := statefulSetToFence(ctx, s, ordinal)
	if statefulSet != nil {
		err = workload.DryRunFence(ctx, s.ClientsOf(ordinal), statefulSet)
	}
	if err == nil || fault.HasCode(err, fault.Transient) {
		return err
	}
	return fault.New(fault.Refused, "the pod of %s cannot be fenced, and would double-sign if the private key returned to its Secret",
		s.Layout.DisplayName(ordinal)).Wrap(err).
		WithAdvice("remove the key from every manifest, %s (in a workflow: -p withoutFence=true), and remove the source immediately afterwards",
			remedy.SetParameterTask(operation.ParamWithoutFence, "run again with --without-fence"))
}

// fenceSource fences the source of a key that moves to another ValidatorNetwork. It does not wait for the pod, and only
// warns of a failure. The reason is that the validator misses blocks until the user starts the destination. For that,
// the user needs the minimum signing height, which this run prints only when it ends.
func fenceSource(ctx context.Context, s *step.Session, ordinal int) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	statefulSet, err := statefulSetToFence(ctx, s, ordinal)
	if statefulSet != nil {
		err = gate.FenceOldNode(ctx, s, ordinal, s.Layout.Cluster(ordinal))
	}
	switch {
	case err != nil:
		s.Log.Warn("pod "+s.Layout.PodName(ordinal)+
			" is not fenced, and would double-sign if the private key returned to its Secret: remove the key from every manifest",
			"error", err)
	case statefulSet != nil:
		s.Log.Info("StatefulSet " + statefulSet.Name + " is scaled to zero, and fenced with the scheduling gate " + workload.KeyMovedGate)
	}
}

// unfence removes the scheduling gate from a StatefulSet, so that the key can return to it.
func unfence(ctx context.Context, s *step.Session, ordinal int) (removed bool, err error) {
	return workload.Unfence(ctx, s.ClientsOf(ordinal), s.Layout.StatefulSetName(ordinal), s.WorkloadWriteAuth())
}

// unfenceArrival calls unfence for a validator whose key arrives from another network, and returns the updated
// workloads. If startNode is true and there was a fence, the chain node is started immediately. That is safe only if
// the node does not have the arriving key yet.
func unfenceArrival(
	ctx context.Context, s *step.Session, workloads *workload.NodeStates, ordinal int, startNode bool,
) (*workload.NodeStates, error) {
	if !s.Layout.HasNamedValidators() || workloads.ByOrdinal[ordinal].TemplateImage == "" { // the validator has no StatefulSet of its own
		return workloads, nil
	}
	removed, err := unfence(ctx, s, ordinal)
	if err == nil && removed && startNode {
		err = gate.StartNode(ctx, s, precondition.Move, ordinal)
	}
	if err != nil || !removed {
		return workloads, err
	}
	return s.Workload.List(ctx)
}

// checkNotFenced returns an error if the destination cannot start because an earlier move has fenced it.
func checkNotFenced(ctx context.Context, s *step.Session, ordinal int) error {
	statefulSet, err := workload.StatefulSetOf(ctx, s.Clients, s.Layout, ordinal)
	if err != nil || !workload.HasKeyMovedGate(statefulSet) {
		return nil //nolint:nilerr // the caller refuses the node in any case
	}
	return fault.New(fault.Refused, "StatefulSet %s starts no pod, because an earlier move has left the scheduling gate %s",
		statefulSet.Name, workload.KeyMovedGate).
		WithAdvice("delete the StatefulSet and its volume, install it again, and once its node is synced, run: %s",
			moveCommand(s, ordinal, s.Layout.Cluster(ordinal)))
}

// UnfenceSuccessors removes the fence from the StatefulSets with the given ordinals, and starts their pods. Each of
// them was fenced when its key moved away, and is now reused for a successor: a new validator whose keys the user has
// put into the Secret. The function does nothing in a dry run.
func UnfenceSuccessors(ctx context.Context, s *step.Session, workloads *workload.NodeStates, successors roster.Ordinals) error {
	if s.LockHold == nil {
		return nil
	}
	const startNode = true
	for _, ordinal := range successors {
		if _, err := unfenceArrival(ctx, s, workloads, ordinal, startNode); err != nil {
			return err
		}
	}
	return nil
}
