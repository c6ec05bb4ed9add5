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

// movedKeys checks the places that a private key has left.
func (x *examination) movedKeys(ctx context.Context) {
	const check = "moved keys"
	order, places := roster.OrderOf(x.n), keycopy.Forbidden(x.n)
	if len(places) == 0 {
		return
	}
	found, before := keycopy.Search{Clients: x.d.Clients, Order: order}.In(ctx, places), len(x.checks)
	for _, c := range found.Copies {
		x.add(check, Failed, remedy.New("%s: %s", keycopy.Remedy, commandIn(c.Cluster, x.kubectl("edit secret %s", c.Secret))), "%s", c.Describe(x.n))
	}
	if errs := slices.Concat(found.Unread, found.Denied); len(errs) > 0 {
		x.note(check, Unknown, "the search for copies of consensus keys is incomplete: %s", step.Advice(errs[0]))
	}
	for _, o := range slices.Sorted(maps.Keys(found.Keyless)) {
		if err := keycopy.RefuseRestorable(x.n, o, found.Keyless[o]); err != nil {
			r := fault.Describe(err)
			x.add(check, Warning, r.Advice(), "%s: %s", r.Summary, r.Cause)
		}
	}
	if len(x.checks) == before {
		x.note(check, OK, "no Secret holds a private key that belongs to a remote signer, another cluster or another network")
	}
}
