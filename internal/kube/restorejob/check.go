package restorejob

import (
	"cmp"
	"context"
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

var (
	// ErrNeedsFlag is in the error for a resync that lacks --home or --run-as, and may need no change of the workload.
	ErrNeedsFlag = errors.New("is unknown")
	// ErrShared is in the error for a node whose StatefulSet also runs other nodes.
	ErrShared = errors.New("cannot be stopped alone")
)

// Plan is a resync request, completed with the home directory, the user and the Kubernetes node of its Job. Home is
// empty for a node that runs the wrapper rollcall-node, which replaces the data itself and needs no Job.
type Plan struct {
	v1alpha1.ResyncRequest
	// Risk is set if it is unknown whether the node's next pod gets the same volume.
	Risk error
}

// Check returns how the data of a node would be replaced from an archive without further flags, or why its
// workload does not allow that. The error's hint is the change that is needed. Check writes nothing.
func Check(ctx context.Context, c *kube.Clients, u *workload.Units, ordinal int) (Plan, error) {
	if err := u.Order.RefuseEdit(ordinal); err != nil {
		return Plan{}, err
	}
	set, err := workload.StatefulSetOf(ctx, c, u.Order, ordinal)
	if err != nil || nodepod.Runs(workload.TemplateNode(set)) {
		return Plan{}, err
	}
	if err := RefuseStop(u, ordinal, set); err != nil {
		return Plan{}, err
	}
	return Complete(ctx, c, set, u.Each[ordinal].Pod, v1alpha1.ResyncRequest{})
}

// RefuseStop returns why the workload of a node cannot be scaled to zero for a Job.
func RefuseStop(u *workload.Units, ordinal int, set *appsv1.StatefulSet) error {
	switch retention := set.Spec.PersistentVolumeClaimRetentionPolicy; {
	case u.Each[ordinal].Obstacle != nil:
		return u.Each[ordinal].Obstacle
	case u.Shared(ordinal):
		return fault.New(fault.Refused, "%s does not run rollcall-node, and its pod %w in %s", u.Order.Title(ordinal), ErrShared, title(set)).
			Hint("give each node a StatefulSet of its own")
	case u.Each[ordinal].Controller != "":
		return workload.RefuseEdit(set.Name, u.Each[ordinal].Controller)
	case retention != nil && retention.WhenScaled == appsv1.DeletePersistentVolumeClaimRetentionPolicyType &&
		len(set.Spec.VolumeClaimTemplates) > 0:
		return fault.New(fault.Refused, "%s would delete its claims, and with them the signing state, when a resync stops its pod", title(set)).
			Hint("retain the claims: %s", edit.Patch("StatefulSet", set, `{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}`))
	}
	return nil
}

// Complete adds to a user's request what its Job needs. pod is the node's listed pod; nil if it has none.
func Complete(ctx context.Context, c *kube.Clients, set *appsv1.StatefulSet, pod *corev1.Pod, r v1alpha1.ResyncRequest) (p Plan, err error) {
	p.ResyncRequest = r
	if p.RunAsUser == nil && pod != nil && templateUser(set) == nil {
		if p.RunAsUser, err = runningUser(ctx, c.Of(pod), pod); err != nil {
			return p, err
		}
	}
	_, userErr := securityContext(set, p.RunAsUser)
	if p.Home, err = homeOf(set, r.Home); err != nil {
		if errors.Is(userErr, ErrNeedsFlag) {
			err = fault.New(fault.Config, "the home directory of the node in %s %w, and so is its user", title(set), ErrNeedsFlag).
				Hint("specify the directory that contains data/ with --home DIR, and the user ID of the node's process with --run-as UID")
		}
		return p, err
	}
	s, err := storageOf(set, p.Home)
	if err == nil && s.onHost() {
		err = p.pinToHost(ctx, c.Of(pod), set, pod)
	}
	return p, cmp.Or(err, userErr)
}

// title names a workload in a message.
func title(set *appsv1.StatefulSet) string { return workload.Of(set).String() }
