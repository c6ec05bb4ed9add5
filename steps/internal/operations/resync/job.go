package resync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file implements a resync, the replacement of a validator's chain data, with a Kubernetes Job. It is used for
// pods that start the chain binary directly, without Rollcall's wrapper rollcall-node. The Job installs a snapshot
// archive on the pod's volume, keeps the previous data there if it can, and reports its progress in its log.

// jobReplacer replaces one validator's chain data: it stops the pod, and runs a Job on the pod's volume.
type jobReplacer struct {
	*resyncer
	ordinal int
}

// sharedStatefulSetAdvice returns the advice for a pod that shares its StatefulSet, and so cannot be stopped alone.
func sharedStatefulSetAdvice(observed *census.Census, validator census.Validator) remedy.Advice {
	restore := remedy.New("%s, and keep the current priv_validator_state.json",
		remedy.RestoreData.WithText("restore the chain data from a backup of its volume"))
	layout := observed.NodeStates.Layout
	discard := remedy.DeleteClaims(layout.Cluster(validator.Ordinal), []string{"pvc/CLAIM"}, layout.PodName(validator.Ordinal))
	switch {
	case roster.IsFollower(validator.Ordinal): // a non-validator node, such as a sentry
		return remedy.New("a follower has no signing state, so let it sync on an empty volume: %s",
			discard)
	case validator.SharesSigner:
		return remedy.New("the signer has the signing state, so let the node sync on an empty volume while another node signs: %s",
			discard)
	case observed.IsHalted(): // replacing a validator needs a running chain
		return restore
	default:
		return remedy.New("%s; or start the nodes through rollcall-node, or replace the validator: %s", restore, remedy.Replace(layout.Name(validator.Ordinal)))
	}
}

// planJob returns an error for a request that no Job can carry out. Otherwise it returns the request, completed with
// the details that the Job needs. planned is the status record of the resync.
func (rs *resyncer) planJob(
	ctx context.Context, observed *census.Census, validator census.Validator,
	planned *v1alpha1.Transition, statefulSet *appsv1.StatefulSet, request v1alpha1.ResyncRequest,
) (v1alpha1.ResyncRequest, error) {
	current := observed.NodeStates.ByOrdinal[validator.Ordinal]
	var sharedErr *fault.Error
	switch err := restorejob.CheckScaleToZero(observed.NodeStates, validator.Ordinal, statefulSet); {
	case errors.Is(err, restorejob.ErrSharedStatefulSet) && errors.As(err, &sharedErr):
		return request, sharedErr.WithAdvice("%s", sharedStatefulSetAdvice(observed, validator))
	case err != nil:
		return request, err
	case request.Snapshot == "":
		return request, fault.New(fault.Config, "%s does not run rollcall-node, so Rollcall cannot start a state sync",
			observed.DisplayName(validator.Ordinal)).
			WithAdvice("%s",
				remedy.SetParameterTask(operation.ParamSnapshot, "specify an archive with --snapshot URL"))
	case planned.ToRevision != current.TemplateRevision: // a StatefulSet that is scaled to zero recreates the pod from its current template
		return request, fault.New(fault.Refused, "%s has a pending pod template, which the resync would deploy", workload.SourceWorkload(statefulSet)).
			WithAdvice("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the template"),
				remedy.Roll(rs.session.Layout.Name(validator.Ordinal)).WithParameter(operation.ParamNoRollback, true))
	}
	if err := requireJobVariables(request.Snapshot); err != nil {
		return request, err
	}
	completed, err := restorejob.CompleteRequest(ctx, rs.session.Clients, statefulSet, current.Pod, request)
	switch {
	case err != nil:
		return request, err
	case completed.VolumeWarning != nil && validator.SetEntry != nil && (observed.IsHalted() || rs.session.MayPauseChain()):
		// VolumeWarning is set if the next pod might get a different volume, which lacks priv_validator_state.json. The
		// node would then not know which height it has signed last. A running chain has moved past that height by the
		// time the node starts, so a warning is enough. But a halted or paused chain is still at that height, and the
		// node could sign it a second time. So refuse the resync.
		return request, completed.VolumeWarning
	case completed.VolumeWarning != nil:
		rs.session.Warn(step.ErrorAdvice(completed.VolumeWarning))
	}
	// Test the permission to create the Job with a dry run. That is meaningful only if this process has the permissions
	// of a real run.
	if rs.session.HasRunPermissions() {
		dryRunReplacer := &jobReplacer{resyncer: rs, ordinal: validator.Ordinal}
		err = dryRunReplacer.createJob(ctx, completed.ResyncRequest, nodeapi.ResyncRequest{ID: "check", SnapshotURL: request.Snapshot}, metav1.DryRunAll)
	}
	return completed.ResyncRequest, err
}

// jobRequest returns the Job's request for the current stage. The status records the stage in the field Conclusion. It
// is empty for the first Job, which replaces the data. For a follow-up Job it is nodeapi.RestorePreviousData or
// nodeapi.DeletePreviousData.
func (r *jobReplacer) jobRequest() nodeapi.ResyncRequest {
	request := r.buildRequest(r.ordinal)
	request.FinalAction = nodeapi.PreviousDataAction(r.PendingTransition(r.ordinal).Resync.Conclusion)
	return request
}

func (r *jobReplacer) jobName() string { return restorejob.Name(r.jobRequest()) }

// createJob creates the Job unless it exists.
func (r *jobReplacer) createJob(ctx context.Context, planned v1alpha1.ResyncRequest, request nodeapi.ResyncRequest, dryRun ...string) error {
	ns := r.session.Clients.Namespace
	statefulSet, err := workload.StatefulSetOf(ctx, r.session.Clients, r.session.Layout, r.ordinal)
	if err != nil {
		return err
	}
	if r.session.Common.Pod == "" {
		return fault.New(fault.Config, "the Job that replaces the data runs Rollcall's own image, so the run must be a pod").
			WithAdvice("run: %s", remedy.Resync("NAME"))
	}
	runPod, err := r.session.Clients.Kube.CoreV1().Pods(ns).Get(ctx, r.session.Common.Pod, metav1.GetOptions{})
	if err != nil {
		return kube.WrapAPIError(err, "get", "pods", ns, r.session.Common.Pod)
	}
	request.ChainID = r.session.Network.Spec.Chain.ChainID
	// Give the Job the RPC URLs of a few other validators, with which it confirms the archive's last block.
	const maxRPCEndpoints = 3
	for _, entry := range r.session.Network.Status.Roster {
		// A URL with a password, which contains "@", must not appear in the Job's spec.
		rpc := string(census.Endpoint(r.session.Network, int(entry.Ordinal)))
		isOtherSigningValidator := entry.Signing && int(entry.Ordinal) != r.ordinal
		if isOtherSigningValidator && len(request.RPC) < maxRPCEndpoints && !strings.Contains(rpc, "@") {
			request.RPC = append(request.RPC, rpc)
		}
	}
	job, err := restorejob.New(statefulSet, runPod, planned, request)
	if err != nil {
		return err
	}
	settings, err := helperpod.Parse(r.session.Common.HelperPods)
	if err != nil {
		return err
	}
	settings.ApplyToResyncPod(&job.Spec.Template)
	container := &job.Spec.Template.Spec.Containers[0]
	container.Env = append(container.Env, credentialEnvVars(request.SnapshotURL)...)
	return kube.RetryIdempotentWrite(ctx, func() error { return r.submitJob(ctx, job, dryRun) })
}

// submitJob sends a Job to the API server. An existing Job is not an error.
func (r *jobReplacer) submitJob(ctx context.Context, job *batchv1.Job, dryRun []string) error {
	if len(dryRun) == 0 { // a dry run has no lock
		if err := r.session.LockHold.Check(ctx); err != nil {
			return err
		}
	}
	ns := r.session.Clients.Namespace
	_, err := r.session.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Create(ctx, job, metav1.CreateOptions{
		FieldManager: fieldmanager.RollcallName, DryRun: dryRun,
	})
	switch {
	case apierrors.IsAlreadyExists(err):
		return nil
	case apierrors.IsForbidden(err):
		return fault.New(fault.Config, "cannot create the Job that replaces the data").Wrap(err).
			WithAdvice("install the component resync-job (docs/guides/recovery.md#nodes-without-rollcall-node)")
	}
	return kube.WrapAPIError(err, "create", "jobs.batch", ns, job.Name)
}

// installNewData stops the pod, runs the Job, and returns the Job's last report.
func (r *jobReplacer) installNewData(ctx context.Context) (*nodeapi.ResyncStatus, error) {
	if err := r.stopPod(ctx); fault.HasCode(err, fault.Refused) {
		return nil, dataIntactError{err}
	} else if err != nil {
		return nil, err
	}
	if err := r.checkNoMissedUpgrade(ctx); err != nil {
		return nil, err
	}
	if err := r.createJob(ctx, *r.PendingTransition(r.ordinal).Resync, r.jobRequest()); err != nil {
		return nil, dataIntactError{err}
	}
	report, err := r.awaitJob(ctx, "the new chain data of ")
	if err == nil && report != nil { // the previous data still exists unless the Job has reported its deletion
		report.CanRollBack = !report.DataLost
	}
	return report, err
}

// checkNoMissedUpgrade ends a resync whose Job would start after a chain upgrade that the stopped node has missed. Such
// a resync would have no way back: the new data needs the binary from after the upgrade, and the previous data needs
// the binary from before it. A Job that already exists may continue.
func (r *jobReplacer) checkNoMissedUpgrade(ctx context.Context) error {
	missedUpgrade, ns := rollout.UpgradeThatOutdates(r.session.Network, r.PendingTransition(r.ordinal).ToRevision, ""), r.session.Clients.Namespace
	if missedUpgrade == nil {
		return nil
	}
	_, err := r.session.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Get(ctx, r.jobName(), metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return kube.WrapAPIError(err, "get", "jobs.batch", ns, r.jobName())
	}
	return dataIntactError{fault.New(fault.Refused, "upgrade %q has taken place since the node was stopped", missedUpgrade.Name).
		WithAdvice("use an archive from above height %d: %s",
			missedUpgrade.Height, remedy.Resync(r.session.Layout.Name(r.ordinal)).WithParameter(operation.ParamSnapshot, "URL"))}
}

// stopPod removes the validator's pod once the chain keeps its quorum without the validator.
func (r *jobReplacer) stopPod(ctx context.Context) error {
	request := r.stopRequest(r.ordinal)
	request.ScaleToZero = true
	err := r.Stop(ctx, request)
	if err != nil {
		return err
	}
	_, err = r.pollUntilDone(ctx, r.ordinal, r.session.Layout.DisplayName(r.ordinal)+" to stop",
		func(_ context.Context, current workload.NodeState, _ *census.Census) (progress, error) {
			if current.ExpectsPod { // another client has scaled the StatefulSet up again
				return r.failOnUnexpectedStart(current, "before its data was replaced"), nil
			}
			return progress{PollResult: step.DoneIf(current.Pod == nil, "its pod to be gone")}, nil
		})
	return err
}

// awaitJob waits for the Job of the current stage, and returns its last report. In messages, the wait is described as
// waitPrefix followed by the validator's name.
func (r *jobReplacer) awaitJob(ctx context.Context, waitPrefix string) (*nodeapi.ResyncStatus, error) {
	return r.pollUntilDone(ctx, r.ordinal, waitPrefix+r.session.Layout.DisplayName(r.ordinal),
		func(ctx context.Context, current workload.NodeState, _ *census.Census) (progress, error) {
			if current.ExpectsPod { // the StatefulSet has been scaled up again
				return r.failOnUnexpectedStart(current, "while Job "+r.jobName()+" used its volume"), nil
			}
			return r.pollJob(ctx)
		})
}

// failOnUnexpectedStart fails a resync whose StatefulSet another client has scaled up again.
func (r *jobReplacer) failOnUnexpectedStart(current workload.NodeState, stageDescription string) progress {
	return progress{PollResult: step.Failed(fault.New(fault.Refused, "%s has started the pod %s", current.DescribeOtherWriter(), stageDescription).
		WithAdvice("suspend the tool that manages %s during the resync, and %s", r.session.Layout.Workload(r.ordinal), remedy.RunCommandAgain))}
}

// pollJob reads the Job, its pods and the newest pod's log once.
func (r *jobReplacer) pollJob(ctx context.Context) (progress, error) {
	ns := r.session.Clients.Namespace
	// Read the pods before the Job. The Job's status records a pod's exit before the pod is gone, so no exit is missed.
	pods, err := r.listJobPods(ctx, r.jobName())
	if err != nil {
		return progress{}, err
	}
	job, err := r.session.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Get(ctx, r.jobName(), metav1.GetOptions{})
	if err != nil {
		return progress{}, kube.WrapAPIError(err, "get", "jobs.batch", ns, r.jobName())
	}
	var log nodeapi.Reports
	if len(pods) > 0 {
		if log, err = r.readReports(ctx, newestPod(pods)); err != nil {
			return progress{}, err
		}
	}
	result := jobProgress(job, pods, r.jobRequest(), log.Sync)
	// The Job has the chain node's fsGroup, so the kubelet might first change the ownership of all files on the volume.
	// Count that as progress.
	if len(pods) > 0 {
		if phase := workload.VolumeChownProgress(ctx, r.session.ClientsOf(r.ordinal), newestPod(pods)); phase != "" {
			result.WaitingFor, result.fingerprint = result.WaitingFor+": "+phase, phase
		}
	}
	return result, nil
}

func newestPod(pods []corev1.Pod) *corev1.Pod {
	return new(slices.MaxFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) }))
}

// jobProgress derives the progress of a Job from its pods, and from the last report of the newest pod.
func jobProgress(job *batchv1.Job, pods []corev1.Pod, request nodeapi.ResyncRequest, report *nodeapi.ResyncStatus) progress {
	result := progressFromReport(request.ID, report)
	result.Done = job.Status.Succeeded > 0 // the node can start only after the Job has ended
	if result.Done {
		return result
	}
	switch {
	case restorejob.HasEarlierAttempt(job) && result.report == nil:
		// An earlier pod of the Job has failed. The state of the volume is unknown until the next pod reports it.
		result.WaitingFor = "the next pod of Job " + job.Name
		result.canRevert = !request.DeleteFirst
	case !restorejob.HasEarlierAttempt(job) && !slices.ContainsFunc(pods, hasStarted):
		result.WaitingFor = "a pod of Job " + job.Name + " to start"
		result.canRevert = true
		result.volumeUnchanged = request.FinalAction == ""
	}
	if len(pods) > 0 {
		pod := newestPod(pods)
		result.WaitingFor = cmp.Or(workload.StartupProblem(pod), result.WaitingFor)
		if exit := workload.LastExit(pod); exit != nil && exit.ExitCode != 0 {
			result.WaitingFor = fmt.Sprintf("pod %s exited with code %d: %s", pod.Name, exit.ExitCode, gate.LastLine(exit.Message))
		}
	}
	// A Job that restores the previous data is never aborted, because the new data has already failed.
	result.canRevert = result.canRevert && request.FinalAction != nodeapi.RestorePreviousData
	if result.Failure == nil && restorejob.HasFailed(job, pods) {
		result.Failure = fault.New(fault.TimedOut, "Job %s has failed: %s", job.Name, result.WaitingFor)
		if request.FinalAction == "" {
			result.Failure = needsRevertError{result.Failure} // the Job might have replaced part of the data
		}
	}
	return result
}

func hasStarted(pod corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(status corev1.ContainerStatus) bool {
		return status.State.Waiting == nil || status.RestartCount > 0
	})
}

func (r *jobReplacer) listJobPods(ctx context.Context, jobName string) ([]corev1.Pod, error) {
	ns := r.session.Clients.Namespace
	list, err := r.session.ClientsOf(r.ordinal).Kube.CoreV1().Pods(ns).List(ctx,
		metav1.ListOptions{LabelSelector: batchv1.JobNameLabel + "=" + jobName})
	if err != nil {
		return nil, kube.WrapAPIError(err, "list", "pods", ns, "")
	}
	return list.Items, nil
}

// jobStopTimeout bounds the wait for a Job's pods to terminate. It exceeds their grace period.
const jobStopTimeout = 2 * time.Minute

// removeRequest deletes the Jobs of all stages, and then starts the chain node. The node must never share its volume
// with a Job.
func (r *jobReplacer) removeRequest(ctx context.Context) error {
	if err := r.deleteJobs(ctx, "", nodeapi.RestorePreviousData, nodeapi.DeletePreviousData); err != nil {
		return err
	}
	if err := r.keepRevision(ctx, r.ordinal); err != nil {
		return err
	}
	return gate.StartNode(ctx, r.session, precondition.Resync, r.ordinal)
}

// deleteJobs deletes the Jobs of the given stages, and waits until their pods are gone. The empty stage is the Job that
// replaces the data.
func (r *jobReplacer) deleteJobs(ctx context.Context, stages ...nodeapi.PreviousDataAction) error {
	request := r.jobRequest()
	for _, request.FinalAction = range stages {
		name := restorejob.Name(request)
		deleted := false
		// The wait repeats a failed deletion. The validator is stopped meanwhile, and a new run would have to repeat the Job.
		err := r.session.Wait(ctx, "Job "+name+" to end", jobStopTimeout, 500*time.Millisecond, func(ctx context.Context) (step.PollResult, error) {
			if !deleted {
				if err := r.deleteJob(ctx, name); err != nil {
					return step.PollResult{}, err
				}
				deleted = true
			}
			pods, err := r.listJobPods(ctx, name)
			return step.DoneIf(err == nil && len(pods) == 0, "its pods to release the volume"), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *jobReplacer) deleteJob(ctx context.Context, name string) error {
	if err := r.session.LockHold.Check(ctx); err != nil { // another run might have taken over the Job
		return err
	}
	ns := r.session.Clients.Namespace
	err := r.session.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Delete(ctx, name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return kube.WrapAPIError(err, "delete", "jobs.batch", ns, name)
}
