package acquirelock

import (
	"cmp"
	"context"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/resourceversion"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Waiting runs get the lock in any order, and a retry can start long after its run was submitted. This file keeps an older
// request for a count from taking effect after a newer one.

// admitRequest returns the value of status.lastRequest after this run has started, or an error if the run is outdated.
func admitRequest(ctx context.Context, s *step.Session) (*v1alpha1.CountRequest, error) {
	newest, op, count := newestRequest(s.Network), operation.Get(s.Common.Operation), int32(len(s.DesiredValidators))
	switch {
	case s.Common.Repair && op.HasCountAsGoal() && count != network.TargetCount(s.Network, network.CountInputs{}):
		return &v1alpha1.CountRequest{Validators: count, Time: metav1.NewTime(s.Now()), By: "a change of the StatefulSet's replicas"}, nil
	case s.Common.Repair, !op.Removes() && (!op.HasCountAsGoal() || s.Common.Wanted == 0):
		return newest, nil
	case newest != nil && newest.RunUID == s.Common.RunUID:
		return newest, nil
	}
	own := &v1alpha1.CountRequest{Validators: count, Time: metav1.NewTime(s.Now()), RunUID: s.Common.RunUID, By: describeRun(s)}
	if op.Removes() { // it lowers whichever count it finds
		return own, nil
	}
	submitted, err := submissionTime(ctx, s)
	if err != nil {
		return nil, err
	}
	if submitted.IsZero() { // the run has no object, so it makes its request now
		return own, nil
	}
	own.Time = metav1.NewTime(submitted)
	if newest == nil {
		return own, nil
	}
	relation := "later"
	switch order := own.Time.Unix() - newest.Time.Unix(); {
	case order > 0:
		return own, nil
	case newest.Validators == count:
		return newest, nil
	case order == 0:
		isNewer, isKnown := breakTie(ctx, s, own.RunUID, newest.RunUID)
		if isNewer {
			return own, nil
		}
		if !isKnown {
			relation = "in the same second"
		}
	}
	return nil, fault.New(fault.Refused, "the request for %d validators is outdated; nothing was changed", count).
		Because("%s has requested %d validators %s", newest.By, newest.Validators, relation).
		WithAdvice("if you still want %d validators, run %s", count, remedy.Scale(int(count)))
}

func describeRun(s *step.Session) string {
	record := s.OperationRecord(0, 0)
	return fault.Truncate(cmp.Or(strings.TrimSpace(strings.ToLower(record.Run.Kind)+" "+record.Run.Name), "a run")+" of "+record.User, 500)
}

// newestRequest returns status.lastRequest, or a later edit of the count that no run has accepted yet; nil if there is neither.
func newestRequest(n *v1alpha1.ValidatorNetwork) *v1alpha1.CountRequest {
	newest, desired := n.Status.LastRequest, network.ResolveDesiredCount(n, network.CountInputs{})
	if desired.ChangedBy == nil || desired.ChangedBy.Kind == fieldmanager.KindRollcall || n.Status.Wanted == 0 {
		return newest
	}
	for _, entry := range n.ManagedFields {
		if entry.Time != nil && fieldmanager.WriterOf(entry) == *desired.ChangedBy && (newest == nil || newest.Time.Before(entry.Time)) {
			newest = &v1alpha1.CountRequest{Validators: desired.Count, Time: *entry.Time, By: fault.Truncate(desired.ChangedBy.Name, 500)}
		}
	}
	return newest
}

// submissionTime returns when the run's object was created. For a step of a user's Workflow, it returns when that step was reached.
// It returns the zero time for the first attempt of a run without an object.
func submissionTime(ctx context.Context, s *step.Session) (submitted time.Time, _ error) {
	for _, earlier := range network.OperationsNewestFirst(s.Network) { // argo retry starts a step anew
		if earlier.Run.UID == s.Common.RunUID && earlier.StartedAt != nil {
			submitted = earlier.StartedAt.Time
		}
	}
	object, err := lock.ReadRunObject(ctx, s.Clients, s.RunReference())
	if object == nil {
		return submitted, err
	}
	created := object.GetCreationTimestamp().Time
	if v1alpha1.ObjectUID(s.Common.RunUID) == s.Common.RunUID {
		return created, nil
	}
	// A large Workflow does not list its nodes. Its creation is then the earliest possible time.
	nodes, _, _ := unstructured.NestedMap(object.Object, "status", "nodes")
	for id := range nodes {
		name, _, _ := unstructured.NestedString(nodes, id, "name")
		text, _, _ := unstructured.NestedString(nodes, id, "startedAt")
		if started, err := time.Parse(time.RFC3339, text); err == nil && name == s.Common.RunNode {
			if !submitted.IsZero() && submitted.Before(started) {
				return submitted, nil
			}
			return started, nil
		}
	}
	return created, nil
}

// breakTie orders two requests of the same second, which is the precision of Kubernetes' timestamps.
func breakTie(ctx context.Context, s *step.Session, ownUID, otherUID string) (isNewer, isKnown bool) {
	if otherUID == "" || v1alpha1.ObjectUID(ownUID) == v1alpha1.ObjectUID(otherUID) { // an edit, or an earlier step of this Workflow
		return true, true
	}
	order, err := resourceversion.CompareResourceVersion(firstVersion(ctx, s, ownUID), firstVersion(ctx, s, otherUID))
	return err == nil && order > 0, err == nil
}

// firstVersion returns the resource version with which an object was created; empty if it is unknown. The controller's
// first event about the object refers to that version.
func firstVersion(ctx context.Context, s *step.Session, uid string) (first string) {
	events, err := s.Clients.Kube.EventsV1().Events(s.Clients.Namespace).
		List(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("regarding.uid", uid).String()})
	if err != nil {
		s.Log.Warn("cannot read when a run was submitted", "error", err)
		return ""
	}
	for _, event := range events.Items {
		if order, err := resourceversion.CompareResourceVersion(event.Regarding.ResourceVersion, first); first == "" || err == nil && order < 0 {
			first = event.Regarding.ResourceVersion
		}
	}
	return first
}
