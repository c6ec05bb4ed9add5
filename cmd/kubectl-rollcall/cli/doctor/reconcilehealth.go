package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// This file finds out whether the network's own watcher and reconcile CronJob work.

// examineWatcher reports a failure if any pod crashes or cannot start. A ready standby proves nothing, because only the leader reconciles.
func (s reconcilerSite) examineWatcher(ctx context.Context, d *appsv1.Deployment) (reconciler, error) {
	if ptr.Deref(d.Spec.Replicas, 1) == 0 {
		return reconciler{reconcilerIdle, "Deployment " + d.Name + " is scaled to 0", s.kubectl("scale deployment %s --replicas=1", d.Name).Advice()}, nil
	}
	pods, err := s.Kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(d.Spec.Selector)})
	if err != nil {
		return reconciler{}, err
	}
	for _, pod := range pods.Items {
		if pod.DeletionTimestamp != nil || workload.IsFinished(&pod) { // the Deployment has replaced it
			continue
		}
		for _, status := range pod.Status.ContainerStatuses {
			exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
			if status.State.Running == nil && exit != nil && exit.ExitCode != 0 {
				return failingReconciler("the watcher's pod "+pod.Name+" crashes", runs.ContainerFailure(exit.Reason, int(exit.ExitCode), exit.Message),
					remedy.New("for the log, run: %s", s.kubectl("logs %s --previous", pod.Name))), nil
			}
		}
		if problem := workload.Diagnose(&pod); problem.Persistence == workload.ProblemPermanent {
			return reconciler{reconcilerFails, "the watcher cannot start: " + problem.Text, s.kubectl("describe pod %s", pod.Name).Advice()}, nil
		}
	}
	if d.Status.ReadyReplicas == 0 {
		return reconciler{reconcilerIdle, "Deployment " + d.Name + " has no ready pod", s.kubectl("describe deployment %s", d.Name).Advice()}, nil
	}
	return reconciler{state: reconcilerWorks}, nil
}

// examineCronJob judges a reconcile CronJob by its newest Jobs that have ended. A Job that only reports drift exits with 0.
func (s reconcilerSite) examineCronJob(ctx context.Context, cronJob *batchv1.CronJob) (reconciler, error) {
	if ptr.Deref(cronJob.Spec.Suspend, false) {
		return reconciler{reconcilerIdle, "CronJob " + cronJob.Name + " is suspended, and no watcher is ready",
			s.kubectl(`patch cronjob %s -p '{"spec":{"suspend":false}}'`, cronJob.Name).Advice()}, nil
	}
	list, err := s.Kube.BatchV1().Jobs(s.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return reconciler{}, err
	}
	jobs := slices.DeleteFunc(list.Items, func(job batchv1.Job) bool { return !metav1.IsControlledBy(&job, cronJob) })
	slices.SortFunc(jobs, func(a, b batchv1.Job) int {
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time), strings.Compare(b.Name, a.Name))
	})
	var newestFailure reconciler
	for _, job := range jobs {
		outcome, hasEnded := runs.Jobs{Kube: s.Kube, Namespace: s.Namespace}.Outcome(ctx, &job)
		if outcome.Succeeded {
			break
		}
		if !hasEnded || slices.Contains(waitingCodes, outcome.Code) {
			continue
		}
		if newestFailure.state == reconcilerFails {
			return newestFailure, nil
		}
		newestFailure = failingReconciler(fmt.Sprintf("Job %s of CronJob %s has failed", job.Name, cronJob.Name), outcome.Failure,
			remedy.New("for details, run: %s; after the fix, wait for the next Job, or run: %s", s.detailsCommand(job.Name, outcome.Code),
				s.kubectl("create job reconcile-%.5s --from=cronjob/%s", job.UID, cronJob.Name)))
		if !slices.Contains(passingCodes, outcome.Code) {
			return newestFailure, nil
		}
	}
	return reconciler{state: reconcilerWorks}, nil
}

var (
	// waitingCodes are the exit codes of a Job that has left the work to another run, or to a user who signs offline.
	waitingCodes = []fault.Code{fault.LockBusy, fault.LockLost, fault.SignatureRequired}
	// passingCodes come from the state of the chain, which the next Job may find changed. They count if two Jobs in a row have failed.
	passingCodes = []fault.Code{fault.Refused, fault.TimedOut, fault.Chain, fault.Transient}
)

// detailsCommand returns the command that explains a failed Job. Without an exit code, the Job may have had no pod that ran.
func (s reconcilerSite) detailsCommand(job string, code fault.Code) remedy.Command {
	if code == fault.OK {
		return s.kubectl("describe job %s", job)
	}
	return s.kubectl("logs job/%s", job)
}

// failingReconciler returns the failure of a reconciler's container, with the container's own advice before next.
func failingReconciler(headline string, failure runs.Failure, next remedy.Advice) reconciler {
	report := failure.Report
	cause := strings.Join(slices.DeleteFunc([]string{headline, report.Summary, report.Cause}, func(part string) bool { return part == "" }), ": ")
	return reconciler{reconcilerFails, cause, remedy.Join("; ", remedy.RestoreAdvice(termination.OneLine(report.Next), report.Commands), next)}
}
