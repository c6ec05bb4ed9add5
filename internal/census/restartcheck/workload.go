package restartcheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// owner checks that no Kubernetes operator controls the workload, and would revert Rollcall's changes.
func (s *subject) owner(context.Context) (Result, error) {
	var onlyRestarts *fault.Error
	if s.Edits && errors.As(s.Units.Order.RefuseEdit(s.Ordinal), &onlyRestarts) {
		return Result{Verdict: Refused, Message: "an operator controls its pod, which Rollcall can only restart",
			Fix: onlyRestarts.Advice}, nil
	}
	if s.unit.Controller == "" || s.Units.Order.Workload(s.Ordinal).Kind != roster.StatefulSet {
		return Result{}, nil
	}
	refusal := workload.RefuseEdit(s.Units.Order.StatefulSet(s.Ordinal), s.unit.Controller)
	r := Result{Verdict: Warning, Message: refusal.Err.Error(), Fix: refusal.Advice}
	if s.Edits {
		r.Verdict = Refused
	}
	return r, nil
}

// digests checks that an image tag resolves to the same digest on all nodes.
func (s *subject) digests(context.Context) (Result, error) {
	name, own := workload.NodeContainer(s.unit.Pod).Image, workload.ImageID(s.unit.Pod)
	if own == "" {
		return Result{Verdict: Unknown, Message: "the pod has not reported the digest of its image"}, nil
	}
	for other := range s.runningImages()[name] {
		if workload.OtherDigest(own, other) {
			// CRI-O may report the digest of one architecture in place of the index's.
			const moved = "the tag of image %s has moved, unless the architectures or runtimes differ: it is %s here, and another digest on other nodes"
			return Result{Verdict: Warning, Message: fmt.Sprintf(moved, name, workload.Digest(own)),
				Fix: remedy.New("put the intended digest into the pod template, then run: %s", remedy.Roll())}, nil
		}
	}
	return Result{}, nil
}

// imageIDs is the set of IDs that the pods report for each image name.
type imageIDs map[string]map[string]bool

func (c Checker) runningImages() imageIDs {
	if c.images != nil {
		return c.images
	}
	images := imageIDs{}
	for _, unit := range c.Units.Each {
		if id := workload.ImageID(unit.Pod); id != "" {
			name := workload.NodeContainer(unit.Pod).Image
			if images[name] == nil {
				images[name] = map[string]bool{}
			}
			images[name][id] = true
		}
	}
	return images
}
