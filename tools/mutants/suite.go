package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/rollcall-dev/rollcall/tools/mutants/probe"
)

// limits bound a test process. A busy host stretches only the real time, so the CPU time ends an
// endless loop, and the real time only a test that blocks.
type limits struct{ cpu, real time.Duration }

var recordingLimits = limits{time.Hour, 4 * time.Hour}

// memoryLimit ends an endless loop that allocates, in KiB.
const memoryLimit = 4 << 20

// suite is the binary with the unit tests of a package.
type suite struct {
	dir, binary string
	links       map[string]bool // the directories of the packages whose mutants it meets
}

// String implements fmt.Stringer.
func (s *suite) String() string { return s.dir }

// listSuites returns a package's suite before those of its importers. A suite meets the mutants of its own package, and with
// includesImports also those of the packages that it links.
func listSuites(ctx context.Context, patterns []string, includesImports bool) (all []*suite, err error) {
	packages, err := goList(ctx, patterns, "-test")
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(packages, func(a, b listedPackage) int { return cmp.Compare(len(a.Deps), len(b.Deps)) })
	for _, p := range packages {
		binary := slices.IndexFunc(packages, func(other listedPackage) bool { return other.ImportPath == p.ImportPath+".test" })
		if binary < 0 {
			continue
		}
		s := &suite{dir: dirOf(p.ImportPath), links: map[string]bool{dirOf(p.ImportPath): true}}
		for _, path := range packages[binary].Deps {
			s.links[dirOf(path)] = includesImports || dirOf(path) == s.dir
		}
		all = append(all, s)
	}
	return all, nil
}

// build compiles the suite with the mutants that it can meet. The other packages come from go's build cache.
func (s *suite) build(ctx context.Context, work string, mutants []*mutant) error {
	overlay, err := writeOverlay(work, slices.DeleteFunc(slices.Clone(mutants), func(m *mutant) bool { return !s.links[m.dir()] }))
	if err != nil {
		return err
	}
	s.binary = filepath.Join(work, "suite.test")
	build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", s.binary, "-ldflags=-s -w")
	build.Dir, build.Env = s.dir, append(os.Environ(), "CGO_ENABLED=0", "GOGC=400")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the tests of %s: %w\n%s", s, err, out)
	}
	return nil
}

// execution is one run of a test binary.
type execution struct {
	output string
	failed bool
	cpu    time.Duration
}

// run runs the tests that match a pattern, one at a time. selected is the value of probe.Variable.
// Only a recording continues after a failure.
func (s *suite) run(ctx context.Context, selected, pattern string, l limits) (e execution, err error) {
	out, err := os.Create(s.binary + ".out")
	if err != nil {
		return e, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	cmd := s.command(ctx, selected, pattern, l)
	cmd.Stdout, cmd.Stderr = out, out
	stop := reportRunningTest(out.Name())
	err = cmd.Run()
	stop()
	// A test that crashes leaves its children behind.
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group is usually empty
	}
	if ctx.Err() != nil || cmd.ProcessState == nil {
		return e, fmt.Errorf("run the tests of %s: %w", s, errors.Join(ctx.Err(), err))
	}
	output, err := os.ReadFile(out.Name())
	state := cmd.ProcessState
	return execution{output: string(output), failed: !state.Success(), cpu: state.UserTime() + state.SystemTime()}, err
}

func (s *suite) command(ctx context.Context, selected, pattern string, l limits) *exec.Cmd {
	script := fmt.Sprintf(`ulimit -d %d; ulimit -t %.0f; exec "$@"`, memoryLimit, l.cpu.Seconds())
	// A mutant that ignores a test's kubeconfig must not find the developer's cluster.
	env := append(os.Environ(), probe.Variable+"="+selected, "KUBECONFIG="+os.DevNull, "KUBERNETES_SERVICE_HOST=")
	env = append(env, "GOMAXPROCS=1", "GOGC=400", "TMPDIR="+filepath.Dir(s.binary))
	cmd := exec.CommandContext(ctx, "sh", "-c", script, "sh", s.binary, "-test.v=test2json", "-test.parallel=1",
		fmt.Sprintf("-test.failfast=%t", selected != probe.Record), "-test.timeout="+l.real.String(), "-test.run="+pattern)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = s.dir, env, &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// patternOf returns the pattern of -test.run that selects these tests.
func patternOf(tests ...string) string {
	var alternatives []string
	for _, name := range tests {
		alternatives = append(alternatives, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(alternatives, "|")
}
