package resync

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file implements a resync, the replacement of a validator's chain data, for pods that run rollcall-node. That
// wrapper starts the chain binary, and can replace the data first. Rollcall writes a request into the wrapper's
// settings ConfigMap, restarts the pod, and reads the wrapper's reports from the pod's log.

// wrapperReplacer replaces one validator's chain data through rollcall-node.
type wrapperReplacer struct {
	*resyncer
	ordinal int
}

// errRequestNotSeen ends the wait for a pod that runs, but reports no result for the request.
var errRequestNotSeen = errors.New("the pod has started without the request")

// errStaleRequest ends the wait for a pod that works on a request which has already been removed from the ConfigMap.
var errStaleRequest = errors.New("the pod has started with the withdrawn request")

// snapshotSearchTimeout is how long to wait for a node on a halted chain to find an existing state sync snapshot.
const snapshotSearchTimeout = 15 * time.Second

// maxRequestAttempts bounds how often a pod is replaced because its kubelet served a stale ConfigMap.
const maxRequestAttempts = 3

// checkWrapperCanResync returns an error for a request that rollcall-node would not get, or could not carry out.
// planned is the status record of the resync.
func (rs *resyncer) checkWrapperCanResync(
	ctx context.Context, observed *census.Census, validator census.Validator, planned *v1alpha1.Transition, request v1alpha1.ResyncRequest,
) error {
	// If the next pod keeps the current pod's template, the current log shows what its rollcall-node supports.
	if validator.Pod != nil && planned.FromRevision == planned.ToRevision {
		log, err := rs.readReports(ctx, validator.Pod)
		if err != nil {
			return err
		}
		name := rs.session.Layout.Name(validator.Ordinal)
		if !nodepod.UsesWrapper(workload.NodeContainer(validator.Pod)) {
			return fault.New(fault.Refused, "the pod of %s does not run rollcall-node yet", name).
				WithAdvice("deploy the pod template that has it: %s", remedy.RollOutdated(name).WithParameter(operation.ParamNoRollback, true))
		}
		if err := nodepod.CheckWrapper(name, log.Prepared); err != nil {
			return err
		}
	}
	var noSnapshots *fault.Error
	if request.Snapshot == "" && errors.As(nodepod.RequireSnapshots(ctx, rs.session.Clients, otherSyncedPods(observed, validator.Ordinal)), &noSnapshots) {
		return noSnapshots.WithAdvice("%s; or use an archive: %s",
			noSnapshots.Advice, remedy.Resync(rs.session.Layout.Name(validator.Ordinal)).WithParameter(operation.ParamSnapshot, "URL"))
	}
	if !rs.session.HasRunPermissions() {
		return nil
	}
	// Test the permission to write the ConfigMap with a dry run.
	dryRunReplacer := &wrapperReplacer{resyncer: rs, ordinal: validator.Ordinal}
	return dryRunReplacer.writeRequest(ctx, nil, metav1.DryRunAll)
}

// readReports returns what rollcall-node has logged in a pod's current container. A container that has not started has
// no log.
func (rs *resyncer) readReports(ctx context.Context, pod *corev1.Pod) (nodeapi.Reports, error) {
	head, err := workload.LogHead(ctx, rs.session.Clients, pod)
	if errors.Is(err, workload.ErrNoLogs) {
		return nodeapi.Reports{}, fault.New(fault.Config, "a resync is followed in the pod's log").Wrap(err).
			WithAdvice("grant the permission: %s", remedy.Doctor())
	}
	tail, _ := workload.LogTail(ctx, rs.session.Clients, pod)
	return nodeapi.ParseReports(head + "\n" + tail), nil
}

// installNewData writes the request, restarts the pod, and waits until rollcall-node has put the new data in place. If
// the pod starts without the request, it tries again.
func (r *wrapperReplacer) installNewData(ctx context.Context) (*nodeapi.ResyncStatus, error) {
	for attempt := 1; ; attempt++ {
		if err := r.writeRequest(ctx, new(r.buildRequest(r.ordinal).Encode())); err != nil {
			return nil, err
		}
		if err := r.replacePod(ctx, r.ordinal); fault.HasCode(err, fault.Refused) && attempt == 1 {
			return nil, dataIntactError{err}
		} else if err != nil {
			return nil, err
		}
		waitingSince := time.Now()
		report, err := r.awaitNewPod(ctx, "the new chain data of "+r.session.Layout.DisplayName(r.ordinal),
			func(ctx context.Context, pod *corev1.Pod, observed *census.Census) (progress, error) {
				result, err := r.pollNewData(ctx, pod)
				// A halted chain creates no state sync snapshots, so give up if the node does not find an existing
				// snapshot soon.
				awaitsSnapshot := result.report != nil && result.report.Phase == nodeapi.WaitingForSnapshot
				if observed == nil || !observed.IsHalted() || !awaitsSnapshot {
					waitingSince = time.Now()
				} else if time.Since(waitingSince) > snapshotSearchTimeout {
					result.Failure = needsRevertError{r.haltedStateSyncError(ctx, observed, r.ordinal)}
				}
				return result, err
			})
		if !errors.Is(err, errRequestNotSeen) {
			return report, err
		}
		if attempt == maxRequestAttempts {
			return nil, dataIntactError{fault.New(fault.TimedOut, "%w %d times", err, attempt).
				WithAdvice("check that no other tool removes entries from the settings ConfigMap, and %s", remedy.RunCommandAgain)}
		}
	}
}

// awaitNewPod waits for the validator's new pod, and polls it until it has a result. If that pod has started with a
// stale ConfigMap, it is recorded in the status as the next pod to replace.
func (r *wrapperReplacer) awaitNewPod(
	ctx context.Context, description string, poll func(context.Context, *corev1.Pod, *census.Census) (progress, error),
) (*nodeapi.ResyncStatus, error) {
	var pod *corev1.Pod
	report, cause := r.pollUntilDone(ctx, r.ordinal, description,
		func(ctx context.Context, current workload.NodeState, observed *census.Census) (progress, error) {
			pod = current.Pod
			if pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == r.PendingTransition(r.ordinal).Pod {
				return progress{PollResult: step.Waiting("its new pod")}, nil
			}
			return poll(ctx, pod, observed)
		})
	if errors.Is(cause, errRequestNotSeen) || errors.Is(cause, errStaleRequest) {
		if err := r.EditTransitions(ctx, roster.Ordinals{r.ordinal}, func(pending *v1alpha1.Transition) { pending.Pod = string(pod.UID) }); err != nil {
			return nil, err
		}
	}
	return report, cause
}

// pollNewData reads the pod's log once, and returns the progress of the request.
func (r *wrapperReplacer) pollNewData(ctx context.Context, pod *corev1.Pod) (progress, error) {
	requestID := r.PendingTransition(r.ordinal).Resync.ID
	log, err := r.readReports(ctx, pod)
	result := progressFromReport(requestID, log.Sync)
	switch {
	case err != nil || result.EndsWait():
		// The result is already known.
	case log.Prepared != nil && !log.Prepared.IsSupported: // the pod has a new template
		result.Failure = dataIntactError{nodepod.CheckWrapper(r.session.Layout.Name(r.ordinal), log.Prepared)}
	case log.Prepared != nil && log.Prepared.ResyncID != requestID:
		result.Failure = errRequestNotSeen
	case !workload.IsReady(pod), log.Prepared == nil && log.Sync == nil && !r.hasLog(ctx, pod):
		// Keep waiting: the pod is still starting, or its log cannot be read.
	case result.report != nil && result.report.Phase == nodeapi.StateSyncing:
		// This container has reported a state sync, and is now ready. It must be running on the new data, because a
		// return to the previous data restarts the container, and the log would then be that of the next container.
		result.Done = true
	case log.Prepared != nil:
		// Keep waiting: rollcall-node logs its result repeatedly, so a later poll finds it.
	default:
		// The result must be in the middle of the log, but readReports reads only the head and the tail. Restart the
		// pod, so that the next container logs the result again.
		result.Failure = errRequestNotSeen
	}
	return result, err
}

// catchUp waits until the node has synced. It also reads the reports of rollcall-node, which restores or deletes the
// previous data by itself.
func (r *wrapperReplacer) catchUp(ctx context.Context) error {
	return r.awaitSync(ctx, r.ordinal, func(ctx context.Context, pod *corev1.Pod, result *progress) error {
		request := r.PendingTransition(r.ordinal).Resync
		if pod == nil {
			return nil
		}
		log, err := r.readReports(ctx, pod)
		reported := progressFromReport(request.ID, log.Sync)
		result.Failure = reported.Failure
		if !request.Revertible {
			return err
		}
		if reported.report != nil && reported.report.Phase == nodeapi.Replaced {
			const revertible = false
			return r.recordReplaced(ctx, r.ordinal, revertible)
		}
		// Keep waiting for the report Replaced. A ready node runs on either the new or the previous data, and only its
		// report shows which.
		result.Done, result.canRevert = false, !workload.IsReady(pod)
		return err
	})
}

// restorePreviousData removes the request and restarts the pod, which makes rollcall-node return to the previous data.
func (r *wrapperReplacer) restorePreviousData(ctx context.Context) (*nodeapi.ResyncStatus, error) {
	if err := r.removeRequest(ctx); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		if err := r.replacePod(ctx, r.ordinal); err != nil {
			return nil, err
		}
		report, err := r.awaitNewPod(ctx, "the previous chain data of "+r.session.Layout.DisplayName(r.ordinal), r.pollRevert)
		switch {
		case !errors.Is(err, errStaleRequest):
			return report, err
		case attempt == maxRequestAttempts:
			return nil, fault.New(fault.TimedOut, "%w %d times", err, attempt)
		}
	}
}

// pollRevert reads the pod's log once, and returns the progress of the return to the previous data.
func (r *wrapperReplacer) pollRevert(ctx context.Context, pod *corev1.Pod, _ *census.Census) (progress, error) {
	request := r.PendingTransition(r.ordinal).Resync
	log, err := r.readReports(ctx, pod)
	switch report := progressFromReport(request.ID, log.Sync).report; {
	case report != nil && (report.Phase == nodeapi.ResyncFailed || report.Phase == nodeapi.Replaced):
		return progress{PollResult: step.Done(), report: report}, nil
	case report != nil || (log.Prepared != nil && log.Prepared.ResyncID == request.ID):
		return progress{PollResult: step.Failed(errStaleRequest)}, nil
	}
	return progress{PollResult: step.DoneIf(log.Prepared != nil, "its node's first report")}, err
}

// hasLog reports whether the pod's log can be read. It cannot while the kubelet is unreachable.
func (r *wrapperReplacer) hasLog(ctx context.Context, pod *corev1.Pod) bool {
	_, err := workload.LogTail(ctx, r.session.Clients, pod)
	return err == nil
}

// removeRequest removes the validator's request from the settings ConfigMap.
func (r *wrapperReplacer) removeRequest(ctx context.Context) error { return r.writeRequest(ctx, nil) }

// writeRequest sets the validator's entry in the settings ConfigMap, or removes the entry if value is nil.
func (r *wrapperReplacer) writeRequest(ctx context.Context, value *string, dryRun ...string) error {
	statefulSet, err := workload.StatefulSetOf(ctx, r.session.Clients, r.session.Layout, r.ordinal)
	if err != nil {
		return err
	}
	configMapName, err := nodepod.SettingsConfigMap(statefulSet.Spec.Template.Spec, workload.TemplateNodeContainer(statefulSet))
	if err != nil {
		return fault.New(fault.Config, "cannot pass a request to the rollcall-node of %s", workload.SourceWorkload(statefulSet)).Wrap(err).
			WithAdvice("%s, and %s", remedy.UpdateRollcallNode.WithText("mount a ConfigMap at that path in the pod template"), remedy.RunCommandAgain)
	}
	patch, err := json.Marshal(map[string]map[string]*string{"data": {nodeapi.ResyncEntry(r.session.Layout.Name(r.ordinal)): value}})
	if err != nil {
		return err
	}
	ns := r.session.Clients.Namespace
	return kube.RetryIdempotentWrite(ctx, func() error {
		if len(dryRun) == 0 { // a dry run has no lock
			if err := r.session.LockHold.Check(ctx); err != nil {
				return err
			}
		}
		_, err := r.session.ClientsOf(r.ordinal).Kube.CoreV1().ConfigMaps(ns).Patch(ctx, configMapName, types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: fieldmanager.RollcallName, DryRun: dryRun})
		return kube.WrapAPIError(err, "patch", "configmaps", ns, configMapName)
	})
}
