package resync

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// A pod without the wrapper rollcall-node cannot restore its previous chain data or delete it. This file does either
// with a second Job, the conclusion of the resync. The pod stops again for that Job, because a volume may allow only
// one pod.

// confirmBlocks is the number of blocks that a node must store on the new data. The header of the second block
// confirms the app hash that the node has computed for the first.
const confirmBlocks = 2

// errNoPeers ends the wait for a node that has no peers, so that it is restarted to dial them again. Its data is not
// the cause. See restart.Runner.Reconnect.
var errNoPeers = errors.New("the node has no peers")

// catchUp starts the node on the new data. Once that data works, it deletes the previous data, unless the user keeps
// it.
func (r *jobReplacer) catchUp(ctx context.Context) error {
	if r.Pending(r.ordinal).Resync.Conclusion == "" {
		confirmed, err := r.start(ctx)
		if request := r.Pending(r.ordinal).Resync; err != nil || !request.Revertible || request.KeepOld {
			return err
		}
		if obstacle := r.refuseDiscard(ctx, confirmed); obstacle != nil {
			r.warnOfKeptData(ctx, obstacle)
			return nil
		}
		if err := r.recordConclusion(ctx, r.ordinal, nodeapi.Discard); err != nil {
			return err
		}
	}
	if _, err := r.runConclusion(ctx, "the deletion of the previous chain data of "); !isFinal(ctx, err) {
		return err
	} else if err != nil {
		r.warnOfKeptData(ctx, err)
	}
	err := r.Edit(ctx, roster.Ordinals{r.ordinal}, func(t *v1alpha1.Transition) { t.Resync.Revertible, t.Resync.Conclusion = false, "" })
	if err == nil {
		err = r.forgetRunningPod(ctx)
	}
	if err == nil {
		_, err = r.start(ctx)
	}
	return err
}

// forgetRunningPod clears the pod UID in the resync's status record if that pod was not stopped after all. The
// running pod then counts as the new pod.
func (r *jobReplacer) forgetRunningPod(ctx context.Context) error {
	u, err := r.Units(ctx)
	if err != nil || !gate.Untouched(u.Each[r.ordinal], r.Pending(r.ordinal)) {
		return err
	}
	return r.Edit(ctx, roster.Ordinals{r.ordinal}, func(t *v1alpha1.Transition) { t.Pod = "" })
}

// start starts the pod and waits until its node has synced. confirmed is true if the node has also
// executed blocks, which a halted chain does not allow.
func (r *jobReplacer) start(ctx context.Context) (confirmed bool, err error) {
	if err := r.withdraw(ctx); err != nil {
		return false, err
	}
	nodes, revertible := roster.Ordinals{r.ordinal}, r.Pending(r.ordinal).Resync.Revertible
	for redials := 0; ; redials++ {
		var first int64
		connected := time.Now()
		err := r.awaitSync(ctx, r.ordinal, func(ctx context.Context, pod *corev1.Pod, p *progress) error {
			if err := r.refuseMoved(pod); err != nil {
				return err
			}
			node, responds := r.NodesOf(ctx, nil, nodes)[r.ordinal]
			if first == 0 {
				first = node.Height
			}
			confirmed, p.canRevert = first > 0 && node.Height >= first+confirmBlocks, revertible
			if p.Done && revertible &&
				!confirmed && !r.Last.Halted() {
				p.Done, p.Waiting = false, "its node to execute new blocks"
			}
			if !responds || node.Peers > 0 || p.Done {
				connected = time.Now()
			} else if time.Since(connected) > restart.DNSCacheTime && redials < restart.MaxRedials {
				p.Failure = errNoPeers
			}
			return nil
		})
		if !errors.Is(err, errNoPeers) {
			return confirmed, err
		}
		r.s.Log.Warn("restarting " + r.s.Order.Name(r.ordinal) + ", which has no peers")
		if err := r.recordConclusion(ctx, r.ordinal, ""); err != nil {
			return false, err
		}
		if err := r.Stop(ctx, r.stopRequest(r.ordinal)); err != nil {
			return false, err
		}
	}
}

// refuseMoved ends a resync whose node has started on another hostPath than the one with the new data.
func (r *jobReplacer) refuseMoved(pod *corev1.Pod) error {
	host := r.Pending(r.ordinal).Resync.KubernetesNode
	if host == "" || pod == nil {
		return nil
	}
	if pod.Spec.NodeName == "" || pod.Spec.NodeName == host {
		return nil
	}
	return fault.New(fault.Refused, "pod %s runs on Kubernetes node %s, but its hostPath with the chain data and the signing state is on %s",
		pod.Name, pod.Spec.NodeName, host).
		Hint("add a nodeSelector for %s to the pod template, then run: %s",
			host, remedy.Roll(r.s.Order.Name(r.ordinal)).With(operation.ParamNoRollback, true))
}

// refuseDiscard returns why the pod must not stop again for the deletion of the previous data, or nil if it may.
func (r *jobReplacer) refuseDiscard(ctx context.Context, confirmed bool) error {
	if !confirmed {
		return errors.New("no new block has proven the new data")
	}
	c, err := r.Census(ctx, r.ordinal)
	if err != nil || c.Interval <= 0 {
		return errors.Join(errors.New("the chain's pace is unknown"), err)
	}
	const restarts = 3 // the pod, the Job, and a margin
	// Query the chain, because no jail deadline was recorded if the validator was not signing before the resync.
	blocks, err := gate.JailBudget(ctx, r.s, c, c.Get(r.ordinal))
	if err != nil || blocks >= 0 && blocks < restarts*r.RestartBlocks(c) {
		return errors.New("another restart could get the validator jailed")
	}
	return nil
}

// warnOfKeptData reports previous data that the resync has not deleted.
func (r *jobReplacer) warnOfKeptData(ctx context.Context, cause error) {
	text := remedy.New("the previous chain data of %s remains in the directory old-data below %s: %s; delete that directory to free its space",
		r.s.Order.Title(r.ordinal), r.Pending(r.ordinal).Resync.Home, step.Advice(cause))
	r.s.Warn(text)
	r.s.Event(ctx, network.Warning, "PreviousDataKept", text.String())
}

func (r *jobReplacer) revert(ctx context.Context) (*nodeapi.Sync, error) {
	switch report, err := r.runConclusion(ctx, "the previous chain data of "); {
	case report != nil && (report.Phase == nodeapi.Refused || report.Phase == nodeapi.Replaced):
		return report, nil
	case err != nil:
		return nil, err
	}
	return nil, fault.New(fault.TimedOut, "the log of Job %s has no result", r.name())
}

// runConclusion stops the pod and the first Job, and runs the Job for the recorded conclusion.
func (r *jobReplacer) runConclusion(ctx context.Context, what string) (*nodeapi.Sync, error) {
	err := r.deleteJobs(ctx, "")
	if err == nil {
		err = r.stop(ctx)
	}
	if err == nil {
		err = r.create(ctx, *r.Pending(r.ordinal).Resync, r.job())
	}
	if err != nil {
		return nil, err
	}
	return r.await(ctx, what)
}
