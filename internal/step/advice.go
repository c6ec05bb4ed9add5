package step

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// An error of a step carries advice: text that tells the user what to do, often with a command. This file makes those
// commands specific to the current run.

// ErrorAdvice flattens an error into one line, like ErrorLine, and keeps the commands in its advice as structured data.
func ErrorAdvice(err error) remedy.Advice {
	message := fault.Message(err)
	return remedy.RestoreAdvice(termination.OneLine(message.String()), message.Commands())
}

// CompleteAdvice rewrites the commands in the advice of err so that a user can run them as printed. It adds the flags
// by which the user has accepted a risk for this run, such as --allow-pause. It also replaces "run the command again"
// with the actual command, because the user has not always typed that command. For example, Rollcall starts an
// automatic repair by itself, and "tx submit" starts another operation on the user's behalf.
func (s *Session) CompleteAdvice(err error) error {
	if err == nil {
		return nil
	}
	thisCommand := s.thisRunCommand()
	return fault.MapAdvice(err, func(advice remedy.Advice) remedy.Advice {
		return advice.MapCommands(s.expandCommand).WithConsentFlagsFrom(thisCommand)
	})
}

// expandCommand turns a generic command in an error's advice into the concrete command for this run.
func (s *Session) expandCommand(suggested remedy.Command) remedy.Advice {
	switch op := operation.Get(s.Common.Operation); {
	case suggested.Type == remedy.TypeSetting && s.Common.RunKind == remedy.ViaWorkflow:
		return remedy.Text(remedy.Caller{Via: remedy.ViaWorkflow}.Render(suggested.Advice()))
	case suggested.HasSameTypeAndName(remedy.RunOperationAgain) && op.HasCountAsGoal() && len(s.DesiredValidators) > 0:
		return remedy.New("run %s", remedy.Scale(len(s.DesiredValidators)))
	case suggested.HasSameTypeAndName(remedy.RunOperationAgain) && (op.RegistersKey || op.Unjails) && len(s.Common.Names) == 1:
		return remedy.New("run %s", remedy.On(string(op.Name), s.Common.Names...))
	case s.Common.Repair && s.Common.Wanted > 0 && op.HasCountAsGoal():
		return suggested.Advice().WithRepeatCommand(remedy.Scale(int(s.Common.Wanted)))
	}
	return suggested.Advice()
}

// consentFlags holds the flags by which a user accepts a risk, or limits the run. Every step must repeat these flags in the commands that
// it suggests. Only some steps have them in their own configuration, so they are loaded separately.
type consentFlags struct {
	Outdated           bool
	NoRollback         bool `split_words:"true"`
	AbandonDelegations bool `split_words:"true"`
	KeepOld            bool `split_words:"true"`
}

// thisRunCommand returns this run's command with its consent flags.
func (s *Session) thisRunCommand() remedy.Command {
	var flags consentFlags
	if err := s.loadConfig(&flags); err != nil { // an invalid value is reported by the step that uses the parameter
		flags = consentFlags{}
	}
	result := remedy.On(string(s.Common.Operation), s.Common.Names...).WithParameter(operation.ParamValidators, s.Common.Wanted).
		WithParameter(operation.ParamAllowPause, s.MayPauseChain()).WithParameter(operation.ParamNoRollback, flags.NoRollback).
		WithParameter(operation.ParamAbandonDelegations, flags.AbandonDelegations).WithParameter(operation.ParamKeepOld, flags.KeepOld).
		WithParameter(operation.ParamOutdated, flags.Outdated)
	// Suppose that a user starts a rolling restart with --no-rollback, and that run is interrupted. The run that
	// resumes it automatically has no flags of its own, so take the flag from the plan in the status. If a user starts
	// a new run instead, that run also continues the plan. But the flag is then not taken from the plan, because this
	// user has not accepted the risk.
	if s.Common.Resume && s.LockHold != nil && s.Network != nil {
		result = result.WithParameter(operation.ParamNoRollback, plan.IsUnfinishedNoRollbackRoll(s.Network.Status.LastOperation))
	}
	return result
}
