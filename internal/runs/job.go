package runs

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/sethvargo/go-retry"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Jobs is the Runner for clusters without Argo. Each operation has a suspended CronJob, which serves as the template of its Jobs.
type Jobs struct {
	Kube      kubernetes.Interface
	Namespace string
}

// Submit implements Runner.
func (j Jobs) Submit(ctx context.Context, request Request) (Run, error) {
	cronJobs := j.Kube.BatchV1().CronJobs(j.Namespace)
	cronJob, err := cronJobs.Get(ctx, request.Template, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return Run{}, fault.New(fault.Config, "CronJob %s/%s, the template for the Job, does not exist", j.Namespace, request.Template).
			WithAdvice("install Rollcall in this namespace (docs/guides/install.md), upgrade it (docs/guides/upgrade-rollcall.md), or select another namespace with -n")
	}
	if err != nil {
		return Run{}, kube.WrapAPIError(err, "get", "cronjobs.batch", j.Namespace, request.Template)
	}
	if err := CheckRevision("CronJob", cronJob); err != nil {
		return Run{}, err
	}
	job := request.newJob(cronJob)
	created, err := j.Kube.BatchV1().Jobs(j.Namespace).Create(ctx, job, metav1.CreateOptions{})
	if err != nil {
		return Run{}, kube.WrapAPIError(err, "create", "jobs.batch", j.Namespace, job.Name)
	}
	return Run{Kind: jobKind, Namespace: j.Namespace, Name: job.Name, UID: string(created.UID)}, nil
}

// newJob returns the Job that "kubectl create job --from" would create, with the request's parameters added.
func (r Request) newJob(cronJob *batchv1.CronJob) *batchv1.Job {
	template := cronJob.Spec.JobTemplate.DeepCopy()
	job := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Name: ShortenName(r.Name, maxNameLength), Labels: template.Labels, Annotations: map[string]string{"cronjob.kubernetes.io/instantiate": "manual"},
			// The owner reference makes the CronJob's history limits apply to this Job.
			OwnerReferences: []metav1.OwnerReference{{
				APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "CronJob", Name: cronJob.Name, UID: cronJob.UID, Controller: new(true),
			}},
		},
		Spec: template.Spec,
	}
	maps.Copy(job.Annotations, template.Annotations)
	values := map[string]string{}
	if r.Network != "" {
		values["network"] = r.Network
	}
	maps.Copy(values, r.Parameters)
	for i := range job.Spec.Template.Spec.Containers {
		setVariables(&job.Spec.Template.Spec.Containers[i], values)
	}
	return job
}

// setVariables sets the environment variable of each parameter in a container.
func setVariables(c *corev1.Container, parameters map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		v := corev1.EnvVar{Name: operation.EnvVar(name), Value: parameters[name]}
		if i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == v.Name }); i >= 0 {
			c.Env[i] = v
		} else {
			c.Env = append(c.Env, v)
		}
	}
}

// Follow implements Runner.
func (j Jobs) Follow(ctx context.Context, run Run, options FollowOptions) (outcome Outcome, err error) {
	var lastErr error
	err = backoff.Retry(ctx, retry.NewConstant(followInterval), func(ctx context.Context) error {
		job, err := j.Kube.BatchV1().Jobs(j.Namespace).Get(ctx, run.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return run.deletedError()
		}
		lastErr = err
		if err != nil {
			return retry.RetryableError(err)
		}
		if ended, hasEnded := j.Outcome(ctx, job); hasEnded {
			outcome = ended
			return nil
		}
		if j.podSucceeded(ctx, run) {
			outcome = Outcome{Succeeded: true, UID: string(job.UID)}
			return nil
		}
		if reason := j.podRejectionReason(ctx, job); reason != "" {
			return j.podRejectedError(ctx, run, options, reason)
		}
		return retry.RetryableError(fmt.Errorf("%s has not ended", run))
	})
	if err != nil && ctx.Err() != nil && lastErr != nil {
		return outcome, run.followTimeoutError(ctx, lastErr)
	}
	return outcome, err
}

// Outcome returns how a Job has ended. It takes the cause of a failure from the Job's last pod, if that pod still exists.
func (j Jobs) Outcome(ctx context.Context, job *batchv1.Job) (outcome Outcome, hasEnded bool) {
	i := slices.IndexFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed)
	})
	if i < 0 {
		return outcome, false
	}
	condition := job.Status.Conditions[i]
	outcome = Outcome{Succeeded: condition.Type == batchv1.JobComplete, Failure: failureWithoutCode(condition.Message), UID: string(job.UID)}
	if !outcome.Succeeded {
		if failure, known := j.lastFailure(ctx, Run{Kind: jobKind, Namespace: j.Namespace, Name: job.Name}); known {
			outcome.Failure = failure
		}
	}
	return outcome, true
}

// podRejectedError returns the error for a Job whose pod the API server has rejected. It deletes the Job if the options ask for that.
func (j Jobs) podRejectedError(ctx context.Context, run Run, options FollowOptions, reason string) error {
	consequence := remedy.New("it may still start unless you run %s", remedy.Kubectl("delete %s", run.Ref()).InNamespace(j.Namespace))
	if options.DeleteIfNotStarted {
		j.Delete(ctx, run)
		consequence = remedy.Text("it was deleted and nothing was changed")
	}
	return fault.New(fault.Config, "%s cannot create its pod; %s", run, consequence).Because("%s", reason).
		WithAdvice(
			"if the namespace has a CPU or memory quota, add a LimitRange with defaults; see docs/guides/cluster-requirements.md#quotas-and-limit-ranges")
}

// podSucceeded reports whether all containers of one of a Job's pods have exited with 0. The Job's
// status shows that only some seconds later, when the kubelet has torn the pod down.
func (j Jobs) podSucceeded(ctx context.Context, run Run) bool {
	pods, err := j.Kube.CoreV1().Pods(j.Namespace).List(ctx, metav1.ListOptions{LabelSelector: run.PodSelector()})
	return err == nil && slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
		succeeded := 0
		for _, s := range p.Status.ContainerStatuses {
			if state := s.State.Terminated; state != nil && state.ExitCode == 0 {
				succeeded++
			}
		}
		return succeeded == len(p.Spec.Containers)
	})
}

// podRejectionReason returns why a Job could not create its first pod, such as a quota or an admission policy, or "" if
// there is no such failure. If the client is not permitted to list events, the result is also "", and the caller keeps
// waiting.
func (j Jobs) podRejectionReason(ctx context.Context, job *batchv1.Job) string {
	if job.Status.Active+job.Status.Failed+job.Status.Succeeded > 0 {
		return ""
	}
	events, err := j.Kube.EventsV1().Events(j.Namespace).List(ctx, metav1.ListOptions{
		FieldSelector: fields.Set{"regarding.uid": string(job.UID), "reason": "FailedCreate"}.String(), Limit: 1,
	})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	return events.Items[0].Note
}

// Delete removes a Job and its pods, even if ctx has ended.
func (j Jobs) Delete(ctx context.Context, run Run) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	background := metav1.DeletePropagationBackground
	// If this fails, the Job's TTL removes it later.
	_ = j.Kube.BatchV1().Jobs(j.Namespace).Delete(ctx, run.Name, metav1.DeleteOptions{PropagationPolicy: &background})
}

// lastFailure returns why a Job's last pod failed.
func (j Jobs) lastFailure(ctx context.Context, run Run) (failure Failure, known bool) {
	pods, err := j.Kube.CoreV1().Pods(j.Namespace).List(ctx, metav1.ListOptions{LabelSelector: run.PodSelector()})
	if err != nil || len(pods.Items) == 0 {
		return Failure{}, false
	}
	lastPod := slices.MaxFunc(pods.Items, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	for _, s := range lastPod.Status.ContainerStatuses {
		if state := s.State.Terminated; state != nil && state.ExitCode != 0 {
			return ContainerFailure(state.Reason, int(state.ExitCode), state.Message), true
		}
	}
	return Failure{}, false
}
