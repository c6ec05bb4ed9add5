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
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// jobReplacer replaces the chain data of a pod that does not run the wrapper rollcall-node. It stops the pod, and
// runs a Job on its volume.
type jobReplacer struct {
	*resyncer
	ordinal int
}

// sharedSetRemedy returns the advice for a pod that shares its StatefulSet, and so cannot be stopped alone. A
// follower is a node without a validator.
func sharedSetRemedy(c *census.Census, v census.Validator) remedy.Advice {
	switch order := c.Units.Order; {
	case roster.IsFollower(v.Ordinal):
		return remedy.New("a follower has no signing state, so let it sync on an empty volume: %s",
			remedy.Kubectl("delete pvc/CLAIM pod/%s", order.Pod(v.Ordinal)).InCluster(order.Cluster(v.Ordinal)))
	case v.SharesSigner:
		return remedy.New("the signer has the signing state, so let the node sync on an empty volume while another node signs: %s",
			remedy.Kubectl("delete pvc/CLAIM pod/%s", order.Pod(v.Ordinal)))
	case c.Halted(): // replacing a validator needs a running chain
		return remedy.New("%s, and keep the current priv_validator_state.json",
			remedy.RestoreData.As("restore the chain data from a backup of its volume"))
	default:
		return remedy.New("start the nodes through rollcall-node, or replace the validator: %s", remedy.Replace(order.Name(v.Ordinal)))
	}
}

// planJob refuses a request that no Job can carry out, and adds what the Job needs.
func (rs *resyncer) planJob(
	ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition, set *appsv1.StatefulSet, r v1alpha1.ResyncRequest,
) (v1alpha1.ResyncRequest, error) {
	unit := c.Units.Each[v.Ordinal]
	var refusal *fault.Error
	switch err := restorejob.RefuseStop(c.Units, v.Ordinal, set); {
	case errors.Is(err, restorejob.ErrShared) && errors.As(err, &refusal):
		return r, refusal.Hint("%s", sharedSetRemedy(c, v))
	case err != nil:
		return r, err
	case r.Snapshot == "":
		return r, fault.New(fault.Config, "%s does not run rollcall-node, so Rollcall cannot start a state sync", c.Title(v.Ordinal)).Hint("%s",
			remedy.Parameter(operation.ParamSnapshot, "specify an archive with --snapshot URL"))
	case t.ToRevision != unit.Template: // a StatefulSet that is scaled to zero recreates the pod from its current template
		return r, fault.New(fault.Refused, "%s has a pending pod template, which the resync would deploy", workload.Of(set)).
			Hint("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the template"),
				remedy.Roll(rs.s.Order.Name(v.Ordinal)).With(operation.ParamNoRollback, true))
	}
	if err := requireSettings(r.Snapshot); err != nil {
		return r, err
	}
	p, err := restorejob.Complete(ctx, rs.s.Clients, set, unit.Pod, r)
	switch {
	case err != nil:
		return r, err
	// The next pod could vote at a height that the validator has already signed.
	case p.Risk != nil && v.Member != nil &&
		(c.Halted() || rs.s.MayPause()):
		return r, p.Risk
	case p.Risk != nil:
		rs.s.Warn(step.Advice(p.Risk))
	}
	if rs.s.HasRunAccount() {
		err = (&jobReplacer{rs, v.Ordinal}).create(ctx, p.ResyncRequest, nodeapi.Resync{ID: "check", Snapshot: r.Snapshot}, metav1.DryRunAll)
	}
	return p.ResyncRequest, err
}

// job returns the Job's request for the current stage: replace the data, restore the previous data, or delete it.
func (r *jobReplacer) job() nodeapi.Resync {
	request := r.request(r.ordinal)
	request.Conclude = nodeapi.Conclusion(r.Pending(r.ordinal).Resync.Conclusion)
	return request
}

func (r *jobReplacer) name() string { return restorejob.Name(r.job()) }

// create creates the Job unless it exists.
func (r *jobReplacer) create(ctx context.Context, planned v1alpha1.ResyncRequest, request nodeapi.Resync, dryRun ...string) error {
	ns := r.s.Clients.Namespace
	set, err := workload.StatefulSetOf(ctx, r.s.Clients, r.s.Order, r.ordinal)
	if err != nil {
		return err
	}
	if r.s.Common.Pod == "" {
		return fault.New(fault.Config, "the Job that replaces the data runs Rollcall's own image, so the run must be a pod").
			Hint("run: %s", remedy.Resync("NAME"))
	}
	runPod, err := r.s.Clients.Kube.CoreV1().Pods(ns).Get(ctx, r.s.Common.Pod, metav1.GetOptions{})
	if err != nil {
		return kube.Explain(err, "get", "pods", ns, r.s.Common.Pod)
	}
	request.ChainID = r.s.Network.Spec.Chain.ChainID
	for _, e := range r.s.Network.Status.Roster {
		// A URL with a password must not enter the Job.
		rpc := string(census.Endpoint(r.s.Network, int(e.Ordinal)))
		otherSigner := e.Signing && int(e.Ordinal) != r.ordinal
		if otherSigner && len(request.RPC) < 3 && !strings.Contains(rpc, "@") {
			request.RPC = append(request.RPC, rpc)
		}
	}
	job, err := restorejob.New(set, runPod, planned, request)
	if err != nil {
		return err
	}
	settings, err := helperpod.Parse(r.s.Common.HelperPods)
	if err != nil {
		return err
	}
	settings.Resync(&job.Spec.Template)
	restore := &job.Spec.Template.Spec.Containers[0]
	restore.Env = append(restore.Env, variablesFor(request.Snapshot)...)
	return kube.Repeat(ctx, func() error { return r.submit(ctx, job, dryRun) })
}

// submit creates a Job, unless it exists.
func (r *jobReplacer) submit(ctx context.Context, job *batchv1.Job, dryRun []string) error {
	if len(dryRun) == 0 { // a dry run has no lock
		if err := r.s.Held.Check(ctx); err != nil {
			return err
		}
	}
	ns := r.s.Clients.Namespace
	_, err := r.s.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Create(ctx, job, metav1.CreateOptions{
		FieldManager: fieldmanager.Rollcall, DryRun: dryRun,
	})
	switch {
	case apierrors.IsAlreadyExists(err):
		return nil
	case apierrors.IsForbidden(err):
		return fault.New(fault.Config, "cannot create the Job that replaces the data").Wrap(err).
			Hint("install the component resync-job (docs/guides/recovery.md#nodes-without-rollcall-node)")
	}
	return kube.Explain(err, "create", "jobs.batch", ns, job.Name)
}

func (r *jobReplacer) replace(ctx context.Context) (*nodeapi.Sync, error) {
	if err := r.stop(ctx); fault.Is(err, fault.Refused) {
		return nil, intactError{err}
	} else if err != nil {
		return nil, err
	}
	if err := r.refuseMissedUpgrade(ctx); err != nil {
		return nil, err
	}
	if err := r.create(ctx, *r.Pending(r.ordinal).Resync, r.job()); err != nil {
		return nil, intactError{err}
	}
	report, err := r.await(ctx, "the new chain data of ")
	if err == nil && report != nil { // a Job keeps the previous data unless it reports the deletion
		report.Revertible = !report.DataLost
	}
	return report, err
}

// refuseMissedUpgrade ends a resync whose Job would start after an upgrade that the stopped node has missed.
// The previous binary cannot open the new data, and the new binary cannot return to the previous data.
func (r *jobReplacer) refuseMissedUpgrade(ctx context.Context) error {
	u, ns := rollout.Predates(r.s.Network, r.Pending(r.ordinal).ToRevision, ""), r.s.Clients.Namespace
	if u == nil {
		return nil
	}
	_, err := r.s.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Get(ctx, r.name(), metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return kube.Explain(err, "get", "jobs.batch", ns, r.name())
	}
	return intactError{fault.New(fault.Refused, "upgrade %q has taken place since the node was stopped", u.Name).
		Hint("use an archive from above height %d: %s",
			u.Height, remedy.Resync(r.s.Order.Name(r.ordinal)).With(operation.ParamSnapshot, "URL"))}
}

// stop removes the validator's pod once the chain keeps its quorum without it.
func (r *jobReplacer) stop(ctx context.Context) error {
	request := r.stopRequest(r.ordinal)
	request.ScaleToZero = true
	err := r.Stop(ctx, request)
	if err != nil {
		return err
	}
	_, err = r.follow(ctx, r.ordinal, r.s.Order.Title(r.ordinal)+" to stop",
		func(_ context.Context, unit workload.Unit, _ *census.Census) (progress, error) {
			if unit.Asked {
				return r.startedByAnother(unit, "before its data was replaced"), nil
			}
			return progress{Outcome: step.DoneIf(unit.Pod == nil, "its pod to be gone")}, nil
		})
	return err
}

// await follows the Job of the current stage, and returns its last report.
func (r *jobReplacer) await(ctx context.Context, what string) (*nodeapi.Sync, error) {
	return r.follow(ctx, r.ordinal, what+r.s.Order.Title(r.ordinal),
		func(ctx context.Context, unit workload.Unit, _ *census.Census) (progress, error) {
			if unit.Asked {
				return r.startedByAnother(unit, "while Job "+r.name()+" used its volume"), nil
			}
			return r.poll(ctx)
		})
}

// startedByAnother fails a resync whose StatefulSet another client has scaled up again.
func (r *jobReplacer) startedByAnother(unit workload.Unit, when string) progress {
	return progress{Outcome: step.Failed(fault.New(fault.Refused, "%s has started the pod %s", unit.OtherWriter(), when).
		Hint("suspend the tool that manages %s during the resync, and %s", r.s.Order.Workload(r.ordinal), remedy.CommandAgain))}
}

func (r *jobReplacer) poll(ctx context.Context) (progress, error) {
	ns := r.s.Clients.Namespace
	pods, err := r.pods(ctx, r.name()) // before the Job, whose status records a pod's exit before the pod is gone
	if err != nil {
		return progress{}, err
	}
	job, err := r.s.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Get(ctx, r.name(), metav1.GetOptions{})
	if err != nil {
		return progress{}, kube.Explain(err, "get", "jobs.batch", ns, r.name())
	}
	var log nodeapi.Log
	if len(pods) > 0 {
		if log, err = r.reports(ctx, newest(pods)); err != nil {
			return progress{}, err
		}
	}
	p := jobProgress(job, pods, r.job(), log.Sync)
	if len(pods) > 0 { // the Job has the chain node's fsGroup, so the kubelet may be changing the volume's ownership
		if phase := workload.OwnershipChange(ctx, r.s.ClientsOf(r.ordinal), newest(pods)); phase != "" {
			p.Waiting, p.mark = p.Waiting+": "+phase, phase
		}
	}
	return p, nil
}

func newest(pods []corev1.Pod) *corev1.Pod {
	return new(slices.MaxFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) }))
}

// jobProgress derives the progress of a Job from its pods, and from the last report of the newest pod.
func jobProgress(job *batchv1.Job, pods []corev1.Pod, request nodeapi.Resync, report *nodeapi.Sync) progress {
	p := progressFromReport(request.ID, report)
	p.Done = job.Status.Succeeded > 0 // the node can start only after the Job has ended
	if p.Done {
		return p
	}
	switch {
	case restorejob.Retried(job) && p.report == nil: // the volume may be in any state, which only another Job can read
		p.Waiting, p.canRevert = "the next pod of Job "+job.Name, !request.DeleteFirst
	case !restorejob.Retried(job) && !slices.ContainsFunc(pods, hasStarted):
		p.Waiting, p.canRevert, p.untouched = "a pod of Job "+job.Name+" to start", true, request.Conclude == ""
	}
	if len(pods) > 0 {
		pod := newest(pods)
		p.Waiting = cmp.Or(workload.Trouble(pod), p.Waiting)
		if exit := workload.LastExit(pod); exit != nil && exit.ExitCode != 0 {
			p.Waiting = fmt.Sprintf("pod %s exited with code %d: %s", pod.Name, exit.ExitCode, gate.LastLine(exit.Message))
		}
	}
	// A Job that restores the previous data is never aborted, because the new data has already failed.
	p.canRevert = p.canRevert && request.Conclude != nodeapi.Revert
	if p.Failure == nil && restorejob.Failed(job, pods) {
		p.Failure = fault.New(fault.TimedOut, "Job %s has failed: %s", job.Name, p.Waiting)
		if request.Conclude == "" {
			p.Failure = revertError{p.Failure} // the Job may have replaced part of the data
		}
	}
	return p
}

func hasStarted(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting == nil || c.RestartCount > 0
	})
}

func (r *jobReplacer) pods(ctx context.Context, job string) ([]corev1.Pod, error) {
	ns := r.s.Clients.Namespace
	list, err := r.s.ClientsOf(r.ordinal).Kube.CoreV1().Pods(ns).List(ctx,
		metav1.ListOptions{LabelSelector: batchv1.JobNameLabel + "=" + job})
	if err != nil {
		return nil, kube.Explain(err, "list", "pods", ns, "")
	}
	return list.Items, nil
}

// jobStopLimit bounds the wait for a Job's pods to terminate. It exceeds their grace period.
const jobStopLimit = 2 * time.Minute

// withdraw deletes the Jobs, and then starts the node. The node must never share its volume with a Job.
func (r *jobReplacer) withdraw(ctx context.Context) error {
	if err := r.deleteJobs(ctx, "", nodeapi.Revert, nodeapi.Discard); err != nil {
		return err
	}
	if err := r.revertStagedImage(ctx); err != nil {
		return err
	}
	return gate.StartNode(ctx, r.s, admission.Resync, r.ordinal)
}

// revertStagedImage takes the image of a future upgrade out of the pod template before the node starts (see
// rollout.Facts.BeforeStart). It reads the ValidatorNetwork again, because the user may have declared the upgrade
// during this run.
func (r *jobReplacer) revertStagedImage(ctx context.Context) error {
	n, err := r.s.Store.Get(ctx)
	if err != nil || len(rollout.FutureUpgrades(n)) == 0 {
		return err
	}
	u, err := r.Units(ctx)
	if err != nil {
		return err
	}
	plans := rollout.Of(n, u).BeforeStart(r.ordinal)
	if len(plans) == 0 {
		return nil
	}
	if err := r.Apply(ctx, plans); err != nil {
		return err
	}
	gate.ReportReverted(ctx, r.s, u, plans)
	_, err = r.Units(ctx)
	return err
}

// deleteJobs deletes the Jobs of these stages, and waits until their pods are gone.
func (r *jobReplacer) deleteJobs(ctx context.Context, stages ...nodeapi.Conclusion) error {
	ns, request := r.s.Clients.Namespace, r.job()
	for _, request.Conclude = range stages {
		name := restorejob.Name(request)
		err := kube.Repeat(ctx, func() error {
			if err := r.s.Held.Check(ctx); err != nil { // another run may have taken over these Jobs
				return err
			}
			err := r.s.ClientsOf(r.ordinal).Kube.BatchV1().Jobs(ns).Delete(ctx, name,
				metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
			if apierrors.IsNotFound(err) {
				return nil
			}
			return kube.Explain(err, "delete", "jobs.batch", ns, name)
		})
		if err != nil {
			return err
		}
		err = r.s.Wait(ctx, "Job "+name+" to end", jobStopLimit, 500*time.Millisecond, func(ctx context.Context) (step.Outcome, error) {
			pods, err := r.pods(ctx, name)
			return step.DoneIf(err == nil && len(pods) == 0, "its pods to release the volume"), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
