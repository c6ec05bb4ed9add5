package handover

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file keeps a key from returning to the place that it leaves.

func sourceSecret(ctx context.Context, s *step.Session, ordinal int) (*corev1.Secret, error) {
	c, name := s.ClientsOf(ordinal), s.Order.Secret(ordinal)
	secret, err := c.Kube.CoreV1().Secrets(c.Namespace).Get(ctx, name, metav1.GetOptions{})
	return secret, kube.Explain(err, "get", "secrets", c.Namespace, name)
}

// refuseRestorable refuses to start a release that a deployment tool would undo. It accepts a Secret that
// has not been edited yet. A release that has begun is not checked, because its validator misses blocks.
func refuseRestorable(ctx context.Context, s *step.Session, ordinal int) error {
	secret, err := sourceSecret(ctx, s, ordinal)
	if err != nil {
		return err
	}
	if keys.PrivateEntry(secret.Data, network.Entry(s.Network, ordinal).Address) != s.Order.ConsensusEntry(ordinal) {
		return keycopy.RefuseRestorable(s.Network, ordinal, secret)
	}
	if s.Held == nil {
		s.Log.Warn("before the run, replace the private key in Secret " + secret.Name + " with the public key" + deployerAdvice(secret))
	}
	return nil
}

// originAdvice is deployerAdvice for a validator's Secret; empty if that cannot be read.
func originAdvice(ctx context.Context, s *step.Session, ordinal int) string {
	secret, err := sourceSecret(ctx, s, ordinal)
	if err != nil {
		return ""
	}
	return deployerAdvice(secret)
}

// deployerAdvice continues the advice to edit a Secret, if a tool is known to deploy it.
func deployerAdvice(secret *corev1.Secret) string {
	tool := fieldmanager.Deployer(secret)
	if tool == "" {
		return ""
	}
	return fmt.Sprintf("; %s deploys the Secret, so make that change at its origin", tool)
}

// holdsKey reports whether a validator's Secret has the private key of its roster entry.
func holdsKey(ctx context.Context, s *step.Session, ordinal int) (bool, error) {
	address, remote, err := admission.SecretKey(ctx, s, ordinal)
	return err == nil && !remote && address == network.Entry(s.Network, ordinal).Address, err
}

// refuseKeyAtSource refuses a validator whose next pod in its present cluster would get the private key.
func refuseKeyAtSource(ctx context.Context, s *step.Session, ordinal int) error {
	held, err := holdsKey(ctx, s, ordinal)
	if !held {
		return err
	}
	return fault.New(fault.Config, "Secret %s in cluster %s still holds the consensus key of %s",
		s.Order.Secret(ordinal), s.Order.Cluster(ordinal), s.Order.Title(ordinal)).
		Hint("%s, which holds only the public key, and %s; keep the private key%s",
			remedy.RemovePrivateKey.As("replace the entry %s with %s",
				s.Order.ConsensusEntry(ordinal), s.Network.Spec.Keys.PublicEntry), remedy.Again, originAdvice(ctx, s, ordinal))
}

// refuseRestored refuses to complete a release during which the private key has returned to the Secret.
func refuseRestored(ctx context.Context, s *step.Session, ordinal int) error {
	held, err := holdsKey(ctx, s, ordinal)
	if fault.Is(err, fault.Config) { // a missing or invalid Secret gives a pod no key
		return nil
	}
	if !held {
		return err
	}
	return fault.New(fault.Refused, "the private key of %s has returned to Secret %s, so its pod could double-sign",
		s.Order.Title(ordinal), s.Order.Secret(ordinal)).
		Hint("do not start the new signer; %s, also in the Secret's manifest, then run: %s",
			remedy.RemovePrivateKey.As("replace the entry %s with %s",
				s.Order.ConsensusEntry(ordinal), s.Network.Spec.Keys.PublicEntry), releaseCommand(s, ordinal))
}

// fenceReleased fences the source of a key that another network gets. It does not wait for the pod, and a
// failure only warns, because the validator misses blocks until the user has the minimum signing height.
func fenceReleased(ctx context.Context, s *step.Session, ordinal int) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	set, err := workload.StatefulSetOf(ctx, s.Clients, s.Order, ordinal)
	switch {
	case err != nil:
	case nodepod.Runs(workload.TemplateNode(set)): // rollcall-node refuses a key that its volume has released
		return
	case !s.Order.Named() || s.Order.SharesSigner(ordinal):
		err = errors.New("the fence needs a validator with one node in a StatefulSet of its own")
	case s.Network.Spec.Workload.Template != "":
		err = errors.New("spec.workload.template is set, so Rollcall copies and starts the StatefulSets")
	default:
		err = gate.Fence(ctx, s, ordinal, s.Order.Cluster(ordinal))
	}
	if err != nil {
		s.Log.Warn("pod "+s.Order.Pod(ordinal)+" is not fenced, and would double-sign if the private key returned to its Secret: remove the key from every manifest", "error", err)
		return
	}
	s.Log.Info("StatefulSet " + set.Name + " is scaled to zero, and fenced with the scheduling gate " + workload.KeyMovedGate)
}

// unfence prepares a StatefulSet that a key has left for the return of that key.
func unfence(ctx context.Context, s *step.Session, ordinal int) (removed bool, err error) {
	return workload.Unfence(ctx, s.ClientsOf(ordinal), s.Order.StatefulSet(ordinal), s.Change())
}

// unfenceArrival is unfence for handover --in, and returns the units afterwards. A node with a temporary key starts at once.
func unfenceArrival(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, temporary bool) (*workload.Units, error) {
	if !s.Order.Named() || u.Each[ordinal].Image == "" {
		return u, nil
	}
	removed, err := unfence(ctx, s, ordinal)
	if err == nil && removed && temporary {
		err = gate.StartNode(ctx, s, admission.Move, ordinal)
	}
	if err != nil || !removed {
		return u, err
	}
	return s.Workload.List(ctx)
}

// refuseFenced explains a destination that cannot start, because the key has left it earlier.
func refuseFenced(ctx context.Context, s *step.Session, ordinal int) error {
	set, err := workload.StatefulSetOf(ctx, s.Clients, s.Order, ordinal)
	if err != nil || !workload.HasFence(set) {
		return nil //nolint:nilerr // the caller refuses the node in any case
	}
	return fault.New(fault.Refused, "StatefulSet %s starts no pod, because an earlier move has left the scheduling gate %s", set.Name, workload.KeyMovedGate).
		Hint("delete the StatefulSet and its volume, install it again, and once its node is synced, run: %s", moveCommand(s, ordinal, s.Order.Cluster(ordinal)))
}

// UnfenceSuccessors starts the fenced nodes that have got the keys of a new validator, except in a dry run.
func UnfenceSuccessors(ctx context.Context, s *step.Session, u *workload.Units, successors roster.Ordinals) error {
	if s.Held == nil {
		return nil
	}
	for _, o := range successors {
		if _, err := unfenceArrival(ctx, s, u, o, true); err != nil {
			return err
		}
	}
	return nil
}
