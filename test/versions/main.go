// Command versions runs the end-to-end suite's main story, a Job and a drift on pairs of
// releases of Kubernetes and Argo Workflows, prints how each did, and, when all
// have passed, writes the table in docs/reference/compatibility.md.
//
//	go run ./test/versions [KUBERNETES+ARGO...]
//
// Without arguments it runs the pairs that cover every release that Rollcall
// promises to work on. A pair that fails doesn't keep the next from running.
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

// covering are the fewest pairs with each release in one: the oldest Kubernetes
// with the oldest Argo Workflows, and the newest with the others.
var covering = []string{"1.30+3.6", "1.37+3.7", "1.37+4.1"}

// scenes are those of the end-to-end suite that run on each pair: the workflows, a
// Job, and the watcher.
const scenes = "TestDemo/main_story|TestDemo/without_Argo/kubectl_scale_and_a_Job|TestDrift/hand_scales_up"

const document = "docs/reference/compatibility.md"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	pairs := os.Args[1:]
	if len(pairs) == 0 {
		pairs = covering
	}
	err := run(ctx, pairs)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "versions:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, pairs []string) error {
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
	var all []result
	for i, p := range pairs {
		kubernetes, argo, _ := strings.Cut(p, "+")
		fmt.Printf("\n==> %s Kubernetes %s with Argo Workflows %s\n", time.Now().Format(time.TimeOnly), kubernetes, argo)
		file := filepath.Join(dir, fmt.Sprint(i))
		err := suite(ctx, kubernetes, argo, file)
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
	if len(pairs) < len(covering) {
		return nil // a part of the table isn't the table
	}
	return write(document, all)
}

// suite brings the demo up on a cluster of its own with these releases, and runs
// the scenes on it. The results are written to a file.
func suite(ctx context.Context, kubernetes, argo, results string) error {
	cmd := exec.CommandContext(ctx, "env", "TAGS=long", "test/e2e/run.sh", "-whole", "-run", scenes, "-results", results)
	cmd.Env = append(os.Environ(), "KUBERNETES="+kubernetes, "ARGO="+argo)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// It takes its cluster down before it ends.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd.Run()
}
