package cosmos

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	pathUpgrade = "/cosmos.upgrade.v1beta1.Query/CurrentPlan"
	pathApplied = "/cosmos.upgrade.v1beta1.Query/AppliedPlan"
)

// PlannedUpgrade implements chain.Upgrader. x/upgrade has at most one plan.
func (a *Adapter) PlannedUpgrade(ctx context.Context) (u chain.Upgrade, err error) {
	err = a.Ask(ctx, func(e chain.Endpoint, _ chain.Node) (err error) {
		u, _, err = queryAs(ctx, a, e, pathUpgrade, nil, 0, parseUpgrade)
		return err
	})
	return u, a.explainUpgrade(err)
}

// PlannedUpgradeAt implements chain.Upgrader.
func (a *Adapter) PlannedUpgradeAt(ctx context.Context, e chain.Endpoint) (chain.Upgrade, error) {
	u, _, err := queryAs(ctx, a, e, pathUpgrade, nil, 0, parseUpgrade)
	return u, a.explainUpgrade(err)
}

// AppliedUpgrade implements chain.UpgradeHistory.
func (a *Adapter) AppliedUpgrade(ctx context.Context, e chain.Endpoint, name string) (int64, error) {
	request := message(nil).str(fieldAppliedRequestName, name)
	height, _, err := queryAs(ctx, a, e, pathApplied, request, 0, func(raw []byte) (height int64, err error) {
		err = forEachField(raw, func(f field) error {
			if f.is(fieldQueryResult, protowire.VarintType) {
				height = int64(f.varint)
			}
			return nil
		})
		return height, err
	})
	return height, a.explainUpgrade(err)
}

func (a *Adapter) explainUpgrade(err error) error {
	if isUnknownPath(err) {
		return fault.New(fault.Config, "chain %s has %w, so there is no upgrade to wait for", a.ChainID(), chain.ErrNoUpgrades).
			Hint("if both versions can run side by side, update the pod template and run: %s", remedy.Roll())
	}
	return err
}

func parseUpgrade(raw []byte) (u chain.Upgrade, err error) {
	plan, err := bytesField(raw, fieldQueryResult)
	if err != nil || plan == nil {
		return u, err
	}
	u, err = parsePlan(plan)
	if err == nil && (u.Name == "" || u.Height <= 0) {
		err = fmt.Errorf("%w: an upgrade without name or height", errMalformed)
	}
	return u, err
}

func parsePlan(plan []byte) (u chain.Upgrade, err error) {
	err = forEachField(plan, func(f field) error {
		switch {
		case f.is(fieldPlanName, protowire.BytesType):
			u.Name = string(f.bytes)
		case f.is(fieldPlanHeight, protowire.VarintType):
			u.Height = int64(f.varint)
		}
		return nil
	})
	return u, err
}
