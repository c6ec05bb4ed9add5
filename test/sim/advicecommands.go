package sim

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/test/history"
)

// This file turns a remedy into an action of the simulated user.

var verbs = map[string]history.Kind{
	"roll": history.Roll, "scale": history.Scale, "remove": history.Remove, "replace": history.Replace, "reinstate": history.Reinstate,
	"upgrade": history.Upgrade, "rotate": history.Rotate, "handover": history.Handover, "unjail": history.Unjail, "resync": history.Resync,
	"recover": history.Recover,
}

// changingCommands returns the advised commands that change this network.
func changingCommands(advice remedy.Advice) []remedy.Command {
	return slices.DeleteFunc(advice.Commands(), func(c remedy.Command) bool { return verbs[c.Name] == "" || c.External })
}

// advisedCommand returns a command that advice names, or else the one to run again. The first
// attempt is the last command, and each further attempt the one before.
func (w *world) advisedCommand(advice remedy.Advice, attempt int) (a history.Action, known bool) {
	commands := changingCommands(advice)
	if len(commands) == 0 {
		a, known = w.lastCommand()
		return a, known && slices.ContainsFunc(advice.Commands(), func(c remedy.Command) bool { return c.Type == remedy.TypeRepeat })
	}
	if slices.ContainsFunc(commands, remedy.ScaleN().Equal) { // the user would have to choose the count
		return a, false
	}
	return w.actionOf(commands[len(commands)-1-attempt%len(commands)])
}

func (w *world) actionOf(c remedy.Command) (a history.Action, known bool) {
	a.Kind, a.AllowPause = verbs[c.Name], c.Values[operation.ParamAllowPause] != ""
	if a.Kind == history.Upgrade { // the user knows its image and its height
		a.Kind = w.lastUpgrade
		return a, true
	}
	names := strings.Fields(c.Args + " " + strings.ReplaceAll(c.Values[operation.ParamNames], ",", " "))
	if len(names) > 0 {
		last := names[len(names)-1]
		if w.furtherNames, a.Validator = names[:len(names)-1], w.firstUnavailable(); last != "NAME" {
			a.Validator = w.named(last).index
		}
		if a.Kind == history.Roll {
			a.Kind = history.RollOne
		}
	}
	for _, parameter := range slices.Sorted(maps.Keys(c.Values)) {
		if !w.setParameter(&a, parameter, c.Values[parameter]) {
			return a, false
		}
	}
	return a, true
}

// setParameter reports false for a parameter that no action has.
func (w *world) setParameter(a *history.Action, parameter, value string) bool {
	switch parameter {
	case operation.ParamNames, operation.ParamAllowPause:
	case operation.ParamValidators:
		a.N, _ = strconv.Atoi(value)
		return a.N > 0
	case operation.ParamNoRollback: // an advised command is typed without the edit of its kind
		a.Kind = map[history.Kind]history.Kind{history.Roll: history.RollMigrating, history.RollOne: history.RollOneKept}[a.Kind]
	case operation.ParamSide:
		a.Kind = map[string]history.Kind{"in": history.HandoverIn, "out": history.HandoverOut}[value]
	case operation.ParamSnapshot:
		a.Kind = history.ResyncArchive
	case operation.ParamImage:
		a.Kind = history.RecoverImage
	case operation.ParamTo:
		a.Kind, a.Other = history.Move, w.memberNamed(value).index
	default:
		return false
	}
	return true
}
