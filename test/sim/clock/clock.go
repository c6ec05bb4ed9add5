// Package clock orders the events of a simulation in the virtual time of a testing/synctest bubble.
//
// The models change only in events. An event runs when every other goroutine is blocked, so the
// result does not depend on the Go scheduler. Product code reads the models at any time, and
// submits each write as an event.
package clock

import (
	"cmp"
	"slices"
	"sync"
	"testing/synctest"
	"time"
)

// latency is the time between the submission of a write and its event.
const latency = 7 * time.Millisecond

// Clock is a queue of events. Its mutex protects all models.
type Clock struct {
	sync.Mutex
	events    []event // by time, then by insertion
	submitted []submission
	// immediate are the submissions of SubmitNow.
	immediate []submission
	// yielding has a channel for each key of Yield that is due, which its event closes.
	yielding map[string]chan struct{}
	wake     chan struct{}
	waiting  bool // for the next event
}

type event struct {
	at        time.Time
	do        func()
	submitted bool // a goroutine waits for it
}

type submission struct {
	key   string
	after time.Duration
	do    func()
}

// New returns an empty clock. It must be called in the bubble.
func New() *Clock {
	return &Clock{yielding: map[string]chan struct{}{}, wake: make(chan struct{}, 1)}
}

// After schedules an event. The caller holds the mutex, as every event does.
func (c *Clock) After(d time.Duration, do func()) { c.insert(event{at: time.Now().Add(d), do: do}) }

func (c *Clock) insert(e event) {
	i := len(c.events)
	for i > 0 && c.events[i-1].at.After(e.at) {
		i--
	}
	c.events = slices.Insert(c.events, i, e)
	if c.waiting {
		c.interrupt()
	}
}

func (c *Clock) interrupt() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Every schedules an event that repeats.
func (c *Clock) Every(d time.Duration, do func()) {
	c.After(d, func() {
		do()
		c.Every(d, do)
	})
}

// Submit runs do as an event and waits for it. Simultaneous submissions run in the order of their keys.
func (c *Clock) Submit(key string, do func()) {
	done := make(chan struct{})
	c.Lock()
	c.submitted = append(c.submitted, submission{key, latency, func() { do(); close(done) }})
	c.Unlock()
	c.interrupt()
	<-done
}

// SubmitNow is Submit without latency. It runs do before any other event, and before RunUntil can return.
func (c *Clock) SubmitNow(key string, do func()) {
	done := make(chan struct{})
	c.Lock()
	c.immediate = append(c.immediate, submission{key, 0, func() { do(); close(done) }})
	c.Unlock()
	c.interrupt()
	<-done
}

func byKey(a, b submission) int { return cmp.Compare(a.key, b.key) }

// runImmediate runs the first submission of SubmitNow.
func (c *Clock) runImmediate() {
	c.Lock()
	defer c.Unlock()
	slices.SortStableFunc(c.immediate, byKey)
	first := c.immediate[0]
	c.immediate = c.immediate[1:]
	first.do()
}

// Yield returns, without any time passing, once every other goroutine is blocked. Goroutines continue in
// the order of their keys. Those with the same key continue together, because nothing could order them.
func (c *Clock) Yield(key string) {
	c.Lock()
	done, due := c.yielding[key]
	if !due {
		done = make(chan struct{})
		c.yielding[key] = done
		c.submitted = append(c.submitted, submission{key, 0, func() { delete(c.yielding, key); close(done) }})
	}
	c.Unlock()
	c.interrupt()
	<-done
}

// RunUntil runs events until done reports true or the limit has passed, and returns the last result of done.
func (c *Clock) RunUntil(limit time.Duration, done func() bool) bool {
	expired := false
	c.After(limit, func() { expired = true })
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		synctest.Wait()
		c.waiting = false
		if len(c.immediate) > 0 {
			c.runImmediate()
			continue
		}
		slices.SortStableFunc(c.submitted, byKey)
		for _, s := range c.submitted {
			c.insert(event{time.Now().Add(s.after), s.do, true})
		}
		c.submitted = c.submitted[:0]
		if finished := done(); finished || expired {
			return finished
		}
		next := c.events[0]
		if wait := time.Until(next.at); wait > 0 {
			c.waiting = true
			timer.Reset(wait)
			select {
			case <-timer.C:
			case <-c.wake:
			}
			continue
		}
		c.events = slices.Delete(c.events, 0, 1)
		c.Lock()
		next.do()
		c.Unlock()
	}
}

// Drain discards the scheduled events, and serves only submissions for the given time.
func (c *Clock) Drain(d time.Duration) {
	synctest.Wait()
	c.events = slices.DeleteFunc(c.events, func(e event) bool { return !e.submitted })
	c.RunUntil(d, func() bool { return false })
}
