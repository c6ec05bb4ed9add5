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
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file implements a resync, the replacement of a validator's chain data, for pods that run rollcall-node. That
// wrapper starts the chain binary, and can replace the data first. Rollcall writes a request into the wrapper's
// settings ConfigMap, restarts the pod, and reads the wrapper's reports from the pod's log.

// wrapperReplacer replaces one validator's chain data through rollcall-node.
type nodeReplacer struct {
	*resyncer
	ordinal int
}

// errRequestNotSeen ends the wait for a pod that runs, but reports no result for the request.
var errRequestNotSeen = errors.New("the pod has started without the request")

// errStaleRequest ends the wait for a pod that works on a request which has already been removed from the ConfigMap.
var errStaleRequest = errors.New("the pod has started with the withdrawn request")

// snapshotSearchTimeout is how long a node on a halted chain may search for an existing state sync snapshot.
const snapshotSearchTimeout = 15 * time.Second

// maxRequestAttempts bounds how often a pod is replaced because its kubelet served a stale ConfigMap.
const requestAttempts = 3

// checkWrapperCanResync returns an error for a request that rollcall-node would not get, or could not carry out.
// planned is the status record of the resync.
func (rs *resyncer) checkNodeReplacer(
	ctx context.Context, observed *census.Census, validator census.Validator, planned *v1alpha1.Transition, request v1alpha1.ResyncRequest,
) error {
	// If the next pod keeps the current pod's template, the current log shows what its rollcall-node supports.
	if validator.Pod != nil && planned.FromRevision == planned.ToRevision {
		log, err := rs.reports(ctx, validator.Pod)
		if err != nil {
			return err
		}
		predatesResync := log.Prepared != nil && log.Prepared.SnapshotInterval == nil // the oldest versions do not log this field
		if !nodepod.Runs(workload.NodeContainer(validator.Pod)) || predatesResync {
			return tooOld(observed.Title(validator.Ordinal), rs.s.Order.Name(validator.Ordinal))
		}
		// An older rollcall-node can neither restore the previous data nor resolve a variable in the URL.
		olderRelease := log.Prepared != nil && !log.Prepared.Reverts
		if olderRelease && len(chain.CredentialVariables(request.Snapshot)) > 0 {
			return fault.New(fault.Refused, "the rollcall-node of %s cannot take a snapshot's URL from a variable", observed.Title(validator.Ordinal)).
				Hint("%s, then run: %s", remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"),
					remedy.Roll(rs.s.Order.Name(validator.Ordinal)).With(operation.ParamNoRollback, true))
		}
		riskAccepted := request.DeleteFirst || request.KeepOld
		if olderRelease && plan.DataMayWork(observed, validator) && !observed.Halted() && !riskAccepted {
			return fault.New(fault.Refused, "the chain data of %s may work, and its rollcall-node deletes that data before the new data works",
				observed.Title(validator.Ordinal)).
				Hint("accept that risk with --delete-first, or %s and run: %s",
					remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"), remedy.Roll(rs.s.Order.Name(validator.Ordinal)))
		}
	}
	var noSnapshots *fault.Error
	if request.Snapshot == "" && errors.As(nodepod.RequireSnapshots(ctx, rs.s.Clients, otherSyncedPods(observed, validator.Ordinal)), &noSnapshots) {
		return noSnapshots.Hint("%s; or use an archive: %s",
			noSnapshots.Advice, remedy.Resync(rs.s.Order.Name(validator.Ordinal)).With(operation.ParamSnapshot, "URL"))
	}
	if !rs.s.HasRunAccount() {
		return nil
	}
	// Test the permission to write the ConfigMap with a dry run.
	dryRunReplacer := &nodeReplacer{resyncer: rs, ordinal: validator.Ordinal}
	return dryRunReplacer.write(ctx, nil, metav1.DryRunAll)
}

func tooOld(title, name string) error {
	return fault.New(fault.Refused, "the rollcall-node of %s is too old to replace chain data", title).
		Hint("%s, then run: %s", remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"),
			remedy.Roll(name).With(operation.ParamNoRollback, true))
}

// readReports returns what rollcall-node has logged in a pod's current container. A container that has not started has
// no log.
func (rs *resyncer) reports(ctx context.Context, pod *corev1.Pod) (nodeapi.Log, error) {
	head, err := workload.LogHead(ctx, rs.s.Clients, pod)
	if errors.Is(err, workload.ErrNoLogs) {
		return nodeapi.Log{}, fault.New(fault.Config, "a resync is followed in the pod's log").Wrap(err).
			Hint("grant the permission: %s", remedy.Doctor())
	}
	tail, _ := workload.LogTail(ctx, rs.s.Clients, pod)
	return nodeapi.ReadLog(head + "\n" + tail), nil
}

// installNewData writes the request, restarts the pod, and waits until rollcall-node has put the new data in place. If
// the pod starts without the request, it tries again.
func (r *nodeReplacer) replace(ctx context.Context) (*nodeapi.Sync, error) {
	for attempt := 1; ; attempt++ {
		if err := r.write(ctx, new(r.request(r.ordinal).Encode())); err != nil {
			return nil, err
		}
		if err := r.Stop(ctx, r.stopRequest(r.ordinal)); fault.Is(err, fault.Refused) && attempt == 1 {
			return nil, intactError{err}
		} else if err != nil {
			return nil, err
		}
		waitingSince := time.Now()
		report, err := r.followPod(ctx, "the new chain data of "+r.s.Order.Title(r.ordinal),
			func(ctx context.Context, pod *corev1.Pod, observed *census.Census) (progress, error) {
				result, err := r.poll(ctx, pod)
				// A halted chain creates no state sync snapshots, so give up if the node does not find an existing
				// snapshot soon.
				awaitsSnapshot := result.report != nil && result.report.Phase == nodeapi.WaitingForSnapshot
				if observed == nil || !observed.Halted() || !awaitsSnapshot {
					waitingSince = time.Now()
				} else if time.Since(waitingSince) > snapshotSearchTimeout {
					result.Failure = revertError{r.refuseStateSyncWhileHalted(ctx, observed, r.ordinal)}
				}
				return result, err
			})
		if !errors.Is(err, errRequestNotSeen) {
			return report, err
		}
		if attempt == requestAttempts {
			return nil, intactError{fault.New(fault.TimedOut, "%w %d times", err, attempt).
				Hint("check that no other tool removes entries from the settings ConfigMap, and %s", remedy.CommandAgain)}
		}
	}
}

// awaitNewPod waits for the validator's new pod, and polls it until it has a result. If that pod has started with a
// stale ConfigMap, it is recorded in the status as the next pod to replace.
func (r *nodeReplacer) followPod(
	ctx context.Context, description string, poll func(context.Context, *corev1.Pod, *census.Census) (progress, error),
) (*nodeapi.Sync, error) {
	var pod *corev1.Pod
	report, cause := r.follow(ctx, r.ordinal, description, func(ctx context.Context, current workload.Unit, observed *census.Census) (progress, error) {
		pod = current.Pod
		if pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == r.Pending(r.ordinal).Pod {
			return progress{Outcome: step.Waiting("its new pod")}, nil
		}
		return poll(ctx, pod, observed)
	})
	if errors.Is(cause, errRequestNotSeen) || errors.Is(cause, errStaleRequest) {
		if err := r.Edit(ctx, roster.Ordinals{r.ordinal}, func(pending *v1alpha1.Transition) { pending.Pod = string(pod.UID) }); err != nil {
			return nil, err
		}
	}
	return report, cause
}

// pollNewData reads the pod's log once, and returns the progress of the request.
func (r *nodeReplacer) poll(ctx context.Context, pod *corev1.Pod) (progress, error) {
	requestID := r.Pending(r.ordinal).Resync.ID
	log, err := r.reports(ctx, pod)
	result := progressFromReport(requestID, log.Sync)
	switch {
	case err != nil || result.Ends():
		// The result is already known.
	case log.Prepared != nil && log.Prepared.SnapshotInterval == nil:
		result.Failure = intactError{tooOld(r.s.Order.Title(r.ordinal), r.s.Order.Name(r.ordinal))}
	case log.Prepared != nil && log.Prepared.Resync != requestID:
		result.Failure = errRequestNotSeen
	case !workload.Ready(pod), log.Prepared == nil && log.Sync == nil && !r.hasLog(ctx, pod):
		// Keep waiting: the pod is still starting, or its log cannot be read.
	case result.report != nil && result.report.Phase == nodeapi.StateSyncing:
		result.Done = true // the pod is ready on the new data; a return to the previous data would have ended the container
	case log.Prepared != nil && log.Prepared.Reverts:
	// Keep waiting: this version of rollcall-node logs its result repeatedly, so a later poll finds it.
	default:
		// The result is in the middle of the log, of which only the head and the tail are read. Restart the pod, so
		// that the next container logs the result again.
		result.Failure = errRequestNotSeen
	}
	return result, err
}

// catchUp waits until the node has synced. It also reads the reports of rollcall-node, which restores or deletes the
// previous data by itself.
func (r *nodeReplacer) catchUp(ctx context.Context) error {
	return r.awaitSync(ctx, r.ordinal, func(ctx context.Context, pod *corev1.Pod, result *progress) error {
		request := r.Pending(r.ordinal).Resync
		if pod == nil {
			return nil
		}
		log, err := r.reports(ctx, pod)
		reported := progressFromReport(request.ID, log.Sync)
		result.Failure = reported.Failure
		if !request.Revertible {
			return err
		}
		if reported.report != nil && reported.report.Phase == nodeapi.Replaced {
			return r.noteReplaced(ctx, r.ordinal, false)
		}
		// A ready node runs on either the new or the previous data, and only its report shows which.
		result.Done, result.canRevert = false, !workload.Ready(pod)
		return err
	})
}

// restorePreviousData removes the request and restarts the pod, which makes rollcall-node return to the previous data.
func (r *nodeReplacer) revert(ctx context.Context) (*nodeapi.Sync, error) {
	if err := r.withdraw(ctx); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		if err := r.Stop(ctx, r.stopRequest(r.ordinal)); err != nil {
			return nil, err
		}
		report, err := r.followPod(ctx, "the previous chain data of "+r.s.Order.Title(r.ordinal), r.pollRevert)
		switch {
		case !errors.Is(err, errStaleRequest):
			return report, err
		case attempt == requestAttempts:
			return nil, fault.New(fault.TimedOut, "%w %d times", err, attempt)
		}
	}
}

// pollRevert reads the pod's log once, and returns the progress of the return to the previous data.
func (r *nodeReplacer) pollRevert(ctx context.Context, pod *corev1.Pod, _ *census.Census) (progress, error) {
	request := r.Pending(r.ordinal).Resync
	log, err := r.reports(ctx, pod)
	switch report := progressFromReport(request.ID, log.Sync).report; {
	case report != nil && (report.Phase == nodeapi.Refused || report.Phase == nodeapi.Replaced):
		return progress{Outcome: step.Done(), report: report}, nil
	case report != nil || (log.Prepared != nil && log.Prepared.Resync == request.ID):
		return progress{Outcome: step.Failed(errStaleRequest)}, nil
	case log.Prepared != nil && !log.Prepared.Reverts && !request.KeepOld && request.Snapshot != "":
		return progress{
			Outcome: step.Failed(fault.New(fault.TimedOut, "its rollcall-node is too old to report whether it has deleted the data")),
		}, nil
	}
	return progress{Outcome: step.DoneIf(log.Prepared != nil, "its node's first report")}, err
}

// hasLog reports whether the pod's log can be read. It cannot while the kubelet is unreachable.
func (r *nodeReplacer) hasLog(ctx context.Context, pod *corev1.Pod) bool {
	_, err := workload.LogTail(ctx, r.s.Clients, pod)
	return err == nil
}

// removeRequest removes the validator's request from the settings ConfigMap.
func (r *nodeReplacer) withdraw(ctx context.Context) error { return r.write(ctx, nil) }

// writeRequest sets the validator's entry in the settings ConfigMap, or removes the entry if value is nil.
func (r *nodeReplacer) write(ctx context.Context, value *string, dryRun ...string) error {
	statefulSet, err := workload.StatefulSetOf(ctx, r.s.Clients, r.s.Order, r.ordinal)
	if err != nil {
		return err
	}
	configMapName, err := nodepod.SettingsConfigMap(statefulSet.Spec.Template.Spec, workload.TemplateNode(statefulSet))
	if err != nil {
		return fault.New(fault.Config, "cannot pass a request to the rollcall-node of %s", workload.Of(statefulSet)).Wrap(err).
			Hint("%s, and %s", remedy.UpdateRollcallNode.As("mount a ConfigMap at that path in the pod template"), remedy.CommandAgain)
	}
	patch, err := json.Marshal(map[string]map[string]*string{"data": {nodeapi.ResyncEntry(r.s.Order.Name(r.ordinal)): value}})
	if err != nil {
		return err
	}
	ns := r.s.Clients.Namespace
	return kube.Repeat(ctx, func() error {
		if len(dryRun) == 0 { // a dry run has no lock
			if err := r.s.Held.Check(ctx); err != nil {
				return err
			}
		}
		_, err := r.s.ClientsOf(r.ordinal).Kube.CoreV1().ConfigMaps(ns).Patch(ctx, configMapName, types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: fieldmanager.Rollcall, DryRun: dryRun})
		return kube.Explain(err, "patch", "configmaps", ns, configMapName)
	})
}
