package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkMovedKeys searches for leftover copies of consensus keys that have moved to a remote signer, another cluster
// or another network. A node that starts with such a copy would double-sign.
func (e *examination) checkMovedKeys(ctx context.Context) {
	const check = diag.MovedKeys
	layout, forbiddenLocations := roster.LayoutOf(e.network), keycopy.ForbiddenLocations(e.network)
	if len(forbiddenLocations) == 0 {
		return
	}
	found := keycopy.Search{Clients: e.session.Clients, Layout: layout}.FindCopies(ctx, forbiddenLocations)
	checksBefore := len(e.checks)
	for _, keyCopy := range found.Copies {
		editSecret := e.kubectlCommand("edit secret %s", keyCopy.Secret).InCluster(keyCopy.Cluster)
		e.reportWithFix(check, diag.Failed, remedy.New("%s: %s", keycopy.RemovalAdvice, editSecret), "%s", keyCopy.Describe(e.network))
	}
	if errs := slices.Concat(found.ReadErrors, found.PermissionErrors); len(errs) > 0 {
		e.report(check, diag.Unknown, "the search for copies of consensus keys is incomplete: %s", step.ErrorAdvice(errs[0]))
	}
	// If a tool such as Helm deploys the Secret, the key must be removed from that tool's input too. Otherwise the tool would restore the
	// key.
	for _, ordinal := range slices.Sorted(maps.Keys(found.SecretsWithoutKey)) {
		if err := keycopy.CheckKeyRemovedAtOrigin(e.network, ordinal, found.SecretsWithoutKey[ordinal]); err != nil {
			described := fault.Describe(err)
			e.reportWithFix(check, diag.Warning, described.Advice(), "%s: %s", described.Summary, described.Cause)
		}
	}
	if len(e.checks) == checksBefore {
		e.report(check, diag.OK, "no Secret holds a private key that belongs to a remote signer, another cluster or another network")
	}
}
