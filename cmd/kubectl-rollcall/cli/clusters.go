package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/members"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// clustersCommand returns the command "clusters". It sets up the member clusters, which are the Kubernetes clusters that one network spans.
func (o *globalOptions) clustersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clusters", Short: "Set up the member clusters of a network", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(o.addClusterCommand())
	return cmd
}

func (o *globalOptions) addClusterCommand() *cobra.Command {
	var addition members.Addition
	cmd := &cobra.Command{
		Use:   "add CONTEXT",
		Short: "Add a member cluster, or renew its credentials",
		Long: `Creates the ServiceAccount rollcall-member in the context's cluster, with a Role and a
token. It stores the tokens of all members in each member, and restarts their watchers. The
context's name becomes the member's name. Each member needs the namespace and the CRDs.

Add the cluster of the current context first. Run the command again to replace a token that
is no longer valid. To revoke a token, delete the ServiceAccount first.`,
		Example: `  kubectl rollcall -n my-chain clusters add east
  kubectl rollcall -n my-chain clusters add west --server https://10.2.0.1:6443`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeArgs(o.contextNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			session, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			addition.Name = args[0]
			server, updatedClusters, err := o.kubeconfigContexts(session).Add(cmd.Context(), addition)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			fmt.Fprintf(out, "cluster %s is a member, at %s\nstored the credentials in: %s\n", addition.Name, server, strings.Join(updatedClusters, ", "))
			fmt.Fprintln(out, "that address is not tested from a pod")
			if len(addition.Skip) > 0 {
				fmt.Fprintf(out, "skipped: %s; run the command again if a skipped member returns\n", strings.Join(addition.Skip, ", "))
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&addition.Server, "server", "",
		"`URL` at which the pods of all members reach the API server; by default the stored one, or the context's")
	flags.StringVar(&addition.TLSServerName, "tls-server-name", "", "name in the API server's certificate, if it lacks the host of --server")
	flags.StringSliceVar(&addition.Skip, "skip", nil, "member that is down, and does not get the credentials (repeatable)")
	completeFlag(cmd, "skip", completeValue(o.contextNames))
	return cmd
}

// kubeconfigContexts returns the user's kubeconfig contexts, through which the plugin reaches the other member clusters.
func (o *globalOptions) kubeconfigContexts(s *step.Session) members.Contexts {
	raw, _ := o.flags.ToRawKubeConfigLoader().RawConfig() // cannot fail, because connecting the session has already loaded the kubeconfig
	return members.Contexts{
		Kubeconfig: raw, Own: s.Clients, Selected: cmp.Or(*o.flags.Context, raw.CurrentContext),
		As: rest.ImpersonationConfig{UserName: *o.flags.Impersonate, UID: *o.flags.ImpersonateUID, Groups: *o.flags.ImpersonateGroup},
	}
}

// memberContexts is like kubeconfigContexts, but uses the kubeconfig in ROLLCALL_CLUSTERS_KUBECONFIG if that variable is set.
func (o *globalOptions) memberContexts(s *step.Session) (members.Contexts, error) {
	c := o.kubeconfigContexts(s)
	if file := s.Common.ClustersKubeconfig; file != "" {
		raw, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: file}).Load()
		if err != nil {
			return c, fault.New(fault.Config, "read the member clusters' kubeconfig").Wrap(err).
				WithAdvice("correct or unset ROLLCALL_CLUSTERS_KUBECONFIG")
		}
		c.Kubeconfig = *raw
	}
	return c, nil
}
