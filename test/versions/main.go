// Command versions runs the demo and scenes of the end-to-end suite on pairs of releases of
// Kubernetes and Argo Workflows, and prints the result of each pair.
//
//	go run ./test/versions [KUBERNETES+ARGO...]
//
// Without arguments it covers every release that the embedded cluster can run and, if all pass,
// writes the table in docs/reference/compatibility.md. All but the newest Kubernetes need
// micromamba. A pair that fails doesn't keep the next from running.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// covering has each release of Kubernetes once, and each of Argo Workflows at least once.
var covering = []string{"1.30+3.6", "1.31+3.6", "1.32+3.7", "1.33+3.7", "1.34+lean", "1.37+4.1"}

const (
	demo = "TestScenarios/^demo$/"
	// briefScenes follow the demo's own scale-up by workflow. They cover the CRD's validation rules,
	// a workflow that fails, a scale-down by workflow, and a repair by the watcher.
	briefScenes = demo + "runs-as-jobs/kubectl_scale_above|" + demo + "^drift$/hand_scales_up|" + demo + "refused-workflow"
	// allScenes add the demo's tutorial and a Job.
	allScenes = briefScenes + "|" + demo + "demo-tutorial|" + demo + "runs-as-jobs/kubectl_scale_and_a_Job"
)

// scenesFor selects all scenes for the oldest pair, and for a pair that is requested by name. `make
// test` runs them on the newest Kubernetes, so the releases in between need only the brief ones.
func scenesFor(pair string, requested bool) string {
	if requested || pair == covering[0] {
		return allScenes
	}
	return briefScenes
}

const document = "docs/reference/compatibility.md"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "versions:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, pairs []string) error {
	requested := len(pairs) > 0
	if !requested {
		pairs = covering
	}
	for _, p := range pairs {
		if _, _, ok := strings.Cut(p, "+"); !ok {
			return fmt.Errorf("pair %q: write it as KUBERNETES+ARGO, like %s", p, covering[0])
		}
	}
	dir, err := os.MkdirTemp("", "rollcall-versions-")
	if err != nil {
		return fmt.Errorf("make folder for the results: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // a temporary folder
	// go test would not pass a signal on to the test, which must remove its cluster.
	binary := filepath.Join(dir, "e2e.test")
	if output, err := exec.CommandContext(ctx, "go", "test", "-tags", "e2e", "-c", "-o", binary, "./test/e2e").CombinedOutput(); err != nil {
		return fmt.Errorf("compile the scenarios: %w\n%s", err, output)
	}

	var all []result
	for i, p := range pairs {
		kubernetes, argo, _ := strings.Cut(p, "+")
		fmt.Printf("\n==> %s Kubernetes %s with Argo Workflows %s\n", time.Now().Format(time.TimeOnly), kubernetes, argo)
		file := filepath.Join(dir, fmt.Sprint(i))
		err := suite(ctx, binary, kubernetes, argo, scenesFor(p, requested), file)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		r, readErr := read(file)
		if readErr != nil { // the suite never began
			r = result{Kubernetes: kubernetes, Argo: argo}
		}
		r.err = err
		all = append(all, r)
	}
	fmt.Println()
	if err := show(os.Stdout, all); err != nil {
		return err
	}
	for _, r := range all {
		if !r.passed() {
			return fmt.Errorf("not every release passes; %s stays as it was", document)
		}
	}
	if requested {
		return nil // a part of the table isn't the table
	}
	return write(document, all)
}

// suite brings the demo up on a cluster of its own with these releases, and runs
// the scenes on it. The results are written to a file.
func suite(ctx context.Context, binary, kubernetes, argo, scenes, results string) error {
	cmd := exec.CommandContext(ctx, binary, "-test.v", "-test.timeout=110m", "-test.run", scenes, "-results", results)
	cmd.Dir = "test/e2e"
	cmd.Env = append(os.Environ(), "KUBERNETES="+kubernetes, "ARGO="+argo, "LEVEL=", "LABELS=", "SKIP=")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// It takes its cluster down before it ends.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd.Run()
}
