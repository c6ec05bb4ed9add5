//go:build integration

package lock_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/locktest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// ttl is as short as a busy machine allows: a request may take an eighth of it.
const ttl = 9 * time.Second

// short gives a lock that TTL, for tests in which it runs out.
func short(o *lock.Options) { o.TTL = ttl }

// busy gives a lock a TTL that doesn't run out on a busy machine, for tests that
// look at renewals.
func busy(o *lock.Options) { o.TTL = 30 * time.Second }

func TestMain(m *testing.M) {
	// These tests wait more than they work; more of them fit side by side than
	// there are processors. A flag on the command line still wins.
	if err := flag.Set("test.parallel", "12"); err != nil {
		panic(err)
	}
	os.Exit(kubetest.Main(m))
}

// site is a namespace of a real API server that knows the CRDs.
type site struct{ kubetest.Site }

func newSite(t *testing.T, opts ...kubetest.Option) site {
	t.Helper()
	return siteOf(t, kubetest.Start(t, opts...))
}

func siteOf(t *testing.T, cp *kubetest.ControlPlane) site {
	t.Helper()
	cp.ApplyCRDs(t, filepath.Join("testdata", "crds"))
	return site{cp.NewSite(t)}
}

// get reads the lock object as an onlooker.
func (s site) get(t *testing.T) *v1alpha1.DeploymentLock {
	t.Helper()
	return kubetest.Get[v1alpha1.DeploymentLock](t, s.Objects(v1alpha1.LockResource), "demo")
}

// run is one run's view of the lock.
type run struct {
	*lock.Lock
	net     *locktest.FaultyTransport
	log     *logBuffer
	members []string // the member clusters
}

func (s site) run(t *testing.T, uid string, edit ...func(*lock.Options)) run {
	t.Helper()
	c, n := locktest.Client(t, s.Site)
	o := lock.Options{
		Clients: c, Name: "demo",
		Holder: v1alpha1.Holder{
			Run: v1alpha1.RunReference{UID: uid}, User: uid, Host: "host-of-" + uid, Pod: "pod-of-" + uid,
			Operation: "scale-up", Step: "stake", Reason: "more validators",
		},
	}
	log := &logBuffer{}
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	for _, e := range edit {
		e(&o)
	}
	l, err := lock.New(o)
	require.NoError(t, err)
	if len(o.Names) == 0 {
		o.Names = slices.Collect(maps.Keys(o.Members))
	}
	return run{Lock: l, net: n, log: log, members: o.Names}
}

func (r run) acquire(t *testing.T) *lock.Hold {
	t.Helper()
	h, err := r.Acquire(t.Context(), 0)
	require.NoError(t, err)
	return h
}

// wait waits for the lock in the background, and tells how that ended.
func (r run) wait(ctx context.Context) <-chan error {
	got := make(chan error, 1)
	go func() {
		_, err := r.Acquire(ctx, time.Minute)
		got <- err
	}()
	return got
}

// keep renews a holding until the test ends.
func keep(t *testing.T, h *lock.Hold) context.Context {
	kept, stop := h.KeepRenewed(t.Context())
	t.Cleanup(stop)
	return kept
}

// oneByOne has so many runs contend at once. Each must get the lock, and no two together;
// it returns their tokens in the order of the holdings.
func oneByOne(t *testing.T, crowd int, contender func(uid string) run) (tokens []int64) {
	t.Helper()
	var inside sync.Mutex
	var wg sync.WaitGroup
	errs := make([]error, crowd)
	for i := range crowd {
		r := contender(fmt.Sprintf("run-%d", i))
		wg.Go(func() {
			h, err := r.Acquire(t.Context(), time.Minute)
			if err == nil && !inside.TryLock() {
				err = errors.New("two hold the lock")
			}
			errs[i] = err
			if err != nil {
				return
			}
			tokens = append(tokens, h.Token())
			err = h.Check(t.Context())
			inside.Unlock()
			errs[i] = errors.Join(err, h.Release(t.Context()))
		})
	}
	wg.Wait()
	require.NoError(t, errors.Join(errs...))
	require.Len(t, tokens, crowd)
	return tokens
}

type logBuffer struct{ observe.Output }

// lines that contain s.
func (l *logBuffer) lines(s string) int {
	n := 0
	for line := range strings.Lines(l.String()) {
		if strings.Contains(line, s) {
			n++
		}
	}
	return n
}

func requireCode(t *testing.T, code fault.Code, err error, parts ...string) {
	t.Helper()
	require.Error(t, err)
	require.Equal(t, code, fault.CodeOf(err), "code of: %v", err)
	for _, p := range parts {
		require.ErrorContains(t, err, p)
	}
}

// lostWithin waits for the context of KeepRenewed to end and returns its cause.
func lostWithin(kept context.Context, t *testing.T, d time.Duration) error {
	t.Helper()
	select {
	case <-kept.Done():
		return context.Cause(kept)
	case <-time.After(d):
		require.Fail(t, "the context of KeepRenewed goes on", "after %s", d)
		return nil
	}
}

// withFloor reads some object through the run's own client, as the steps read
// the ValidatorNetwork, and answers 7.
func withFloor(s site) func(*lock.Options) {
	return func(o *lock.Options) {
		c := o.Clients
		o.HighestKnownToken = func(ctx context.Context) (int64, error) {
			_, err := c.Kube.CoreV1().ConfigMaps(s.NS).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
			if err != nil && !strings.Contains(err.Error(), "not found") {
				return 0, err
			}
			return 7, nil
		}
	}
}
