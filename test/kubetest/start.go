package kubetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/test/gobuild"
	"github.com/rollcall-dev/rollcall/test/observe"
)

const (
	// startLimit bounds one start with Kubernetes built; 7 s is usual on two
	// idle cores.
	startLimit = 5 * time.Minute
	// buildLimit bounds the build of the tool and, the first time, Kubernetes.
	buildLimit = 30 * time.Minute
	// stopLimit bounds the orderly end of a control plane.
	stopLimit = 30 * time.Second
)

// ControlPlane is a running control plane.
type ControlPlane struct {
	state  string
	tool   *tool
	config *rest.Config

	applying sync.Mutex
	applied  []string // folders of definitions

	cmd    *exec.Cmd
	stdin  io.Closer
	stderr *observe.Output
	exited chan struct{}
}

// options of Start.
type options struct {
	dedicated    bool
	featureGates string
}

// Option changes what Start does.
type Option func(*options)

// Dedicated asks for a control plane of the test's own, which ends with the
// test. It costs 360 MB and some 7 s; several run side by side.
func Dedicated() Option { return func(o *options) { o.dedicated = true } }

// WithFeatureGates asks for a dedicated control plane whose API server has feature gates, such as "A=true".
func WithFeatureGates(gates string) Option {
	return func(o *options) { o.dedicated, o.featureGates = true, gates }
}

// shared is the test binary's own control plane, started by the first test
// that asks.
var shared struct {
	mu sync.Mutex
	cp *ControlPlane
}

// Main runs the tests, then ends the shared control plane, and returns the
// exit code. Without it the control plane ends too, but a moment after the
// test binary.
func Main(m *testing.M) int {
	code := m.Run()
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if shared.cp != nil {
		if err := shared.cp.end(); err != nil {
			fmt.Fprintln(os.Stderr, "kubetest:", err)
			code = max(code, 1)
		}
	}
	return code
}

// Start returns the test binary's shared control plane, or with Dedicated a
// new one, ready to use. It ends the test if that can't be had.
func Start(t testing.TB, opts ...Option) *ControlPlane {
	t.Helper()
	var o options
	for _, opt := range opts {
		opt(&o)
	}
	if o.dedicated {
		cp, err := start(o)
		require.NoError(t, err, "start a control plane")
		t.Cleanup(func() {
			if err := cp.end(); err != nil {
				t.Errorf("end control plane: %v", err)
			}
		})
		return cp
	}
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if shared.cp == nil {
		cp, err := start(o)
		require.NoError(t, err, "start the shared control plane")
		shared.cp = cp
	}
	return shared.cp
}

// start runs "cluster up --foreground", which holds a control plane for as
// long as its standard input is open.
func start(o options) (*ControlPlane, error) {
	tool, err := findTool()
	if err != nil {
		return nil, err
	}
	cp := &ControlPlane{
		// Not made here: the tool makes and removes it.
		state:  filepath.Join(os.TempDir(), fmt.Sprintf("rollcall-kubetest-%d-%08x", os.Getpid(), rand.Uint32())),
		tool:   tool,
		stderr: &observe.Output{},
		exited: make(chan struct{}),
	}
	cp.cmd = tool.command("up", "--control-plane", "--foreground", "--name=kubetest", "--state="+cp.state, "--feature-gates="+o.featureGates)
	cp.cmd.Stderr = cp.stderr
	stdin, err := cp.cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("make pipe: %w", err)
	}
	cp.stdin = stdin
	stdout, err := cp.cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("make pipe: %w", err)
	}
	if err := cp.cmd.Start(); err != nil {
		return nil, fmt.Errorf("run %s: %w", tool.path, err)
	}
	if err := cp.awaitReady(stdout); err != nil {
		return nil, errors.Join(err, cp.end())
	}
	cp.config, err = clientcmd.BuildConfigFromFlags("", cp.Kubeconfig())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("load kubeconfig: %w", err), cp.end())
	}
	// No throttling by the client: tests measure the server and the code.
	cp.config.QPS = -1
	return cp, nil
}

// awaitReady reads the tool's one line of output. It watches the end of the
// process too.
func (cp *ControlPlane) awaitReady(stdout io.Reader) error {
	ready := make(chan error, 1)
	go func() {
		line, err := bufio.NewReader(stdout).ReadString('\n')
		if err == nil && line != "ready\n" {
			err = fmt.Errorf("unexpected output %q", line)
		}
		ready <- err
		// Wait may only be called once the output was read.
		_, _ = io.Copy(io.Discard, stdout)
		_ = cp.cmd.Wait() // the tool says on standard error what went wrong
		close(cp.exited)
	}()
	select {
	case err := <-ready:
		if err != nil {
			return fmt.Errorf("bring up control plane: %w\n%s", err, cp.stderr)
		}
		return nil
	case <-time.After(startLimit):
		return fmt.Errorf("bring up control plane: not ready within %s\n%s", startLimit, cp.stderr)
	}
}

// end closes the pipe and waits for the tool to have removed everything.
func (cp *ControlPlane) end() error {
	_ = cp.stdin.Close() // already closed if the tool has ended
	select {
	case <-cp.exited:
		return nil
	case <-time.After(stopLimit):
		if err := cp.cmd.Process.Kill(); err != nil {
			return fmt.Errorf("kill %s: %w", cp.tool.path, err)
		}
		return fmt.Errorf("end control plane: not within %s\n%s", stopLimit, cp.stderr)
	}
}

// tool is the command "cluster" of test/cluster.
type tool struct{ path, source string }

func (t *tool) command(args ...string) *exec.Cmd {
	return exec.Command(t.path, append([]string{"--source=" + t.source}, args...)...) //nolint:noctx // the control plane outlives the test that starts it
}

// ToolVariable names the environment variable with the path of a built
// "cluster" command; without it, the command is built from test/cluster.
const ToolVariable = "ROLLCALL_CLUSTER_TOOL"

var toolTarget = gobuild.Target{Name: "cluster-kubetest", Dir: "test/cluster", Package: "./cmd/cluster", Sources: []string{"../gobuild", "../../images/build"}}

var findTool = sync.OnceValues(func() (*tool, error) {
	root, err := gobuild.Checkout()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), buildLimit)
	defer cancel()
	t := &tool{path: os.Getenv(ToolVariable), source: filepath.Join(root, toolTarget.Dir)}
	if t.path == "" {
		if t.path, err = gobuild.Build(ctx, toolTarget); err != nil {
			return nil, err
		}
	}
	// Kubernetes itself, so that startLimit is about the start only.
	build := exec.CommandContext(ctx, t.path, "--source="+t.source, "build", "--control-plane")
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		return nil, fmt.Errorf("build Kubernetes: %w", err)
	}
	return t, nil
})
