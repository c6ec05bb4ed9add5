package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	fake "github.com/rollcall-dev/rollcall/test/verdicttest"
)

// truth is what a scene's views must report. It follows from the roles alone.
type truth struct {
	signing  []string
	failures map[string]string // by name
	joining  int
	unready  bool
}

func truthOf(s fake.Scenario) truth {
	failures := map[fake.Role]string{
		fake.Stopped: "not signing", fake.Jailed: "jailed", fake.Tombstoned: "tombstoned", fake.Displaced: "outside the active set", fake.Unstaked: "not staked",
	}
	want := truth{failures: map[string]string{}, unready: slices.Contains(s.Roles, fake.Unready)}
	for o, role := range s.Roles {
		name := fmt.Sprintf("validator-%d", o)
		switch {
		case role == fake.Unstaked && s.ScalingUp:
			want.joining++
		case failures[role] != "":
			want.failures[name] = failures[role]
		case role.InSet() && !s.Halted:
			want.signing = append(want.signing, name)
		}
	}
	return want
}

func (want truth) expected() int { return len(want.signing) + len(want.failures) }

func (want truth) headline() string {
	switch signing := len(want.signing); {
	case signing == 0:
		return "^The chain is halted"
	case want.expected() == 1:
		return "^The only (managed )?validator is signing"
	case signing == want.expected():
		return fmt.Sprintf("^All %d (managed )?validators are signing", signing)
	default:
		return fmt.Sprintf("^%d of %d (managed )?validators (is|are) signing", signing, want.expected())
	}
}

func (want truth) state() string {
	switch {
	case len(want.signing) == 0:
		return "Halted"
	case len(want.failures) > 0 || want.unready:
		return "Degraded"
	}
	return "Healthy"
}

// pageOf is the board of a process that reads the blocks and the pods itself, and has taken no census.
func pageOf(s fake.Scenario, p statusView) board.View {
	c := p.census
	return board.Render(&board.Facts{
		Now: c.TakenAt, PollingSince: c.TakenAt, Network: p.Network, NetworkReadAt: c.TakenAt, Pods: c.NodeStates.Pods(), Lock: &lock.HolderState{Info: lock.Info{IsHeld: s.ScalingUp}},
		Chain: board.ChainObservation{RespondedAt: c.TakenAt, Height: c.Height, LastBlockAt: c.BlockTime, Stopped: c.IsHalted(), Set: c.ConsensusSet, Commits: s.Commits(c.BlockTime)},
	})
}

func submatches(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

func TestAllViewsPresentTheSameVerdict(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for seed := range uint64(400) {
		scene := fake.RandomScenario(seed)
		n, c := scene.Build(time.Now())
		p, want := statusView{Network: n, census: c}, truthOf(scene)
		var out strings.Builder
		writeHeadline(&out, p.dashboardView())
		first := out.String()
		text, page := first+statusText(t, p), pageOf(scene, p)
		about := fmt.Sprintf("seed %d: %+v\n%s\nboard: %+v", seed, scene, text, page)
		seen[want.state()] = true

		require.Regexp(t, want.headline(), first, about)
		require.True(t, strings.HasPrefix(first, page.Headline+". "), about)
		requireTextAgrees(t, want, text, about)
		requirePageAgrees(t, want, page, about)
		requireJSONAgrees(t, want, p, first, about)
		if page.Power != nil {
			require.Equal(t, c.TolerableFailures(census.RequiredSignedBlocks(n)), page.Power.TolerableFailures, about)
		}
	}
	require.Len(t, seen, 3, "the seeds reach each state")
}

func requireTextAgrees(t *testing.T, want truth, text, about string) {
	t.Helper()
	require.Regexp(t, fmt.Sprintf(`Validators .* in consensus, %d signing`, len(want.signing)), text, about)
	require.Equal(t, want.signing, submatches(`(?m)^(validator-\d) +\w+ +yes`, text), about)
	ready := submatches(`(?m)^  Ready +(.*)`, text)[0]
	allSign := len(want.signing) > 0 && len(want.failures)+want.joining == 0
	require.Equal(t, allSign, strings.HasPrefix(ready, "True"), about)
	first, _, _ := strings.Cut(text, "\n")
	for name, failure := range want.failures {
		require.Regexp(t, `Not signing +`+name+": ", text, about)
		if len(want.signing) > 0 {
			require.Regexp(t, name+`[^;.]* (is|are) `+failure, first, about)
			require.Regexp(t, name+`[^;.]* (is|are) `+failure, ready, about)
		}
	}
	for _, name := range want.signing {
		require.NotRegexp(t, `Not signing +`+name, text, about)
	}
}

func requirePageAgrees(t *testing.T, want truth, page board.View, about string) {
	t.Helper()
	rows := map[string]board.ValidatorRow{}
	for _, row := range page.Validators {
		rows[row.Name] = row
		if row.Note == "" { // the page prints "signing"
			require.Contains(t, want.signing, row.Name, about)
		}
	}
	for name := range want.failures {
		require.True(t, rows[name].HasProblem, "%s in %s", name, about)
	}
	for _, name := range want.signing {
		require.False(t, rows[name].HasProblem, "%s in %s", name, about)
	}
	if len(want.failures) > 0 || len(want.signing) == 0 {
		require.NotEqual(t, board.SeverityHealthy, page.Severity, about)
		require.NotEmpty(t, page.Advice, about)
		require.Equal(t, "Not ready", page.Conditions[0].Label, about)
	}
	if strings.Contains(page.Headline, "may fail") {
		require.NotContains(t, page.Power.MarginLabel, "%", about)
	}
}

func requireJSONAgrees(t *testing.T, want truth, p statusView, firstLine, about string) {
	t.Helper()
	text, err := json.Marshal(p.withLiveValues())
	require.NoError(t, err)
	var got struct {
		Verdict struct {
			State, Message    string
			Signing, Expected int
		}
		Live struct {
			Halted     bool
			Validators []struct {
				Name    string
				Signing bool
			}
		}
	}
	require.NoError(t, json.Unmarshal(text, &got))
	var signing []string
	for _, v := range got.Live.Validators {
		if v.Signing {
			signing = append(signing, v.Name)
		}
	}
	require.Equal(t, want.signing, signing, about)
	require.Equal(t, want.state() == "Halted", got.Live.Halted, about)
	require.Equal(t, want.state(), got.Verdict.State, about)
	require.Equal(t, firstLine, got.Verdict.Message+"\n", about)
	require.Len(t, want.signing, got.Verdict.Signing, about)
	if !got.Live.Halted {
		require.Equal(t, want.expected(), got.Verdict.Expected, about)
	}
}

func TestAFindingForASigningValidatorIsInEveryView(t *testing.T) {
	t.Parallel()
	scene := fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing, fake.Signing, fake.VotesLate}}
	n, c := scene.Build(time.Now())
	c.Slashing = chain.Downtime{Allowed: 6, Window: 120}
	p := statusView{Network: n, census: c}
	page, text := p.dashboardView(), statusText(t, p)
	require.Equal(t, "All 4 validators are signing, but 1 needs attention", page.Headline)
	require.Equal(t, board.SeverityWarning, page.Severity)
	require.Contains(t, page.Advice[0].Reason, "signs too few blocks")
	require.Regexp(t, `Warning +validator-3: the validator signs too few blocks`, text)
	require.Regexp(t, `Ready +False: .*validator-3: the validator signs too few blocks`, text)
	require.EqualValues(t, "Degraded", p.withLiveValues().Verdict.State)
}

func TestAnOverdueBlockIsUnknownInEveryView(t *testing.T) {
	t.Parallel()
	n, c := fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing, fake.Unready, fake.Unready}}.Build(time.Now())
	c.BlockTime = c.TakenAt.Add(-5 * time.Second)
	p := statusView{Network: n, census: c}
	text := statusText(t, p)
	require.Equal(t, "Signing status unknown", p.dashboardView().Headline)
	require.Regexp(t, `Validators .* 4 in consensus, \? signing`, text)
	require.Regexp(t, `Ready +False: the block after height 200 is overdue`, text)
	require.Regexp(t, `validator-0 +Bonded +\? `, text)
	require.EqualValues(t, "Unknown", p.withLiveValues().Verdict.State)

	c.BlockTime = c.TakenAt.Add(-15 * time.Second)
	require.Equal(t, "The chain is halted", p.dashboardView().Headline)
	require.Regexp(t, `Ready +False: the chain is halted at height 200`, statusText(t, p))
	require.Contains(t, doctor.Consensus(n, c, nil).Message, "the chain is halted at height 200")
}

func TestSignaturesWithoutACensusAreNoAllClear(t *testing.T) {
	t.Parallel()
	scene := fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing, fake.Signing, fake.Signing}}
	n, c := scene.Build(time.Now())
	p := statusView{Network: n, censusErr: errors.New("chain nodes disagree"), fallbackView: pageOf(scene, statusView{Network: n, census: c})}
	require.Equal(t, board.SeverityUnknown, p.dashboardView().Severity)
	require.EqualValues(t, "Unknown", p.withLiveValues().Verdict.State)
	require.Regexp(t, `Ready +True: .* \(recorded\)`, statusText(t, p))
}
