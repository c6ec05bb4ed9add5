package gobuild

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sethvargo/go-retry"
)

const (
	// A cold build compiles some thousand packages, on a machine that may be busy.
	buildLimit = 90 * time.Minute
	// progressEvery is the time between two lines of progress.
	progressEvery = 30 * time.Second
	// downloadTries bounds how often a build that failed over the network runs.
	downloadTries = 3
	// tailLines is how much of the Go tool's output a failure shows.
	tailLines = 30
)

// Environment of a reproducible build: without the caller's workspace and flags, and static
// unless C code is linked. The compilers collect garbage less often than by default, which
// saves a tenth of their time.
func Environment(cgo bool) []string {
	enabled := "0"
	if cgo {
		enabled = "1"
	}
	return append(os.Environ(), "CGO_ENABLED="+enabled, "GOWORK=off", "GOFLAGS=", "GOGC=400")
}

// Arguments of the Go tool.
func (t Target) Arguments(out string) []string {
	link := "-s -w"
	for _, v := range t.Variables {
		link += " -X " + v
	}
	args := []string{"build", "-v", "-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false", "-ldflags", link, "-o", out}
	return slices.Concat(args, t.Flags, strings.Fields(t.Package))
}

// Compile builds into a file, or into a folder that exists if there are several packages,
// and tells how far it is.
func (b Builder) Compile(ctx context.Context, t Target, out string) error {
	began := time.Now()
	b.Log("building %s (the first time takes minutes, later it comes from %s)", t.Name, b.Dir)
	backoff := retry.WithMaxRetries(downloadTries-1, retry.NewExponential(2*time.Second))
	err := retry.Do(ctx, backoff, func(ctx context.Context) error { return b.goBuild(ctx, t, out, began) })
	if err != nil {
		return fmt.Errorf("build %s: %w", t.Name, err)
	}
	b.Log("built %s in %s", t.Name, time.Since(began).Round(time.Second))
	return nil
}

// goBuild runs the Go tool once. A failure that comes from the network is marked as worth
// another try.
func (b Builder) goBuild(ctx context.Context, t Target, out string, began time.Time) error {
	cmd := exec.CommandContext(ctx, "go", t.Arguments(out)...)
	cmd.Dir, cmd.Env = t.Dir, Environment(t.Cgo)
	// The Go tool and its compilers are one process group, and end with this process.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	runtime.LockOSThread() // whose end the signal tells of
	defer runtime.UnlockOSThread()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	p := &progress{}
	cmd.Stderr = p
	stop := b.report(p, t.Name, began)
	err := cmd.Run()
	stop()
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("stopped after %s: %w", time.Since(began).Round(time.Second), context.Cause(ctx))
	}
	err = fmt.Errorf("go build: %w\n%s", err, p.tail())
	if p.network() {
		b.Log("a download failed, trying again: %v", err)
		return retry.RetryableError(err)
	}
	return err
}

// report logs the progress until the returned function is called.
func (b Builder) report(p *progress, name string, began time.Time) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				n, last := p.state()
				b.Log("building %s: %d packages after %s, now %s", name, n, time.Since(began).Round(time.Second), last)
			}
		}
	})
	return func() { close(done); wg.Wait() }
}

// progress reads what "go build -v" says: a package path per line as each is
// compiled, and messages.
type progress struct {
	mu      sync.Mutex
	partial string
	count   int
	last    string
	lines   []string
}

var _ io.Writer = (*progress)(nil)

// Write takes output of the Go tool.
func (p *progress) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	text := p.partial + string(data)
	end := strings.LastIndexByte(text, '\n') + 1
	p.partial = text[end:]
	for sc := bufio.NewScanner(strings.NewReader(text[:end])); sc.Scan(); {
		line := sc.Text()
		if strings.ContainsAny(line, " :#") { // a message, not a package
			p.lines = append(p.lines, line)
			if len(p.lines) > tailLines {
				p.lines = p.lines[1:]
			}
			if strings.HasPrefix(line, "go: downloading ") {
				p.last = line
			}
			continue
		}
		p.count++
		p.last = line
	}
	return len(data), nil
}

func (p *progress) state() (packages int, last string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count, p.last
}

func (p *progress) tail() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(append(p.lines, p.partial), "\n")
}

// network reports whether the failure looks like one of the module proxy's or
// the network's, which another try may cure.
func (p *progress) network() bool {
	out := p.tail()
	return slices.ContainsFunc([]string{
		"dial tcp", "i/o timeout", "connection reset", "TLS handshake", "502 Bad Gateway", "503 Service", "504 Gateway", "unexpected EOF",
	}, func(sign string) bool { return strings.Contains(out, sign) })
}
