package app

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cosmos/cosmos-sdk/runtime"
	sdk "github.com/cosmos/cosmos-sdk/types"
)

// addDefects makes the application diverge or panic at the heights that the environment specifies.
func addDefects(a *runtime.App) error {
	divergeAt, badDiverge := defectValue("DEMO_CHAIN_DIVERGE")
	panicAt, badPanic := defectValue("DEMO_CHAIN_PANIC")
	if err := errors.Join(badDiverge, badPanic); err != nil || divergeAt == 0 && panicAt == 0 {
		return err
	}
	a.SetBeginBlocker(func(ctx sdk.Context) (sdk.BeginBlock, error) {
		switch ctx.BlockHeight() {
		case panicAt:
			panic(fmt.Sprintf("defect at height %d, as DEMO_CHAIN_PANIC specifies", panicAt))
		case divergeAt:
			ctx.KVStore(a.UnsafeFindStoreKey("bank")).Set([]byte("\xffdefect"), []byte{1})
		}
		return a.BeginBlocker(ctx)
	})
	return nil
}

// defectValue reads NUMBER or POD[,POD]:NUMBER. It returns 0 if this node does not have the defect.
func defectValue(variable string) (int64, error) {
	text := os.Getenv(variable)
	if pods, number, named := strings.Cut(text, ":"); text == "" || named && !slices.Contains(strings.Split(pods, ","), os.Getenv("POD_NAME")) {
		return 0, nil
	} else if named {
		text = number
	}
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s must be NUMBER or POD:NUMBER: %w", variable, err)
	}
	return number, nil
}
