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

// checkKeys searches for a consensus key that has reappeared in a Secret that it was moved out of (its source). It
// stops the workload that would load that copy, and records the condition KeyReturned. It waits neither for the
// chain nor for the lock: a run may last for hours, and one block suffices for a double signature.
func checkKeys(ctx context.Context, s *step.Session, duringRun bool) error {
	n := s.Network
	found := keycopy.Search{Clients: s.Clients, Order: roster.OrderOf(n), OnlyInstalled: duringRun}.In(ctx, keycopy.Forbidden(n))
	if len(found.Unread) > 0 && !duringRun {
		s.Log.Warn("the search for copies of consensus keys is incomplete", "error", found.Unread[0])
	}
	var lines []string
	for _, c := range found.Copies {
		line := c.Describe(n)
		if err := stopSource(ctx, s, c); err != nil {
			s.Log.Warn("failed to stop a workload with a returned key", "secret", c.Secret, "cluster", c.Cluster, "error", err)
			line += "; Rollcall has not stopped that workload"
		}
		lines = append(lines, line)
	}
	if partial := duringRun || len(found.Unread) > 0; partial && network.KeyReturned(n) != "" {
		return nil // the recorded copy may be in a place that was not read
	}
	if len(lines) > 0 {
		lines = append(lines, keycopy.Remedy)
	}
	return recordKeys(ctx, s, strings.Join(lines, "; "))
}

func recordKeys(ctx context.Context, s *step.Session, message string) error {
	if message == network.KeyReturned(s.Network) {
		return nil
	}
	var changed bool
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		changed = network.SetKeyReturned(n, message)
		return changed
	})
	switch {
	case fault.Is(err, fault.LockLost):
		return nil // a run has started; the next reconciliation has its token
	case err != nil:
		return err
	}
	s.Network = n
	if changed && message != "" {
		s.Event(ctx, network.Warning, v1alpha1.EventKeyReturned, message)
	}
	return nil
}

// stopSource stops the StatefulSet that would load a copy, unless the chain may depend on its pod.
func stopSource(ctx context.Context, s *step.Session, c keycopy.Copy) error {
	n, order := s.Network, roster.OrderOf(s.Network)
	if !isSource(n, c) {
		return nil
	}
	if !order.Named() || !order.OwnsSet(c.Ordinal) {
		return errors.New("the validator has no StatefulSet of its own")
	}
	clients, name := s.Clients.In(c.Cluster), order.StatefulSet(c.Ordinal)
	set, err := clients.Kube.AppsV1().StatefulSets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil || workload.Replicas(set) == 0 {
		return err
	}
	stop := workload.Fence
	// A StatefulSet that serves as a template is only stopped, because its copies would inherit the fence. So is the
	// source of a move with a remote signer, because the rollback of the move starts it again.
	if move := network.Move(n, c.Ordinal); n.Spec.Workload.Template != "" || move != nil && move.RemoteSigner {
		stop = workload.Stop
	}
	check := func(ctx context.Context) error { return confirmSource(ctx, s, c) }
	if err := stop(ctx, clients, name, workload.Change{Token: max(n.Status.Token, n.Spec.Token), Network: n.Name, Check: check}); err != nil {
		return err
	}
	s.Event(ctx, network.Warning, v1alpha1.EventSourceStopped,
		fmt.Sprintf("StatefulSet %s%s was scaled to zero, because the key of %s has returned to it", name, kube.InCluster(c.Cluster), order.Title(c.Ordinal)))
	return nil
}

// isSource reports whether a key copy is in a cluster or network that the validator has moved out of. It is false
// where a remote signer still needs the node.
func isSource(n *v1alpha1.ValidatorNetwork, c keycopy.Copy) bool {
	left := c.Cluster != roster.OrderOf(n).Cluster(c.Ordinal) || slices.Contains(census.Elsewhere(n), c.Ordinal)
	return left && keycopy.Forbidden(n)[c.Cluster][c.Ordinal] != ""
}

// confirmSource checks immediately before the write that the StatefulSet must still be stopped. It replaces the
// check of the lock, which this process does not hold.
func confirmSource(ctx context.Context, s *step.Session, c keycopy.Copy) error {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	if !isSource(n, c) {
		return errors.New("a handover has just requested the key there")
	}
	order := roster.OrderOf(n)
	if order.Cluster(c.Ordinal) == c.Cluster {
		return nil
	}
	// After a manual move or failover, the copy is the only signer.
	home, err := workload.StatefulSetOf(ctx, s.Clients, order, c.Ordinal)
	if err == nil && workload.Replicas(home) == 0 {
		return fmt.Errorf("the validator is stopped in cluster %s", order.Cluster(c.Ordinal))
	}
	return err
}
