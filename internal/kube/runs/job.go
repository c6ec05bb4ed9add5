package runs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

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
)

// Jobs runs the same operations without Argo, as plain Jobs that are made from a CronJob.
type Jobs struct {
	Kube      kubernetes.Interface
	Namespace string
}

// JobPods selects the pods of a Job.
func JobPods(name string) string { return batchv1.JobNameLabel + "=" + name }

// Submit makes a request's Job; Template is the CronJob's name.
func (j Jobs) Submit(ctx context.Context, r Request) (name string, err error) {
	c, err := j.Kube.BatchV1().CronJobs(j.Namespace).Get(ctx, r.Template, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", fault.New(fault.Config, "CronJob %s/%s, the template of Jobs, doesn't exist", j.Namespace, r.Template).
			Hint("install Rollcall in this namespace (docs/install.md), or choose another by -n")
	}
	if err != nil {
		return "", kube.Explain(err, "get", "cronjobs.batch", j.Namespace, r.Template)
	}
	job := r.job(c)
	if _, err = j.Kube.BatchV1().Jobs(j.Namespace).Create(ctx, job, metav1.CreateOptions{}); err != nil {
		return "", kube.Explain(err, "create", "jobs.batch", j.Namespace, job.Name)
	}
	return job.Name, nil
}

// job is what kubectl create job --from makes, with the request's parameters.
func (r Request) job(c *batchv1.CronJob) *batchv1.Job {
	t := c.Spec.JobTemplate.DeepCopy()
	job := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Name: Short(r.Name, maxName), Labels: t.Labels, Annotations: map[string]string{"cronjob.kubernetes.io/instantiate": "manual"},
			// By this the CronJob's limits count old Jobs.
			OwnerReferences: []metav1.OwnerReference{{APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "CronJob", Name: c.Name, UID: c.UID, Controller: ptr.To(true)}},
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
		set(&job.Spec.Template.Spec.Containers[i], values)
	}
	return job
}

// set gives a container the variables of a workflow's parameters.
func set(c *corev1.Container, parameters map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		v := corev1.EnvVar{Name: Variable(name), Value: parameters[name]}
		if i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == v.Name }); i >= 0 {
			c.Env[i] = v
		} else {
			c.Env = append(c.Env, v)
		}
	}
}

// Variable is the environment variable of a workflow's parameter: lockWait is
// ROLLCALL_LOCK_WAIT.
func Variable(parameter string) string {
	var b strings.Builder
	b.WriteString("ROLLCALL_")
	for _, r := range parameter {
		if unicode.IsUpper(r) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToUpper(r))
	}
	return b.String()
}

// Follow waits until a Job has ended.
func (j Jobs) Follow(ctx context.Context, name string) (o Outcome, err error) {
	var last error
	err = retry.Do(ctx, retry.NewConstant(followPause), func(ctx context.Context) error {
		got, err := j.Kube.BatchV1().Jobs(j.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return fault.New(fault.Transient, "job %s/%s is gone: somebody deleted it", j.Namespace, name).Hint("run again")
		}
		if last = err; err != nil {
			return retry.RetryableError(err)
		}
		for _, c := range got.Status.Conditions {
			if c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) {
				o = Outcome{Succeeded: c.Type == batchv1.JobComplete, Message: c.Message, UID: string(got.UID)}
				return nil
			}
		}
		if j.exitedWell(ctx, name) {
			o = Outcome{Succeeded: true, UID: string(got.UID)}
			return nil
		}
		if why := j.refused(ctx, got); why != "" {
			j.Delete(ctx, name)
			return fault.New(fault.Config, "the pod of job %s can't be made: %s; it is withdrawn, nothing was changed", name, why).
				Hint("a quota on CPU or memory needs a LimitRange with defaults; see docs/install.md")
		}
		return retry.RetryableError(fmt.Errorf("job %s hasn't ended", name))
	})
	switch {
	case err != nil && ctx.Err() != nil && last != nil:
		return o, fault.New(fault.TimedOut, "follow job %s: %w; last trouble: %w", name, context.Cause(ctx), last)
	case err == nil && !o.Succeeded:
		code, message := j.lastFailure(ctx, name)
		o.Code, o.Message = code, cmp.Or(message, o.Message)
	}
	return o, err
}

// exitedWell reports whether all containers of one of a Job's pods have ended with 0. The Job
// says so only some seconds later, when the kubelet has taken the pod apart.
func (j Jobs) exitedWell(ctx context.Context, name string) bool {
	l, err := j.Kube.CoreV1().Pods(j.Namespace).List(ctx, metav1.ListOptions{LabelSelector: JobPods(name)})
	return err == nil && slices.ContainsFunc(l.Items, func(p corev1.Pod) bool {
		well := 0
		for _, s := range p.Status.ContainerStatuses {
			if t := s.State.Terminated; t != nil && t.ExitCode == 0 {
				well++
			}
		}
		return well == len(p.Spec.Containers)
	})
}

// refused returns why a Job has had no pod so far, such as a quota or an admission rule. Who
// may not read events waits instead.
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
func (j Jobs) Delete(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	background := metav1.DeletePropagationBackground
	_ = j.Kube.BatchV1().Jobs(j.Namespace).Delete(ctx, name, metav1.DeleteOptions{PropagationPolicy: &background}) // its time to live ends it, too
}

// lastFailure returns why a Job's last pod failed; the message is empty when that is unknown.
func (j Jobs) lastFailure(ctx context.Context, name string) (fault.Code, string) {
	l, err := j.Kube.CoreV1().Pods(j.Namespace).List(ctx, metav1.ListOptions{LabelSelector: JobPods(name)})
	if err != nil || len(l.Items) == 0 {
		return fault.OK, ""
	}
	last := slices.MaxFunc(l.Items, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	for _, s := range last.Status.ContainerStatuses {
		if t := s.State.Terminated; t != nil && t.ExitCode != 0 {
			return containerFailure(t.Reason, int(t.ExitCode), t.Message)
		}
	}
	return fault.OK, ""
}
