package localnet

import "github.com/stretchr/testify/require"

// ChainBinary is the path of the chain's own program.
func (n *Network) ChainBinary() string { return n.program }

// StartProgram starts node i by another program, which runs the chain's own. env goes beside
// this process' environment. StopNode and the waits are the same as after StartNode.
func (n *Network) StartProgram(i int, env []string, program string, args ...string) {
	n.t.Helper()
	n.nodes[i].env = env
	require.NoError(n.t, n.nodes[i].start(program, args...), "node %d", i)
}
