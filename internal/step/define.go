package step

import (
	"context"
	"io"
	"log/slog"
)

// This file defines steps. An operation, such as a scale-up, is a sequence of steps. One execution of it, a run, is an
// Argo Workflow with a container for each step, or a single process that calls the steps in order.

// Step is one step of an operation.
type Step interface {
	Name() string
	Summary() string
	// Help writes the table of the step's variables.
	Help(w io.Writer) error
	// Run reads the configuration from the environment and runs the step.
	Run(ctx context.Context, log *slog.Logger) (Result, error)
	// In executes the step inside the current process, as part of the run whose session is given. That session's Common
	// replaces the values from the environment.
	In(ctx context.Context, run *Session) (Result, error)
}

// Definition is a Step made of a configuration type and a function that does the work.
type Definition[C any] struct {
	name, summary string
	commonOf      func(*C) *Common
	work          func(context.Context, *Session, C) (Result, error)
	requirements  sessionRequirements
	fixedConfig   *C // set by With; replaces the environment
}

// New defines a step. By default the step's session locates the ValidatorNetwork but does not load its spec, because an
// invalid spec may be the problem that the step has to handle.
func New[C any, P interface {
	*C
	commonConfig() *Common
}](name, summary string, work func(context.Context, *Session, C) (Result, error), options ...Option) Definition[C] {
	d := Definition[C]{name: name, summary: summary, work: work, commonOf: func(c *C) *Common { return P(c).commonConfig() }}
	d.requirements.level = levelNetworkFound
	for _, o := range options {
		o(&d.requirements)
	}
	return d
}

// sessionLevel is how much of a Session is initialized before a step starts. Each level includes the previous ones.
type sessionLevel int

const (
	levelCluster      sessionLevel = iota // the Kubernetes clients exist
	levelNetworkFound                     // the ValidatorNetwork's name is known, and Session.Store is set
	levelNetworkRead                      // its spec is loaded, so the chain and the pods can be queried
	levelLocked                           // the run holds the network's lock
)

// sessionRequirements describes what a step requires of its session.
type sessionRequirements struct {
	level          sessionLevel
	dryRunMessage  string // if set, a dry run returns this message and skips the step
	readsInDryRun  bool   // a dry run executes the step without the lock
	runsStandalone bool   // the step also works outside a run, without the lock

	ignoresUnknownInputs bool // see IgnoreUnknownInputs
	noDryRun             bool // see WithoutDryRun
}

// Option configures a Definition.
type Option func(*sessionRequirements)

// NeedsOnlyCluster is the option for a step that finds its network itself, or must work before a network exists.
func NeedsOnlyCluster(r *sessionRequirements) { r.level = levelCluster }

// ReadsNetworkWithoutLock is the option for a step that reads the network before the run holds the lock.
func ReadsNetworkWithoutLock(r *sessionRequirements) { r.level = levelNetworkRead }

// RequiresLock is the option for a step that requires the run's lock. A dry run skips the step and reports
// dryRunMessage, such as "nothing is staked".
func RequiresLock(dryRunMessage string) Option {
	return func(r *sessionRequirements) { r.level, r.dryRunMessage = levelLocked, dryRunMessage }
}

// SkipInDryRun is the option for a step that needs only the network's name. A dry run skips the step and reports
// dryRunMessage.
func SkipInDryRun(dryRunMessage string) Option {
	return func(r *sessionRequirements) { r.dryRunMessage = dryRunMessage }
}

// RequiresLockExceptInDryRun is the option for a step that requires the run's lock, except in a dry run, where it only
// reads.
func RequiresLockExceptInDryRun(r *sessionRequirements) { r.level, r.readsInDryRun = levelLocked, true }

// AllowStandalone is the option for a step that changes nothing, so that a user can also start it outside a run,
// without the lock.
func AllowStandalone(r *sessionRequirements) { r.runsStandalone = true }

// IgnoreUnknownInputs is the option for a cleanup step, which must work after a failure. The step ignores unknown
// parameters and variables, which may have caused that failure.
func IgnoreUnknownInputs(r *sessionRequirements) { r.ignoresUnknownInputs = true }

// WithoutDryRun is the option for a step that has no dry run, and therefore fails if a dry run is requested.
func WithoutDryRun(r *sessionRequirements) { r.noDryRun = true }

// levelFor returns the level that a step needs with the given parameters. A step that only reads needs no lock.
func (r sessionRequirements) levelFor(common Common) sessionLevel {
	readOnly := (r.readsInDryRun && common.DryRun) || (r.runsStandalone && common.RunUID == "")
	if r.level == levelLocked && readOnly {
		return levelNetworkRead
	}
	return r.level
}

// Name implements Step.
func (d Definition[C]) Name() string { return d.name }

// Summary implements Step.
func (d Definition[C]) Summary() string { return d.summary }

// With returns a copy of the step whose method In uses the given configuration instead of the environment.
func (d Definition[C]) With(c C) Definition[C] {
	d.fixedConfig = &c
	return d
}

// Run implements Step.
func (d Definition[C]) Run(ctx context.Context, log *slog.Logger) (Result, error) {
	var config C
	if err := LoadFromEnvironment(&config); err != nil {
		return Result{}, err
	}
	d.commonOf(&config).identifyCall()
	session, err := openFromEnvironment(d.name, *d.commonOf(&config), log)
	if err != nil {
		return Result{}, err
	}
	var result Result
	err = session.checkInputs(ctx, d.requirements)
	if err == nil {
		result, err = d.execute(ctx, session, config)
	}
	session.publishRecord(ctx, err != nil)
	return result, err
}

// In implements Step.
func (d Definition[C]) In(ctx context.Context, run *Session) (Result, error) {
	var config C
	if d.fixedConfig != nil {
		config = *d.fixedConfig
	} else if err := run.loadConfig(&config); err != nil {
		return Result{}, err
	}
	*d.commonOf(&config) = run.Common
	session, err := run.sessionForStep(d.name)
	if err != nil {
		return Result{}, err
	}
	return d.execute(ctx, session, config)
}

// stepWithOtherRules is the result of WithRulesOf.
type stepWithOtherRules struct {
	Step
	operation Operation
}

// WithRulesOf returns a step that behaves as it would in the operation op, although the run belongs to another
// operation. For example, the operation "replace" first runs steps as in a scale-up, and then steps as in a scale-down.
// The step reads op from Session.EffectiveOperation.
func WithRulesOf(op Operation, s Step) Step { return stepWithOtherRules{s, op} }

// In implements Step.
func (a stepWithOtherRules) In(ctx context.Context, run *Session) (Result, error) {
	withRules := *run
	withRules.rulesOverride = a.operation
	return a.Step.In(ctx, &withRules)
}

// execute runs the step in a session, and records a failure in the ValidatorNetwork's status.
func (d Definition[C]) execute(ctx context.Context, session *Session, config C) (Result, error) {
	result, err := session.openAndRun(ctx, d.requirements, func(ctx context.Context) (Result, error) { return d.work(ctx, session, config) })
	err = session.CompleteAdvice(err)
	switch {
	case err == nil:
	case d.requirements.level == levelNetworkRead:
		session.recordFailureBeforeLock(ctx, err)
	default:
		session.recordFailure(ctx, err)
	}
	return result, err
}

// commonConfig gives a Definition access to the Common that a step's configuration embeds.
func (c *Common) commonConfig() *Common { return c }
