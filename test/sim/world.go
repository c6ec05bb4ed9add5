package sim

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/clock"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

const (
	initialHeight = 30
	// lateBlocks is how long a late transaction waits.
	lateBlocks = 15
	// gitOps is the field manager of the manifests.
	gitOps = "kustomize-controller"
)

// Result is the outcome of a history.
type Result struct {
	Violation *Violation
	// Trace has a line for every action, effect and outcome, and with verbose for Rollcall's log.
	Trace []string
	// Commands are the commands that ran, in order.
	Commands   []Command
	LastErr    error              // of the last command, also of a dry run
	Duration   time.Duration      // of virtual time
	Ready      bool               // the condition at the end
	Missed     map[string]int     // blocks, by validator
	Down       []string           // the followers that lack the last block
	Stopped    []string           // the nodes whose pods were deleted
	Conditions []metav1.Condition // at the end
	Printed    []byte             // the plans
	Statistics Statistics
	Outcome    Outcome
	// LastEffects are those of the last command of the history.
	LastEffects []single.Effect
	// Misses describe the faults and interruptions that have hit nothing.
	Misses []string
	// Named is the history as it has happened: without its misses, and with the names of effects in place of numbers.
	Named history.History
}

// Command is the outcome of a command.
type Command struct {
	Effects int
	Err     error
}

// world is the state of one history.
type world struct {
	history.Setup
	Result
	clock   *clock.Clock
	chain   *chainmodel.Chain
	random  *rand.Rand // used in events only
	began   time.Time
	log     *slog.Logger
	verbose bool
	// extraWrites is Options.ExtraWrites.
	extraWrites bool
	// noTarget is true if the last action was a fault that has found nothing to hit.
	noTarget bool
	// installed is true once the network is healthy for the first time.
	installed bool
	// settling is true while reconcile runs again and again.
	settling bool
	repeats  repeats

	clusters []*member
	// cluster is the user's current context.
	cluster    *member
	partitions []*partition
	// partitioned is true once there has been one.
	partitioned bool

	validators, counterparts []*validator
	witnesses                [2]witness
	user
	operator
	noise   noise
	backups backups
	// hidden are the methods that no node answers.
	hidden map[chainmodel.Method]outage
	// revertsUntil is when the GitOps tool stops healing.
	revertsUntil time.Time
	jobs         []*job
	// writer is the job whose write is being served; nil for every other change.
	writer *job
	// abandoned is true from the kill or termination of a process until another one starts.
	abandoned bool
	// faultsUntil is when the last injected fault ends.
	faultsUntil               time.Time
	lastBlock                 time.Time
	haltedAt                  int64 // the height of the last halt
	cordonedAt, cordonedUntil time.Time
	// lastHolder is the job that the lock has named after its last change.
	lastHolder *job
	// unattendedAt is the last time at which no process of Rollcall could act.
	unattendedAt time.Time
	// erased is the first validator whose data a restart by Rollcall has lost.
	erased *validator
}

func newWorld(h history.History, verbose bool) *world {
	w := &world{Setup: h.Setup, clock: clock.New(), random: rand.New(rand.NewPCG(h.Seed, 1)), began: time.Now(), verbose: verbose}
	w.Statistics, w.Missed, w.hidden = Statistics{}, map[string]int{}, map[chainmodel.Method]outage{}
	w.log = slog.New(slog.DiscardHandler)
	if verbose {
		w.log = slog.New(slog.NewTextHandler(traceWriter{w}, &slog.HandlerOptions{ReplaceAttr: withoutTime}))
	}
	return w
}

// Options are the options of Run.
type Options struct {
	// Verbose adds Rollcall's log to the trace.
	Verbose bool
	// Progress continues after the history: the user follows the advice of Stalled, and after every
	// fourth seed restarts a validator of a healthy network.
	Progress bool
	// Unsettled ends the history with its last command.
	Unsettled bool
	// ExtraWrites makes each step begin with a write that nothing reads, as a later version of Rollcall might.
	ExtraWrites bool
}

// Run plays a history. It must be called in a testing/synctest bubble, after cluster.LoadCRDs and Prepare.
func Run(h history.History, o Options) Result {
	w := newWorld(h, o.Verbose)
	w.extraWrites = o.ExtraWrites
	w.install()
	w.do(w.replaceEnv)
	w.adopt()
	if w.Watcher {
		w.do(w.startWatchers)
		w.sleep(time.Second)
	}
	w.startNoise(h.Seed)
	var last *job
	var placements []placement
	for _, a := range h.Actions {
		p := w.awaitTurn(a, last)
		if w.sleep(a.Delay); w.Violation != nil {
			p.action = history.Action{Kind: history.Nothing, Delay: a.Delay} // only its wait has taken place
			placements = append(placements, p)
			break
		}
		p.job = w.perform(a)
		p.noTarget = w.noTarget
		placements = append(placements, p)
		last = cmp.Or(p.job, last)
	}
	if o.Unsettled {
		w.await("a command does not end", func() bool { return !w.commandRuns() })
	} else {
		w.settle()
	}
	if last != nil {
		w.LastErr, w.LastEffects = last.err, last.noted
	}
	w.Outcome.Settled = w.state()
	w.count(endTable, w.Outcome.Settled, "after reconcile")
	if o.Progress {
		w.repairDamage()
		w.followAdvice()
		w.count(endTable, w.state(), "after the advice")
		if h.Seed%4 == 1 {
			w.requestRestart()
		}
	}
	w.Duration, w.Ready = time.Since(w.began), w.condition(v1alpha1.ConditionReady)
	w.noteEnd()
	w.notePlacements(h, placements)
	w.shutDown()
	w.removeBackup()
	w.countWorld()
	return w.Result
}

// commandLimit is longer than the timeouts of any command in sum.
const commandLimit = 30 * time.Minute

// await runs the world until done or a violation. To reach commandLimit is a violation.
func (w *world) await(what string, done func() bool) {
	limit := commandLimit + w.slowness()
	if !w.clock.RunUntil(limit, func() bool { return w.Violation != nil || done() }) {
		w.violate(Finished, "%s within %s", what, limit)
	}
}

// startTime is how much longer than in the demo a new pod takes until it signs.
func (w *world) startTime() time.Duration {
	return time.Duration(w.StartSeconds+w.AttachSeconds) * time.Second
}

// stopTime is how much longer than in the demo a deleted pod takes to disappear.
func (w *world) stopTime() time.Duration {
	if w.SlowStop {
		return time.Minute
	}
	return 0
}

// blockTime is the time between two blocks.
func (w *world) blockTime() time.Duration { return time.Duration(max(1, w.BlockSeconds)) * time.Second }

// slowness is how much longer than in the demo an operation may take: two starts of every node, and a slashing window.
func (w *world) slowness() time.Duration {
	return time.Duration(2*w.maxValidators())*(w.startTime()+w.stopTime()) + time.Duration(max(w.Window, chainmodel.Window))*w.blockTime()
}

func (w *world) sleep(d time.Duration) {
	if d > 0 {
		w.clock.RunUntil(d, func() bool { return w.Violation != nil })
	}
}

// do runs f as an event.
func (w *world) do(f func()) {
	w.clock.Lock()
	defer w.clock.Unlock()
	f()
}

// install creates a healthy network.
func (w *world) install() {
	var genesis []chainmodel.Validator
	w.createClusters()
	w.user = newUser(w.managed(), w.maxValidators())
	for i := range w.maxValidators() {
		v := &validator{index: i, name: validatorName(i), pod: w.podName(i), operator: chainmodel.Operator(operatorKey(i))}
		v.cluster = w.clusters[w.ClusterOf(i)]
		v.specified = v.cluster
		key := consensusKeys()[i]
		if i < w.genesis() {
			genesis = append(genesis, chainmodel.Validator{Operator: v.operator, Key: key.address, Power: w.Powers()[i], Status: chain.Bonded})
			v.disk, v.diskKey = chainmodel.Disk{Stored: initialHeight, Executed: initialHeight, Signed: initialHeight}, key.address
		}
		w.validators = append(w.validators, v)
		v.cluster.Put(cluster.Secrets, w.secret(i, privateEntry, key.private))
	}
	w.addSentries()
	w.addFollowers()
	w.chain = chainmodel.New(chainID, genesis, initialHeight, w.began, w.blockTime())
	w.chain.Jailed, w.chain.DoubleSigned = w.jailed, w.doubleSigned
	w.chain.Window = cmp.Or(int64(w.Window), w.chain.Window)
	w.chain.UnbondingBlocks, w.chain.Unbonded = int64(w.UnbondingBlocks), func(chainmodel.Validator) { w.count(noiseTable, endedUnbonding, occurred) }
	if w.FullSet {
		w.chain.MaxValidators = w.genesis()
	}
	if w.LateTx {
		w.chain.Mempool.Delay = lateBlocks
	}
	if w.LostTx {
		w.chain.Mempool.Drops = 1
	}
	w.lastBlock = w.began
	w.startStrangers()
	w.startCrowd()
	for _, m := range w.clusters {
		w.must(m.Apply(cluster.Budgets, budget(), gitOps))
		w.createSettings(m)
	}
	if w.MountedFlags {
		w.putFlags(map[string]string{flagsEntry: "--pruning"})
	}
	w.applyManifests()
	if !w.Each {
		w.patch(cluster.StatefulSets, sharedSet, cluster.Options{Manager: fieldmanager.RollcallName},
			`{"metadata":{"annotations":{%q:"%d"}},"spec":{"replicas":%[2]d}}`, workload.LastReplicasAnnotation, w.managed())
	}
	w.clock.Every(time.Second, w.tick)
	w.sleep(4*w.blockTime() + time.Second/2)
	// A node is ready only with a peer, so the first pods start together and in a full mesh.
	w.installed = true
	w.connect()
	if w.Ordered {
		w.applyManifests()
		w.sleep(time.Second)
	}
	w.Trace = nil
	clear(w.Missed)
}

// tick produces the next block, if there is a quorum.
func (w *world) tick() {
	w.runSigners()
	w.deliverKeys()
	produced := false
	if time.Since(w.lastBlock) < w.blockTime() {
		w.chain.Follow(time.Now())
	} else {
		produced = w.chain.Advance(time.Now())
	}
	if produced {
		w.lastBlock = time.Now()
	}
	for _, m := range w.clusters {
		m.Probe()
	}
	w.blamePartitions()
	w.reviewCauses()
	w.account(produced)
	w.checkNextImages(false)
	w.checkFormats()
	w.checkGap()
}

// changed is called after every write to a cluster.
func (w *world) changed(m *member, c cluster.Change) {
	if c.Resource == cluster.Pods && c.New == nil {
		w.releaseClaim(w.nodeIn(m, c.Old.GetName()))
	}
	switch o := c.New.(type) {
	case *corev1.Pod:
		w.podChanged(w.nodeIn(m, o.Name), c, o)
	case *appsv1.StatefulSet:
		if w.setOwner(o.Name).cluster == m {
			w.setChanged(c, o)
		}
	case *appsv1.Deployment:
		w.deploymentChanged(c, o)
	case *eventsv1.Event:
		w.tracef("event %s: %s", o.Reason, o.Note)
		w.readEvent(o)
		if o.Reason == "Repairing" {
			w.checkRepeat(o.Note)
		}
		w.checkReportedPods(o.Note)
	case *unstructured.Unstructured:
		if c.Resource == cluster.Networks && w.writer != nil && w.leads(m) {
			w.readRoster()
			w.checkReady(c)
			w.checkRecordedClusters()
		}
		w.noteLock(c)
		if old, ok := c.Old.(*unstructured.Unstructured); c.Resource == cluster.Networks && (!ok || old.GetGeneration() != o.GetGeneration()) {
			w.noteUpgrades()
		}
	}
}

func (w *world) podChanged(v *validator, c cluster.Change, p *corev1.Pod) {
	old, existed := c.Old.(*corev1.Pod)
	if !existed {
		w.tracef("pod %s%s is created: %s", p.Name, v.cluster.suffix(), describe(&p.Spec))
	}
	if existed && old.DeletionTimestamp == nil && p.DeletionTimestamp != nil {
		w.Stopped = append(w.Stopped, v.name)
	}
	switch {
	case w.isCounterpart(v): // only its key matters, which checkSoleHolder checks
	case !existed:
		w.checkOnlyPod(v, p)
		w.blameUnscheduled(p)
		w.checkCreated(p)
	case old.DeletionTimestamp == nil && p.DeletionTimestamp != nil && w.writer != nil:
		v.stopping = p.Name
		w.restartedByRollcall(v, p)
	}
}

func (w *world) restartedByRollcall(v *validator, p *corev1.Pod) {
	w.checkKnown(w.writer, v)
	w.writer.restarted = append(w.writer.restarted, v)
	v.restart = &restart{w.writer, p, time.Now()}
	w.stoppedByRollcall(v, "deletes")
	w.readRoster()
}

func (w *world) setChanged(c cluster.Change, o *appsv1.StatefulSet) {
	if old, ok := c.Old.(*appsv1.StatefulSet); ok && *old.Spec.Replicas != *o.Spec.Replicas {
		w.scaledSet = w.writer == nil
		if w.Each && *o.Spec.Replicas == 0 {
			w.owner(roster.PodName(o.Name, 0)).shelved = true
		}
	}
	if c.Old != nil && c.Old.GetGeneration() != o.Generation {
		w.revertWrite()
	}
	w.editedOnDelete[o.Name] = w.editedOnDelete[o.Name] && onDelete(o)
	w.checkNextImages(false)
}

// must reports an error of the simulator itself.
func (w *world) must(err error) {
	if err != nil {
		w.violate(Model, "%v", err)
	}
}

func (w *world) tracef(format string, args ...any) {
	if w.chain != nil && w.Violation == nil {
		w.Trace = append(w.Trace, fmt.Sprintf("%8.3f h%-4d ", time.Since(w.began).Seconds(), w.chain.Height())+fmt.Sprintf(format, args...))
	}
}

// traceWriter adds Rollcall's log to the trace.
type traceWriter struct{ w *world }

// Write implements io.Writer.
func (t traceWriter) Write(line []byte) (int, error) {
	t.w.do(func() { t.w.tracef("    %s", strings.TrimSpace(string(line))) })
	return len(line), nil
}

// planWriter collects what the steps print.
type planWriter struct{ w *world }

// Write implements io.Writer.
func (p planWriter) Write(text []byte) (int, error) {
	p.w.do(func() { p.w.Printed = append(p.w.Printed, text...) })
	return len(text), nil
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey || a.Key == "network" || a.Key == "elapsed" {
		return slog.Attr{}
	}
	return a
}
