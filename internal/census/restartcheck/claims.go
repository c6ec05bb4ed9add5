package restartcheck

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkClaimDeletion checks that no claim of the running pod is being deleted. Kubernetes keeps such a claim until its pod stops, which
// may be days later, and then usually deletes the volume too.
func (in *checkInput) checkClaimDeletion(ctx context.Context) (diag.Finding, error) {
	if pod := in.nodeState.Pod; pod == nil || pod.DeletionTimestamp != nil || pod.Spec.NodeName == "" {
		return diag.Finding{}, nil // no pod keeps the claim any longer
	}
	var result diag.Finding
	for _, claim := range runningClaims(in.nodeState) {
		// The cache is bypassed, because this check is the last one before a deletion that nothing can undo.
		info, err := in.readReferencedObject(ctx, in.Ordinal, claim)
		switch {
		case err != nil:
			return diag.Finding{}, err
		case info.forbidden:
			result = diag.Finding{Severity: diag.Unknown, Message: "not checked without the permission to read PersistentVolumeClaims"}
		case info.isTerminating:
			return in.unlessDataLossAccepted(diag.Finding{
				Severity: diag.Failed,
				Message:  fmt.Sprintf("%s is being deleted, so the chain data and the signing state are lost when the pod stops", claim),
				Advice:   in.keepVolumeAdvice(claim.Name, info.volume),
			}), nil
		}
	}
	return result, nil
}

// keepVolumeAdvice returns how the next claim of the same name gets the volume. Kubernetes reserves a volume for the claim that its
// claimRef names without a UID.
func (in *checkInput) keepVolumeAdvice(claim, volume string) remedy.Advice {
	name := in.NodeStates.Layout.Name(in.Ordinal)
	reserve := remedy.Kubectl(`patch persistentvolume %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain","claimRef":{"uid":null}}}'`, volume).
		InCluster(in.nodeState.Cluster)
	advice := remedy.New("keep the volume for the next claim of that name: %s; then allow the restart: %s; then run: %s",
		reserve, AcceptDataLossCommand(in.Network, name), remedy.Roll(name))
	for _, template := range in.nodeState.VolumeClaimNames {
		if claim == template+"-"+in.nodeState.Pod.Name {
			return advice
		}
	}
	return remedy.New("%s; while that run waits for the new pod, create the claim again from your manifests", advice)
}
