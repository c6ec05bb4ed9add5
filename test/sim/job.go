package sim

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

const (
	// retryDelay is the first back-off of the Job controller, and retries the Jobs' backoffLimit.
	retryDelay = 10 * time.Second
	retries    = 3
	// busyLoop is more requests than a process sends without waiting for anything.
	busyLoop = 5000
)

var (
	errKilled    = errors.New("the process was killed")
	errLostReply = errors.New("connection reset by peer")
	errNoReply   = errors.New("i/o timeout")
	errRefused   = errors.New("connection refused")
)

// job is a Kubernetes Job that runs a step of Rollcall.
type job struct {
	name    string
	common  step.Common
	cluster *member // that runs its pods
	// variables are fields of the steps' configurations, by name.
	variables map[string]any
	work      func(context.Context, *step.Session) error
	// finished is called when the last pod has ended.
	finished func()
	// action is the one that has started a command.
	action history.Action
	// request is nil unless the user has typed it on advice.
	request *request
	// file is the signed transaction that it submits, or nil.
	file *signedFile
	// dataAfter is the time of the request that a resync must fulfill.
	dataAfter time.Time

	interruption history.Interruption
	at           int
	atEffect     history.Effect
	// interruptedAt is empty until the interruption.
	interruptedAt history.Effect
	// noRetry is that of the action. retryRefused is true if it, or the interruption Terminated, has prevented a retry.
	noRetry, retryRefused bool

	began time.Time
	// inherited is true if a transition was pending at its start, and survived if the rule of spec.safety.survive held.
	inherited, survived bool

	process    *process
	pods       int
	sent       []history.Effect
	step       string // the last one that it has recorded
	noted      []single.Effect
	locked     bool // it has written the lock
	lostLockAt time.Time
	bonded     []*validator // by its stakes and unjails
	restarted  []*validator
	ended      bool
	err        error
}

// process is one pod of a job.
type process struct {
	w          *world
	job        *job
	transports []http.RoundTripper // to each cluster
	terminate  context.CancelFunc
	killed     bool
	terminated bool
	retry      bool
	returned   bool
	reads      int // at the time readAt
	readAt     time.Time
	lostUntil  time.Time // its Kubernetes node is cut off
	// stepBegan is true from the write that records a step until the next read.
	stepBegan atomic.Bool
}

func (w *world) start(name string, j *job) *job {
	j.name = fmt.Sprintf("%s-%d", name, len(w.jobs))
	j.common.Network, j.common.Namespace, j.common.User, j.common.Host = networkName, cluster.Namespace, "user", "node"
	j.common.RunKind, j.common.RunName, j.common.RunUID = "Job", j.name, j.name
	j.began, j.survived = time.Now(), w.survives() && w.condition(v1alpha1.ConditionReady) && !w.condition(v1alpha1.ConditionDrifted)
	j.inherited = slices.ContainsFunc(w.network().Status.Roster, func(e v1alpha1.RosterEntry) bool { return e.Transition != nil || len(e.FurtherNodes) > 0 })
	object := &unstructured.Unstructured{}
	object.SetKind("Job")
	object.SetName(j.name)
	object.SetUID(types.UID(j.name))
	j.cluster = cmp.Or(j.cluster, w.cluster)
	if j.cluster.name != "" {
		w.tracef("%s starts%s", j.name, j.cluster.suffix())
	}
	j.cluster.Put(cluster.Jobs, object)
	w.jobs = append(w.jobs, j)
	w.startPod(j)
	return j
}

func (w *world) startPod(j *job) {
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{w: w, job: j, terminate: cancel}
	j.process, w.abandoned = p, false
	j.pods++
	// Once another run has replaced its plan, the retry of a roll is planned like a new command.
	if op := w.network().Status.LastOperation; j.pods > 1 && j.common.Operation == operation.Roll && (op == nil || op.Run.UID != j.name) {
		w.mayRoll = true
	}
	j.common.Pod = fmt.Sprintf("%s-%d", j.name, j.pods)
	clients, config := p.connect()
	substitutes := &step.Substitutes{Clients: clients, Adapter: p.adapter, Load: j.load}
	session := substitutes.Open("run", j.common, config, w.log)
	session.Out = planWriter{w}
	go func() {
		err := j.work(ctx, session)
		cancel()
		if d := p.outage(); d > 0 { // Kubernetes learns of the exit only when the node returns
			time.Sleep(d)
		}
		w.clock.Submit(j.name, func() { //nolint:contextcheck // a retry is a new process
			p.returned = true
			if !p.killed {
				p.end(err)
			}
		})
	}()
}

// end handles the end of a pod, as the Job controller does.
func (p *process) end(err error) {
	w, j := p.w, p.job
	if err == nil {
		w.tracef("%s exits 0", j.name)
	} else {
		w.tracef("%s exits %d: %s", j.name, int(fault.CodeOf(err)), step.ErrorLine(err))
	}
	w.abandoned = w.abandoned || p.killed || p.terminated
	retryable := fault.HasCode(err, fault.Transient) || w.JobPolicy && fault.HasCode(err, fault.TimedOut) && !operation.Get(j.common.Operation).RollsBack
	j.retryRefused = retryable && (j.noRetry || j.interruption == history.Terminated)
	if err != nil && (p.retry || retryable && !j.retryRefused) && j.pods <= retries && j.common.Operation != "" {
		w.retryJob(j)
		return
	}
	w.endJob(j, err)
}

func (w *world) retryJob(j *job) {
	delay := retryDelay
	if w.JobPolicy {
		delay <<= j.pods - 1
	}
	w.clock.After(delay, func() {
		if !j.ended && !w.waitsForPower(j) {
			w.startPod(j)
		}
	})
}

func (w *world) endJob(j *job, err error) {
	j.ended, j.err = true, err
	j.cluster.Remove(cluster.Jobs, j.name)
	if j.finished != nil {
		j.finished()
	}
}

// kill ends the process at once. Its goroutines go on until they notice, without any effect.
func (p *process) kill() {
	if p.killed || p.returned {
		return
	}
	p.killed = true
	p.terminate()
	p.end(errKilled)
}

// shutDown ends every goroutine of the history.
func (w *world) shutDown() {
	w.do(func() {
		for _, j := range w.jobs {
			j.ended, j.process.killed, j.process.lostUntil = true, true, time.Time{}
			j.process.terminate()
		}
	})
	w.clock.Drain(10 * time.Minute)
}

// read serves a read of a Kubernetes API.
func (p *process) read(ctx context.Context, serve func() error) error {
	// A step starts to renew its lock in the background. Without this pause, the Go scheduler would
	// decide whether a step that never blocks ends before the first renewal is sent.
	if p.stepBegan.Swap(false) {
		p.w.clock.Yield(p.job.name)
	}
	return p.request(ctx, func() error {
		if p.w.noise.hits(failedRead, p.w.FailedReads, p.job.name) {
			return apierrors.NewServiceUnavailable("the server is currently unable to handle the request")
		}
		return serve()
	})
}

// request serves a request that is no effect.
func (p *process) request(ctx context.Context, serve func() error) error {
	if err := p.reach(ctx); err != nil {
		return err
	}
	p.w.clock.Lock()
	defer p.w.clock.Unlock()
	if !time.Now().Equal(p.readAt) {
		p.readAt, p.reads = time.Now(), 0
	}
	p.reads++
	if p.reads > busyLoop {
		p.w.violate(Finished, "%s is in a loop without a pause", p.job.name)
		p.killed = true
		p.terminate()
	}
	if p.killed {
		return errKilled
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return serve()
}

// write serves a write to the API server of a cluster.
func (p *process) write(ctx context.Context, to *member, w cluster.Write, serve func() error) error {
	e := p.writeEffect(to, w)
	what := e.request
	serve = p.unreliable(what, serve)
	if !w.Effect {
		// A renewal would otherwise race with the end of its step. The key sorts after that of the step's first read.
		if w.Resource == cluster.Locks {
			p.w.clock.Yield(p.job.name + to.suffix() + " renewal")
		}
		return p.request(ctx, serve)
	}
	startsStep := bytes.Contains(w.Patch, []byte(`"step":`))
	if startsStep && p.w.extraWrites {
		defer p.sendExtraWrite(ctx, to)
	}
	return p.effect(ctx, e, func() error {
		if p.w.verbose && w.Patch != nil {
			p.w.tracef("    %s", summarize(w.Patch))
		}
		onNode := w.Resource == cluster.Pods || w.Resource == cluster.StatefulSets || w.Resource == cluster.Deployments || w.Resource == cluster.ConfigMaps || w.Resource == cluster.Jobs
		if onNode && !p.w.stopsReturnedKey(w) && !onlyMarks(to, w) && !onlyInspects(w) && !onlyCopies(w) {
			p.w.checkLock(p.job, what)
		}
		if startsStep {
			p.stepBegan.Store(true)
		}
		p.job.locked = p.job.locked || w.Resource == cluster.Locks
		defer p.noteWrite(to, w, len(p.job.restarted))
		return serve()
	})
}

// sendExtraWrite sends the write of Options.ExtraWrites.
func (p *process) sendExtraWrite(ctx context.Context, to *member) {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"rollcall.dev/last-step":%q}}}`, time.Now())
	write := cluster.Write{Verb: "patch", Resource: cluster.Budgets, Name: budgetName, Patch: patch, Effect: true}
	// The step does not depend on the result.
	_ = p.write(ctx, to, write, func() error { //nolint:contextcheck // the model's admission takes no context
		_, err := to.Patch(write.Resource, write.Name, types.MergePatchType, patch, cluster.Options{Manager: "extra"})
		return err
	})
}

// routine matches the parts of a patch that would hide the rest in a trace.
var routine = regexp.MustCompile(`"(resourceVersion|uid|address|operator|lastTransitionTime)":"[^"]*",?|"(joinedHeight|power|observedGeneration|revision)":\d+,?|"(history|managedFields)":\[.*?}\]`)

// summarize shortens a patch for the trace.
func summarize(patch []byte) string {
	return strings.ReplaceAll(routine.ReplaceAllString(string(patch), ""), `"`, "")
}

// effect serves a write as an event, and interrupts the job if that is due.
func (p *process) effect(ctx context.Context, e effect, serve func() error) (err error) {
	if err := p.request(ctx, func() error { return nil }); err != nil {
		return err
	}
	w, j := p.w, p.job
	submit := w.clock.Submit
	if e.incidental {
		submit = w.clock.SubmitNow
	}
	submit(j.name+" "+e.request, func() { err = p.serveEffect(e, serve) }) //nolint:contextcheck // a retry is a new process
	return err
}

func (p *process) serveEffect(e effect, serve func() error) error {
	if p.killed {
		return errKilled
	}
	w, j := p.w, p.job
	name := j.nextEffect(e.name())
	due := j.isDue(name)
	if due {
		j.interruptedAt = name
	}
	if due && j.interruption == history.KillBefore {
		w.count(interruptionTable, string(j.interruption), occurred)
		p.kill()
		return errKilled
	}
	j.sent = append(j.sent, name)
	w.tracef("%s #%d: %s", j.name, len(j.sent), e.request)
	if w.verbose {
		w.tracef("    effect %q", name)
	}
	if j.common.DryRun {
		w.violate(OnRequest, "%s is a dry run, and sends: %s", j.name, e.request)
	}
	w.writer = j
	err := serve()
	w.writer = nil
	if err != nil {
		w.tracef("  fails: %v", err)
	}
	if due {
		return cmp.Or(p.interrupt(), err)
	}
	return err
}

// interrupt interrupts the process after an effect, and returns the error that replaces the reply.
func (p *process) interrupt() error {
	p.w.tracef("%s is %s that effect", p.job.name, p.job.interruption)
	p.w.count(interruptionTable, string(p.job.interruption), occurred)
	p.retry = p.job.interruption == history.Retried || p.job.interruption == history.Evicted
	switch p.job.interruption {
	case history.LostReply: // unlike a reset, this leaves the outcome unknown to the step
		return errNoReply
	case history.Terminated, history.Evicted:
		p.terminated = true
		p.terminate()
		return nil
	}
	p.kill()
	return errKilled
}

func (p *process) adapter(n *v1alpha1.ValidatorNetwork, endpoints []chain.Endpoint) (chain.Adapter, error) {
	order := roster.LayoutOf(n)
	transport := func(ctx context.Context, e chain.Endpoint, q chainmodel.Query) (chainmodel.Answer, error) {
		e, err := p.route(ctx, order, e)
		if err != nil {
			return chainmodel.Answer{}, err
		}
		return p.query(ctx, e, q)
	}
	return &chainmodel.Adapter{
		Delegations: func(operator string) string { return p.w.operatedBy(operator).delegations },
		ID:          n.Spec.Chain.ChainID, Nodes: endpoints, Followers: census.FollowerEndpoints(n), Transport: transport, Poll: 510 * time.Millisecond, BlindPlans: p.w.BlindPlans,
	}, nil
}

// query sends a query to a node.
func (p *process) query(ctx context.Context, e chain.Endpoint, q chainmodel.Query) (a chainmodel.Answer, err error) {
	if q.Method == chainmodel.MethodBroadcast {
		return p.broadcast(ctx, e, q)
	}
	if err := p.delay(ctx, slowQuery, p.w.SlowQueries, string(e)); err != nil {
		return a, err
	}
	err = p.request(ctx, func() (err error) {
		if p.w.isHidden(q.Method) || p.w.noise.hits(failedQuery, p.w.FailedQueries, string(e)) {
			return errLostReply
		}
		a, err = p.w.serve(e, q)
		return err
	})
	return a, err
}

func (w *world) serve(e chain.Endpoint, q chainmodel.Query) (chainmodel.Answer, error) {
	if i := slices.Index(witnessEndpoints, e); i >= 0 {
		return w.serveWitness(&w.witnesses[i], q)
	}
	a, listens := w.chain.Serve(strings.TrimPrefix(string(e), "http://"), q)
	if !listens {
		return a, errRefused
	}
	if slices.ContainsFunc(w.followers(), func(v *validator) bool { return v.otherChain && string(e) == "http://"+v.pod }) {
		a.Node.ChainID = "other-1"
	}
	return a, nil
}

func (p *process) broadcast(ctx context.Context, e chain.Endpoint, q chainmodel.Query) (a chainmodel.Answer, err error) {
	w := p.w
	request := fmt.Sprintf("%s %s", q.Tx.Message, w.operatedBy(q.Tx.Operator).name)
	err = p.effect(ctx, effect{request: request, name: func() string { return "broadcast " + request }}, func() (err error) {
		w.checkLock(p.job, string(q.Tx.Message))
		p.noteTransaction(w.operatedBy(q.Tx.Operator))
		if q.Tx.Message.Governs() {
			w.checkProposal(p.job, q.Tx)
			a, err = w.serve(e, q)
			return err
		}
		before := w.chain.Prospect(time.Now())
		a, err = w.serve(e, q)
		if after := w.chain.Prospect(time.Now()); !slices.Equal(before, after) {
			w.checkTransaction(q.Tx, before, after)
		}
		return err
	})
	return a, err
}

// defaults are the steps' configurations without any variable, by type.
var defaults = map[reflect.Type]reflect.Value{}

// settings are the variables of every job. Blocks and pod changes end the waits, so slow polls
// delay nothing.
var settings = map[string]any{
	"ReadyTimeout": readyTimeout, "ReadyPoll": 3 * time.Second,
}

// load fills the configuration of a step as its environment would.
func (j *job) load(config any) error {
	v := reflect.ValueOf(config).Elem()
	j.process.w.clock.Lock()
	defer j.process.w.clock.Unlock()
	if _, ok := defaults[v.Type()]; !ok {
		fresh := reflect.New(v.Type())
		if err := step.LoadFromEnvironment(fresh.Interface()); err != nil {
			return err
		}
		defaults[v.Type()] = fresh.Elem()
	}
	v.Set(defaults[v.Type()])
	for _, variables := range []map[string]any{settings, j.variables} {
		for name, value := range variables {
			if field := v.FieldByName(name); field.IsValid() {
				field.Set(reflect.ValueOf(value))
			}
		}
	}
	return nil
}
