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
	"slices"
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
	began    time.Time
	settings string
	again    bool
	keep     bool
	sample   string // the seed of the searches
}

// task is a job with its results, which grow during the run.
type task struct {
	job
	history journal
	result  result
	done    bool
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
		began:    time.Now().UTC(),
		settings: readSettings(),
		again:    os.Getenv("AGAIN") != "",
		keep:     os.Getenv("KEEP") != "",
		sample:   cmp.Or(os.Getenv("SEED"), strconv.Itoa(1+rand.IntN(1e9))),
	}
}

// all runs the jobs, and returns their results in the same order.
func (r *run) all(ctx context.Context, jobs []job) ([]result, error) {
	tasks, err := r.load(jobs)
	if err != nil {
		return nil, err
	}
	// The cases that run beside the others form a second queue.
	queue := make(chan *task, len(tasks))
	var background sync.WaitGroup
	background.Go(func() {
		for t := range queue {
			for !t.done {
				r.advance(ctx, t)
			}
		}
	})
	for waiting := slices.Clone(tasks); len(waiting) > 0; {
		t := slices.MinFunc(waiting, compareTasks)
		if t.beside {
			queue <- t
		} else {
			r.advance(ctx, t)
		}
		if t.beside || t.done {
			waiting = slices.DeleteFunc(waiting, func(other *task) bool { return other == t })
		}
	}
	close(queue)
	background.Wait()

	var results []result
	for _, t := range tasks {
		results = append(results, t.result)
	}
	return results, nil
}

func (r *run) load(jobs []job) ([]*task, error) {
	local, err := readJournal(journalFile)
	if err != nil {
		return nil, err
	}
	withSaved, err := readJournal(savedFile, journalFile)
	if err != nil {
		return nil, err
	}
	var tasks []*task
	for _, j := range jobs {
		history := local
		if j.tier.usesSavedResults() {
			history = withSaved
		}
		t := &task{job: j, history: history.of(j.name, r.settings), result: result{name: j.name}}
		for _, log := range t.history.failures(r.tree.of(j.testCase)) {
			t.result.notes = append(t.result.notes, "FAILED EARLIER on this tree: "+log)
		}
		tasks = append(tasks, t)
	}
	return tasks, nil
}

func compareTasks(a, b *task) int {
	switch {
	case a.always == b.always:
		return compareUrgency(a.history.standing(), b.history.standing())
	case a.always:
		return -1
	}
	return 1
}

// advance accepts a task's stored pass, or runs one attempt. The task needs another attempt if that one
// has passed, but has omitted tests whose pass is from other files.
func (r *run) advance(ctx context.Context, t *task) {
	files, last := r.tree.of(t.testCase), t.history.standing()
	usesHistory := !r.again && !t.always && t.tier != search && r.tree != tree{}
	counts := func(e entry) bool { return e.Outcome == passed && (e.Files == files || r.keep) }
	switch {
	case usesHistory && counts(last.whole):
		t.result.outcome, t.result.duration, t.done = passed, last.whole.duration(), true
		t.note("stored, from " + last.whole.Commit)
	case ctx.Err() != nil:
		t.result.outcome, t.done = notRun, true
	default:
		var reused []entry
		if usesHistory {
			reused = last.reusable(t.functions, files)
		}
		whole := r.attempt(ctx, t, reused)
		t.done = whole.Outcome != passed || counts(whole)
		if t.done && whole.Files != files {
			t.note("some tests stored, from " + whole.Commit)
		}
	}
}

// note adds to the notes of the final table, before those on earlier attempts.
func (t *task) note(notes ...string) { t.result.notes = append(notes, t.result.notes...) }

// attempt runs a task without the reused tests, reports its beginning and end, and returns the case's new entry.
func (r *run) attempt(ctx context.Context, t *task, reused []entry) entry {
	a := newAttempt(t.job, reused)
	log := filepath.Join(resultsDir, t.name, time.Now().Format("20060102-150405.000")+".log")
	var notes []string
	if strings.Contains(t.script, "SAMPLE") {
		notes = append(notes, "SEED="+r.sample)
	}
	if len(a.earlier) > 0 {
		notes = append(notes, fmt.Sprintf("resumed after %d passed tests", len(a.earlier)))
	}
	r.announce(t.name, append([]string{"log: " + log}, notes...)...)

	began := time.Now()
	exit := r.execute(ctx, t, a, log)
	took := time.Since(began)
	verdict, reason := a.judge(exit, ctx.Err() != nil)
	if reason != "" {
		notes = append(notes, reason)
	}
	whole := r.newEntry(t, testID{}, verdict, took, log)
	switch {
	case verdict == failed:
		notes = append(notes, log)
		r.printFailure(a, log)
	case verdict == passed && len(a.earlier) > 0:
		whole.origin = oldest(reused)
	}
	if err := r.store(ctx, t, whole); err != nil {
		notes = append(notes, "not stored: "+err.Error())
	}
	t.note(notes...)
	t.result.outcome = verdict
	t.result.duration += took
	r.announce(t.name, string(verdict)+" after "+minutes(took))
	return whole
}

// execute runs the job's command. It writes the log, and stores each test as soon as it ends.
func (r *run) execute(ctx context.Context, t *task, a *attempt, logName string) error {
	j := t.job
	if err := os.MkdirAll(filepath.Dir(logName), 0o755); err != nil {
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
				_ = r.store(ctx, t, r.newEntry(t, id, e.outcome, e.duration, logName))
			}
		}
	})
	return errors.Join(exit, log.Close())
}

func (r *run) newEntry(t *task, id testID, o outcome, took time.Duration, log string) entry {
	return entry{
		Case: t.name, Settings: r.settings, Test: id, Outcome: o,
		origin: origin{Commit: r.commit, Began: r.began, Product: r.tree.product, Files: r.tree.of(t.testCase)},
		Ended:  time.Now().UTC(), Seconds: int(took.Round(time.Second).Seconds()), Log: log,
	}
}

// store adds an entry to the task, and to the journal unless the files differ from those at the start of the run.
func (r *run) store(ctx context.Context, t *task, e entry) error {
	t.history = append(t.history, e)
	now, err := readTree(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	if now.of(t.testCase) != r.tree.of(t.testCase) {
		return errors.New("files changed during the run")
	}
	return journal{e}.write(journalFile, os.O_APPEND)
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
