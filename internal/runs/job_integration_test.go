//go:build integration

package runs_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// Kubernetes' own controller makes the Jobs' pods; the test says what its kubelet would.
func TestJobs(t *testing.T) {
	cp := kubetest.Start(t)
	ns := cp.NewNamespace(t, nil)
	client := cp.Admin()
	jobs := runs.Jobs{Kube: client, Namespace: ns}
	r := runs.Request{Name: "scale-up-1", Template: "scale-up", Network: "demo", Parameters: map[string]string{"validators": "5", "lockWait": "0s"}}

	_, err := jobs.Submit(t.Context(), r)
	require.ErrorContains(t, err, "CronJob "+ns+"/scale-up, the template for the Job, does not exist")
	require.Equal(t, fault.Config, fault.CodeOf(err))

	run := corev1.PodTemplateSpec{Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{
		Name: "run", Image: "rollcall", Env: []corev1.EnvVar{{Name: "ROLLCALL_LOCK_WAIT", Value: "10m"}, {Name: "ROLLCALL_RUN_KIND", Value: "Job"}},
	}}}}
	_, err = client.BatchV1().CronJobs(ns).Create(t.Context(), &batchv1.CronJob{ObjectMeta: metav1.ObjectMeta{Name: "scale-up"}, Spec: batchv1.CronJobSpec{
		Schedule: "0 0 1 1 *", Suspend: new(true), JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{BackoffLimit: ptr.To[int32](0), Template: run}},
	}}, metav1.CreateOptions{})
	require.NoError(t, err)

	submitted, err := jobs.Submit(t.Context(), r)
	require.NoError(t, err)
	job, err := client.BatchV1().Jobs(ns).Get(t.Context(), submitted.Name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, []corev1.EnvVar{
		{Name: "ROLLCALL_LOCK_WAIT", Value: "0s"}, {Name: "ROLLCALL_RUN_KIND", Value: "Job"},
		{Name: "ROLLCALL_NETWORK", Value: "demo"}, {Name: "ROLLCALL_VALIDATORS", Value: "5"},
	}, job.Spec.Template.Spec.Containers[0].Env)

	exit := func(t *testing.T, job runs.Run, phase corev1.PodPhase, code int, message string) {
		t.Helper()
		var pods *corev1.PodList
		require.Eventually(t, func() bool {
			pods, err = client.CoreV1().Pods(ns).List(t.Context(), metav1.ListOptions{LabelSelector: job.PodSelector()})
			return err == nil && len(pods.Items) == 1
		}, time.Minute, 50*time.Millisecond, "the Job's pod")
		// A patch, as the kubelet's: the scheduler writes the pod's status at the same time.
		status := fmt.Appendf(nil, `{"status":{"phase":%q,"containerStatuses":[{"name":"run","state":{"terminated":{"exitCode":%d,"message":%q}}}]}}`, phase, code, message)
		_, err = client.CoreV1().Pods(ns).Patch(t.Context(), pods.Items[0].Name, types.MergePatchType, status, metav1.PatchOptions{}, "status")
		require.NoError(t, err)
	}

	t.Run("its end is told in the words of its last pod", func(t *testing.T) {
		exit(t, submitted, corev1.PodFailed, 5, `{"exitCode":5,"message":"too little power","step":"run"}`)
		o, err := jobs.Follow(t.Context(), submitted, runs.FollowOptions{})
		require.NoError(t, err)
		require.Equal(t, runs.Outcome{Failure: runs.Failure{Code: fault.Refused, Report: fault.Report{Summary: "too little power"}}, UID: string(job.UID)}, o)
	})

	t.Run("a success is told before the pod is taken apart", func(t *testing.T) {
		r.Name = "scale-up-quick"
		submitted, err := jobs.Submit(t.Context(), r)
		require.NoError(t, err)
		exit(t, submitted, corev1.PodRunning, 0, "")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		o, err := jobs.Follow(ctx, submitted, runs.FollowOptions{})
		require.NoError(t, err)
		require.True(t, o.Succeeded)
	})

	t.Run("with an outdated CronJob", func(t *testing.T) {
		outdated := metav1.ObjectMeta{Name: "roll", Labels: map[string]string{"app.kubernetes.io/part-of": "rollcall"}}
		_, err := client.BatchV1().CronJobs(ns).Create(t.Context(), &batchv1.CronJob{ObjectMeta: outdated, Spec: batchv1.CronJobSpec{
			Schedule: "0 0 1 1 *", Suspend: new(true), JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: run}},
		}}, metav1.CreateOptions{})
		require.NoError(t, err)
		_, err = jobs.Submit(t.Context(), runs.Request{Name: "roll", Template: "roll"})
		require.ErrorContains(t, err, "upgrade Rollcall in this namespace")
		require.Equal(t, fault.Config, fault.CodeOf(err))
	})

	t.Run("one whose pod is refused is withdrawn", func(t *testing.T) {
		quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "none"}, Spec: corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{corev1.ResourcePods: resource.MustParse("0")}}}
		_, err := client.CoreV1().ResourceQuotas(ns).Create(t.Context(), quota, metav1.CreateOptions{})
		require.NoError(t, err)
		require.Eventually(t, func() bool { // a quota counts once its controller has seen it
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "trial"}, Spec: run.Spec}
			_, err := client.CoreV1().Pods(ns).Create(t.Context(), pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			return apierrors.IsForbidden(err)
		}, time.Minute, 50*time.Millisecond)
		r.Name = "scale-up-2"
		submitted, err := jobs.Submit(t.Context(), r)
		require.NoError(t, err)
		_, err = jobs.Follow(t.Context(), submitted, runs.FollowOptions{})
		require.ErrorContains(t, err, "it may still start unless")
		_, err = jobs.Follow(t.Context(), submitted, runs.FollowOptions{DeleteIfNotStarted: true})
		require.ErrorContains(t, err, "quota: none")
		require.ErrorContains(t, err, "it was deleted and nothing was changed")
		require.Equal(t, fault.Config, fault.CodeOf(err))
		_, err = client.BatchV1().Jobs(ns).Get(t.Context(), submitted.Name, metav1.GetOptions{})
		require.True(t, apierrors.IsNotFound(err), "%v", err)
	})
}
