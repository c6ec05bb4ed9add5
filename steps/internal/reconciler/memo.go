package reconciler

import (
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// memoTTL bounds how long a change goes unnoticed that a watcher gets no event for, such as that of a Secret or a quota.
const memoTTL = 5 * time.Minute

// Memo spares a watcher from reading the nodes' ConfigMaps, claims and Services at each reconciliation. It remembers the checks
// that have passed, until one of the objects that they have read changes. The zero value is ready to use.
type Memo struct {
	mutex     sync.Mutex
	passed    map[string]bool
	objects   map[string]bool // by kind and name
	expiresAt time.Time
	running   int // checks in progress
	changes   int
}

// NoteChange makes the checks run again if they depend on an object, and reports whether they may.
func (m *Memo) NoteChange(kind, name string) bool {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.changes++
	if !m.objects[workload.Reference{Kind: kind, Name: name}.String()] {
		return m.running > 0 // a check in progress has not listed its objects yet
	}
	clear(m.passed)
	return true
}

// run calls a check, unless it has passed under the same key and mayReuse is true. The check returns the objects that it depends on.
func (m *Memo) run(key string, now time.Time, mayReuse bool, check func() ([]workload.Reference, error)) error {
	m.mutex.Lock()
	if now.After(m.expiresAt) {
		m.passed, m.objects, m.expiresAt = map[string]bool{}, map[string]bool{}, now.Add(memoTTL)
	}
	if m.passed[key] && mayReuse {
		m.mutex.Unlock()
		return nil
	}
	changesBefore := m.changes
	m.running++
	m.mutex.Unlock()

	objects, err := check()

	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.running--
	m.passed[key] = err == nil && m.changes == changesBefore
	for _, object := range objects {
		if object.Kind != workload.KindSecret { // a large network's pod may mount thousands, and no event reports their changes
			m.objects[object.String()] = true
		}
	}
	return err
}
