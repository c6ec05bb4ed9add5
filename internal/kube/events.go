package kube

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// ReportingController is the reportingController of every event.
const ReportingController = "rollcall.dev/rollcall"

// Limits of the events API, in bytes.
const (
	maxNote     = 1024
	maxInstance = 128
)

// Event is a Kubernetes event about an object, as kubectl describe shows it.
type Event struct {
	Regarding corev1.ObjectReference
	Type      string // Normal or Warning
	Reason    string // a word in camel case
	Action    string // what Rollcall was doing, such as the name of a workflow step
	Note      string // the message; truncated to the API's limit
	Instance  string // the execution of an operation that reports the event; "rollcall" if empty
}

// RecordEvent creates the event in the clients' namespace. The event's name includes the time, so that kubectl
// describe lists the events in order: it sorts events by name if, like these, they lack the deprecated timestamp fields.
func (c *Clients) RecordEvent(ctx context.Context, event Event, now time.Time) error {
	if event.Instance == "" {
		event.Instance = "rollcall"
	}
	_, err := c.Kube.EventsV1().Events(c.Namespace).Create(ctx, &eventsv1.Event{
		ObjectMeta:          metav1.ObjectMeta{Name: fmt.Sprintf("%s.%016x", event.Regarding.Name, now.UnixNano()), Namespace: c.Namespace},
		EventTime:           metav1.NewMicroTime(now),
		ReportingController: ReportingController,
		ReportingInstance:   fault.TruncateMiddle(event.Instance, maxInstance),
		Action:              event.Action,
		Reason:              event.Reason,
		Note:                fault.TruncateMiddle(event.Note, maxNote),
		Type:                event.Type,
		Regarding:           event.Regarding,
	}, metav1.CreateOptions{})
	return WrapAPIError(err, "create", "events.events.k8s.io", c.Namespace, event.Regarding.Name)
}
