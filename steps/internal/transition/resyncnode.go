package transition

import (
	"context"
	"encoding/json"
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// nodeReplacer has rollcall-node replace the data, by an entry in its settings ConfigMap.
type nodeReplacer struct {
	*Gate
	ordinal int
}

// errUnaware ends the wait for a pod that runs without a result for the request.
var errUnaware = errors.New("the pod has started without the request")

// requestAttempts bounds how often a pod is replaced because its kubelet served a stale ConfigMap.
const requestAttempts = 3

// checkNodeReplacer refuses a request that rollcall-node would not get, or could not carry out.
func (g *Gate) checkNodeReplacer(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition, r v1alpha1.ResyncRequest) error {
	if v.Pod != nil && t.FromRevision == t.ToRevision {
		log, err := g.reports(ctx, v.Pod)
		if err != nil {
			return err
		}
		if !nodepod.Runs(workload.NodeContainer(v.Pod)) || log.Prepared != nil && log.Prepared.SnapshotInterval == nil {
			return tooOld(c.Title(v.Ordinal), g.s.Order.Name(v.Ordinal))
		}
	}
	if r.Snapshot == "" {
		if err := nodepod.RequireSnapshots(ctx, g.s.Clients, siblings(c, v.Ordinal)); err != nil {
			return err
		}
	}
	if g.s.Held == nil {
		return nil
	}
	return (&nodeReplacer{g, v.Ordinal}).write(ctx, nil, metav1.DryRunAll)
}

func tooOld(title, name string) error {
	return fault.New(fault.Refused, "the rollcall-node of %s is too old to replace chain data", title).
		Hint("update the rollcall-node image in the pod template, then run: kubectl rollcall roll %s --no-rollback", name)
}

// reports returns what rollcall-node has logged in a pod's current container. A container that has
// not started has no log.
func (g *Gate) reports(ctx context.Context, p *corev1.Pod) (nodeapi.Log, error) {
	head, err := workload.LogHead(ctx, g.s.Clients, p)
	if errors.Is(err, workload.ErrNoLogs) {
		return nodeapi.Log{}, fault.New(fault.Config, "a resync is followed in the pod's log: %w", err).Hint("grant the permission: kubectl rollcall doctor")
	}
	tail, _ := workload.LogTail(ctx, g.s.Clients, p)
	return nodeapi.ReadLog(head + "\n" + tail), nil
}

func (r *nodeReplacer) replace(ctx context.Context) error {
	one := workload.Wanted{r.ordinal}
	for attempt := 1; ; attempt++ {
		if err := r.write(ctx, new(r.request(r.ordinal).Encode())); err != nil {
			return err
		}
		if err := r.recreate(ctx, one); err != nil {
			return err
		}
		var pod *corev1.Pod
		err := r.follow(ctx, r.ordinal, "the new chain data of "+r.s.Order.Title(r.ordinal), func(ctx context.Context, unit workload.Unit, _ *census.Census) (progress, error) {
			pod = unit.Pod
			return r.poll(ctx, pod)
		})
		if !errors.Is(err, errUnaware) {
			return err
		}
		if attempt == requestAttempts {
			return intactError{fault.New(fault.TimedOut, "%w %d times", err, attempt).Hint("check that no other tool removes entries from the settings ConfigMap")}
		}
		if err := r.edit(ctx, one, func(t *v1alpha1.Transition) { t.Pod = string(pod.UID) }); err != nil {
			return err
		}
		if err := r.awaitSpare(ctx, r.ordinal, r.notServing(r.ordinal)); err != nil {
			return intactError{err}
		}
	}
}

func (r *nodeReplacer) poll(ctx context.Context, pod *corev1.Pod) (progress, error) {
	t := r.pending(r.ordinal)
	if pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == t.Pod {
		return progress{waiting: "its new pod"}, nil
	}
	log, err := r.reports(ctx, pod)
	p := reported(t.Resync.ID, log.Sync)
	switch {
	case err != nil || p.done || p.failure != nil:
	case log.Prepared != nil && log.Prepared.SnapshotInterval == nil:
		p.failure = intactError{tooOld(r.s.Order.Title(r.ordinal), r.s.Order.Name(r.ordinal))}
	case log.Prepared != nil && log.Prepared.Resync != t.Resync.ID:
		p.failure = errUnaware
	case !workload.Ready(pod) || log.Prepared == nil && log.Sync == nil && !r.hasLog(ctx, pod):
	case log.Sync != nil && log.Sync.ID == t.Resync.ID && log.Sync.Phase == nodeapi.StateSyncing:
		p.done = true // the previous data is gone, so the node is ready with the new data
	default: // the result has left the part of the log that is read; the next container repeats it
		p.failure = errUnaware
	}
	return p, err
}

// hasLog is false while the kubelet cannot be reached.
func (r *nodeReplacer) hasLog(ctx context.Context, pod *corev1.Pod) bool {
	_, err := workload.LogTail(ctx, r.s.Clients, pod)
	return err == nil
}

func (r *nodeReplacer) withdraw(ctx context.Context, interrupt bool) error {
	if err := r.write(ctx, nil); err != nil || !interrupt {
		return err
	}
	u, err := r.Units(ctx)
	if err != nil || u.Each[r.ordinal].Pod == nil {
		return err
	}
	one := workload.Wanted{r.ordinal}
	if err := r.edit(ctx, one, func(t *v1alpha1.Transition) { t.Pod = string(u.Each[r.ordinal].Pod.UID) }); err != nil {
		return err
	}
	return r.recreate(ctx, one)
}

// write sets the validator's entry in the settings ConfigMap, or removes it if value is nil.
func (r *nodeReplacer) write(ctx context.Context, value *string, dryRun ...string) error {
	set, err := r.s.Order.Set(ctx, r.s.Clients, r.ordinal)
	if err != nil {
		return err
	}
	name, err := nodepod.SettingsConfigMap(set.Spec.Template.Spec, workload.TemplateNode(set))
	if err != nil {
		return fault.New(fault.Config, "cannot pass a request to the rollcall-node of StatefulSet %s: %w", set.Name, err)
	}
	patch, err := json.Marshal(map[string]map[string]*string{"data": {nodeapi.ResyncEntry(r.s.Order.Name(r.ordinal)): value}})
	if err == nil {
		err = r.s.Held.Check(ctx)
	}
	if err != nil {
		return err
	}
	ns := r.s.Clients.Namespace
	_, err = r.s.Clients.Kube.CoreV1().ConfigMaps(ns).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldmanager.Rollcall, DryRun: dryRun})
	return kube.Explain(err, "patch", "configmaps", ns, name)
}
