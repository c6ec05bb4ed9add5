package step

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// Advice is Line with the commands as data.
func Advice(err error) remedy.Advice {
	message := fault.Message(err)
	return remedy.Attach(termination.OneLine(message.String()), message.Commands())
}

// CompleteHints makes the commands in the hints of err work as they are printed. They need this run's
// consent again, and no user has typed the command of a repair, or of the operation behind tx submit.
func (s *Session) CompleteHints(err error) error {
	if err == nil {
		return nil
	}
	own := s.command()
	return fault.MapHints(err, func(hint remedy.Advice) remedy.Advice { return hint.Map(s.spellOut).Continuing(own) })
}

func (s *Session) spellOut(c remedy.Command) remedy.Advice {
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

// consent are the run's parameters that advice repeats, but that only some steps declare.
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
	// A run that continues a roll has that roll's request only in the plan. A new request inherits the plan, but not its consent.
	if s.Common.Resume && s.Held != nil && s.Network != nil {
		c = c.With(operation.ParamNoRollback, plan.WithoutRollback(s.Network.Status.LastOperation))
	}
	return c
}
