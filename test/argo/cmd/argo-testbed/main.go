// Command argo-testbed builds Argo Workflows from its Go module and installs it
// on a test cluster. Results go to standard output, progress to standard error.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/test/argo/internal/archive"
	"github.com/rollcall-dev/rollcall/test/argo/internal/install"
	"github.com/rollcall-dev/rollcall/test/argo/internal/release"
	"github.com/rollcall-dev/rollcall/test/gobuild"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		stop()
		os.Exit(1)
	}
}

func command() *cobra.Command {
	root := &cobra.Command{
		Use:          "argo-testbed",
		Short:        "Argo Workflows for a test cluster, built from its Go module",
		SilenceUsage: true,
	}
	a := &app{began: time.Now()}
	p := root.PersistentFlags()
	p.StringVar(&a.cache, "cache", "", "folder for what is built (default ~/.cache/rollcall)")
	p.StringVar(&a.asked, "argo", os.Getenv("ARGO"),
		"release for a new cluster: "+strings.Join(release.Lines(), ", ")+"; one that has Argo Workflows keeps its own (default a lean build of the first; variable ARGO)")
	p.StringVar(&a.kubectl.Kubeconfig, "kubeconfig", "", "kubeconfig of the cluster")
	p.StringVar(&a.kubectl.Program, "kubectl", "kubectl", "kubectl program")
	root.AddCommand(a.buildCommand(), a.imagesCommand(), a.pathsCommand(), a.sourceCommand(), a.renderCommand(), a.installCommand(), a.smokeCommand())
	return root
}

// app holds what the subcommands share.
type app struct {
	cache   string
	asked   string // the release, as a person names it
	kubectl install.Kubectl
	began   time.Time
}

func (a *app) log(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "argo-testbed %6.1fs  %s\n", time.Since(a.began).Seconds(), fmt.Sprintf(format, args...))
}

func (a *app) builder(ctx context.Context) (release.Builder, error) {
	r, err := a.release(ctx)
	if err != nil {
		return release.Builder{}, err
	}
	if a.cache == "" {
		dir, err := gobuild.CacheDir()
		if err != nil {
			return release.Builder{}, err
		}
		a.cache = dir
	}
	return release.Builder{Release: r, Cache: a.cache, Log: a.log}, nil
}

// release is the cluster's own, if there is a cluster that has one, else the one
// that is asked for.
func (a *app) release(ctx context.Context) (release.Release, error) {
	asked, err := release.Find(a.asked)
	if err != nil || a.kubectl.Kubeconfig == "" {
		return asked, err
	}
	image, err := a.kubectl.ControllerImage(ctx)
	if err != nil {
		a.log("taking Argo Workflows %s: can't ask the cluster for its own: %v", asked.Line, err)
		return asked, nil
	}
	own, ok := release.Of(archive.Version(image))
	if !ok {
		return asked, nil
	}
	if a.asked != "" && own.Line != asked.Line {
		a.log("the cluster keeps its Argo Workflows %s; for %s take it down first", own.Line, asked.Line)
	}
	return own, nil
}
