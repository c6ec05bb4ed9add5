//go:build browser

package board

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/viewer"
)

// sixty makes facts of 20 blocks those of 60, as a page mostly has them.
func (f *Facts) sixty() *Facts {
	first := f.Chain.Commits[0]
	for h := first.Height - 1; len(f.Chain.Commits) < blocksShown; h-- {
		earlier := first
		earlier.Height = h
		f.Chain.Commits = slices.Insert(f.Chain.Commits, 0, earlier)
	}
	return f
}

// lived is the facts with a past.
func (f *Facts) lived() *Facts {
	done := func(kind, user string, to int32, ago, took time.Duration, failed, message string) v1alpha1.Operation {
		begun, ended := metav1.NewTime(noon.Add(-ago-took)), metav1.NewTime(noon.Add(-ago))
		op := v1alpha1.Operation{Type: kind, User: user, Validators: to, Phase: v1alpha1.OperationSucceeded, Step: "save-state", StartedAt: &begun, FinishedAt: &ended, Message: message}
		if failed != "" {
			op.Phase, op.Step = v1alpha1.OperationFailed, failed
		}
		return op
	}
	s := &f.Network.Status
	if s.LastOperation == nil {
		op := done("scale-up", "ana", 5, 2*time.Minute, 26*time.Second, "", "scale-up to 5 validators done at height 120: 5 bonded, 5 signing")
		s.LastOperation = &op
	}
	s.History = []v1alpha1.Operation{
		done("scale-down", "ben", 4, 3*time.Hour, 19*time.Second, "", "scale-down to 4 validators done at height 98: 4 bonded, 4 signing"),
		done("scale-down", "ben", 3, 200*time.Minute, 2*time.Second, "plan", "3 validators are below the safety minimum of 4; ask for at least 4"),
	}
	meta.SetStatusCondition(&s.Conditions, metav1.Condition{Type: v1alpha1.ConditionReady, Status: "True", Reason: "AllSigning", Message: "all 5 validators are in the consensus set and signing"})
	return f
}

func scenes() map[string]*Facts {
	odd := facts(many(5)).at("wait-ready", "scale-up", 4, 5).lived()
	odd.Lock.Info.Holder.User = "<img src=x onerror=alert(1)>"
	odd.Lock.Info.Holder.Reason = "\u202egnp.exe " + strings.Repeat("aReasonWithoutSpaces", 10)
	odd.Network.Spec.Workload.StatefulSet = strings.Repeat("a-very-long-name-", 12)
	odd.Network.Spec.Chain.ChainID = "<b>chain</b>"
	odd.Network.Status.History[0].User = "\u05d0\u05d1\u05d2 </li><script>alert(1)</script>"
	halted := facts(many(5)).halted(0, 1, 2).lived()
	halted.Pods[3] = pod(3, false, "CrashLoopBackOff")
	away := facts(many(5)).lived()
	away.NetworkReadAt, away.Chain.RespondedAt, away.Chain.LastBlockAt = noon.Add(-40*time.Second), noon.Add(-40*time.Second), noon.Add(-40*time.Second)
	away.NetworkErr = fault.New(fault.Transient, "get validatornetworks.rollcall.dev ns/demo: no answer within 5s")
	silent := facts(many(5, gone)).lived()
	silent.Pods = map[int]*corev1.Pod{4: pod(4, false, "CrashLoopBackOff")}
	for o := range 4 {
		silent.Pods[o] = pod(o, true, "")
	}
	unheard := facts(many(5)).lived()
	unheard.Chain = ChainObservation{Errs: []error{fault.New(fault.Chain, `http://validator-0:8080 returned an invalid response to a CometBFT RPC request (status): invalid character '<'; the response begins with "<html><head><title>404 Not Found</title>"`)}}
	unrecorded := facts(many(5))
	unrecorded.Network.Status, unrecorded.Chain = v1alpha1.ValidatorNetworkStatus{}, ChainObservation{}
	sentries := facts(many(5)).withFollowers("sentry-0", "sentry-1", "rpc").sixty().lived()
	sentries.FollowerProblems = map[string]string{"sentry-0": "", "sentry-1": "", "rpc": "is 2500 blocks behind, at height 12000000 of 12002500"}
	jailed := facts(many(5, "AAAAAAAAAAAAAA------")).recordedAs(4, v1alpha1.BondJailed).lived()
	pullError := strings.Repeat(`ErrImagePull: failed to pull and unpack image "registry.example/chain:v2": connection refused; `, 6)
	jailed.Network.Status.History[1].Message = pullError
	jailed.withCondition(v1alpha1.ConditionDrifted, "True", "PodStuck", "PodStuck: validator-4 "+pullError)
	overdue := facts(many(5)).halted(0, 1, 2).lived()
	overdue.Chain.Stopped, overdue.Chain.LastBlockAt = false, noon.Add(-15*time.Second)
	warned := facts(many(5)).halted(0, 1, 2, 3).lived()
	warned.Chain.Stopped, warned.Chain.LastBlockAt = false, noon
	upgrading := facts(many(5)).halted().lived()
	upgrading.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: upgrading.Chain.Height}}
	return map[string]*Facts{
		"jailed": jailed.sixty(), "overdue": overdue.sixty(), "warned": warned.sixty(), "upgrading": upgrading.sixty(), "none may fail": facts(many(3)).sixty(),
		"followers": sentries,
		"all sign":  facts(many(5, "SSSSSSSSSSSSASSSSSSS")).sixty().lived(), "one joins": facts(many(5, newer)).sixty().at("verify-consensus", "scale-up", 4, 5).lived(),
		"no margin": silent.sixty(), "halted": halted.sixty(), "one too strong": facts(many(4), 40, 25, 20, 15).sixty().lived(),
		"old": away.sixty(), "nobody tells": unheard, "nothing yet": unrecorded, "odd": odd.sixty(),
		"150": facts(many(150, gone, "SSSSSSSSSSSSASSSSSSS", "AAAAAAAAAAAAAAAAAAAA")).sixty().lived(), "our three": facts(many(3)).others(147, all).sixty().lived(),
	}
}

// serve is the page as the program serves it, with one picture.
func serve(t *testing.T, f *Facts) string {
	t.Helper()
	body, err := json.Marshal(Render(f))
	require.NoError(t, err)
	page := New(DataSource{}, f.Network, Options{}).Handler(true)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/data.json" {
			_, _ = w.Write(body)
			return
		}
		page.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// TestThePageShowsEachMood makes pictures in out/board, and checks on each what a person
// would notice at once.
func TestThePageShowsEachMood(t *testing.T) {
	root := filepath.Join("..", "..")
	v := viewer.Start(t)
	for name, f := range scenes() {
		t.Run(name, func(t *testing.T) {
			address := serve(t, f)
			for _, width := range []int{320, 360, 1600} {
				for _, dark := range []bool{false, true} {
					v.Open(address, width, dark)
					v.Until(10, `document.getElementById("work").textContent !== ""`) // it is drawn after the bar and the rows
					var wide int
					v.Read("document.documentElement.scrollWidth", &wide)
					require.LessOrEqual(t, wide, width, "it scrolls sideways")
					if width > 320 {
						v.Picture(filepath.Join(root, "out", "board", fmt.Sprintf("%s %d %s.png", name, width, map[bool]string{true: "dark", false: "light"}[dark])))
					}
				}
			}
			v.Open("about:blank", 360, false) // before the server goes
			require.Empty(t, v.Console())
		})
	}
}

// TestHowFastThePageIs measures what a browser needs, for make bench.
func TestHowFastThePageIs(t *testing.T) {
	v := viewer.Start(t)
	v.Open(serve(t, scenes()["150"]), 1600, false)
	v.Until(10, `!document.getElementById("more").hidden && performance.getEntriesByName("first-paint").length`)
	var paint, rows float64
	v.Read(`performance.getEntriesByName("first-paint")[0].startTime`, &paint)
	v.Read(`(() => { const t = performance.now(); document.getElementById("more").click(); document.body.offsetHeight; return performance.now() - t })()`, &rows)
	bench.Report(t, bench.AtMost("board: first paint", bench.Time, paint/1000, .5, "s", "150 validators"))
	bench.Report(t, bench.AtMost("board: drawing 150 validators", bench.Time, rows, 50, "ms", "with their layout"))
}
