//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/chainview"
)

const (
	nearJailAlert   = "RollcallValidatorNearJail validator-4"
	notSigningAlert = "RollcallValidatorNotSigning validator-4"
	marginAlert     = "RollcallQuorumMarginLow"
	jailedAlert     = "RollcallValidatorJailed"
	haltedAlert     = "RollcallChainHalted"
	oldBlockAlert   = "RollcallLastBlockOld"
)

// slowWarnings are true during the incident, but fire only if a slow host makes it last long enough.
var slowWarnings = []string{"RollcallDrifted", "RollcallStalled", "RollcallValidatorMissesBlocks validator-4"}

// incident is a network that is watched by Prometheus and the board.
type incident struct {
	*network
	monitoring *monitoring
	board      string              // its URL
	expected   map[string][]string // the notifications so far
}

// One incident grows from a stopped validator to a halt. Each alert must fire once, and resolve once.
func prometheusAlerts(t *testing.T, n *network) {
	// The watcher must not repair the faults, and a frozen run must keep its lock.
	n.patchResource(t, `{"spec": {"drift": {"policy": "report"}, "lock": {"ttlSeconds": 900}}}`)
	n.installReconcile(t, "watcher")
	i := &incident{network: n, monitoring: startMonitoring(t, n.namespace), board: n.startBoard(t), expected: map[string][]string{}}
	t.Cleanup(func() {
		_, received := i.monitoring.history()
		for _, a := range received {
			t.Logf("%s %s: %s (%s)", a.Status, a.Labels["alertname"], a.Annotations["summary"], a.Annotations["runbook"])
		}
	})

	i.operate(t)
	i.loseValidator(t)
	resumeRun := i.haltDuringRun(t)
	i.restartWatcher(t)
	i.endIncident(t, resumeRun)

	_, received := i.monitoring.history()
	for _, a := range received {
		require.Contains(t, a.Annotations["summary"], n.namespace+"/"+n.namespace)
	}
}

func (i *incident) operate(t *testing.T) {
	i.awaitQuery(t, "rollcall:halted == 0")
	i.rollcall(t, "scale", "5", "--without-argo")
	i.rollcall(t, "roll", validator(3), "--without-argo")
	i.awaitHealthy(t)
	i.awaitHeadlines(t, "All 5 validators are signing")
	i.awaitPanels(t, map[string]string{"Network": "0", "Chain": "0", "Faults tolerated": "1", "Jailed": "0", "Drift": "0"})
	for title, values := range i.monitoring.dashboard(t, i.namespace) {
		require.NotEmpty(t, values, title)
		require.NotContains(t, values, "NaN", title)
	}
	i.awaitNotifications(t)
}

func (i *incident) loseValidator(t *testing.T) {
	address := i.rosterEntry(t, 4).Address
	i.audit.plannedJails = []string{address}
	i.setPodImage(t, missingImage, 4)
	i.awaitCommits(t, 4, 5)
	i.awaitHeadlines(t, "4 of 5 validators are signing")

	i.awaitCommits(t, 4, 4)
	i.awaitHeadlines(t, "4 of 5 validators are signing")
	i.expect("firing", nearJailAlert, notSigningAlert, marginAlert, jailedAlert)
	i.expect("resolved", nearJailAlert, marginAlert) // the remaining four may lose one
	i.awaitNotifications(t)
	require.Contains(t, i.pasteCommand(t, jailedAlert), "1 jailed")
	i.setPodImage(t, i.image, 4)
}

func (i *incident) haltDuringRun(t *testing.T) (resumeRun func()) {
	run := i.submit(t, "roll", validator(0))
	i.during(t, run, "the lock", func() bool {
		return i.resource(t).Status.LockHolder != "" && len(processesOf(t, i.lastAttempt(t))) > 0
	})
	pids := processesOf(t, i.lastAttempt(t))
	signalAll(pids, syscall.SIGSTOP)
	t.Cleanup(func() { signalAll(pids, syscall.SIGCONT) })
	i.awaitCommits(t, 4, 4) // the run may have deleted its pod

	i.audit.haltExpected = true
	i.setPodImage(t, missingImage, 1, 2)
	i.awaitQuery(t, "rollcall:halted == 1")
	i.requireHalt(t)
	i.awaitHeadlines(t, "The chain is halted")
	i.expect("firing", haltedAlert, oldBlockAlert)
	i.awaitNotifications(t)
	i.awaitPanels(t, map[string]string{"Network": "2", "Chain": "1", "Faults tolerated": "0", "Jailed": "1"})
	require.NotEmpty(t, i.resource(t).Status.LockHolder, "the run still holds the lock")
	return func() {
		signalAll(pids, syscall.SIGCONT)
		t.Logf("the run exits with %d", i.exitCode(t, run)) // its waits may have expired
	}
}

func (i *incident) restartWatcher(t *testing.T) {
	i.kubectl(t, "scale", "deployment/rollcall-watch", "--replicas=0")
	i.awaitQuery(t, "absent(rollcall:state)")
	i.kubectl(t, "scale", "deployment/rollcall-watch", "--replicas=1")
	i.awaitQuery(t, "rollcall:halted == 1")
	i.awaitHeadlines(t, "The chain is halted")
	i.awaitNotifications(t)
}

func (i *incident) endIncident(t *testing.T, resumeRun func()) {
	i.setPodImage(t, i.image, 1, 2)
	i.awaitCommits(t, 4, 4)
	resumeRun()
	i.expect("resolved", haltedAlert, oldBlockAlert)
	i.awaitNotifications(t)

	i.rollcall(t, "unjail", validator(4), "--without-argo")
	i.awaitCommits(t, 5, 5)
	i.awaitHeadlines(t, "All 5 validators are signing")
	i.expect("resolved", notSigningAlert, jailedAlert)
	i.awaitNotifications(t)
	i.until(t, "the resolution of every alert", func() bool {
		notifications, _ := i.monitoring.history()
		for _, statuses := range notifications {
			if !slices.Equal(statuses, []string{"firing", "resolved"}) {
				return false
			}
		}
		return true
	})
}

func (i *incident) expect(status string, alerts ...string) {
	for _, name := range alerts {
		i.expected[name] = append(i.expected[name], status)
	}
}

// awaitNotifications waits for the expected notifications, and fails at any other.
func (i *incident) awaitNotifications(t *testing.T) {
	t.Helper()
	i.until(t, fmt.Sprint("the notifications ", i.expected), func() bool {
		notifications, _ := i.monitoring.history()
		for name, statuses := range notifications {
			allowed := len(i.expected[name])
			if slices.Contains(slowWarnings, name) && len(i.expected) > 0 {
				allowed = 2
			}
			require.LessOrEqual(t, len(statuses), allowed, "an unexpected notification on %s: %v", name, notifications)
		}
		for name, statuses := range i.expected {
			if !slices.Equal(statuses, notifications[name]) {
				return false
			}
		}
		return true
	})
}

// pasteCommand runs the command of an alert in a shell.
func (i *incident) pasteCommand(t *testing.T, alert string) string {
	t.Helper()
	_, received := i.monitoring.history()
	index := slices.IndexFunc(received, func(a webhookAlert) bool { return a.Labels["alertname"] == alert })
	return execute(t, "", "sh", "-c", received[index].Annotations["runbook"])
}

func (i *incident) awaitQuery(t *testing.T, expr string) {
	t.Helper()
	i.until(t, expr, func() bool { return len(i.monitoring.query(t, expr)) > 0 })
}

// awaitPanels waits until each of the panels shows exactly one value.
func (i *incident) awaitPanels(t *testing.T, want map[string]string) {
	t.Helper()
	i.until(t, "the dashboard", func() bool {
		panels := i.monitoring.dashboard(t, i.namespace)
		for title, value := range want {
			if !slices.Equal(panels[title], []string{value}) {
				return false
			}
		}
		return true
	})
}

// awaitHeadlines waits until status and the board begin with a text. Unless that text is an all-clear, neither may give one.
func (i *incident) awaitHeadlines(t *testing.T, text string) {
	t.Helper()
	i.until(t, "the headline "+text, func() bool {
		status, _, _ := strings.Cut(execute(t, "", i.installed.plugin, "-n", i.namespace, "status"), "\n")
		board := i.boardHeadline(t)
		t.Logf("height %d: status: %s; board: %s", i.audit.height, status, board)
		if !strings.HasPrefix(text, "All") {
			require.NotRegexp(t, "^All", status)
			require.NotRegexp(t, "^All", board)
		}
		return strings.HasPrefix(status, text) && strings.HasPrefix(board, text)
	})
}

func (i *incident) boardHeadline(t *testing.T) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, i.board+"/data.json", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	var picture struct{ Headline string }
	require.NoError(t, json.NewDecoder(response.Body).Decode(&picture))
	return picture.Headline
}

// startBoard returns the URL of a board that ends with the scenario.
func (n *network) startBoard(t *testing.T) (address string) {
	t.Helper()
	board := n.submit(t, "board", "--open=false", "--port=0")
	n.during(t, board, "the board's address", func() bool {
		address = regexp.MustCompile(`http://[\d.]+:\d+`).FindString(board.output.String())
		return address != ""
	})
	return address
}

// setPodImage restarts the containers of validators with an image, and leaves the pod template unchanged.
func (n *network) setPodImage(t *testing.T, image string, ordinals ...int) {
	t.Helper()
	for _, o := range ordinals {
		n.kubectl(t, "set", "image", "pod/"+n.podName(o), "node="+image)
	}
}

// awaitCommits waits for several new commits that have so many signers and members.
func (n *network) awaitCommits(t *testing.T, signers, members int) {
	t.Helper()
	const blocks = 5
	from := n.height(t)
	n.query(t, "the commits", func(ctx context.Context, node chainview.Node) error {
		return node.Lately(ctx, blocks, func(c chainview.Commit) bool {
			return c.Height > from && len(c.Signers) == signers && c.Members == members
		})
	})
}
