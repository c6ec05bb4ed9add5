package cluster

import (
	"context"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	batchclient "k8s.io/client-go/kubernetes/typed/batch/v1"
)

// This file models the Jobs that Rollcall creates. Each has one pod, which is not retried. That pod
// is not stored, so that every stored pod belongs to a validator.

// volumeJob is a Job with its pod.
type volumeJob struct {
	job     *batchv1.Job
	running Container // nil until the volume is attached
	deleted bool      // the pod outlives the Job for a moment
}

func (j *volumeJob) podName() string { return j.job.Name + "-pod" }

// exit returns the exit code of a pod that has ended.
func (j *volumeJob) exit() (code int32, exited bool) {
	if j.running == nil {
		return 0, false
	}
	return j.running.Exited()
}

func (j *volumeJob) withStatus() *batchv1.Job {
	job := j.job.DeepCopy()
	switch code, exited := j.exit(); {
	case exited && code == 0:
		job.Status.Succeeded = 1
	case exited:
		job.Status.Failed, job.Status.Conditions = 1, []batchv1.JobCondition{{Type: batchv1.JobFailed, Status: corev1.ConditionTrue}}
	}
	return job
}

func (j *volumeJob) pod() corev1.Pod {
	spec := j.job.Spec.Template.Spec
	status := corev1.ContainerStatus{Name: Main(&spec).Name}
	switch code, exited := j.exit(); {
	case j.running == nil:
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	case exited:
		status.State.Terminated = &corev1.ContainerStateTerminated{ExitCode: code, Message: j.running.Log()}
	default:
		status.State.Running = &corev1.ContainerStateRunning{}
	}
	return corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: j.podName(), Namespace: Namespace}, Spec: spec,
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{status}},
	}
}

func (k *kubelet) findJob(matches func(*volumeJob) bool) *volumeJob {
	if i := slices.IndexFunc(k.jobs, matches); i >= 0 {
		return k.jobs[i]
	}
	return nil
}

func (k *kubelet) job(name string) *volumeJob {
	return k.findJob(func(j *volumeJob) bool { return j.job.Name == name && !j.deleted })
}

func (k *kubelet) createJob(job *batchv1.Job) {
	j := &volumeJob{job: job.DeepCopy()}
	k.jobs = append(k.jobs, j)
	k.c.clock.After(k.runtime.AttachTime(), func() {
		if !j.deleted {
			j.running = k.runtime.RunJob(j.job)
		}
	})
}

func (k *kubelet) deleteJob(j *volumeJob) {
	j.deleted = true
	k.c.clock.After(stopDelay, func() {
		if j.running != nil {
			j.running.Stop()
		}
		k.jobs = slices.DeleteFunc(k.jobs, func(other *volumeJob) bool { return other == j })
	})
}

// jobPods lists the pods of the Job that a label selector names. It reports false for other selectors.
func (c *connection) jobPods(ctx context.Context, selector string) (list *corev1.PodList, ofJob bool, err error) {
	name, ofJob := strings.CutPrefix(selector, batchv1.JobNameLabel+"=")
	if !ofJob {
		return nil, false, nil
	}
	list = &corev1.PodList{}
	return list, true, c.caller.Read(ctx, func() error {
		for _, j := range c.cluster.jobs {
			if j.job.Name == name {
				list.Items = append(list.Items, j.pod())
			}
		}
		return nil
	})
}

// runnerPod returns the pod of one of Rollcall's own Jobs, or nil.
func (c *Cluster) runnerPod(name string) *corev1.Pod {
	if job := name[:max(0, strings.LastIndex(name, "-"))]; c.Get(Jobs, job) == nil {
		return nil
	}
	own := corev1.Container{Name: "run", Image: "rollcall", Env: []corev1.EnvVar{{Name: "ROLLCALL_POD", Value: name}}}
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: Namespace}, Spec: corev1.PodSpec{Containers: []corev1.Container{own}}}
}

type (
	batchGroup struct {
		batchclient.BatchV1Interface
		c *connection
	}
	jobClient struct {
		batchclient.JobInterface
		c *connection
	}
)

// BatchV1 implements kubernetes.Interface.
func (k clientset) BatchV1() batchclient.BatchV1Interface {
	return batchGroup{k.Interface.BatchV1(), k.c}
}

// Jobs implements BatchV1Interface.
func (g batchGroup) Jobs(namespace string) batchclient.JobInterface {
	return jobClient{g.BatchV1Interface.Jobs(namespace), g.c}
}

// Create implements JobInterface.
func (j jobClient) Create(ctx context.Context, job *batchv1.Job, opts metav1.CreateOptions) (*batchv1.Job, error) {
	w := Write{Verb: "create", Resource: Jobs, Name: job.Name, Effect: len(opts.DryRun) == 0}
	return job, j.c.caller.Write(ctx, w, func() error {
		if j.c.cluster.job(job.Name) != nil {
			return apierrors.NewAlreadyExists(Jobs.group(), job.Name)
		}
		if w.Effect {
			j.c.cluster.createJob(job)
		}
		return nil
	})
}

// Get implements JobInterface.
func (j jobClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (job *batchv1.Job, err error) {
	err = j.c.caller.Read(ctx, func() error {
		found := j.c.cluster.job(name)
		if found == nil {
			return apierrors.NewNotFound(Jobs.group(), name)
		}
		job = found.withStatus()
		return nil
	})
	return job, err
}

// Delete implements JobInterface.
func (j jobClient) Delete(ctx context.Context, name string, _ metav1.DeleteOptions) error {
	return j.c.caller.Write(ctx, Write{Verb: "delete", Resource: Jobs, Name: name, Effect: true}, func() error {
		found := j.c.cluster.job(name)
		if found == nil {
			return apierrors.NewNotFound(Jobs.group(), name)
		}
		j.c.cluster.deleteJob(found)
		return nil
	})
}
