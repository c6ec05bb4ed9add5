package reconciler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// When a validator's consensus key moves to another Kubernetes cluster, another ValidatorNetwork or a remote signer,
// Rollcall removes it from the old Secret. A GitOps tool or a restore can put it back there; the key has then
// "returned". The validator could sign from two places at once, so this file searches for returned keys and stops the
// workloads that would load them.

// checkReturnedKeys searches for returned keys, stops the workloads that would load them, and records the condition
// KeyReturned. It waits neither for the chain nor for the network's lock: an operation can hold the lock for hours, and
// one block suffices for a double signature. duringRun is true while an operation is running; the search then covers
// fewer places.
func checkReturnedKeys(ctx context.Context, s *step.Session, duringRun bool) error {
	n := s.Network
	found := keycopy.Search{Clients: s.Clients, Layout: roster.LayoutOf(n), SkipWithoutStatefulSet: duringRun}.FindCopies(ctx, keycopy.ForbiddenLocations(n))
	if len(found.ReadErrors) > 0 && !duringRun {
		s.Log.Warn("the search for copies of consensus keys is incomplete", "error", found.ReadErrors[0])
	}
	var lines []string
	for _, keyCopy := range found.Copies {
		line := keyCopy.Describe(n)
		if err := stopFormerWorkload(ctx, s, keyCopy); err != nil {
			s.Log.Warn("failed to stop a workload with a returned key", "secret", keyCopy.Secret, "cluster", keyCopy.Cluster, "error", err)
			line += "; Rollcall has not stopped that workload"
		}
		lines = append(lines, line)
	}
	if incomplete := duringRun || len(found.ReadErrors) > 0; incomplete && network.KeyReturned(n) != "" {
		return nil // keep the condition, because the copy that it reports may be in a place that was not searched
	}
	if len(lines) > 0 {
		lines = append(lines, keycopy.RemovalAdvice)
	}
	return recordReturnedKeys(ctx, s, strings.Join(lines, "; "))
}

func recordReturnedKeys(ctx context.Context, s *step.Session, message string) error {
	if message == network.KeyReturned(s.Network) {
		return nil
	}
	var changed bool
	// Token is the lock's fencing token, which rises with each acquisition. This write reuses the latest recorded token.
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		changed = network.SetKeyReturned(n, message)
		return changed
	})
	switch {
	case fault.HasCode(err, fault.LockLost):
		return nil // a run has just started; the next reconciliation writes with that run's token
	case err != nil:
		return err
	}
	s.Network = n
	if changed && message != "" {
		s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventKeyReturned, message)
	}
	return nil
}

// stopFormerWorkload scales down the StatefulSet that would load a returned key, unless the chain may depend on its
// pod.
func stopFormerWorkload(ctx context.Context, s *step.Session, keyCopy keycopy.Copy) error {
	n, layout := s.Network, roster.LayoutOf(s.Network)
	if !isInFormerLocation(n, keyCopy) {
		return nil
	}
	if !layout.HasNamedValidators() || !layout.HasOwnStatefulSet(keyCopy.Ordinal) {
		return errors.New("the validator has no StatefulSet of its own")
	}
	clients, name := s.Clients.ForCluster(keyCopy.Cluster), layout.StatefulSetName(keyCopy.Ordinal)
	set, err := clients.Kube.AppsV1().StatefulSets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil || workload.Replicas(set) == 0 {
		return err
	}
	stop := workload.Fence
	// workload.Fence scales the StatefulSet to zero and adds a scheduling gate, so that its pod cannot start again.
	// workload.Stop omits the gate, which would do harm in two cases:
	//   - spec.workload.template names a StatefulSet that Rollcall copies for new validators. If this StatefulSet were
	//     copied, the copies would inherit the gate.
	//   - The validator has a remote signer, and is being moved to another cluster. If that move is rolled back, the
	//     pod must be able to start here again.
	if move := network.ClusterMoveOf(n, keyCopy.Ordinal); n.Spec.Workload.Template != "" || move != nil && move.RemoteSigner {
		stop = workload.Stop
	}
	check := func(ctx context.Context) error { return confirmStopStillNeeded(ctx, s, keyCopy) }
	if err := stop(ctx, clients, name, workload.WriteAuth{Token: max(n.Status.Token, n.Spec.Token), Network: n.Name, CheckLock: check}); err != nil {
		return err
	}
	s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventSourceStopped,
		fmt.Sprintf("StatefulSet %s%s was scaled to zero, because the key of %s has returned to it",
			name, kube.ClusterSuffix(keyCopy.Cluster), layout.DisplayName(keyCopy.Ordinal)))
	return nil
}

// isInFormerLocation reports whether a key copy is in a Kubernetes cluster or a ValidatorNetwork that the validator has
// moved out of. It is false if the validator's remote signer still uses the chain node in that place.
func isInFormerLocation(n *v1alpha1.ValidatorNetwork, keyCopy keycopy.Copy) bool {
	movedOut := keyCopy.Cluster != roster.LayoutOf(n).Cluster(keyCopy.Ordinal) || slices.Contains(census.ValidatorsWithMovedKey(n), keyCopy.Ordinal)
	return movedOut && keycopy.ForbiddenLocations(n)[keyCopy.Cluster][keyCopy.Ordinal] != ""
}

// confirmStopStillNeeded checks immediately before the write that the StatefulSet must still be stopped. Other writers
// check at this point that they still hold the lock, but this process holds no lock.
func confirmStopStillNeeded(ctx context.Context, s *step.Session, keyCopy keycopy.Copy) error {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	if !isInFormerLocation(n, keyCopy) {
		return errors.New("a handover has just requested the key there")
	}
	layout := roster.LayoutOf(n)
	if layout.Cluster(keyCopy.Ordinal) == keyCopy.Cluster {
		return nil
	}
	// The key copy is in a cluster other than the validator's assigned cluster. Suppose that a user has moved the
	// validator by hand: the user has stopped it in the assigned cluster, and started it with the copy. The pod with
	// the copy is then the only signer, and must keep running.
	assignedSet, err := workload.StatefulSetOf(ctx, s.Clients, layout, keyCopy.Ordinal)
	if err == nil && workload.Replicas(assignedSet) == 0 {
		return fmt.Errorf("the validator is stopped in cluster %s", layout.Cluster(keyCopy.Ordinal))
	}
	return err
}
