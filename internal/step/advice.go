package step

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// Advice flattens an error into one line, like Line, and keeps the commands in its hints as structured data.
func Advice(err error) remedy.Advice {
	message := fault.Message(err)
	return remedy.Attach(termination.OneLine(message.String()), message.Commands())
}

// CompleteHints rewrites the commands in the hints of err so that a user can run them as printed. It adds this run's
// consent flags, such as --allow-pause. It also replaces "run the command again" with the actual command, because no
// user has typed the command of a repair, or of the operation behind tx submit.
func (s *Session) CompleteHints(err error) error {
	if err == nil {
		return nil
	}
	own := s.command()
	return fault.MapHints(err, func(hint remedy.Advice) remedy.Advice { return hint.Map(s.expandCommand).Continuing(own) })
}

// expandCommand turns a generic command of a hint into the concrete command for this run.
func (s *Session) expandCommand(c remedy.Command) remedy.Advice {
	switch op := operation.Of(s.Common.Operation); {
	case c.Type == remedy.TypeSetting && s.Common.RunKind == remedy.ViaWorkflow:
		return remedy.Text(remedy.Caller{Via: remedy.ViaWorkflow}.Render(c.Advice()))
	case c.Is(remedy.OperationAgain) && op.Scales() && len(s.Wanted) > 0:
		return remedy.New("run %s", remedy.Scale(len(s.Wanted)))
	case c.Is(remedy.OperationAgain) && (op.RegistersKey || op.Unjails) && len(s.Common.Names) == 1:
		return remedy.New("run %s", remedy.On(string(op.Name), s.Common.Names...))
	case s.Common.Repair && s.Common.Wanted > 0 && op.Scales():
		return c.Advice().Repeating(remedy.Scale(int(s.Common.Wanted)))
	}
	return c.Advice()
}

// consent holds the flags by which a user accepts a risk. Hints repeat them, but only some steps declare them.
type consent struct {
	NoRollback         bool `split_words:"true"`
	AbandonDelegations bool `split_words:"true"`
	KeepOld            bool `split_words:"true"`
}

// command returns this run's command with its consent flags.
func (s *Session) command() remedy.Command {
	var given consent
	if err := s.load(&given); err != nil { // the step that declares the parameter reports that
		given = consent{}
	}
	c := remedy.On(string(s.Common.Operation), s.Common.Names...).With(operation.ParamValidators, s.Common.Wanted).
		With(operation.ParamAllowPause, s.MayPause()).With(operation.ParamNoRollback, given.NoRollback).
		With(operation.ParamAbandonDelegations, given.AbandonDelegations).With(operation.ParamKeepOld, given.KeepOld)
	// When a run resumes a rolling restart, the original flags are only in the recorded plan. A new request inherits
	// that plan, but not its consent.
	if s.Common.Resume && s.Held != nil && s.Network != nil {
		c = c.With(operation.ParamNoRollback, plan.WithoutRollback(s.Network.Status.LastOperation))
	}
	return c
}
