package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/test/argo/internal/archive"
	"github.com/rollcall-dev/rollcall/test/argo/internal/install"
	"github.com/rollcall-dev/rollcall/test/argo/internal/release"
	"github.com/rollcall-dev/rollcall/test/argo/manifests"
)

func (a *app) buildCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "build",
		Short: "Build workflow-controller, argoexec and argo unless the cache has them; prints their folder",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			b, err := a.builder(c.Context())
			if err != nil {
				return err
			}
			bins, err := b.Build(c.Context())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), bins.Dir)
			return err
		},
	}
}

func (a *app) sourceCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "source FOLDER",
		Short: "Write the source that build compiles into a new folder",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			r, err := a.release(c.Context())
			if err != nil {
				return err
			}
			if err := os.Mkdir(args[0], 0o755); err != nil {
				return fmt.Errorf("make a new folder: %w", err)
			}
			return r.WriteSource(c.Context(), args[0])
		},
	}
}

func (a *app) imagesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "images",
		Short: "Build the image archives of controller and executor; prints one path a line, to be loaded on the node",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			b, err := a.builder(c.Context())
			if err != nil {
				return err
			}
			bins, err := b.Build(c.Context())
			if err != nil {
				return err
			}
			set, err := archive.Make(a.cache, bins)
			if err != nil {
				return err
			}
			a.log("images %s and %s", set.Controller.Ref, set.Executor.Ref)
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n%s\n", set.Controller.File, set.Executor.File)
			return err
		},
	}
}

func (a *app) pathsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "paths [NAME]",
		Short: "Print where things are or will be as NAME=VALUE lines, or the value of one; builds nothing",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			bins, set, err := a.locate(c)
			if err != nil {
				return err
			}
			values := [][2]string{
				{"version", bins.Version},
				{"bin", bins.Dir},
				{"argo", bins.Path(release.CLI)},
				{"workflow_controller", bins.Path(release.Controller)},
				{"argoexec", bins.Path(release.Executor)},
				{"controller_image", set.Controller.Ref},
				{"controller_archive", set.Controller.File},
				{"executor_image", set.Executor.Ref},
				{"executor_archive", set.Executor.File},
				{"built", fmt.Sprint(bins.Complete())},
			}
			return printPaths(c.OutOrStdout(), values, args)
		},
	}
}

func printPaths(w io.Writer, values [][2]string, names []string) error {
	for _, v := range values {
		switch {
		case len(names) == 0:
			if _, err := fmt.Fprintf(w, "%s=%s\n", v[0], v[1]); err != nil {
				return err
			}
		case names[0] == v[0]:
			_, err := fmt.Fprintln(w, v[1])
			return err
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("find path %q: unknown name; run without a name to list them", names[0])
	}
	return nil
}

func (a *app) locate(c *cobra.Command) (release.Binaries, archive.Set, error) {
	b, err := a.builder(c.Context())
	if err != nil {
		return release.Binaries{}, archive.Set{}, err
	}
	bins, err := b.Locate(c.Context())
	if err != nil {
		return release.Binaries{}, archive.Set{}, err
	}
	return bins, archive.Locate(a.cache, bins), nil
}

// renderFlags choose the installation's manifests.
type renderFlags struct{ namespace, crds, timing string }

func (r *renderFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&r.namespace, "namespace", "argo", "namespace of the controller")
	c.Flags().StringVar(&r.crds, "crds", "", "custom resource definitions: minimal, or full, whose fields the API server checks (default as released)")
	c.Flags().StringVar(&r.timing, "timing", string(manifests.Fast), "controller's pace: fast, for tests, or stock, as released")
}

func (a *app) render(c *cobra.Command, r renderFlags) ([]byte, error) {
	_, set, err := a.locate(c)
	if err != nil {
		return nil, err
	}
	chosen, err := a.release(c.Context())
	if err != nil {
		return nil, err
	}
	module, err := chosen.Download(c.Context())
	if err != nil {
		return nil, err
	}
	return manifests.Render(manifests.Options{
		Module: module, Namespace: r.namespace,
		ControllerImage: set.Controller.Ref, ExecutorImage: set.Executor.Ref,
		CRDs: manifests.CRDs(r.crds), Timing: manifests.Timing(r.timing),
	})
}

func (a *app) renderCommand() *cobra.Command {
	var r renderFlags
	c := &cobra.Command{
		Use:   "render",
		Short: "Print the manifests that install applies",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			out, err := a.render(c, r)
			if err != nil {
				return err
			}
			_, err = c.OutOrStdout().Write(out)
			return err
		},
	}
	r.add(c)
	return c
}

// onCluster makes a command one that works on a cluster, for at most timeout.
func (a *app) onCluster(c *cobra.Command, timeout *time.Duration) {
	c.Flags().DurationVar(timeout, "timeout", 2*time.Minute, "limit of the whole command")
	c.PreRunE = func(*cobra.Command, []string) error {
		if a.kubectl.Kubeconfig == "" { // no default: a test tool must not touch whatever cluster is current
			return errors.New("say which cluster with --kubeconfig FILE")
		}
		return nil
	}
}

func (a *app) installCommand() *cobra.Command {
	var r renderFlags
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "install --kubeconfig FILE",
		Short: "Install on a cluster whose node has the images; waits until the controller is ready",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			out, err := a.render(c, r)
			if err != nil {
				return err
			}
			i := install.Installer{Kubectl: a.kubectl, Namespace: r.namespace, Timeout: timeout, Log: a.log}
			return i.Install(c.Context(), out)
		},
	}
	r.add(c)
	a.onCluster(c, &timeout)
	return c
}

func (a *app) smokeCommand() *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "smoke --kubeconfig FILE",
		Short: "Run one small workflow in a new namespace that enforces Pod Security restricted",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			bins, set, err := a.locate(c)
			if err != nil {
				return err
			}
			s := install.Smoke{
				Kubectl: a.kubectl, CLI: bins.Path(release.CLI), ExecutorImage: set.Executor.Ref,
				Timeout: timeout, Log: a.log,
			}
			return s.Run(c.Context())
		},
	}
	a.onCluster(c, &timeout)
	return c
}
