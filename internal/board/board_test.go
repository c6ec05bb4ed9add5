package board

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cometbft"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// world is a cluster and a chain that makes a block a second, and counts who is asked.
type world struct {
	mu      sync.Mutex
	started time.Time
	halted  time.Time // no block after it, unless it is zero
	set     chain.Set
	away    map[chain.Endpoint]error
	cut     map[chain.Endpoint]int64 // nodes that stay at a height
	pruned  int64
	hang    bool  // nodes take as long as they are given
	broken  error // of the cluster
	asked   map[string]int
	absent  func(member int, height int64) bool // may be nil
	wrap    func(*world) chain.Observer
	network *v1alpha1.ValidatorNetwork
}

func newWorld(validators int) *world {
	f := facts(many(validators))
	return &world{started: time.Now(), set: f.Chain.Set, network: f.Network, away: map[chain.Endpoint]error{}, cut: map[chain.Endpoint]int64{}, asked: map[string]int{}}
}

func (w *world) count(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked[what]++
}

// taken returns what was asked since the last time.
func (w *world) taken() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer func() { w.asked = map[string]int{} }()
	return w.asked
}

// change changes the world while it is asked.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) height() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if !w.halted.IsZero() && now.After(w.halted) {
		now = w.halted
	}
	return 1000 + int64(now.Sub(w.started)/time.Second)
}

func (w *world) timeOf(h int64) time.Time { return w.started.Add(time.Duration(h-1000) * time.Second) }

func (w *world) Status(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	w.count("node")
	if w.hang {
		<-ctx.Done()
		return chain.Node{}, ctx.Err()
	}
	h := w.height()
	if c := w.cut[e]; c > 0 {
		h = min(h, c)
	}
	return chain.Node{ChainID: "chain-1", Height: h, BlockTime: w.timeOf(h)}, w.away[e]
}

func (w *world) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	return chain.Node{}, errors.New("asks twice")
}

func (w *world) Set(_ context.Context, _ chain.Endpoint, h int64) (chain.Set, error) {
	w.count("node")
	return chain.Set{Height: h, Members: w.set.Members}, nil
}

func (w *world) Phase(context.Context, chain.Endpoint) (chain.ConsensusPhase, error) {
	w.count("node")
	return chain.PhaseDeciding, nil
}

func (w *world) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (ks []chain.Commit, _ error) {
	if from < w.pruned {
		return nil, fault.New(fault.Chain, "%w", chain.PrunedError{Lowest: w.pruned})
	}
	for h := from; h <= to; h++ {
		w.count("node")
		k := chain.Commit{Height: h, Time: w.timeOf(h), Votes: map[string]chain.Vote{}}
		for i, m := range w.set.Members {
			k.Votes[m.Address] = chain.VoteForBlock
			if w.absent != nil && w.absent(i, h) {
				k.Votes[m.Address] = chain.VoteAbsent
			}
		}
		ks = append(ks, k)
	}
	return ks, nil
}

func (w *world) source() DataSource {
	return DataSource{
		Network: func(context.Context) (*v1alpha1.ValidatorNetwork, error) {
			w.count("cluster")
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.network, w.broken
		},
		Lock: func(context.Context, *v1alpha1.ValidatorNetwork) (lock.HolderState, error) {
			w.count("cluster")
			return lock.HolderState{}, nil
		},
		Pods: func(context.Context, *v1alpha1.ValidatorNetwork) (map[int]*corev1.Pod, roster.Ordinals, error) {
			w.count("pods")
			return map[int]*corev1.Pod{0: pod(0, true, ""), 1: pod(1, true, "")}, nil, nil
		},
		ChainClient: func(_ *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
			var es []chain.Endpoint
			for _, o := range ordinals {
				es = append(es, endpoint(o))
			}
			if w.wrap != nil {
				return w.wrap(w), es, "", nil
			}
			return w, es, "", nil
		},
	}
}

func endpoint(ordinal int) chain.Endpoint { return chain.Endpoint(fmt.Sprintf("http://v-%d", ordinal)) }

// watch runs f with a board at work and somebody who asks every second until left.
func (w *world) watch(t *testing.T, f func(b *Board, leave func())) {
	t.Helper()
	b := New(w.source(), w.network, Options{})
	ctx, stop := context.WithCancel(t.Context())
	done, left := make(chan struct{}), make(chan struct{})
	go func() { defer close(done); b.Run(ctx) }()
	go func() {
		for ctx.Err() == nil {
			b.viewers.recordRequest()
			select {
			case <-left:
				return
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	}()
	f(b, sync.OnceFunc(func() { close(left) }))
	stop()
	<-done
}

func TestHowOftenIsAsked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.watch(t, func(b *Board, leave func()) {
			time.Sleep(10 * time.Second)
			p := Render(b.snapshot())
			require.Equal(t, "All 5 validators are signing", p.Headline)
			require.Equal(t, "Signatures in the last 60 blocks", p.TableTitle, "the older blocks came, too")
			require.Empty(t, p.Advice)

			w.taken()
			for range 10 { // more people
				b.viewers.recordRequest()
			}
			time.Sleep(time.Minute)
			asked := w.taken()
			require.LessOrEqual(t, asked["node"], 3*60, "three a block")
			require.LessOrEqual(t, asked["cluster"], 60)
			require.Zero(t, asked["pods"], "all is well")

			leave()
			time.Sleep(viewerTimeout + maxPollDelay)
			w.taken()
			time.Sleep(time.Hour)
			require.Empty(t, w.taken(), "nobody looks")

			b.viewers.recordRequest()
			require.Equal(t, "Loading", Render(b.snapshot()).Headline, "an hour ago is not now")
			time.Sleep(time.Second)
			require.Equal(t, "All 5 validators are signing", Render(b.snapshot()).Headline)
		})
	})
}

func TestAHaltIsSeen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.watch(t, func(b *Board, _ func()) {
			time.Sleep(20 * time.Second)
			w.change(func() { w.halted = time.Now() })
			time.Sleep(8 * time.Second)
			require.NotEqual(t, SeverityCritical, Render(b.snapshot()).Severity, "a pause is no halt")
			time.Sleep(27 * time.Second)
			p := Render(b.snapshot())
			require.Equal(t, "The chain is halted", p.Headline)
			require.Equal(t, "Recover 2 of validator-2, validator-3 and validator-4", p.Advice[0].Title)
			w.taken()
			time.Sleep(time.Minute)
			asked := w.taken()
			require.LessOrEqual(t, asked["cluster"]+2*asked["pods"], 150)
		})
		// A board that starts later shows the halt immediately.
		time.Sleep(time.Minute)
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
		defer stop()
		require.Equal(t, "The chain is halted", New(w.source(), w.network, Options{}).PollOnce(ctx).Headline)
	})
}

func TestNodesThatTellNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(w *world)
		headline string
	}{
		"the first one is away":    {func(w *world) { w.away[endpoint(0)] = errors.New("refused") }, "All 5 validators are signing"},
		"the first one is cut off": {func(w *world) { w.cut[endpoint(0)] = 1001 }, "All 5 validators are signing"},
		"all are away": {func(w *world) {
			for o := range 5 {
				w.away[endpoint(o)] = errors.New("refused")
			}
		}, "Signing status unknown"},
		"they have only the newest blocks": {func(w *world) { w.pruned = 995 }, "All 5 validators are signing"},
		"they have just been synced":       {func(w *world) { w.pruned = 1003 }, "All 5 validators are signing"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(5)
				c.change(w)
				w.watch(t, func(b *Board, _ func()) {
					time.Sleep(20 * time.Second)
					p := Render(b.snapshot())
					require.Equal(t, c.headline, p.Headline)
					if c.headline != "Signing status unknown" {
						require.GreaterOrEqual(t, p.LastHeight, w.height()-2, "the head of the chain")
					}
				})
			})
		})
	}
}

func TestAClusterThatGoesAndComesBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.watch(t, func(b *Board, _ func()) {
			time.Sleep(5 * time.Second)
			w.change(func() { w.broken = fault.New(fault.Config, "get: it %w", network.ErrNotFound) })
			time.Sleep(15 * time.Second)
			require.Regexp(t, `^This data is 1\d s old$`, Render(b.snapshot()).Headline)
			w.change(func() { w.broken = nil })
			time.Sleep(3 * time.Second)
			require.Equal(t, "All 5 validators are signing", Render(b.snapshot()).Headline)
		})
	})
}

// program is a chain that a command-line tool is asked about: each question starts it.
type program struct{ w *world }

func (p program) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	return p.w.Status(ctx, e)
}

func (p program) Set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	return p.w.Set(ctx, e, height)
}

func (p program) Commits(ctx context.Context, e chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	return p.w.Commits(ctx, e, from, to)
}

func TestAnotherKindOfChain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.wrap = func(w *world) chain.Observer { return program{w} }
		w.watch(t, func(b *Board, _ func()) {
			time.Sleep(30*time.Second + time.Second/2) // between two looks: those of this instant would count or not
			p := Render(b.snapshot())
			require.Equal(t, "All 5 validators are signing", p.Headline)
			require.EqualValues(t, 59, p.LastHeight-p.FirstHeight)
			w.taken()
			time.Sleep(time.Minute)
			require.LessOrEqual(t, w.taken()["node"], 30+60+3, "a look every two seconds, a commit for each block, and the set")
		})
	})
}

func TestANetworkWhoseRecordIsForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		whole, none := w.network, w.network.DeepCopy()
		none.Status.Roster = nil
		w.watch(t, func(b *Board, _ func()) {
			for _, c := range []struct {
				network  *v1alpha1.ValidatorNetwork
				headline string
			}{{whole, "All 5 validators are signing"}, {none, "No validators recorded yet"}, {whole, "All 5 validators are signing"}} {
				w.change(func() { w.network = c.network })
				time.Sleep(5 * time.Second)
				require.Equal(t, c.headline, Render(b.snapshot()).Headline)
			}
		})
	})
}

func TestOneLookEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Second)
		defer stop()
		b := New(w.source(), w.network, Options{})
		require.Equal(t, "All 5 validators are signing", b.PollOnce(ctx).Headline)
		require.LessOrEqual(t, w.taken()["node"], 12, "a status, ten commits and the set")
		require.Equal(t, "All 5 validators are signing", b.PollOnce(ctx).Headline)
		require.LessOrEqual(t, w.taken()["node"], 12, "of the same board")

		w.change(func() { w.hang = true })
		p := New(w.source(), w.network, Options{}).PollOnce(ctx)
		require.Equal(t, "Signing status unknown", p.Headline)
		require.Equal(t, "timed out waiting for a chain node to report signatures.", p.Advice[0].Reason)
	})
}

func TestHandler(t *testing.T) {
	t.Parallel()
	w := newWorld(5)
	b := New(w.source(), w.network, Options{})
	ask := func(method, host, path string, headers ...string) (int, http.Header) {
		r := httptest.NewRequestWithContext(t.Context(), method, path, nil)
		r.Host = host
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		answer := httptest.NewRecorder()
		b.Handler(host != "board.example").ServeHTTP(answer, r)
		return answer.Code, answer.Header()
	}
	for _, path := range []string{"/", "/board.css", "/board.js", "/icon.svg", "/data.json"} {
		code, h := ask("GET", "127.0.0.1:7655", path)
		require.Equal(t, http.StatusOK, code, path)
		require.Contains(t, h.Get("Content-Security-Policy"), "default-src 'none'")
		require.Equal(t, "nosniff", h.Get("X-Content-Type-Options"))
		require.NotEmpty(t, h.Get("Content-Type"))
		code, _ = ask("GET", "localhost:7655", path, "If-None-Match", h.Get("ETag"))
		require.Equal(t, http.StatusNotModified, code, path)
		_, h = ask("GET", "[::1]:7655", path, "Accept-Encoding", "br, gzip")
		require.Equal(t, "gzip", h.Get("Content-Encoding"))
	}
	for want, q := range map[int][3]string{
		http.StatusOK:               {"HEAD", "localhost", "/"},
		http.StatusMethodNotAllowed: {"POST", "localhost", "/data.json"},
		http.StatusNotFound:         {"GET", "localhost", "/index.html/..%2f"},
	} {
		code, _ := ask(q[0], q[1], q[2])
		require.Equal(t, want, code, q)
	}
	code, _ := ask("GET", "board.example", "/")
	require.Equal(t, http.StatusOK, code, "behind a proxy")
	for _, host := range []string{"evil.example", "127.0.0.1.evil.example", "localhost.evil.example:7655", ""} {
		code, _ := ask("GET", host, "/data.json")
		require.Equal(t, http.StatusForbidden, code, host)
	}
}

// A status is one request; without it each look would be two.
var (
	_ statusReader = (*cosmos.Adapter)(nil)
	_ statusReader = (*cometbft.Adapter)(nil)
)

func TestTheNodesThatAreAsked(t *testing.T) {
	t.Parallel()
	f := facts(many(20, ahead))
	require.Len(t, ordinalsToPoll(f.Network), maxEndpoints)
	f = facts(many(5, ahead))
	require.Equal(t, []int{0, 1, 2, 3}, ordinalsToPoll(f.Network), "a newcomer catches up")
	f = facts([]string{ahead, ahead})
	require.True(t, slices.Equal([]int{0, 1}, ordinalsToPoll(f.Network)), "before the first run's end nobody is known to be in the set")
}

func TestAHaltThatBeganWithoutViewersIsShownAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.watch(t, func(b *Board, leave func()) {
			time.Sleep(10 * time.Second)
			leave()
			time.Sleep(2 * time.Minute)
			w.change(func() { w.halted = time.Now() })
			time.Sleep(71 * time.Second)
			b.viewers.recordRequest()
			synctest.Wait()
			require.Equal(t, "The chain is halted", Render(b.snapshot()).Headline)
		})
	})
}

func TestTheFirstPictureJudgesLateVotesByTheWholeHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(4)
		w.absent = func(member int, height int64) bool { return member == 3 && height%6 >= 2 && height%6 <= 3 }
		require.Equal(t, "All 4 validators are signing", New(w.source(), w.network, Options{}).PollOnce(t.Context()).Headline)
	})
}

func TestAnOverdueBlockWithoutAQuorumOfPodsIsNoAllClear(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.watch(t, func(b *Board, _ func()) {
			time.Sleep(20 * time.Second)
			w.change(func() { w.halted = time.Now() })
			time.Sleep(7 * time.Second)
			p := Render(b.snapshot())
			require.Equal(t, "Signing status unknown", p.Headline)
			require.Equal(t, SeverityUnknown, p.Severity)
			time.Sleep(5 * time.Second)
			require.Equal(t, "The chain is halted", Render(b.snapshot()).Headline)
		})
	})
}
