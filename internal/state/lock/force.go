package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// ForceUnlock takes the lock away from the run that holds it under the given ID, such as "demo-7". It raises the
// fencing token (the number that accompanies each write of a holder), so that the holder's writes are rejected even
// before another run acquires the lock. It records the user and the reason in the lock's history and in an Event.
//
// Repeating a force-unlock succeeds. The error is fault.Config for a missing reason or an ID other than the current
// holder's, and fault.Transient if no majority of the clusters is reachable.
func (l *Lock) ForceUnlock(ctx context.Context, id, reason string) error {
	token, err := l.parseID(id)
	if err != nil {
		return err
	}
	reason = strings.TrimSpace(reason)
	if reason == "" {
		return fault.New(fault.Config, "force-unlock %s: a reason is required for the lock's audit trail", id)
	}
	ctx, cancel := context.WithTimeout(ctx, 4*l.requestTimeout())
	defer cancel()
	readings := l.readAll(ctx, l.members)
	if err := l.requireQuorum(readings); err != nil {
		return fmt.Errorf("force-unlock %s: %w", id, err)
	}
	info := l.summarize(readings)
	alreadyForced := len(info.Previous) > 0 && info.Previous[0].Token == token && info.Previous[0].Ending == endForced
	switch {
	case info.IsHeld && info.Token == token: // the ID is the current holder's, so continue
	case !info.IsHeld && alreadyForced:
		return nil
	default:
		return fault.New(fault.Config, "force-unlock %s: the ID does not match the current holder: %s", id, info.summary())
	}
	nextToken, err := l.nextToken(ctx, readings)
	if err != nil {
		return fmt.Errorf("force-unlock %s: %w", id, err)
	}
	userAndReason := describeHolder(l.holder) + ": " + reason
	if err := l.raiseToken(ctx, token, nextToken, userAndReason); err != nil {
		return fmt.Errorf("force-unlock %s: %w", id, err)
	}
	l.log.Warn("lock was force-unlocked", "id", id, "from", describeHolder(info.Holder), "by", userAndReason)
	l.recordEvent(ctx, fmt.Sprintf("%s was force-unlocked while held by %s for %s; unlocked by %s",
		id, describeHolder(info.Holder), cmp.Or(info.Holder.Operation, "an unknown operation"), userAndReason))
	return nil
}

// raiseToken frees the lock in every cluster, and raises its token from token to nextToken.
//
// If a cluster has no lock object, raiseToken creates a free one. The holder might still be in the middle of its
// acquisition. If the object stayed missing, the holder could create it with the old token, and so take that cluster
// after the force-unlock.
func (l *Lock) raiseToken(ctx context.Context, token, nextToken int64, userAndReason string) error {
	errs := queryClusters(ctx, l.members, func(ctx context.Context, cluster *memberCluster) error {
		o, err := cluster.get(ctx)
		if err != nil {
			return err
		}
		_, _, err = cluster.compareAndSwap(ctx, o, func(current *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
			o := copyOrNew(current)
			if o.Spec.Token > token {
				return nil, nil // this cluster already has a newer token
			}
			endHold(o, endForced, userAndReason, l.wallClock())
			o.Spec.Token = nextToken
			return o, nil
		})
		return err
	}, waitForAllClusters)
	updatedClusters := 0
	for _, err := range errs {
		if err == nil {
			updatedClusters++
		}
	}
	if updatedClusters < l.quorum() {
		return fault.New(fault.Transient, "%d of %d clusters were updated, %d are required", updatedClusters, len(errs), l.quorum()).
			Wrap(errors.Join(errs...))
	}
	return nil
}

// recordEvent records an Event in the first cluster that accepts it. A failure is only logged, because the lock's
// history already has the audit entry.
func (l *Lock) recordEvent(ctx context.Context, message string) {
	var errs []error
	for _, cluster := range l.members {
		err := cluster.clients.RecordEvent(ctx, kube.Event{
			Regarding: corev1.ObjectReference{
				APIVersion: v1alpha1.GroupVersion.String(), Kind: v1alpha1.LockKind.Kind, Name: l.name, Namespace: cluster.clients.Namespace,
			},
			Type: corev1.EventTypeWarning, Reason: v1alpha1.EventForceUnlocked, Action: "force-unlock", Note: message,
		}, l.wallClock())
		if err == nil {
			return
		}
		errs = append(errs, err)
	}
	l.log.Warn("failed to record an event", "error", errors.Join(errs...))
}
