package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkMovedKeys searches for leftover copies of consensus keys that have moved to a remote signer, another cluster
// or another network. A node that starts with such a copy would double-sign.
func (e *examination) checkMovedKeys(ctx context.Context) {
	const check = "moved keys"
	order, forbiddenLocations := roster.OrderOf(e.network), keycopy.Forbidden(e.network)
	if len(forbiddenLocations) == 0 {
		return
	}
	found := keycopy.Search{Clients: e.session.Clients, Order: order}.In(ctx, forbiddenLocations)
	checksBefore := len(e.checks)
	for _, keyCopy := range found.Copies {
		e.add(check, Failed, remedy.New("%s: %s", keycopy.Remedy, commandIn(keyCopy.Cluster, e.kubectl("edit secret %s", keyCopy.Secret))),
			"%s", keyCopy.Describe(e.network))
	}
	if errs := slices.Concat(found.Unread, found.Denied); len(errs) > 0 {
		e.note(check, Unknown, "the search for copies of consensus keys is incomplete: %s", step.Advice(errs[0]))
	}
	for _, ordinal := range slices.Sorted(maps.Keys(found.Keyless)) {
		if err := keycopy.RefuseRestorable(e.network, ordinal, found.Keyless[ordinal]); err != nil {
			described := fault.Describe(err)
			e.add(check, Warning, described.Advice(), "%s: %s", described.Summary, described.Cause)
		}
	}
	if len(e.checks) == checksBefore {
		e.note(check, OK, "no Secret holds a private key that belongs to a remote signer, another cluster or another network")
	}
}
