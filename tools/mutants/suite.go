package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/tools/mutants/probe"
)

const (
	simulatorDir = "test/sim"
	// simulatorSkips are the suites that TestHistory divides into subtests, the pairs, and
	// the tests of the simulator itself. A changed trace must not count as noticed.
	simulatorSkips = `^Test(Scenarios|RandomHistories|Families|Pairs|Replay|Statistics|SameSeedGivesSameTrace|Shrink)$`
)

// limits bound a test process. A busy host stretches only the real time, so the CPU time ends an
// endless loop, and the real time only a test that blocks.
type limits struct{ cpu, real time.Duration }

var (
	recordingLimits = limits{30 * time.Minute, 2 * time.Hour}
	mutantLimits    = limits{30 * time.Second, 5 * time.Minute}
)

// memoryLimit ends an endless loop that allocates, in KiB.
const memoryLimit = 4 << 20

// suite is the test binary of a package.
type suite struct{ dir, binary string }

// listSuites returns the packages with tests and mutants, and last the simulator, which costs the most.
func listSuites(mutants []*mutant) (all []*suite, err error) {
	var dirs []string
	for _, m := range mutants {
		dirs = append(dirs, filepath.Dir(m.file))
	}
	slices.Sort(dirs)
	for _, dir := range append(slices.Compact(dirs), simulatorDir) {
		tests, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
		if err != nil {
			return nil, err
		}
		if len(tests) > 0 {
			all = append(all, &suite{dir: dir})
		}
	}
	return all, nil
}

func (s *suite) build(ctx context.Context, work, overlay string) error {
	s.binary = filepath.Join(work, "suite.test")
	flags := []string{"-ldflags=-s -w"}
	if s.dir == simulatorDir { // as in its run.sh
		flags = []string{"-tags=sim,mutants", "-ldflags=-checklinkname=0 -s -w"}
	}
	build := exec.CommandContext(ctx, "go", slices.Concat([]string{"test", "-c", "-vet=off", "-overlay", overlay, "-o", s.binary}, flags)...)
	build.Dir, build.Env = s.dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the tests of %s: %w\n%s", s.dir, err, out)
	}
	return nil
}

// execution is one run of a test binary.
type execution struct {
	output string
	failed bool
	cpu    time.Duration
}

// run runs the tests that match a pattern, one at a time, until one fails. selected is the value of probe.Variable.
func (s *suite) run(ctx context.Context, selected, pattern string, l limits) (e execution, err error) {
	out, err := os.Create(s.binary + ".out")
	if err != nil {
		return e, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	script := fmt.Sprintf(`ulimit -t %.0f; ulimit -d %d; exec "$@"`, l.cpu.Seconds(), memoryLimit)
	cmd := exec.CommandContext(ctx, "sh", "-c", script, "sh", s.binary,
		"-test.v=test2json", "-test.parallel=1", "-test.failfast", "-test.timeout="+l.real.String(), "-test.run="+pattern)
	if s.dir == simulatorDir {
		cmd.Args = append(cmd.Args, "-test.skip="+simulatorSkips)
	}
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, out, out
	cmd.Env = append(os.Environ(), probe.Variable+"="+selected, "GOMAXPROCS=1", "GOGC=400")
	if err := cmd.Run(); ctx.Err() != nil || cmd.ProcessState == nil {
		return e, fmt.Errorf("run the tests of %s: %w", s.dir, errors.Join(ctx.Err(), err))
	}
	output, err := os.ReadFile(out.Name())
	state := cmd.ProcessState
	return execution{output: string(output), failed: !state.Success(), cpu: state.UserTime() + state.SystemTime()}, err
}

// patternOf returns the pattern of -test.run that selects these tests.
func patternOf(tests ...string) string {
	var alternatives []string
	for _, name := range tests {
		alternatives = append(alternatives, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(alternatives, "|")
}
