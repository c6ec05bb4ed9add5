package localnet

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// node is the process of one node, rollcall-node with the chain's program as its child, or
// none.
type node struct {
	logPath string
	env     []string // beside this process' own
	cmd     *exec.Cmd
	// done is closed when the process has ended and been waited for.
	done chan struct{}
	// imported: the command line in its home has its operator's key.
	imported bool
}

// onSpawner runs functions on one thread that lives as long as this process.
// The kernel ties Pdeathsig to the thread that started the child, not to the
// process, so children must not be started from a thread that may end.
var onSpawner = sync.OnceValue(func() func(func()) {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return func(f func()) {
		finished := make(chan struct{})
		work <- func() { f(); close(finished) }
		<-finished
	}
})

func (n *node) start(binary string, args ...string) error {
	if n.running() {
		return fmt.Errorf("start node: it runs already, pid %d", n.cmd.Process.Pid)
	}
	log, err := os.OpenFile(n.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open node log: %w", err)
	}
	cmd := exec.Command(binary, args...) //nolint:noctx // it ends with its network, or by a test's hand
	cmd.Env = append(os.Environ(), n.env...)
	// Not the file itself, but a pipe: waiting for a process that was killed is then waiting for
	// its child, too.
	output := struct{ io.Writer }{log}
	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	onSpawner()(func() { err = cmd.Start() })
	if err != nil {
		return fmt.Errorf("start node: %w", errors.Join(err, log.Close()))
	}
	done := make(chan struct{})
	go func() {
		// The exit code is in cmd.ProcessState.
		_ = cmd.Wait()
		_ = log.Close()
		close(done)
	}()
	n.cmd, n.done = cmd, done
	return nil
}

// signal reaches the chain's program through rollcall-node, which can't pass on what no
// process can catch: that goes to both.
func (n *node) signal(sig syscall.Signal) error {
	if sig == syscall.SIGKILL || sig == syscall.SIGSTOP || sig == syscall.SIGCONT {
		return syscall.Kill(-n.cmd.Process.Pid, sig)
	}
	return n.cmd.Process.Signal(sig)
}

func (n *node) running() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.done:
		return false
	default:
		return true
	}
}

// stop sends a signal and waits for the end, for at most stopPatience; after that
// the process is killed and an error returned.
func (n *node) stop(sig syscall.Signal) (*os.ProcessState, error) {
	if !n.running() {
		return nil, fmt.Errorf("stop node: it does not run")
	}
	if err := n.signal(sig); err != nil {
		return nil, fmt.Errorf("stop node: %w", err)
	}
	select {
	case <-n.done:
		return n.cmd.ProcessState, nil
	case <-time.After(stopPatience):
	}
	if err := n.signal(syscall.SIGKILL); err != nil {
		return nil, fmt.Errorf("kill node: %w", err)
	}
	<-n.done
	return n.cmd.ProcessState, fmt.Errorf("stop node: still running %s after %s; killed", stopPatience, sig)
}

// tail returns the last lines of a text.
func tail(text []byte, lines int) string {
	all := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// lastWords are the end of the process' log.
func (n *node) lastWords() string {
	text, err := os.ReadFile(n.logPath)
	if err != nil {
		return err.Error()
	}
	const window = 32 << 10 // lines may be long
	return tail(text[max(0, len(text)-window):], logLines)
}
