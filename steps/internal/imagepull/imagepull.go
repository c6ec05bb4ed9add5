// Package imagepull makes the validators' Kubernetes nodes pull new images before a restart, so that
// no validator misses blocks during a pull.
package imagepull

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/kube/pullpod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// kubeletLimit is how long a kubelet may take to report on a new pod.
const kubeletLimit = 30 * time.Second

// Pull pulls the images that a validator's next pod needs and its pod lacks. cause is empty unless
// there is evidence that the Kubernetes node of the validator failed cannot pull one.
func Pull(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals, limit time.Duration, next func(workload.Unit) []string) (failed int, cause string, waited bool, err error) {
	started, err := start(ctx, s, u, ordinals, next)
	defer remove(ctx, s, u, started)
	switch {
	case ctx.Err() != nil || fault.Is(err, fault.LockLost):
		return 0, "", false, err
	case apierrors.IsForbidden(err) && kube.Refusal(err.Error()).Empty():
		s.Warn(remedy.New("images are not pulled in advance: permission to create pods is missing; an administrator can grant it with: %s", remedy.ApplyRBAC()))
	case err != nil:
		s.Log.Warn("images are not pulled in advance", "error", err)
	}
	if len(started) == 0 {
		return 0, "", false, nil
	}
	failed, cause, err = await(ctx, s, u, started, limit)
	return failed, cause, true, err
}

// start creates one pod for each Kubernetes node and list of images, and returns their validators.
func start(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals, next func(workload.Unit) []string) (started roster.Ordinals, err error) {
	settings, err := helperpod.Parse(s.Common.HelperPods)
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, o := range ordinals {
		unit := u.Each[o]
		if unit.Pod == nil || unit.Pod.DeletionTimestamp != nil || unit.Pod.Spec.NodeName == "" || s.Order.Uneditable(o) {
			continue
		}
		has := workload.Images(&unit.Pod.Spec)
		images := slices.DeleteFunc(next(unit), func(image string) bool { return slices.Contains(has, image) })
		key := fmt.Sprint(unit.Cluster, "/", unit.Pod.Spec.NodeName, images)
		if len(images) == 0 || seen[key] {
			continue
		}
		seen[key] = true
		set, err := workload.StatefulSetOf(ctx, s.Clients, s.Order, o)
		if err == nil && s.Held != nil {
			err = s.Held.Check(ctx)
		}
		if err != nil {
			return started, err
		}
		pod, options := pullpod.New(unit.Pod, &set.Spec.Template.Spec, images), metav1.CreateOptions{FieldManager: fieldmanager.Rollcall}
		settings.Pull(pod)
		pods := s.ClientsOf(o).Kube.CoreV1().Pods(s.Clients.Namespace)
		if _, err = pods.Create(ctx, pod, options); apierrors.IsAlreadyExists(err) { // of a run that was killed
			remove(ctx, s, u, roster.Ordinals{o})
			_, err = pods.Create(ctx, pod, options)
		}
		if err != nil {
			return started, err
		}
		s.Log.Info("pulling "+strings.Join(images, ", "), "node", unit.Pod.Spec.NodeName)
		started = append(started, o)
	}
	return started, nil
}

// remove deletes pull pods. One that remains is deleted with the validator's pod.
func remove(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	for _, o := range ordinals {
		_ = s.ClientsOf(o).Kube.CoreV1().Pods(s.Clients.Namespace).Delete(ctx, pullpod.NameFor(u.Each[o].Pod), metav1.DeleteOptions{})
	}
}

// await returns a cause only on evidence that an image cannot be pulled.
func await(ctx context.Context, s *step.Session, u *workload.Units, left roster.Ordinals, limit time.Duration) (failed int, cause string, err error) {
	began, troubles := time.Now(), map[int]workload.Diagnosis{}
	err = s.Wait(ctx, "the new images", limit, time.Second, func(ctx context.Context) (step.Outcome, error) {
		for _, o := range left {
			validator := u.Each[o].Pod
			pod, err := s.ClientsOf(o).Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, pullpod.NameFor(validator), metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				pod = &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Deleted"}}
			} else if err != nil {
				return step.Outcome{}, kube.Explain(err, "get", "pods", s.Clients.Namespace, pullpod.NameFor(validator))
			}
			switch pulled, trouble := pullpod.Progress(pod); {
			case pulled:
			case pod.Status.Phase == corev1.PodFailed, len(pod.Status.ContainerStatuses) == 0 && time.Since(began) > kubeletLimit:
				s.Log.Warn("the pod that pulls the images has not started", "node", validator.Spec.NodeName, "reason", pod.Status.Reason)
			case trouble.Outlook == workload.Lasting:
				troubles = map[int]workload.Diagnosis{o: trouble}
				return step.Done(), nil
			default:
				if trouble.Outlook == workload.Passing || troubles[o].Text == "" { // a back-off may not repeat the cause
					troubles[o] = trouble
				}
				continue
			}
			left = left.Without(roster.Ordinals{o})
			delete(troubles, o)
		}
		return step.DoneIf(len(left) == 0, plan.Count(len(left), "pull")+" to finish"), nil
	})
	if ctx.Err() != nil || err != nil && !fault.Is(err, fault.TimedOut) {
		return 0, "", err
	}
	if i := slices.IndexFunc(left, func(o int) bool { return troubles[o].Text != "" }); i >= 0 {
		return left[i], troubles[left[i]].Text, nil
	}
	if err != nil {
		s.Log.Warn("the run continues although not all images are pulled", "error", err)
	}
	return 0, "", nil
}

// BeforeHalt makes the validators' Kubernetes nodes pull the image of an upgrade or a recovery or,
// without an image, those of the pod templates. It waits for at most limit, needs no lock, and
// returns a Config error only on evidence that an image cannot be pulled.
func BeforeHalt(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals, image string, limit time.Duration) error {
	failed, cause, _, err := Pull(ctx, s, u, ordinals, limit, func(unit workload.Unit) []string {
		if image != "" && image != unit.Image {
			return []string{image}
		}
		return slices.Clone(unit.Images)
	})
	if err != nil || cause == "" {
		return err
	}
	return fault.New(fault.Config, "Kubernetes node %s cannot pull the new image of %s", u.Each[failed].Pod.Spec.NodeName, u.Order.Title(failed)).
		Because("%s", cause).Hint("%s, then %s", remedy.FixTemplate.As("fix the image or its pull secret"), remedy.CommandAgain)
}
