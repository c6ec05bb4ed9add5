package restartcheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has two checks that run before a chain node's pod is restarted: whether a Kubernetes operator controls
// the workload, and whether all nodes run the same image digest.

// checkWorkloadOwner checks that no Kubernetes operator controls the workload. Such an operator would revert
// Rollcall's changes.
func (in *checkInput) checkWorkloadOwner(context.Context) (diag.Finding, error) {
	// There are two cases. The operator creates the pod directly, so that there is no pod template to edit. Or the
	// operator owns the StatefulSet.
	var editErr *fault.Error
	if in.EditsWorkload && errors.As(in.NodeStates.Layout.RequirePodTemplate(in.Ordinal), &editErr) {
		return diag.Finding{Severity: diag.Failed, Message: "an operator controls its pod, which Rollcall can only restart",
			Advice: editErr.Advice}, nil
	}
	if in.nodeState.Controller == "" || in.NodeStates.Layout.Workload(in.Ordinal).Kind != roster.StatefulSet {
		return diag.Finding{}, nil
	}
	refusal := workload.OperatorOwnedError(in.NodeStates.Layout.StatefulSetName(in.Ordinal), in.nodeState.Controller)
	result := diag.Finding{Severity: diag.Warning, Message: refusal.Err.Error(), Advice: refusal.Advice}
	if in.EditsWorkload {
		result.Severity = diag.Failed
	}
	return result, nil
}

// checkImageDigests checks that an image tag resolves to the same digest on all nodes.
func (in *checkInput) checkImageDigests(context.Context) (diag.Finding, error) {
	image, imageID := workload.NodeContainer(in.nodeState.Pod).Image, workload.ImageID(in.nodeState.Pod)
	if imageID == "" {
		return diag.Finding{Severity: diag.Unknown, Message: "the pod has not reported the digest of its image"}, nil
	}
	for otherID := range in.runningImages()[image] {
		if workload.DigestsDiffer(imageID, otherID) {
			// This is only a warning, because CRI-O may report the digest of one architecture's image instead of the
			// digest of the multi-architecture index.
			const movedTagMessage = "the tag of image %s has moved, unless the architectures or runtimes differ: it is %s here, and another digest on other nodes"
			return diag.Finding{Severity: diag.Warning, Message: fmt.Sprintf(movedTagMessage, image, workload.Digest(imageID)),
				Advice: remedy.New("put the intended digest into the pod template, then run: %s", remedy.RollOutdated())}, nil
		}
	}
	return diag.Finding{}, nil
}

// imageIDs maps an image name to the set of image IDs (digests) that the pods with that image report.
type imageIDs map[string]map[string]bool

func (c Checker) runningImages() imageIDs {
	if c.images != nil {
		return c.images
	}
	images := imageIDs{}
	for _, nodeState := range c.NodeStates.ByOrdinal {
		if id := workload.ImageID(nodeState.Pod); id != "" {
			name := workload.NodeContainer(nodeState.Pod).Image
			if images[name] == nil {
				images[name] = map[string]bool{}
			}
			images[name][id] = true
		}
	}
	return images
}
