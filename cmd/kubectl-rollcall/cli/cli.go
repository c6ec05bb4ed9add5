// Package cli implements kubectl rollcall.
//
// Commands accept kubectl's connection flags. Commands that inspect a network do not change it. Commands that change a network use steps, the
// units of work that Rollcall's Workflows and Jobs run in the cluster, and exit with the same exit codes as those steps.
package cli

import (
	"log/slog"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// globalOptions holds the flags that all commands accept.
type globalOptions struct {
	flags   *genericclioptions.ConfigFlags
	network string // the name of the ValidatorNetwork, from --network
}

// Command returns the root command. Building it needs no cluster.
func Command() *cobra.Command {
	o := &globalOptions{flags: genericclioptions.NewConfigFlags(true)}
	root := &cobra.Command{
		Use:           "kubectl-rollcall",
		Short:         "Operate a proof-of-stake validator set on Kubernetes",
		Version:       version.String(),
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl rollcall"},
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	o.addGlobalFlags(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return usageError(cmd, fault.Config, err) })

	operations := append(o.operationCommands(), o.reinstateCommand())
	o.completeValidatorArgs(operations)
	addGroup(root, "inspect", "Inspect a network:",
		o.statusCommand(), o.historyCommand(), o.followCommand(), o.planCommand(), o.verifyCommand(), o.boardCommand())
	addGroup(root, "operate", "Change a network:", append(operations, o.addCandidateCommand(), o.txCommand())...)
	for _, cmd := range operations {
		if slices.Contains([]string{operation.Recover, operation.Resync, operation.Unjail}, cmd.Name()) {
			cmd.GroupID = "recover"
		}
	}
	addGroup(root, "recover", "Troubleshoot and recover:",
		o.doctorCommand(), o.lockCommand(), o.forceUnlockCommand(), o.backupCommand(), o.restoreCommand(), o.forgetChainCommand())
	addGroup(root, "create", "Create or adopt a network:", o.adoptCommand(), o.newCommand(), o.clustersCommand(), o.rbacCommand(), o.profileCommand())
	addGroup(root, "other", "Other commands:", versionCommand())
	root.SetHelpCommandGroupID("other")
	root.SetCompletionCommandGroupID("other")
	explainArgErrors(root)
	attachCallerToErrors(root)
	return root
}

func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = id
	}
	root.AddCommand(commands...)
}

// addGlobalFlags adds --network and kubectl's connection flags. As in kubectl, most of the connection flags are hidden from the help of the
// individual commands.
func (o *globalOptions) addGlobalFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	o.flags.AddFlags(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		f.Hidden = !slices.Contains([]string{"context", "kubeconfig", "namespace"}, f.Name)
	})
	flags.Bool(verboseFlag, false, "also print what is right or routine: every step of a run, its tables, and the checks that have passed")
	root.SetUsageTemplate(root.UsageTemplate() + "\nThe other connection flags of kubectl, such as --as and --token, are also accepted.\n")
	flags.StringVar(&o.network, "network", "", "name of the ValidatorNetwork; optional if the namespace has only one")
	completeFlag(root, "network", completeValue(o.networkNames))
}

// loadNetworkWithReason connects to the cluster, and reads the ValidatorNetwork. If the command later acquires the network's lock, reason is
// recorded in the lock.
func (o *globalOptions) loadNetworkWithReason(cmd *cobra.Command, reason string) (*step.Session, *v1alpha1.ValidatorNetwork, error) {
	session, err := o.connect(cmd, reason)
	if err == nil {
		err = session.FindNetwork(cmd.Context())
	}
	if err != nil {
		return nil, nil, err
	}
	n, err := session.ReadAcrossClusters(cmd.Context())
	return session, n, err
}

// connect returns a session, which holds the Kubernetes clients, for the cluster and the namespace that the flags select.
func (o *globalOptions) connect(cmd *cobra.Command, reason string) (*step.Session, error) {
	loader := o.flags.ToRawKubeConfigLoader()
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, fault.New(fault.Config, "cannot load the kubeconfig").Wrap(err).WithAdvice("set KUBECONFIG, or add --kubeconfig FILE")
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, fault.New(fault.Config, "cannot determine the namespace").Wrap(err).WithAdvice("add -n NAMESPACE")
	}
	if err := kube.Login(config, kube.LoginTimeout); err != nil {
		return nil, err
	}
	common := &step.Common{
		Network: o.network, Namespace: namespace, Reason: reason, RunUID: string(uuid.NewUUID()),
		// Steps that run in the cluster read the same variables. Only a network that spans several clusters needs them.
		Cluster: os.Getenv(step.EnvPrefix + "_CLUSTER"), ClustersKubeconfig: os.Getenv(step.EnvPrefix + "_CLUSTERS_KUBECONFIG"),
	}
	s, err := step.Connect(cmd.Name(), *common, config, namespace, slog.New(&noticeHandler{out: cmd.ErrOrStderr(), caller: callerFromFlags(cmd)}))
	if err == nil && common.ClustersKubeconfig == "" {
		s.ResolveMemberClusters = o.kubeconfigContexts(s).Reach
	}
	return s, err
}

// loadNetwork connects to the cluster and reads the ValidatorNetwork, for a command that does not acquire the lock itself.
func (o *globalOptions) loadNetwork(cmd *cobra.Command) (*step.Session, *v1alpha1.ValidatorNetwork, error) {
	return o.loadNetworkWithReason(cmd, "")
}
