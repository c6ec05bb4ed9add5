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
	pathCurrentPlan = "/cosmos.upgrade.v1beta1.Query/CurrentPlan"
	pathAppliedPlan = "/cosmos.upgrade.v1beta1.Query/AppliedPlan"
)

// PlannedUpgrade implements chain.UpgradePlanReporter. x/upgrade has at most one plan.
func (a *Adapter) PlannedUpgrade(ctx context.Context) (upgrade chain.Upgrade, err error) {
	err = a.TryNodes(ctx, func(endpoint chain.Endpoint, _ chain.Node) (err error) {
		upgrade, _, err = queryAs(ctx, a, endpoint, pathCurrentPlan, nil, atLatestHeight, parseCurrentPlanResponse)
		return err
	})
	return upgrade, a.explainUpgrade(err)
}

// PlannedUpgradeAt implements chain.UpgradePlanReporter.
func (a *Adapter) PlannedUpgradeAt(ctx context.Context, endpoint chain.Endpoint) (chain.Upgrade, error) {
	upgrade, _, err := queryAs(ctx, a, endpoint, pathCurrentPlan, nil, atLatestHeight, parseCurrentPlanResponse)
	return upgrade, a.explainUpgrade(err)
}

// AppliedUpgrade implements chain.UpgradeHistory.
func (a *Adapter) AppliedUpgrade(ctx context.Context, endpoint chain.Endpoint, name string) (int64, error) {
	request := message(nil).addString(fieldAppliedRequestName, name)
	height, _, err := queryAs(ctx, a, endpoint, pathAppliedPlan, request, atLatestHeight, func(raw []byte) (height int64, err error) {
		err = forEachField(raw, func(f field) error {
			if f.matches(fieldQueryResult, protowire.VarintType) {
				height = int64(f.varint)
			}
			return nil
		})
		return height, err
	})
	return height, a.explainUpgrade(err)
}

// explainUpgrade rewrites the error of a query to x/upgrade if the chain lacks that module.
func (a *Adapter) explainUpgrade(err error) error {
	if isUnknownPath(err) {
		return fault.New(fault.Config, "chain %s has %w, so there is no upgrade to wait for", a.ChainID(), chain.ErrNoUpgrades).
			WithAdvice("if both versions can run side by side, update the pod template and run: %s", remedy.RollOutdated())
	}
	return err
}

func parseCurrentPlanResponse(raw []byte) (upgrade chain.Upgrade, err error) {
	plan, err := bytesField(raw, fieldQueryResult)
	if err != nil || plan == nil {
		return upgrade, err
	}
	upgrade, err = parsePlan(plan)
	if err == nil && (upgrade.Name == "" || upgrade.Height <= 0) {
		err = fmt.Errorf("%w: an upgrade without name or height", errMalformed)
	}
	return upgrade, err
}

func parsePlan(plan []byte) (upgrade chain.Upgrade, err error) {
	err = forEachField(plan, func(f field) error {
		switch {
		case f.matches(fieldPlanName, protowire.BytesType):
			upgrade.Name = string(f.bytes)
		case f.matches(fieldPlanHeight, protowire.VarintType):
			upgrade.Height = int64(f.varint)
		}
		return nil
	})
	return upgrade, err
}
