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

// nodeReplacer replaces the chain data through rollcall-node, the wrapper that starts the chain binary in the pod.
// It writes the request into the wrapper's settings ConfigMap, and restarts the pod.
type nodeReplacer struct {
	*resyncer
	ordinal int
}

// errRequestNotSeen ends the wait for a pod that runs, but reports no result for the request.
var errRequestNotSeen = errors.New("the pod has started without the request")

// errStaleRequest ends the wait for a pod that works on a request which was withdrawn.
var errStaleRequest = errors.New("the pod has started with the withdrawn request")

// snapshotSearchTimeout is how long a node on a halted chain may search for an existing state sync snapshot.
const snapshotSearchTimeout = 15 * time.Second

// requestAttempts bounds how often a pod is replaced because its kubelet served a stale ConfigMap.
const requestAttempts = 3

// checkNodeReplacer refuses a request that rollcall-node would not get, or could not carry out.
func (rs *resyncer) checkNodeReplacer(
	ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition, r v1alpha1.ResyncRequest,
) error {
	if v.Pod != nil && t.FromRevision == t.ToRevision {
		log, err := rs.reports(ctx, v.Pod)
		if err != nil {
			return err
		}
		if !nodepod.Runs(workload.NodeContainer(v.Pod)) || log.Prepared != nil && log.Prepared.SnapshotInterval == nil {
			return tooOld(c.Title(v.Ordinal), rs.s.Order.Name(v.Ordinal))
		}
		// An older rollcall-node can neither restore the previous data nor resolve a variable in the URL.
		olderRelease := log.Prepared != nil && !log.Prepared.Reverts
		if olderRelease && len(chain.CredentialVariables(r.Snapshot)) > 0 {
			return fault.New(fault.Refused, "the rollcall-node of %s cannot take a snapshot's URL from a variable", c.Title(v.Ordinal)).
				Hint("%s, then run: %s", remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"),
					remedy.Roll(rs.s.Order.Name(v.Ordinal)).With(operation.ParamNoRollback, true))
		}
		riskAccepted := r.DeleteFirst || r.KeepOld
		if olderRelease && plan.DataMayWork(c, v) &&
			!c.Halted() && !riskAccepted {
			return fault.New(fault.Refused, "the chain data of %s may work, and its rollcall-node deletes that data before the new data works",
				c.Title(v.Ordinal)).
				Hint("accept that risk with --delete-first, or %s and run: %s",
					remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"), remedy.Roll(rs.s.Order.Name(v.Ordinal)))
		}
	}
	var noSnapshots *fault.Error
	if r.Snapshot == "" && errors.As(nodepod.RequireSnapshots(ctx, rs.s.Clients, otherSyncedPods(c, v.Ordinal)), &noSnapshots) {
		return noSnapshots.Hint("%s; or use an archive: %s",
			noSnapshots.Advice, remedy.Resync(rs.s.Order.Name(v.Ordinal)).With(operation.ParamSnapshot, "URL"))
	}
	if !rs.s.HasRunAccount() {
		return nil
	}
	return (&nodeReplacer{rs, v.Ordinal}).write(ctx, nil, metav1.DryRunAll)
}

func tooOld(title, name string) error {
	return fault.New(fault.Refused, "the rollcall-node of %s is too old to replace chain data", title).
		Hint("%s, then run: %s", remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"),
			remedy.Roll(name).With(operation.ParamNoRollback, true))
}

// reports returns what rollcall-node has logged in a pod's current container. A container that has
// not started has no log.
func (rs *resyncer) reports(ctx context.Context, p *corev1.Pod) (nodeapi.Log, error) {
	head, err := workload.LogHead(ctx, rs.s.Clients, p)
	if errors.Is(err, workload.ErrNoLogs) {
		return nodeapi.Log{}, fault.New(fault.Config, "a resync is followed in the pod's log").Wrap(err).
			Hint("grant the permission: %s", remedy.Doctor())
	}
	tail, _ := workload.LogTail(ctx, rs.s.Clients, p)
	return nodeapi.ReadLog(head + "\n" + tail), nil
}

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
			func(ctx context.Context, pod *corev1.Pod, c *census.Census) (progress, error) {
				p, err := r.poll(ctx, pod)
				awaitsSnapshot := p.report != nil && p.report.Phase == nodeapi.WaitingForSnapshot
				if c == nil || !c.Halted() || !awaitsSnapshot {
					waitingSince = time.Now()
				} else if time.Since(waitingSince) > snapshotSearchTimeout {
					p.Failure = revertError{r.refuseStateSyncWhileHalted(ctx, c, r.ordinal)}
				}
				return p, err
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

// followPod polls the validator's new pod. If that pod has started with a stale ConfigMap, followPod records it as
// the pod to replace.
func (r *nodeReplacer) followPod(
	ctx context.Context, what string, poll func(context.Context, *corev1.Pod, *census.Census) (progress, error),
) (*nodeapi.Sync, error) {
	var pod *corev1.Pod
	report, cause := r.follow(ctx, r.ordinal, what, func(ctx context.Context, unit workload.Unit, c *census.Census) (progress, error) {
		pod = unit.Pod
		if pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == r.Pending(r.ordinal).Pod {
			return progress{Outcome: step.Waiting("its new pod")}, nil
		}
		return poll(ctx, pod, c)
	})
	if errors.Is(cause, errRequestNotSeen) || errors.Is(cause, errStaleRequest) {
		if err := r.Edit(ctx, roster.Ordinals{r.ordinal}, func(t *v1alpha1.Transition) { t.Pod = string(pod.UID) }); err != nil {
			return nil, err
		}
	}
	return report, cause
}

func (r *nodeReplacer) poll(ctx context.Context, pod *corev1.Pod) (progress, error) {
	id := r.Pending(r.ordinal).Resync.ID
	log, err := r.reports(ctx, pod)
	p := progressFromReport(id, log.Sync)
	switch {
	case err != nil || p.Ends():
	case log.Prepared != nil && log.Prepared.SnapshotInterval == nil:
		p.Failure = intactError{tooOld(r.s.Order.Title(r.ordinal), r.s.Order.Name(r.ordinal))}
	case log.Prepared != nil && log.Prepared.Resync != id:
		p.Failure = errRequestNotSeen
	case !workload.Ready(pod), log.Prepared == nil && log.Sync == nil && !r.hasLog(ctx, pod):
	case p.report != nil && p.report.Phase == nodeapi.StateSyncing:
		p.Done = true // a return to the previous data would have ended the container
	case log.Prepared != nil && log.Prepared.Reverts: // this rollcall-node logs its result repeatedly, so a later poll finds it
	default: // the result is outside the head and tail of the log; the next container logs it again
		p.Failure = errRequestNotSeen
	}
	return p, err
}

// catchUp waits until the node has synced. It also reads the reports of rollcall-node, which restores or deletes the
// previous data by itself.
func (r *nodeReplacer) catchUp(ctx context.Context) error {
	return r.awaitSync(ctx, r.ordinal, func(ctx context.Context, pod *corev1.Pod, p *progress) error {
		request := r.Pending(r.ordinal).Resync
		if pod == nil {
			return nil
		}
		log, err := r.reports(ctx, pod)
		last := progressFromReport(request.ID, log.Sync)
		p.Failure = last.Failure
		if !request.Revertible {
			return err
		}
		if last.report != nil && last.report.Phase == nodeapi.Replaced {
			return r.noteReplaced(ctx, r.ordinal, false)
		}
		// A ready node runs on either the new or the previous data, and only its report shows which.
		p.Done, p.canRevert = false, !workload.Ready(pod)
		return err
	})
}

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

func (r *nodeReplacer) pollRevert(ctx context.Context, pod *corev1.Pod, _ *census.Census) (progress, error) {
	request := r.Pending(r.ordinal).Resync
	log, err := r.reports(ctx, pod)
	switch report := progressFromReport(request.ID, log.Sync).report; {
	case report != nil && (report.Phase == nodeapi.Refused || report.Phase == nodeapi.Replaced):
		return progress{Outcome: step.Done(), report: report}, nil
	case report != nil || log.Prepared != nil && log.Prepared.Resync == request.ID:
		return progress{Outcome: step.Failed(errStaleRequest)}, nil
	case log.Prepared != nil && !log.Prepared.Reverts &&
		!request.KeepOld && request.Snapshot != "":
		return progress{
			Outcome: step.Failed(fault.New(fault.TimedOut, "its rollcall-node is too old to report whether it has deleted the data")),
		}, nil
	}
	return progress{Outcome: step.DoneIf(log.Prepared != nil, "its node's first report")}, err
}

// hasLog is false while the kubelet cannot be reached.
func (r *nodeReplacer) hasLog(ctx context.Context, pod *corev1.Pod) bool {
	_, err := workload.LogTail(ctx, r.s.Clients, pod)
	return err == nil
}

func (r *nodeReplacer) withdraw(ctx context.Context) error { return r.write(ctx, nil) }

// write sets the validator's entry in the settings ConfigMap, or removes it if value is nil.
func (r *nodeReplacer) write(ctx context.Context, value *string, dryRun ...string) error {
	set, err := workload.StatefulSetOf(ctx, r.s.Clients, r.s.Order, r.ordinal)
	if err != nil {
		return err
	}
	name, err := nodepod.SettingsConfigMap(set.Spec.Template.Spec, workload.TemplateNode(set))
	if err != nil {
		return fault.New(fault.Config, "cannot pass a request to the rollcall-node of %s", workload.Of(set)).Wrap(err).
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
		_, err := r.s.ClientsOf(r.ordinal).Kube.CoreV1().ConfigMaps(ns).Patch(ctx, name, types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: fieldmanager.Rollcall, DryRun: dryRun})
		return kube.Explain(err, "patch", "configmaps", ns, name)
	})
}
