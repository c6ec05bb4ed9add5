package cosmos

import (
	"context"
	"regexp"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

var _ chain.HaltHeightReporter = (*Adapter)(nil)

var variablePattern = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,127}$`)

// isValidVariableName reports whether name is acceptable as the name of a chain binary's environment variable. The
// prefix ROLLCALL_ is reserved for Rollcall's own variables.
func isValidVariableName(name string) bool {
	return variablePattern.MatchString(name) && !strings.HasPrefix(name, "ROLLCALL_")
}

// HaltHeight implements chain.HaltHeightReporter. It uses the SDK's node service, which needs the gRPC or REST server.
func (a *Adapter) HaltHeight(ctx context.Context, endpoint chain.Endpoint) (int64, error) {
	config, _, err := queryAs(ctx, a, endpoint, pathNodeConfig, nil, atLatestHeight, parseNodeConfig)
	switch {
	case isUnknownPath(err):
		return 0, fault.New(fault.Chain, "%w, which requires grpc.enable or api.enable in app.toml", chain.ErrHaltHeightUnreported)
	case err == nil && !config.reportsHaltHeight:
		return 0, fault.New(fault.Chain, "%w, because its Cosmos SDK is too old", chain.ErrHaltHeightUnreported)
	}
	return config.haltHeight, err
}

// nodeConfig is a cosmos.base.node.v1beta1.ConfigResponse.
type nodeConfig struct {
	haltHeight int64
	// reportsHaltHeight is false if the SDK is so old that its response has only the gas price. A missing halt_height
	// field does not prove an old SDK, because protobuf also omits a height of 0. Any field after the gas price
	// therefore counts as proof of a newer SDK, which always sends its pruning settings, even if they are "0".
	reportsHaltHeight bool
}

func parseNodeConfig(raw []byte) (config nodeConfig, err error) {
	err = forEachField(raw, func(f field) error {
		if f.matches(fieldConfigHaltHeight, protowire.VarintType) {
			config.haltHeight = int64(f.varint)
		}
		config.reportsHaltHeight = config.reportsHaltHeight || f.number > fieldConfigMinGasPrice
		return nil
	})
	return config, err
}

// HaltVariable implements chain.HaltHeightReporter. The SDK prefixes its environment variables with the binary's
// file name, as in GAIAD_HALT_HEIGHT.
func (a *Adapter) HaltVariable(ctx context.Context, endpoint chain.Endpoint) (string, error) {
	binary, err := a.queryBinary(ctx, endpoint)
	name := strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(binary.name)) + "_HALT_HEIGHT"
	if err != nil || binary.name == "" || !isValidVariableName(name) {
		return "", err
	}
	return name, nil
}
