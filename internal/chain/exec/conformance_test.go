//go:build chain && long

package exec

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/conformance"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// The worked example, as the demo has it: the demo chain by its own tool.
func TestConformance(t *testing.T) {
	t.Parallel()
	_, c := localnet.Conformance(t, localnet.Options{UnbondingTime: 2 * time.Minute})
	program, err := localnet.Binary(t.Context())
	require.NoError(t, err)
	options := demoOptions(t, program)
	c.Name, c.StakeAmount, c.StatusAfterUnstake = "exec (demo-chain)", "50000000stake", chain.Unstaking
	c.New = func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error) {
		return New(options, chainID, endpoints)
	}
	conformance.Run(t, *c)
}

// demoOptions are those of manifests/overlays/demo-exec, with the tool's path.
func demoOptions(t *testing.T, program string) map[string]string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "..", "..", "manifests", "overlays", "demo-exec", "network.yaml"))
	require.NoError(t, err)
	var network struct {
		Spec struct {
			Chain struct {
				Options map[string]*string `json:"options"`
			} `json:"chain"`
		} `json:"spec"`
	}
	require.NoError(t, yaml.Unmarshal(raw, &network))
	var commands map[string]any
	require.NoError(t, yaml.Unmarshal([]byte(*network.Spec.Chain.Options[optionCommands]), &commands))
	commands["program"] = program
	edited, err := yaml.Marshal(commands)
	require.NoError(t, err)
	return map[string]string{optionCommands: string(edited)}
}
