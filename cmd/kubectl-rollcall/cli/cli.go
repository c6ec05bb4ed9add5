// Package cli is kubectl rollcall: what an operator does by hand.
//
// It guarantees the usual kubectl flags, the exit codes of the steps, and that
// looking changes nothing. What changes something runs the same code as a step.
package cli

import (
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// options are what every command shares.
type options struct {
	flags   *genericclioptions.ConfigFlags
	network string
}

// Command returns the root command.
func Command() *cobra.Command {
	o := &options{flags: genericclioptions.NewConfigFlags(true)}
	root := &cobra.Command{
		Use:           "kubectl-rollcall",
		Short:         "See and mend what Rollcall does to a validator network",
		Version:       version.String(),
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl rollcall"},
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	o.flags.AddFlags(root.PersistentFlags())
	root.PersistentFlags().StringVar(&o.network, "network", "", "ValidatorNetwork; may be left out when the namespace has exactly one")
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return fault.New(fault.Config, "%w", err) })
	root.AddCommand(o.status(), o.history(), o.scale(), o.remove(), o.replace(), o.reinstate(), o.roll(), o.upgrade(), o.handover(), o.rotate(), o.plan(), o.verify(), o.board())
	root.AddCommand(o.doctor(), o.lock(), o.forceUnlock(), o.backup(), o.restore(), o.create(), o.profile())
	return root
}

// find connects and finds the network.
func (o *options) find(cmd *cobra.Command, reason string) (*step.Session, error) {
	d, err := o.connect(cmd, reason)
	if err != nil {
		return nil, err
	}
	return d, d.Find(cmd.Context())
}

// connect with the flags' cluster and namespace.
func (o *options) connect(cmd *cobra.Command, reason string) (*step.Session, error) {
	loader := o.flags.ToRawKubeConfigLoader()
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, fault.New(fault.Config, "find a cluster: %w", err)
	}
	ns, _, err := loader.Namespace()
	if err != nil {
		return nil, fault.New(fault.Config, "find the namespace: %w", err)
	}
	c := &step.Common{
		Network: o.network, Namespace: ns, Reason: reason, RunUID: string(uuid.NewUUID()),
		// As the steps have it; only a network with spec.clusters needs them.
		Cluster: os.Getenv(step.Prefix + "_CLUSTER"), ClustersKubeconfig: os.Getenv(step.Prefix + "_CLUSTERS_KUBECONFIG"),
	}
	return step.Connect(cmd.Name(), *c, config, ns, slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
}

// read connects and reads the network, for the commands that only look.
func (o *options) read(cmd *cobra.Command) (*step.Session, *v1alpha1.ValidatorNetwork, error) {
	d, err := o.find(cmd, "")
	if err != nil {
		return nil, nil, err
	}
	n, err := d.Store.Get(cmd.Context())
	return d, n, err
}
