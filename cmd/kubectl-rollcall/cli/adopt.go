package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/crds"
	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// This file defines the command adopt, which creates a ValidatorNetwork for validators that already run in a namespace. Package adopt inspects
// the chain nodes and makes a proposal. This file parses the flags, prints the proposal, and applies it after confirmation.

// adoptFlags are the flags of adopt, as the user has typed them.
type adoptFlags struct {
	adopt.Options
	selector      string
	operatorKeys  []string
	chainOptions  []string
	yes, dryRun   bool
	pauseRollouts bool
	output        *outputFlag
}

func (o *globalOptions) adoptCommand() *cobra.Command {
	var f adoptFlags
	cmd := &cobra.Command{
		Use:   "adopt",
		Short: "Put the running validators of a namespace under Rollcall's management",
		Long: `Finds the chain nodes of the namespace, with their workloads, Services, consensus keys and
stakes, and the chain's options. It prints what it found and the hazards, and asks before it
applies a ValidatorNetwork and its Role. It sends no transaction, restarts no pod, and sets
the drift policy to report. The network is named after the chain ID, or by --network.

From then on, the API server denies fewer replicas and the deletion of what a bonded validator
needs: its workload, claims, Secrets, ConfigMaps and Services, and the sentries that connect it.
A changed pod template waits for roll --outdated, and a node drain waits for the chain.
Deleting a pod or the namespace, and editing a Secret, stay allowed.

For each node, it prints whether roll, upgrade and resync will work, and otherwise the change
that is needed. With --dry-run, that needs no installation of Rollcall.

A node without a stake, such as a sentry, becomes a follower. It is also listed as a witness:
a node that Rollcall queries to confirm the chain's state. It becomes a candidate only if
--spare names it. Operator keys are needed only to stake, unstake or unjail.
Run the command again to add nodes or operator keys, and to let Rollcall restart the nodes that
it has only watched.`,
		Example: `  kubectl rollcall adopt -n my-chain --dry-run
  kubectl rollcall adopt -n my-chain
  kubectl rollcall adopt -n my-chain --dry-run -o yaml > network.yaml
  kubectl rollcall adopt -n my-chain --clusters east,west,north,south
  kubectl rollcall adopt -n my-chain --spare erin --operator-key erin=erin.mnemonic`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.Network = o.network
			if err := f.parse(); err != nil {
				return err
			}
			clients, err := o.adoptionClients(cmd, f.Clusters)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Querying the chain nodes of namespace %s...\n", clients.Namespace)
			f.inspectCRDs(cmd.Context(), clients)
			proposal, err := adopt.Propose(cmd.Context(), clients, f.Options)
			if err != nil {
				return err
			}
			return f.printAndApply(cmd, proposal)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.ChainID, "chain-id", "", "chain to adopt, if the namespace has nodes of several")
	flags.StringSliceVar(&f.Clusters, "clusters", nil, "contexts of the member clusters whose nodes form one network, each set up with clusters add")
	completeFlag(cmd, "clusters", completeValue(o.contextNames))
	flags.StringVarP(&f.selector, "selector", "l", "", "label selector that limits the pods to query")
	flags.Int32Var(&f.RPCPort, "rpc-port", 0, "RPC port of every selected pod; by default 26657 or a port named rpc, if the pod declares one")
	flags.StringSliceVar(&f.Spares, "spare", nil, "node without a stake that may be staked later, in the order of joining (repeatable)")
	flags.BoolVar(&f.NoFollowers, "no-followers", false, "add no sentry, RPC node or seed, except those that --follower names")
	flags.StringSliceVar(&f.Followers, "follower", nil, "node without a stake to add as a follower, even if it has another image (repeatable)")
	flags.BoolVar(&f.pauseRollouts, "pause-rollouts", true,
		"let only roll deploy a new pod template; with =false, Kubernetes restarts validators without a quorum check")
	flags.StringArrayVar(&f.operatorKeys, "operator-key", nil,
		"NAME=FILE with a validator's mnemonic or hex key, stored in a Secret that no pod mounts (repeatable)")
	flags.StringVar(&f.Stake, "stake", "", "stake of later validators; by default the smallest self-delegation of the adopted validators")
	flags.StringArrayVar(&f.chainOptions, "chain-option", nil,
		"NAME=VALUE of a chain option that nodes do not report, such as coinType=529 (repeatable)")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.dryRun, "dry-run", false, "print what was found, and apply nothing")
	f.output = addOutputFlag(cmd)
	return cmd
}

// adoptionClients connects to the selected cluster and, for a network in several clusters, to each member cluster.
func (o *globalOptions) adoptionClients(cmd *cobra.Command, clusters []string) (*kube.Clients, error) {
	for i, name := range clusters {
		clusters[i] = strings.TrimSpace(name)
		if clusters[i] == "" || slices.Contains(clusters[:i], clusters[i]) {
			return nil, fault.New(fault.Config, "--clusters has an empty or repeated name").
				WithAdvice("name each member's context once, as in --clusters east,west,north")
		}
	}
	session, err := o.connect(cmd, "")
	if err != nil {
		return nil, err
	}
	if len(clusters) == 0 {
		return session.Clients, nil
	}
	contexts, err := o.memberContexts(session)
	if err != nil {
		return nil, err
	}
	return contexts.Verified(cmd.Context(), clusters)
}

// inspectCRDs records in the options whether the clusters' CRDs are missing or outdated. It ignores errors, because this check is only an
// early warning: when the objects are applied, the API server still rejects any field that an outdated CRD lacks.
func (f *adoptFlags) inspectCRDs(ctx context.Context, clients *kube.Clients) {
	clusters := f.Clusters
	if len(clusters) == 0 {
		clusters = []string{""}
	}
	for _, cluster := range clusters {
		missingCRDs, _ := crds.Missing(clients.ForCluster(cluster))
		if f.dryRun && slices.Contains(missingCRDs, v1alpha1.NetworkResource.Resource) {
			f.ClustersWithoutCRDs = append(f.ClustersWithoutCRDs, cluster)
			continue
		}
		unknownFields, _ := crds.UnknownFields(ctx, clients.ForCluster(cluster))
		if len(unknownFields) > 0 {
			f.HasOutdatedCRDs = true
		}
	}
}

// parse fills the options from the flags' text.
func (f *adoptFlags) parse() (err error) {
	if f.Selector, err = labels.Parse(f.selector); err != nil {
		return fault.New(fault.Config, "--selector is not a label selector").Because("%w", err).
			WithAdvice("use the form app.kubernetes.io/name=pocketd")
	}
	if f.RPCPort < 0 || f.RPCPort > math.MaxUint16 {
		return fault.New(fault.Config, "--rpc-port %d is not a port", f.RPCPort).WithAdvice("use a number from 1 to %d", math.MaxUint16)
	}
	f.AutomaticRollouts = !f.pauseRollouts
	f.Stake = strings.TrimSpace(f.Stake)
	f.ChainOptions = map[string]string{}
	f.OperatorKeys = map[string]keys.Secret{}
	for _, names := range [][]string{f.Spares, f.Followers} {
		for i, name := range names {
			names[i] = strings.ToLower(strings.TrimSpace(name))
		}
	}
	for _, text := range f.chainOptions {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return fault.New(fault.Config, "--chain-option %+q is not NAME=VALUE", fault.Truncate(text, 80)).
				WithAdvice("docs/reference/chains.md lists the options")
		}
		f.ChainOptions[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	for _, text := range f.operatorKeys {
		// No error quotes the value: the user may have typed the key itself.
		name, path, ok := strings.Cut(text, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		if !ok || name == "" {
			return fault.New(fault.Config, "--operator-key is not NAME=FILE").
				WithAdvice("save the key in a file, and add for example --operator-key erin=erin.mnemonic")
		}
		if f.OperatorKeys[name] != nil {
			return fault.New(fault.Config, "--operator-key names %s twice", name).WithAdvice("give each validator one key")
		}
		if f.OperatorKeys[name], err = readOperatorKey(path); err != nil {
			return fault.New(fault.Config, "cannot use the file of --operator-key %s", name).Because("%w", err).
				WithAdvice("save only the mnemonic, or the private key in hex, in that file")
		}
	}
	return nil
}

// maxOperatorKeyFile is the size limit of a key file, in bytes. It is far above the size of a mnemonic in any encoding.
const maxOperatorKeyFile = 64 << 10

func readOperatorKey(path string) (keys.Secret, error) {
	content, err := textfile.ReadFile(path, maxOperatorKeyFile)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // omit the path, which may be a key that the user has typed by mistake
	}
	return keys.ParseOperator(content)
}

// printAndApply prints a proposal, and applies it if the user agrees.
func (f *adoptFlags) printAndApply(cmd *cobra.Command, proposal *adopt.Proposal) error {
	out := cmd.OutOrStdout()
	if f.output.isStructured() {
		out = cmd.ErrOrStderr()
	}
	changes := proposal.Changes()
	if err := writeAdoption(out, callerFromFlags(cmd), proposal, changes); err != nil {
		return err
	}
	switch {
	case len(changes) == 0:
	case f.dryRun && len(f.operatorKeys) > 0 && f.output.isStructured():
		fmt.Fprintln(out,
			"Dry run: nothing was applied. The manifests omit operator keys; store them by running the command without --dry-run.")
	case f.dryRun:
		fmt.Fprintln(out, "Dry run: nothing was applied.")
	default:
		if err := f.apply(cmd, proposal); err != nil {
			return err
		}
		fmt.Fprintln(out, "Applied. Next:", callerFromFlags(cmd).Line(remedy.Verify().ForNetwork(proposal.Network.Namespace, proposal.Network.Name)))
	}
	if !f.output.isStructured() {
		return nil
	}
	items, err := proposal.Manifests()
	if err != nil {
		return err
	}
	return f.output.encode(cmd.OutOrStdout(), manifestList{APIVersion: "v1", Kind: "List", Items: items})
}

func (f *adoptFlags) apply(cmd *cobra.Command, proposal *adopt.Proposal) error {
	if err := proposal.DryRun(cmd.Context()); err != nil {
		return err
	}
	if !f.yes {
		agreed, err := confirm(cmd, "Apply these changes?")
		if err != nil {
			return err
		}
		if !agreed {
			return fault.New(fault.Refused, "the adoption was not confirmed, so nothing was applied")
		}
	}
	return proposal.Apply(cmd.Context())
}

// manifestList is the output of adopt in JSON and YAML. kubectl apply and kustomize accept it.
type manifestList struct {
	APIVersion string                       `json:"apiVersion"`
	Kind       string                       `json:"kind"`
	Items      []*unstructured.Unstructured `json:"items"`
}
