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
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Jobs is the Runner that needs no Argo. It creates each Job from a suspended CronJob.
type Jobs struct {
	Kube      kubernetes.Interface
	Namespace string
}

// Submit implements Runner.
func (j Jobs) Submit(ctx context.Context, r Request) (Run, error) {
	cronJobs := j.Kube.BatchV1().CronJobs(j.Namespace)
	c, err := cronJobs.Get(ctx, r.Template, metav1.GetOptions{})
	if apierrors.IsNotFound(err) && operation.Of(r.Template).ChangesKey {
		// The first release runs these operations, but has no CronJobs for them.
		parameters := map[string]string{operation.ParamOperation: r.Template}
		maps.Copy(parameters, r.Parameters)
		r.Parameters = parameters
		c, err = cronJobs.Get(ctx, operation.Roll, metav1.GetOptions{})
	}
	if apierrors.IsNotFound(err) {
		return Run{}, fault.New(fault.Config, "CronJob %s/%s, the template for the Job, does not exist", j.Namespace, r.Template).
			Hint("install Rollcall in this namespace (docs/guides/install.md), or select another namespace with -n")
	}
	if err != nil {
		return Run{}, kube.Explain(err, "get", "cronjobs.batch", j.Namespace, r.Template)
	}
	// The first release ignores noRollback, and its CronJob does not set the variable.
	if slices.Contains(r.Required, operation.ParamNoRollback) && !hasVariable(c, operation.ParamNoRollback) {
		return Run{}, unsupported("CronJob", j.Namespace, c.Name, operation.ParamNoRollback)
	}
	job := r.job(c)
	created, err := j.Kube.BatchV1().Jobs(j.Namespace).Create(ctx, job, metav1.CreateOptions{})
	if err != nil {
		return Run{}, kube.Explain(err, "create", "jobs.batch", j.Namespace, job.Name)
	}
	return Run{Kind: jobKind, Namespace: j.Namespace, Name: job.Name, UID: string(created.UID)}, nil
}

// sets reports whether a CronJob sets the variable of a parameter.
func hasVariable(c *batchv1.CronJob, parameter string) bool {
	return slices.ContainsFunc(c.Spec.JobTemplate.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == operation.Variable(parameter) })
	})
}

// job returns the Job that kubectl create job --from would create, with the request's parameters added.
func (r Request) job(c *batchv1.CronJob) *batchv1.Job {
	t := c.Spec.JobTemplate.DeepCopy()
	job := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Name: Short(r.Name, maxName), Labels: t.Labels, Annotations: map[string]string{"cronjob.kubernetes.io/instantiate": "manual"},
			// The owner reference makes the CronJob's history limits apply to this Job.
			OwnerReferences: []metav1.OwnerReference{{
				APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "CronJob", Name: c.Name, UID: c.UID, Controller: ptr.To(true),
			}},
		},
		Spec: t.Spec,
	}
	maps.Copy(job.Annotations, t.Annotations)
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
		v := corev1.EnvVar{Name: operation.Variable(name), Value: parameters[name]}
		if i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == v.Name }); i >= 0 {
			c.Env[i] = v
		} else {
			c.Env = append(c.Env, v)
		}
	}
}

// Follow implements Runner.
func (j Jobs) Follow(ctx context.Context, run Run, watch Watch) (o Outcome, err error) {
	var last error
	err = retry.Do(ctx, retry.NewConstant(followPause), func(ctx context.Context) error {
		got, err := j.Kube.BatchV1().Jobs(j.Namespace).Get(ctx, run.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return run.deleted()
		}
		last = err
		if err != nil {
			return retry.RetryableError(err)
		}
		for _, c := range got.Status.Conditions {
			if c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) {
				o = Outcome{Succeeded: c.Type == batchv1.JobComplete, Failure: described(c.Message), UID: string(got.UID)}
				return nil
			}
		}
		if j.podSucceeded(ctx, run) {
			o = Outcome{Succeeded: true, UID: string(got.UID)}
			return nil
		}
		if why := j.refused(ctx, got); why != "" {
			return j.rejected(ctx, run, watch, why)
		}
		return retry.RetryableError(fmt.Errorf("%s has not ended", run))
	})
	switch {
	case err != nil && ctx.Err() != nil && last != nil:
		return o, run.abandoned(ctx, last)
	case err == nil && !o.Succeeded:
		if failure, known := j.lastFailure(ctx, run); known {
			o.Failure = failure
		}
	}
	return o, err
}

// rejected returns the error for a Job whose pod is not admitted.
func (j Jobs) rejected(ctx context.Context, run Run, watch Watch, why string) error {
	consequence := remedy.New("it may still start unless you run %s", remedy.Kubectl("delete %s", run.Ref()).In(j.Namespace))
	if watch.Withdraw {
		j.Delete(ctx, run)
		consequence = remedy.Text("it was deleted and nothing was changed")
	}
	return fault.New(fault.Config, "%s cannot create its pod; %s", run, consequence).Because("%s", why).
		Hint("if the namespace has a CPU or memory quota, add a LimitRange with defaults; see docs/guides/cluster-requirements.md#quotas-and-limit-ranges")
}

// podSucceeded reports whether all containers of one of a Job's pods have exited with 0. The Job's
// status shows that only some seconds later, when the kubelet has torn the pod down.
func (j Jobs) podSucceeded(ctx context.Context, run Run) bool {
	l, err := j.Kube.CoreV1().Pods(j.Namespace).List(ctx, metav1.ListOptions{LabelSelector: run.Pods()})
	return err == nil && slices.ContainsFunc(l.Items, func(p corev1.Pod) bool {
		succeeded := 0
		for _, s := range p.Status.ContainerStatuses {
			if t := s.State.Terminated; t != nil && t.ExitCode == 0 {
				succeeded++
			}
		}
		return succeeded == len(p.Spec.Containers)
	})
}

// refused returns why a Job could not create its first pod, such as a quota or an admission policy. Without
// permission to list events it returns "", and the caller keeps waiting.
func (j Jobs) refused(ctx context.Context, job *batchv1.Job) string {
	if job.Status.Active+job.Status.Failed+job.Status.Succeeded > 0 {
		return ""
	}
	l, err := j.Kube.EventsV1().Events(j.Namespace).List(ctx, metav1.ListOptions{
		FieldSelector: fields.Set{"regarding.uid": string(job.UID), "reason": "FailedCreate"}.String(), Limit: 1,
	})
	if err != nil || len(l.Items) == 0 {
		return ""
	}
	return l.Items[0].Note
}

// Delete removes a Job and its pods, also when ctx has ended.
func (j Jobs) Delete(ctx context.Context, run Run) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	background := metav1.DeletePropagationBackground
	// If this fails, the Job's TTL removes it later.
	_ = j.Kube.BatchV1().Jobs(j.Namespace).Delete(ctx, run.Name, metav1.DeleteOptions{PropagationPolicy: &background})
}

// lastFailure returns why a Job's last pod failed.
func (j Jobs) lastFailure(ctx context.Context, run Run) (f Failure, known bool) {
	l, err := j.Kube.CoreV1().Pods(j.Namespace).List(ctx, metav1.ListOptions{LabelSelector: run.Pods()})
	if err != nil || len(l.Items) == 0 {
		return Failure{}, false
	}
	last := slices.MaxFunc(l.Items, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	for _, s := range last.Status.ContainerStatuses {
		if t := s.State.Terminated; t != nil && t.ExitCode != 0 {
			return containerFailure(t.Reason, int(t.ExitCode), t.Message), true
		}
	}
	return Failure{}, false
}
