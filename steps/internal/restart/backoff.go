package restart

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file resets the restart back-off of a node that waits for its remote signer. CometBFT exits if no remote
// signer connects within seconds. The kubelet restarts the container immediately, then after 10 seconds, and then
// doubles the delay up to 5 minutes. Only a new pod resets the delay.

// quickRestarts is the number of restarts that the kubelet makes about as fast as a new pod would start.
const quickRestarts = 2

// ResetBackOff is called on each poll of the wait for a remote signer. It requests the replacement of a pod whose
// node has exited for lack of that signer, and faces a long back-off. Such a node does not vote, so the deletion
// needs no quorum check. The operation stays pending until the new pod signs.
//
// If the pod cannot be replaced, warn receives the reason. The kubelet then still restarts the node, only later.
func (g *Runner) ResetBackOff(ctx context.Context, c *census.Census, ordinal int, then *gate.Effects, warn func(remedy.Advice)) {
	unit := c.Units.Each[ordinal]
	if unit.Pod == nil {
		then.HeldBack = c.Units
		return
	}
	if !inLongBackOff(unit.Pod) || c.Get(ordinal).Node != nil || !g.exitedWithoutSigner(ctx, unit.Pod) {
		return
	}
	then.Restart = func(ctx context.Context) error {
		err := g.refuseReset(ctx, c.Units, ordinal)
		if err == nil {
			g.s.Log.Info("replacing pod " + unit.Pod.Name + " to reset the kubelet's restart back-off")
			err = g.Stop(ctx, redialRequest(c.Units, ordinal, c.Taken))
		}
		if errors.Is(err, workload.ErrLate) || fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			warn(remedy.New("pod %s stays in the kubelet's restart back-off: %s", unit.Pod.Name, step.Advice(err)))
			return nil
		}
		return err
	}
}

// inLongBackOff reports whether the node's container waits for a delayed restart. It does not require the reason
// CrashLoopBackOff, which the kubelet may report late.
func inLongBackOff(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == workload.NodeContainer(p).Name && c.State.Running == nil && c.RestartCount >= quickRestarts
	})
}

// exitedWithoutSigner reports whether the node exited because no remote signer connected. After any other exit the
// pod must stay, because a user needs its log.
func (g *Runner) exitedWithoutSigner(ctx context.Context, p *corev1.Pod) bool {
	missing := func(text string) bool { return nodelog.Last(text, nodelog.SignerMissing).Kind != nodelog.None }
	if exit := workload.LastExit(p); exit != nil && missing(exit.Message) {
		return true
	}
	log, err := workload.LogTail(ctx, g.s.Clients, p)
	return err == nil && missing(log)
}

// refuseReset returns an error if the pod could not be replaced by an identical pod without a private key.
func (g *Runner) refuseReset(ctx context.Context, u *workload.Units, ordinal int) error {
	if err := g.refuseRedial(ctx, u, ordinal); err != nil {
		return err
	}
	if err := workload.MayStartHeldBack(ctx, g.s.Clients, u); err != nil {
		return err
	}
	return g.s.Workload.MayRestart(ctx, u.Each[ordinal].Pod)
}
