package step

import (
	"context"
	"io"
	"log/slog"
)

// Step is one step of an operation.
type Step interface {
	Name() string
	Summary() string
	// Help writes the table of the step's variables.
	Help(w io.Writer) error
	// Run reads the configuration from the environment and does the step's work.
	Run(ctx context.Context, log *slog.Logger) (Result, error)
	// In does the step's work as a part of a run that has begun in this process: with that
	// run's parameters, whatever the environment says.
	In(ctx context.Context, run *Session) (Result, error)
}

// Definition is a Step made of a configuration type and a function that does the work.
type Definition[C any] struct {
	name, summary string
	shared        func(*C) *Common
	work          func(context.Context, *Session, C) (Result, error)
	needs         needs
	given         *C // instead of what the environment says
}

// New defines a step. Without an option its network is found, and not read: what is
// written there may be what is wrong.
func New[C any, P interface {
	*C
	shared() *Common
}](name, summary string, work func(context.Context, *Session, C) (Result, error), options ...Option) Definition[C] {
	d := Definition[C]{name: name, summary: summary, work: work, shared: func(c *C) *Common { return P(c).shared() }}
	d.needs.depth = found
	for _, o := range options {
		o(&d.needs)
	}
	return d
}

// depth is how far a session is opened before a step's work begins.
type depth int

const (
	connected depth = iota // to the cluster
	found                  // the network
	looking                // the network is read; its chain and pods can be looked at
	locked                 // and nobody else changes them
)

// needs is what a step needs of its session.
type needs struct {
	depth   depth
	idle    string // what a dry run says instead of working
	dryLook bool   // a dry run looks instead
	byHand  bool   // without a run, too

	cleanup  bool // see Cleanup
	noDryRun bool // see WithoutDryRun
}

// Option of a definition.
type Option func(*needs)

// OnCluster is for a step that finds its network itself, or must work before there is one.
func OnCluster(n *needs) { n.depth = connected }

// Looking is for a step that reads the network before it holds the lock.
func Looking(n *needs) { n.depth = looking }

// UnderLock is for a step that works under the run's lock only. In a dry run it does
// nothing; idle says so, such as "nothing is staked".
func UnderLock(idle string) Option {
	return func(n *needs) { n.depth, n.idle = locked, idle }
}

// IdleInDryRun is for a step that needs no more than the network's name, and does nothing in
// a dry run.
func IdleInDryRun(idle string) Option { return func(n *needs) { n.idle = idle } }

// UnderLockOrDry is for a step that works under the run's lock, and that only looks in a
// dry run.
func UnderLockOrDry(n *needs) { n.depth, n.dryLook = locked, true }

// ByHand is for a step that changes nothing, and works without a run, too.
func ByHand(n *needs) { n.byHand = true }

// Cleanup is for a step that must work after a failure. It ignores unknown parameters and variables,
// which may have caused that failure.
func Cleanup(n *needs) { n.cleanup = true }

// WithoutDryRun is for a step that has no dry run, and therefore refuses the request for one.
func WithoutDryRun(n *needs) { n.noDryRun = true }

func (n needs) reach(c Common) depth {
	if n.depth == locked && (n.dryLook && c.DryRun || n.byHand && c.RunUID == "") {
		return looking
	}
	return n.depth
}

// Name implements Step.
func (d Definition[C]) Name() string { return d.name }

// Summary implements Step.
func (d Definition[C]) Summary() string { return d.summary }

// With returns the step with a configuration of the caller's, for In: what the environment
// says doesn't count then.
func (d Definition[C]) With(c C) Definition[C] {
	d.given = &c
	return d
}

// Run implements Step.
func (d Definition[C]) Run(ctx context.Context, log *slog.Logger) (Result, error) {
	var c C
	if err := Load(&c); err != nil {
		return Result{}, err
	}
	s, err := openFromEnvironment(d.name, *d.shared(&c), log)
	if err != nil {
		return Result{}, err
	}
	if err := s.checkInputs(ctx, d.needs); err != nil {
		return Result{}, err
	}
	return d.do(ctx, s, c)
}

// In implements Step.
func (d Definition[C]) In(ctx context.Context, run *Session) (Result, error) {
	var c C
	if d.given != nil {
		c = *d.given
	} else if err := run.load(&c); err != nil {
		return Result{}, err
	}
	*d.shared(&c) = run.Common
	s, err := run.next(d.name)
	if err != nil {
		return Result{}, err
	}
	return d.do(ctx, s, c)
}

// as is a step that works as a part of another operation than its run's.
type as struct {
	Step
	operation Operation
}

// As returns a step that follows the rules of an operation within a run of another operation.
func As(op Operation, s Step) Step { return as{s, op} }

// In implements Step.
func (a as) In(ctx context.Context, run *Session) (Result, error) {
	part := *run
	part.part = a.operation
	return a.Step.In(ctx, &part)
}

func (d Definition[C]) do(ctx context.Context, s *Session, c C) (Result, error) {
	res, err := s.within(ctx, d.needs, func(ctx context.Context) (Result, error) { return d.work(ctx, s, c) })
	err = s.CompleteHints(err)
	switch {
	case err == nil:
	case d.needs.depth == looking:
		s.noteFailureBeforeLock(ctx, err)
	default:
		s.noteFailure(ctx, err)
	}
	return res, err
}

// shared is how a definition finds the parameters that every step has in a configuration.
func (c *Common) shared() *Common { return c }
