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
	// Run reads the configuration from the environment and runs the step.
	Run(ctx context.Context, log *slog.Logger) (Result, error)
	// In runs the step as part of a run that has started in this process. The run's common parameters override the
	// environment.
	In(ctx context.Context, run *Session) (Result, error)
}

// Definition is a Step made of a configuration type and a function that does the work.
type Definition[C any] struct {
	name, summary string
	shared        func(*C) *Common
	work          func(context.Context, *Session, C) (Result, error)
	needs         needs
	given         *C // set by With; replaces the environment
}

// New defines a step. By default the step's session locates the ValidatorNetwork but does not load its spec, because an
// invalid spec may be the problem that the step has to handle.
func New[C any, P interface {
	*C
	shared() *Common
}](name, summary string, work func(context.Context, *Session, C) (Result, error), options ...Option) Definition[C] {
	d := Definition[C]{name: name, summary: summary, work: work, shared: func(c *C) *Common { return P(c).shared() }}
	d.needs.level = levelNetworkFound
	for _, o := range options {
		o(&d.needs)
	}
	return d
}

// sessionLevel is how much of a Session is initialized before a step starts. Each level includes the previous ones.
type sessionLevel int

const (
	levelCluster      sessionLevel = iota // the Kubernetes clients exist
	levelNetworkFound                     // the ValidatorNetwork is located
	levelNetworkRead                      // its spec is loaded, so the chain and the pods can be queried
	levelLocked                           // the run holds the network's lock
)

// needs describes what a step requires of its session.
type needs struct {
	level         sessionLevel
	dryRunMessage string // if set, a dry run returns this message and skips the step
	readsInDryRun bool   // a dry run executes the step without the lock
	standalone    bool   // the step also works outside a run, without the lock

	cleanup  bool // see Cleanup
	noDryRun bool // see WithoutDryRun
}

// Option configures a Definition.
type Option func(*needs)

// OnCluster is for a step that finds its network itself, or must work before there is one.
func OnCluster(n *needs) { n.level = levelCluster }

// Looking is for a step that reads the network before it holds the lock.
func Looking(n *needs) { n.level = levelNetworkRead }

// UnderLock is for a step that requires the run's lock. A dry run skips the step and reports idle, a message such as
// "nothing is staked".
func UnderLock(idle string) Option {
	return func(n *needs) { n.level, n.dryRunMessage = levelLocked, idle }
}

// IdleInDryRun is for a step that needs only the network's name. A dry run skips the step and reports the message idle.
func IdleInDryRun(idle string) Option { return func(n *needs) { n.dryRunMessage = idle } }

// UnderLockOrDry is for a step that requires the run's lock, except in a dry run, where it only reads.
func UnderLockOrDry(n *needs) { n.level, n.readsInDryRun = levelLocked, true }

// ByHand is for a step that changes nothing, so a user can also start it outside a run.
func ByHand(n *needs) { n.standalone = true }

// Cleanup is for a step that must work after a failure. It ignores unknown parameters and variables,
// which may have caused that failure.
func Cleanup(n *needs) { n.cleanup = true }

// WithoutDryRun is for a step that has no dry run, and therefore refuses the request for one.
func WithoutDryRun(n *needs) { n.noDryRun = true }

func (n needs) levelFor(c Common) sessionLevel {
	readOnly := (n.readsInDryRun && c.DryRun) || (n.standalone && c.RunUID == "")
	if n.level == levelLocked && readOnly {
		return levelNetworkRead
	}
	return n.level
}

// Name implements Step.
func (d Definition[C]) Name() string { return d.name }

// Summary implements Step.
func (d Definition[C]) Summary() string { return d.summary }

// With returns a copy of the step whose method In uses the given configuration instead of the environment.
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

// asOperation wraps a step so that it follows the rules of an operation other than the run's.
type asOperation struct {
	Step
	operation Operation
}

// As returns a step that follows the rules of an operation within a run of another operation.
func As(op Operation, s Step) Step { return asOperation{s, op} }

// In implements Step.
func (a asOperation) In(ctx context.Context, run *Session) (Result, error) {
	part := *run
	part.part = a.operation
	return a.Step.In(ctx, &part)
}

func (d Definition[C]) do(ctx context.Context, s *Session, c C) (Result, error) {
	res, err := s.openAndRun(ctx, d.needs, func(ctx context.Context) (Result, error) { return d.work(ctx, s, c) })
	err = s.CompleteHints(err)
	switch {
	case err == nil:
	case d.needs.level == levelNetworkRead:
		s.recordFailureBeforeLock(ctx, err)
	default:
		s.recordFailure(ctx, err)
	}
	return res, err
}

// shared gives a Definition access to the Common that a step's configuration embeds.
func (c *Common) shared() *Common { return c }
