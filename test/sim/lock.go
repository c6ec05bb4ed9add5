package sim

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file checks that no effect is sent without the lock, and takes the lock from a run.

// forceUnlock takes the lock from its holder, as the step force-unlock does.
func (w *world) forceUnlock() {
	if w.holder() == nil {
		w.noTarget = true
		return
	}
	stored, _ := w.cluster.Get(cluster.Locks, networkName).(*unstructured.Unstructured)
	token, _, err := unstructured.NestedInt64(stored.Object, "spec", "token")
	w.must(err)
	n := w.network().DeepCopy()
	w.start("force-unlock", &job{work: func(ctx context.Context, s *step.Session) error {
		if err := s.FindNetwork(ctx); err != nil {
			return err
		}
		l, err := s.NewLock(n)
		if err != nil {
			return err
		}
		return l.ForceUnlock(ctx, lock.ID(networkName, token), "the run seems stuck")
	}})
	w.abandoned = true
}

// noteLock records when a job stops being the holder.
func (w *world) noteLock(c cluster.Change) {
	if c.Resource != cluster.Locks {
		return
	}
	holder := w.holder()
	if w.lastHolder != nil && w.lastHolder != holder && w.lastHolder != w.writer {
		w.lastHolder.lostLockAt = time.Now()
	}
	w.lastHolder = holder
}

// checkLock checks an effect on the validators or the chain. One that was in flight when another
// job took the lock cannot be stopped.
func (w *world) checkLock(j *job, effect string) {
	if w.storedHolder() != j.name && time.Since(j.lostLockAt) > visibleInAPI {
		w.violate(Finished, "%s does not hold the lock, and sends: %s", j.name, effect)
	}
}
