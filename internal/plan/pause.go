package plan

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the rules for restarting a validator with a third of the voting power or more. The chain produces no
// block during that restart. This is called a pause, and needs the user's consent with --allow-pause.

// Pause describes the restarts of a plan during which the chain produces no blocks.
type Pause struct {
	Validators []string `json:"validators"`
	// Duration is the expected duration of one pause.
	Duration string `json:"each"`
}

// PauseOf returns the pauses that restarting the given nodes would cause; nil if the chain can continue without each of
// them.
func PauseOf(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, ordinals roster.Ordinals) *Pause {
	needed := NeededForQuorum(observed, ordinals)
	if len(needed) == 0 {
		return nil
	}
	longest := RestartTime(vnet)
	for _, validator := range needed {
		longest = max(longest, MinRestartDowntime(vnet, validator.Pod))
	}
	return &Pause{Validators: observed.NodeStates.Layout.Names(ordinalsOf(needed)), Duration: longest.String()}
}

func (p *Pause) write(w io.Writer) {
	fmt.Fprintf(w, "Pause: no blocks for about %s during each restart of %s; longer if a node fails to sign\n",
		p.Duration, strings.Join(p.Validators, ", "))
}

// NeededForQuorum returns the given nodes whose restart would pause the chain. A signing validator is such a node if
// all other validators together have no quorum. A follower is such a node if the validators form a quorum only through
// it; that is detected only if the peer connections were read.
func NeededForQuorum(observed *census.Census, ordinals roster.Ordinals) (found []census.Validator) {
	for _, node := range observed.AllNodes() {
		if ordinals.Has(node.Ordinal) &&
			(!restartCostsNoPower(observed, node) && isNeededForQuorum(observed.Power, node) && observed.CountsAsLive(node.Identity.Address) ||
				pausesChain(observed, node)) {
			found = append(found, node)
		}
	}
	return found
}

func isNeededForQuorum(p quorum.Power, validator census.Validator) bool {
	return !quorum.Power{Total: p.Total, Live: p.Total - validator.Power()}.HasQuorum()
}

// pauseError is the cause of a refusal that the user can override with --allow-pause.
type pauseError struct {
	ordinal     int
	displayName string
}

func (e *pauseError) Error() string {
	if roster.IsFollower(e.ordinal) {
		return "the validators reach a quorum only through " + e.displayName
	}
	return e.displayName + " has a third of the voting power or more"
}

// pauseRefusal returns the error for a restart that would pause the chain. The caller adds the advice, because only some
// operations accept a pause.
func pauseRefusal(observed *census.Census, validator census.Validator) *fault.Error {
	return fault.New(fault.Refused, "%s", describeHaltRisk(observed, validator)).Because("%w",
		&pauseError{validator.Ordinal, observed.DisplayName(validator.Ordinal)})
}

// RequireNoPause returns an error if restarting any of the given nodes would pause the chain. The error advises the
// user to run the given command, which should include --allow-pause.
func RequireNoPause(observed *census.Census, ordinals roster.Ordinals, command remedy.Command) error {
	needed := NeededForQuorum(observed, ordinals)
	if len(needed) == 0 {
		return nil
	}
	if needed[0].IsFollower() {
		return pauseRefusal(observed, needed[0]).
			WithAdvice("repair or add another sentry first; or, to accept that blocks pause during its restart, run: %s", command)
	}
	return pauseRefusal(observed, needed[0]).WithAdvice("to accept that blocks pause during its restart, run: %s", command)
}

// NextBatch returns the next nodes to restart, like the function NextRestart. If AllowPause is set, it does not refuse a
// validator without which the chain pauses, but returns that validator alone. All other checks still apply.
func (r RollingRestart) NextBatch(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, remaining roster.Ordinals, atOnce operation.RestartLimit,
) (batch []census.Validator, waitFor string, refusal error) {
	batch, waitFor, refusal = NextRestart(vnet, observed, remaining, atOnce)
	var pause *pauseError
	switch {
	case !errors.As(refusal, &pause):
		return batch, waitFor, refusal
	case r.AllowPause:
		return []census.Validator{*observed.Get(pause.ordinal)}, "", nil
	}
	return nil, "", RequireNoPause(observed, remaining, r.commandAllowingPause(observed, remaining))
}

// commandAllowingPause returns the roll command that restarts exactly the remaining nodes, with --allow-pause.
func (r RollingRestart) commandAllowingPause(observed *census.Census, remaining roster.Ordinals) remedy.Command {
	values := operation.Values{operation.ParamAllowPause: "true", operation.ParamNoRollback: strconv.FormatBool(r.NoRollback)}
	for _, validator := range observed.AllNodes() {
		if validator.Pod != nil && !remaining.Has(validator.Ordinal) &&
			(observed.NodeStates.ByOrdinal[validator.Ordinal].IsOutdated || !r.DeploysTemplate) {
			// Without a list of names, the command could also restart this node.
			values[operation.ParamNames] = strings.Join(observed.NodeStates.Layout.Names(remaining), ",")
			break
		}
	}
	return remedy.Run(operation.Roll, values)
}
