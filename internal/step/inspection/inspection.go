// Package inspection starts the containers of package inspector in a chain node's pod, and waits for their results.
package inspection

import (
	"context"
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/kube/inspector"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	// timeout includes the pull of Rollcall's image.
	timeout      = 2 * time.Minute
	pollInterval = 500 * time.Millisecond
	// clockTolerance is how far a volume's clock may be behind the time of the blocks.
	clockTolerance = time.Minute
)

// Node is the chain node to inspect, among the listed workloads and pods.
type Node struct {
	Session    *step.Session
	NodeStates *workload.NodeStates
	Ordinal    int
}

// Check reports what the pod's spec and its earlier inspections show about the deletion of the pod.
func (n Node) Check(ctx context.Context) (diag.Finding, error) {
	return n.Session.RestartChecker(n.NodeStates).Check(ctx, diag.DataDirectory, restartcheck.Restart{Ordinal: n.Ordinal, OnlyStops: true})
}

// Inspect runs the inspections that a pod needs, and copies their results into the pod of n.NodeStates.
func (n Node) Inspect(ctx context.Context) error {
	s, listed := n.Session, n.NodeStates.ByOrdinal[n.Ordinal].Pod
	image, err := ownImage(ctx, s)
	if err != nil {
		return err
	}
	description := "the inspection of the volumes of " + s.Layout.Name(n.Ordinal)
	return s.Wait(ctx, description, timeout, pollInterval, func(ctx context.Context) (step.PollResult, error) {
		pod, err := s.ClientsOf(n.Ordinal).Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, listed.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && pod.UID != listed.UID {
			return step.Done(), nil // a deletion names the pod's UID, so it cannot hit the next pod
		} else if err != nil {
			return step.PollResult{}, kube.WrapAPIError(err, "get", "pods", s.Clients.Namespace, listed.Name)
		}
		listed.Status, listed.DeletionTimestamp = pod.Status, pod.DeletionTimestamp
		if result, err := n.Check(ctx); err != nil || result.Reason != restartcheck.ReasonInspectionDue {
			return step.DoneIf(err == nil, "the result"), err
		}
		kind := s.RestartChecker(n.NodeStates).InspectionKind(pod)
		switch pending, problem := inspector.Pending(pod, kind, image); {
		case problem != "":
			return step.PollResult{}, fault.New(fault.Config, "%s", problem).WithAdvice("%s",
				remedy.FixNode.WithText("make image %s available to the pod, which uses its own pull secrets", image))
		case !pending:
			err = n.start(ctx, pod, kind, image)
		}
		return step.Waiting("its ephemeral container to end"), err
	})
}

// ownImage returns the image of this process.
func ownImage(ctx context.Context, s *step.Session) (string, error) {
	if s.Common.Pod == "" {
		return "", fault.New(fault.Config, "the inspection runs Rollcall's own image, and this process is not in a pod").
			WithAdvice("submit the operation with the kubectl plugin")
	}
	pod, err := s.Clients.Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, s.Common.Pod, metav1.GetOptions{})
	if err != nil {
		return "", kube.WrapAPIError(err, "get", "pods", s.Clients.Namespace, s.Common.Pod)
	}
	return helperpod.RollcallImage(pod)
}

// start adds the container to the pod. It changes nothing else, so it needs no lock: an upgrade is checked long before
// its run takes the lock.
func (n Node) start(ctx context.Context, pod *corev1.Pod, kind inspector.Kind, image string) error {
	s, request := n.Session, inspector.Request{Kind: kind}
	if kind == inspector.Persistent {
		request = n.currentDataRequest(ctx, pod)
	}
	container := inspector.Container(pod, image, request, s.RestartChecker(n.NodeStates).MountsToInspect(n.Ordinal, pod, kind))
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": pod.ResourceVersion},
		"spec":     map[string]any{"ephemeralContainers": []corev1.EphemeralContainer{container}},
	})
	if err != nil {
		return err
	}
	_, err = s.ClientsOf(n.Ordinal).Kube.CoreV1().Pods(s.Clients.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, patch,
		metav1.PatchOptions{FieldManager: fieldmanager.RollcallName}, "ephemeralcontainers")
	switch {
	case err == nil:
		s.Log.Info("inspecting the volumes of " + s.Layout.Name(n.Ordinal))
	case apierrors.IsConflict(err), apierrors.IsNotFound(err): // the next poll reads the pod again
		return nil
	case apierrors.IsForbidden(err) && kube.AdmissionAdvice(err.Error()).IsEmpty():
		return fault.New(fault.Config, "%w", err).WithAdvice("as a cluster administrator, permit the inspection: %s", remedy.ApplyRBAC())
	}
	return kube.WrapAPIError(err, "patch", "pods/ephemeralcontainers", s.Clients.Namespace, pod.Name)
}

// currentDataRequest describes the files that a running node uses, so that an older copy on a volume is no evidence.
func (n Node) currentDataRequest(ctx context.Context, pod *corev1.Pod) inspector.Request {
	s := n.Session
	request := inspector.Request{Kind: inspector.Persistent, WrittenSince: workload.NodeContainerStatus(pod).State.Running.StartedAt.Time}
	statuses, _ := s.QueryNodeStatus(ctx, []int{n.Ordinal}) // a node that does not respond has at least opened its databases
	node := statuses[n.Ordinal]
	if lastBlock := node.BlockTime.Add(-clockTolerance); node.Height > 0 && lastBlock.After(request.WrittenSince) {
		request.WrittenSince = lastBlock
	}
	entry := network.RosterEntryOf(s.Network, n.Ordinal)
	movesToSigner := entry != nil && entry.Transition != nil && entry.Transition.RemoteSigner
	if entry == nil || entry.RemoteSigner || movesToSigner || hazard.UsesRemoteSigner(ctx, s.ClientsOf(n.Ordinal), pod) {
		return request
	}
	request.SignedHeight = new(int64(0))
	// If the spec has only the public key, a config.toml on the volume may name a remote signer, which leaves the file unchanged.
	if entry.Signing && node.VotingPower > 0 && !node.CatchingUp && s.Layout.PublicKey(n.Ordinal) == nil {
		request.SignedHeight = new(node.Height - census.CommitWindow)
	}
	return request
}
