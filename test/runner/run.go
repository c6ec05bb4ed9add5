package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// run is one invocation of the runner.
type run struct {
	out      io.Writer
	tree     tree // empty without git; nothing is stored then
	commit   string
	settings string
	again    bool
	sample   string // the seed of the searches
}

// result is a row of the final table.
type result struct {
	name     string
	outcome  outcome
	duration time.Duration
	notes    []string
}

func newRun(ctx context.Context, out io.Writer) *run {
	t, err := readTree(ctx)
	if err != nil {
		fmt.Fprintf(out, "warning: results are not stored: %v\n", err)
	}
	return &run{
		out:      &lockedWriter{to: out},
		tree:     t,
		commit:   describeCommit(ctx),
		settings: readSettings(),
		again:    os.Getenv("AGAIN") != "",
		sample:   cmp.Or(os.Getenv("SEED"), strconv.Itoa(1+rand.IntN(1e9))),
	}
}

// all runs the jobs in order. Those that run beside the others form a second queue.
func (r *run) all(ctx context.Context, jobs []job) []result {
	results := make([]result, len(jobs))
	queue := make(chan int, len(jobs))
	var background sync.WaitGroup
	background.Go(func() {
		for i := range queue {
			results[i] = r.one(ctx, jobs[i])
		}
	})
	for i, j := range jobs {
		if j.beside {
			queue <- i
			continue
		}
		results[i] = r.one(ctx, j)
	}
	close(queue)
	background.Wait()
	return results
}

// one returns a job's stored pass, or runs the job.
func (r *run) one(ctx context.Context, j job) result {
	dir := filepath.Join(resultsDir, r.tree.of(j.testCase), j.name+"-"+digest(r.settings))
	history, err := readJournal(dir)
	if err != nil {
		return result{name: j.name, outcome: failed, notes: []string{err.Error()}}
	}
	usesHistory := !r.again && !j.always && j.tier != search
	pass, hasPassed := history.pass()
	var res result
	switch {
	case usesHistory && hasPassed:
		res = result{outcome: passed, duration: pass.Duration, notes: []string{"stored, from " + pass.Commit}}
	case ctx.Err() != nil:
		res = result{outcome: notRun}
	case usesHistory:
		res = r.start(ctx, newAttempt(j, history.passedTests()), dir)
	default:
		res = r.start(ctx, newAttempt(j, nil), dir)
	}
	res.name = j.name
	for _, log := range history.failures() {
		res.notes = append(res.notes, "FAILED EARLIER on this tree: "+log)
	}
	return res
}

// start runs an attempt, and reports its beginning and end.
func (r *run) start(ctx context.Context, a *attempt, dir string) result {
	j := a.job
	log := filepath.Join(dir, time.Now().Format("20060102-150405.000")+".log")
	var notes []string
	if strings.Contains(j.script, "SAMPLE") {
		notes = append(notes, "SEED="+r.sample)
	}
	if len(a.earlier) > 0 {
		notes = append(notes, fmt.Sprintf("resumed after %d passed tests", len(a.earlier)))
	}
	r.announce(j.name, append([]string{"log: " + log}, notes...)...)

	began := time.Now()
	exit := r.execute(ctx, a, dir, log)
	res := result{duration: time.Since(began), notes: notes}
	var reason string
	res.outcome, reason = a.judge(exit, ctx.Err() != nil)
	if reason != "" {
		res.notes = append(res.notes, reason)
	}
	if res.outcome == failed {
		res.notes = append(res.notes, log)
		r.printFailure(a, log)
	}
	if err := r.store(ctx, j, dir, entry{Outcome: res.outcome, Duration: res.duration, Log: log}); err != nil {
		res.notes = append(res.notes, "not stored: "+err.Error())
	}
	r.announce(j.name, string(res.outcome)+" after "+minutes(res.duration))
	return res
}

// execute runs the job's command. It writes the log, and stores each test as soon as it ends.
func (r *run) execute(ctx context.Context, a *attempt, dir, logName string) error {
	j := a.job
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if j.hasTests() && len(j.functions) == 0 {
		return errors.New("the case selects no test")
	}
	lock, err := lockCase(ctx, j.name, r.out)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	log, err := os.Create(logName)
	if err != nil {
		return err
	}
	output := io.Writer(log)
	if j.script != "" && !j.beside {
		output = io.MultiWriter(log, r.out)
	}
	packageDir := ""
	if j.hasTests() {
		packageDir = j.functions[0].dir()
	}
	p := process{command: j.shellCommand(a.remaining), idle: j.idle, lock: lock, env: []string{
		"RUN=" + j.runPattern(a.remaining),
		"SKIP=" + skipPattern(a.earlier, a.remaining),
		"SAMPLE=" + r.sample,
	}}
	exit := p.run(ctx, func(line string) {
		e := parseEvent(line, packageDir)
		fmt.Fprint(output, e.text)
		if ctx.Err() != nil {
			return // the signal may have caused this outcome
		}
		for _, id := range a.observe(e) {
			if j.stores(id) {
				// After an error the test runs again, and the case's own entry reports that error.
				_ = r.store(ctx, j, dir, entry{Test: id, Outcome: e.outcome, Duration: e.duration, Log: logName})
			}
		}
	})
	return errors.Join(exit, log.Close())
}

// store appends an entry to the journal, unless the files differ from those at the start of the run.
func (r *run) store(ctx context.Context, j job, dir string, e entry) error {
	now, err := readTree(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	if now.of(j.testCase) != r.tree.of(j.testCase) {
		return errors.New("files changed during the run")
	}
	e.Commit, e.Settings = r.commit, r.settings
	return appendEntry(dir, e)
}

// printFailure prints the output that has not appeared while the job ran.
func (r *run) printFailure(a *attempt, log string) {
	switch {
	case a.job.script == "":
		fmt.Fprint(r.out, a.failureOutput())
	case a.job.beside:
		text, _ := os.ReadFile(log) // the table has the error of a log that could not be created
		fmt.Fprint(r.out, string(text))
	}
}

func (r *run) announce(name string, details ...string) {
	fmt.Fprintf(r.out, "==> %s %s: %s\n", time.Now().Format(time.TimeOnly), name, strings.Join(details, "; "))
}

// lockedWriter lets both queues write to the terminal.
type lockedWriter struct {
	mutex sync.Mutex
	to    io.Writer
}

func (w *lockedWriter) Write(text []byte) (int, error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return w.to.Write(text)
}
