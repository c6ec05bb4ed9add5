package cluster

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"
)

// watchDelay is the time after which a watch delivers a change. It delivers only the last of an
// object's modifications in that time, which saves most of the encoding.
const watchDelay = 90 * time.Millisecond

// selection is the selectors of a list or a watch.
type selection struct {
	resource Resource
	labels   labels.Selector
	fields   fields.Selector
}

func selecting(r Resource, o metav1.ListOptions) (s selection, err error) {
	s.resource = r
	if s.labels, err = labels.Parse(o.LabelSelector); err != nil {
		return s, err
	}
	s.fields, err = fields.ParseSelector(o.FieldSelector)
	return s, err
}

func (s selection) matches(o Object) bool {
	return (s.labels.Empty() || s.labels.Matches(labels.Set(o.GetLabels()))) && (s.fields.Empty() || s.fields.Matches(fields.Set{"metadata.name": o.GetName()}))
}

func (c *Cluster) list(s selection) []Object {
	return slices.DeleteFunc(slices.Clone(c.objects[s.resource]), func(o Object) bool { return !s.matches(o) })
}

type event struct {
	kind   watch.EventType
	object Object
}

type watcher struct {
	selection
	c       *Cluster
	caller  Caller
	done    <-chan struct{}
	pending []event
	events  chan event
}

// watch starts a watch that lasts until ctx ends. With initial it starts with the existing objects.
func (c *Cluster) watch(ctx context.Context, caller Caller, s selection, initial bool) *watcher {
	const capacity = 256
	w := &watcher{selection: s, c: c, caller: caller, done: ctx.Done(), events: make(chan event, capacity)}
	if initial {
		for _, o := range c.list(s) {
			w.events <- event{watch.Added, o}
		}
	}
	c.watches = append(slices.DeleteFunc(c.watches, (*watcher).ended), w)
	return w
}

func (w *watcher) ended() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

func (w *watcher) observe(change Change) {
	e := event{watch.Modified, change.New}
	switch {
	case change.New == nil:
		e = event{watch.Deleted, change.Old}
	case change.Old == nil:
		e.kind = watch.Added
	}
	if change.Resource != w.resource || w.ended() || !w.matches(e.object) {
		return
	}
	if len(w.pending) == 0 {
		w.c.clock.After(watchDelay, w.deliver)
	}
	w.pending = append(slices.DeleteFunc(w.pending, func(old event) bool {
		return old.kind == watch.Modified && old.object.GetName() == e.object.GetName()
	}), e)
}

func (w *watcher) deliver() {
	if !w.caller.Connected() && !w.ended() {
		w.c.clock.After(time.Second, w.deliver)
		return
	}
	for _, e := range w.pending {
		select {
		case w.events <- e:
		default: // the client has stopped reading
		}
	}
	w.pending = nil
}
