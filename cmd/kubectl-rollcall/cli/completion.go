package cli

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// completionExecutable is what kubectl runs to complete the plugin's command line. kubectl passes
// the words after "kubectl rollcall", and expects the output of cobra's __complete.
const completionExecutable = "kubectl_complete-rollcall"

// Args returns the root command's arguments for a process's argv. A link to the plugin that is
// named kubectl_complete-rollcall completes its arguments and never runs a command.
func Args(argv []string) []string {
	if strings.TrimSuffix(filepath.Base(argv[0]), ".exe") == completionExecutable {
		return append([]string{cobra.ShellCompRequestCmd}, argv[1:]...)
	}
	return argv[1:]
}

// completionTimeout bounds how long the tab key waits for the cluster.
const completionTimeout = 3 * time.Second

// suggestionLister returns the values that shell completion can suggest.
type suggestionLister func(cmd *cobra.Command) ([]string, error)

// completeValue suggests the values that begin with the typed prefix. It suggests nothing after an error, because a shell has no place to show
// the error.
func completeValue(list suggestionLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Root().Context(), completionTimeout)
		defer cancel()
		cmd.SetContext(ctx)
		names, err := list(cmd)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeArgs completes positional arguments. It omits the values that the user has already typed, and suggests nothing once the command
// accepts no further argument.
func completeArgs(list suggestionLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if cmd.ValidateArgs(append(slices.Clone(args), prefix)) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names, directive := completeValue(list)(cmd, args, prefix)
		return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(args, name) }), directive
	}
}

func completeFlag(cmd *cobra.Command, flag string, complete cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err) // the flag is misspelled, or has a completion already
	}
}

// completeValidatorArgs completes the arguments of the commands that take validator names.
func (o *globalOptions) completeValidatorArgs(commands []*cobra.Command) {
	for _, cmd := range commands {
		if cmd.Flags().Lookup(operation.ParamTo) != nil {
			completeFlag(cmd, operation.ParamTo, completeValue(o.memberClusterNames))
		}
		switch operations := operation.ByCommand(cmd.Name()); {
		case cmd.Name() == "reinstate":
			cmd.ValidArgsFunction = completeArgs(o.retiredValidators)
		case len(operations) > 0 && operations[0].Command.Argument == operation.ParamNames:
			cmd.ValidArgsFunction = completeArgs(o.nodeNames(operations[0].Command.AcceptsFollowers))
		default:
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
	}
}

func (o *globalOptions) networkNames(cmd *cobra.Command) ([]string, error) {
	session, err := o.connect(cmd, "")
	if err != nil {
		return nil, err
	}
	list, err := session.Clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(session.Clients.Namespace).
		List(cmd.Context(), metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, n := range list.Items {
		names = append(names, n.GetName())
	}
	return names, nil
}

// nodeNames lists the desired validators, and optionally the followers (sentries, RPC nodes and seeds).
func (o *globalOptions) nodeNames(includeFollowers bool) suggestionLister {
	return func(cmd *cobra.Command) ([]string, error) {
		session, validatorNetwork, err := o.loadNetworkFromSelectedCluster(cmd)
		if err != nil {
			return nil, err
		}
		layout, err := workload.New(session.Clients, validatorNetwork).Layout(cmd.Context())
		if err != nil {
			layout = roster.LayoutOf(validatorNetwork) // assumes that the StatefulSet's ordinals start at 0, which is good enough for suggestions
		}
		desired := network.TargetCount(validatorNetwork, network.CountInputs{RunningValidators: validatorNetwork.Status.Validators})
		ordinals, _ := layout.ValidatorsForCount(int(desired)) // if the spec has too few names, complete those that it has
		if includeFollowers {
			ordinals = slices.Concat(ordinals, layout.Followers())
		}
		return layout.Names(ordinals), nil
	}
}

func (o *globalOptions) retiredValidators(cmd *cobra.Command) ([]string, error) {
	_, validatorNetwork, err := o.loadNetworkFromSelectedCluster(cmd)
	if err != nil {
		return nil, err
	}
	return roster.RetiredNames(validatorNetwork), nil
}

func (o *globalOptions) memberClusterNames(cmd *cobra.Command) ([]string, error) {
	_, validatorNetwork, err := o.loadNetworkFromSelectedCluster(cmd)
	if err != nil || validatorNetwork.Spec.Clusters == nil {
		return nil, err
	}
	return validatorNetwork.Spec.Clusters.Names, nil
}

// loadNetworkFromSelectedCluster reads the ValidatorNetwork from the selected cluster only, even if the network spans several clusters. The
// kubeconfig contexts of the other clusters may be slow, or prompt for a login.
func (o *globalOptions) loadNetworkFromSelectedCluster(cmd *cobra.Command) (*step.Session, *v1alpha1.ValidatorNetwork, error) {
	session, err := o.connect(cmd, "")
	if err == nil {
		err = session.FindNetwork(cmd.Context())
	}
	if err != nil {
		return nil, nil, err
	}
	n, err := session.Store.Get(cmd.Context())
	return session, n, err
}

func profileNames(*cobra.Command) ([]string, error) {
	profiles, _, err := profile.All()
	var names []string
	for _, p := range profiles {
		names = append(names, p.Name)
	}
	return names, err
}

// contextNames returns the contexts of the user's kubeconfig.
func (o *globalOptions) contextNames(*cobra.Command) ([]string, error) {
	raw, err := o.flags.ToRawKubeConfigLoader().RawConfig()
	return slices.Sorted(maps.Keys(raw.Contexts)), err
}
