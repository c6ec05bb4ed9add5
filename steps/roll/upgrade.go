package roll

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/upgrade"
)

// MigrationLimit is the default of an upgrade's readyTimeout: a migration may take long.
const MigrationLimit = time.Hour

// WithReadyTimeout returns the step with another ReadyTimeout than that of the environment.
func WithReadyTimeout(d time.Duration) step.Step {
	return step.New(Step.Name(), summary, func(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
		c.ReadyTimeout = d
		return roll(ctx, s, c)
	}, underLock)
}

func deployUpgrade(ctx context.Context, s *step.Session, c Config, gate *transition.Gate, u chain.Upgrade) (step.Result, error) {
	if _, err := gate.Pause(ctx); err != nil {
		return step.Result{}, err
	}
	out, err := upgrade.Deploy(ctx, s, gate, u, c.Patience, c.SettleTimeout)
	if err != nil {
		return step.Result{}, err
	}
	msg := fmt.Sprintf("%d validators sign with the new binary; longest gap between blocks %s", out.Signing, gate.Gap.Round(100*time.Millisecond))
	for _, o := range out.Behind {
		msg += "; not upgraded yet: " + s.Order.Name(o)
	}
	s.Event(ctx, network.Normal, "Upgraded", fmt.Sprintf("upgrade %q at height %d: %s", out.Upgrade.Name, out.Upgrade.Height, msg))
	return step.Result{Message: msg, Outputs: map[string]string{"restarted": strconv.Itoa(out.Replaced)}}, nil
}
