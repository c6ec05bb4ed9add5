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
func (x *examination) checkMovedKeys(ctx context.Context) {
	const check = "moved keys"
	order, places := roster.OrderOf(x.network), keycopy.Forbidden(x.network)
	if len(places) == 0 {
		return
	}
	found := keycopy.Search{Clients: x.session.Clients, Order: order}.In(ctx, places)
	before := len(x.checks)
	for _, c := range found.Copies {
		x.add(check, Failed, remedy.New("%s: %s", keycopy.Remedy, commandIn(c.Cluster, x.kubectl("edit secret %s", c.Secret))),
			"%s", c.Describe(x.network))
	}
	if errs := slices.Concat(found.Unread, found.Denied); len(errs) > 0 {
		x.note(check, Unknown, "the search for copies of consensus keys is incomplete: %s", step.Advice(errs[0]))
	}
	for _, o := range slices.Sorted(maps.Keys(found.Keyless)) {
		if err := keycopy.RefuseRestorable(x.network, o, found.Keyless[o]); err != nil {
			r := fault.Describe(err)
			x.add(check, Warning, r.Advice(), "%s: %s", r.Summary, r.Cause)
		}
	}
	if len(x.checks) == before {
		x.note(check, OK, "no Secret holds a private key that belongs to a remote signer, another cluster or another network")
	}
}
