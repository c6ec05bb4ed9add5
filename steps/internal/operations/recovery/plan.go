package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// maxImage is the CRD's limit for the length of an image reference.
const maxImage = 512

// Plan proves that the chain is halted, and plans the restart of all validators. A recovery supersedes the pending
// restarts, which cannot be verified without new blocks.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, image string) (step.Result, error) {
	if s.Common.Resume {
		return planning.Resume(ctx, s, opts)
	}
	image = strings.TrimSpace(image)
	if len(image) > maxImage || strings.ContainsFunc(image, unicode.IsSpace) {
		return step.Result{}, fault.New(fault.Config, "the image must be a reference of at most %d characters without spaces, not %+.80q",
			maxImage, image)
	}
	if err := adapters.RefuseUnknownApplication(s.Network.Spec.Chain, "recover with an image"); err != nil && image != "" {
		return step.Result{}, err
	}
	rec := &recovery{restart.New(s, opts.Patience), s}
	height, err := rec.proveHalt(ctx)
	if errors.Is(err, errNotHalted) && s.Held != nil && recovering(s) {
		return finishInterrupted(ctx, s, opts, image)
	}
	if err != nil {
		return step.Result{}, err
	}
	diagnosis, err := explainHalt(ctx, s, height)
	if err != nil {
		return step.Result{}, err
	}
	u, err := rec.Units(ctx)
	if err == nil && u.Foreign() {
		err = plan.RefuseScaledDown(s.Network, u, diagnosis.Total)
	}
	if err != nil {
		return step.Result{}, err
	}
	batch, err := planTransitions(ctx, s, u, height, image)
	if err != nil {
		return step.Result{}, err
	}
	r, ordinals := plan.Recovering{Image: image, Run: s.Common.RunUID}, slices.Sorted(maps.Keys(batch))
	if r.Warnings, err = admit(ctx, s, u, batch, image); err != nil {
		return step.Result{}, err
	}
	// The nodes keep serving queries if an image cannot be pulled.
	if err := imagepull.BeforeHalt(ctx, s, u, ordinals, image, opts.Patience.ReadyTimeout); err != nil {
		return step.Result{}, err
	}
	return planning.Accept(ctx, s, plan.MakeRecovery(s.Network, u, ordinals, height, r))
}

// admit refuses a recovery whose pods could not start, and returns the warnings of its plan.
func admit(
	ctx context.Context, s *step.Session, u *workload.Units, batch map[int]*v1alpha1.Transition, image string,
) (warnings []remedy.Advice, err error) {
	ordinals := roster.Ordinals(slices.Sorted(maps.Keys(batch)))
	if missing := plan.MissingPods(s.Network, u, s.Wanted); s.HasRunAccount() && len(missing) > 0 {
		if err := s.Workload.MayRun(ctx, missing.And(u.Asked())); err != nil {
			return nil, err
		}
	}
	bases, err := upgrade.Bases(ctx, s, u, ordinals, image, upgrade.AtHalt)
	if err != nil {
		return nil, err
	}
	hazards, err := hazard.OfNetwork(ctx, s.Clients, s.Network, u)
	if err != nil {
		return nil, err
	}
	if f, blocks := hazards.Blocking(len(bases) == 0); blocks {
		// A rolling restart is impossible on a halted chain, so the hint names recover instead.
		fix := f.Fix.Map(func(c remedy.Command) remedy.Advice {
			if c.Is(remedy.Roll()) {
				c = remedy.RecoverWith(image)
			}
			return c.Advice()
		})
		return nil, fault.New(fault.Refused, "%s", f.Message).Hint("%s", fix)
	}
	restarts := upgrade.Restarts(s, u, ordinals, image, bases)
	if err := gate.AdmitRestarts(ctx, s, u, admission.Recovery, restarts, batch); err != nil {
		return nil, err
	}
	_, warnings = recoveredFollowers(ctx, s, u, image)
	warnings = append(warnings, s.Checks(u).Warnings(ctx, restarts)...)
	if s.HasRunAccount() {
		err = workload.MayStartHeldBack(ctx, s.Clients, u)
	}
	warnings = append(warnings, upgrade.DescribeReverted(u, bases, image)...)
	if image != "" {
		warnings = append(warnings, plan.CosmovisorWarnings(u, ordinals)...)
	}
	return append(warnings, upgrade.Warnings(hazards)...), err
}

// recovering reports whether an interrupted recovery may be why the chain is running.
func recovering(s *step.Session) bool {
	before, _ := plan.Recorded(s.Network.Status.LastOperation) // an unreadable plan does not belong to this run
	if before.Recovering != nil && before.Recovering.Run == s.Common.RunUID {
		return true
	}
	return slices.ContainsFunc(network.InTransition(s.Network), func(o int) bool {
		return network.Transition(s.Network, o).Kind == v1alpha1.TransitionRecover
	})
}

func finishInterrupted(ctx context.Context, s *step.Session, opts planning.Options, image string) (step.Result, error) {
	_, err := planning.FinishPending(ctx, s, opts)
	if err == nil {
		err = Verify(ctx, s, image)
	}
	if err != nil {
		return step.Result{}, err
	}
	return planning.NothingToDo(ctx, s, "an interrupted recovery has restarted the chain")
}

// explainHalt prints the diagnosis. It refuses a halt that only an upgrade may end, because an
// upgrade also records which binaries must not run again.
func explainHalt(ctx context.Context, s *step.Session, height int64) (*census.Diagnosis, error) {
	d, err := s.Diagnose(ctx)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(s.Out, "Likely cause: %s\n", d.Message)
	for _, g := range d.Groups {
		fmt.Fprintf(s.Out, "  %s\n", d.Describe(g))
	}
	declared := plan.NextHaltHeight(s.Network, height)
	atDeclaredHeight := declared > 0 && (declared == height || height == 0)
	if d.Cause == census.CauseMissedUpgrade || d.Cause == census.CauseHaltHeight && atDeclaredHeight {
		return nil, fault.New(fault.Refused, "the chain has halted for an upgrade").
			Because("%s", d.Message).Hint("run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return d, nil
}
