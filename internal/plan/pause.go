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

// This file has the rules for a validator with a third of the voting power or more. The chain
// produces no block while it restarts, so that restart needs a user's consent.

// Pause describes the restarts of a plan during which the chain produces no blocks.
type Pause struct {
	Validators []string `json:"validators"`
	// Each is the expected duration of one pause.
	Each string `json:"each"`
}

// PauseOf returns the pauses that the restarts of validators cause; nil if the chain can spare each.
func PauseOf(n *v1alpha1.ValidatorNetwork, c *census.Census, ordinals roster.Ordinals) *Pause {
	needed := Indispensable(c, ordinals)
	if len(needed) == 0 {
		return nil
	}
	each := RestartTime(n)
	for _, v := range needed {
		each = max(each, LeastOutage(n, v.Pod))
	}
	return &Pause{Validators: c.Units.Order.Names(ordinalsOf(needed)), Each: each.String()}
}

func (p *Pause) write(w io.Writer) {
	fmt.Fprintf(w, "Pause: no blocks for about %s during each restart of %s; longer if a node fails to sign\n",
		p.Each, strings.Join(p.Validators, ", "))
}

// Indispensable returns the given signing validators without which the others have no quorum, even if all of them
// sign. If the peer connections were read, it also returns the followers (nodes without a stake) that are the
// quorum's only connection.
func Indispensable(c *census.Census, ordinals roster.Ordinals) (found []census.Validator) {
	for _, v := range c.Nodes() {
		if ordinals.Has(v.Ordinal) &&
			(!powerless(c, v) && indispensable(c.Power, v) && c.Alive(v.Identity.Address) ||
				pausesChain(c, v)) {
			found = append(found, v)
		}
	}
	return found
}

func indispensable(p quorum.Power, v census.Validator) bool {
	return !quorum.Power{Total: p.Total, Live: p.Total - v.Power()}.OK()
}

// pauseError is the cause of a refusal that the user can override with --allow-pause.
type pauseError struct {
	ordinal int
	title   string
}

func (e *pauseError) Error() string {
	if roster.IsFollower(e.ordinal) {
		return "the validators reach a quorum only through " + e.title
	}
	return e.title + " has a third of the voting power or more"
}

// refusePause leaves the hint to its caller, because only some operations accept a pause.
func refusePause(c *census.Census, v census.Validator) *fault.Error {
	return fault.New(fault.Refused, "%s", wouldHalt(c, v)).Because("%w", &pauseError{v.Ordinal, c.Title(v.Ordinal)})
}

// RefuseIndispensable returns an error if restarting any of the given nodes would pause the chain. The hint
// suggests command, which accepts the pause.
func RefuseIndispensable(c *census.Census, ordinals roster.Ordinals, command remedy.Command) error {
	needed := Indispensable(c, ordinals)
	if len(needed) == 0 {
		return nil
	}
	if needed[0].Follower() {
		return refusePause(c, needed[0]).
			Hint("repair or add another sentry first; or, to accept that blocks pause during its restart, run: %s", command)
	}
	return refusePause(c, needed[0]).Hint("to accept that blocks pause during its restart, run: %s", command)
}

// Next is like NextRestart. If AllowPause is set, a validator without which the chain pauses is restarted alone.
// All other checks still apply.
func (r Rolling) Next(
	n *v1alpha1.ValidatorNetwork, c *census.Census, left roster.Ordinals, atOnce operation.AtOnce,
) (batch []census.Validator, waitFor string, refusal error) {
	batch, waitFor, refusal = NextRestart(n, c, left, atOnce)
	var pause *pauseError
	switch {
	case !errors.As(refusal, &pause):
		return batch, waitFor, refusal
	case r.AllowPause:
		return []census.Validator{*c.Get(pause.ordinal)}, "", nil
	}
	return nil, "", RefuseIndispensable(c, left, r.withConsent(c, left))
}

// withConsent returns the command that restarts exactly the validators that are left, with pauses.
func (r Rolling) withConsent(c *census.Census, left roster.Ordinals) remedy.Command {
	values := operation.Values{operation.ParamAllowPause: "true", operation.ParamNoRollback: strconv.FormatBool(r.NoRollback)}
	for _, v := range c.Nodes() {
		if v.Pod != nil && !left.Has(v.Ordinal) &&
			(c.Units.Each[v.Ordinal].Old || !r.Fresh) { // a roll without names could include it
			values[operation.ParamNames] = strings.Join(c.Units.Order.Names(left), ",")
			break
		}
	}
	return remedy.Run(operation.Roll, values)
}
