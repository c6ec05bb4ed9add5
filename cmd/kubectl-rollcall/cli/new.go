package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// newCommand returns the command "new", which prints manifests.
func (o *globalOptions) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Print manifests for a new devnet, for nodes that join a chain, or for the CRDs",
		Args:  cobra.NoArgs,
	}
	cmd.AddCommand(o.newDevnetCommand(), o.newNodeCommand(), &cobra.Command{
		Use:     "definitions",
		Short:   "Print Rollcall's CRDs, which are installed once for each cluster",
		Example: "  kubectl rollcall new definitions | kubectl apply --server-side -f -",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := devnet.ClusterObjects()
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	})
	return cmd
}

// imageRepository is the name of this build's image, without a tag. "make dist" overrides it with -ldflags -X.
var imageRepository = "ghcr.io/rollcall-dev/rollcall"

// The values of --part.
const (
	partNetwork  = "network"
	partRollcall = "rollcall"
)

// manifestFlags holds the flags that "new devnet" and "new node" share.
type manifestFlags struct {
	devnet.Options
	chain, profileFile, part string
	storage, accessMode      string
	withoutArgo              bool
}

func (m *manifestFlags) addFlags(cmd *cobra.Command, defaultValidators, defaultAccounts int) {
	flags := cmd.Flags()
	flags.StringVar(&m.chain, "chain", "", "name of a built-in profile; see kubectl rollcall profile list")
	completeFlag(cmd, "chain", completeValue(profileNames))
	flags.StringVar(&m.profileFile, "profile", "", "profile file to use instead of --chain")
	flags.StringVar(&m.Image, "image", "", "image that contains the chain's binary (required)")
	flags.StringVar(&m.Name, "name", "", "name of the network and its namespace; defaults to --namespace, or else to the chain's name")
	flags.IntVar(&m.Validators, "validators", defaultValidators, "initial number of validators")
	flags.IntVar(&m.Accounts, "accounts", defaultAccounts, "maximum number of validators; each gets keys and, on a new chain, funds")
	flags.StringVar(&m.storage, "storage", "",
		"`SIZE` of each node's volume; defaults to that of an existing network, or else to room for a week of a devnet's blocks, or to 200Gi for new node")
	flags.StringVar(&m.accessMode, "access-mode", "",
		"access mode of the claims; defaults to that of an existing network, or else to ReadWriteOncePod from Kubernetes 1.32 on")
	completeFlag(cmd, "access-mode", cobra.FixedCompletions([]string{"ReadWriteOncePod", "ReadWriteOnce"}, cobra.ShellCompDirectiveNoFileComp))
	flags.StringVar(&m.part, "part", "", "print only one part of the manifest: network or rollcall")
	completeFlag(cmd, "part", cobra.FixedCompletions([]string{partNetwork, partRollcall}, cobra.ShellCompDirectiveNoFileComp))
	flags.BoolVar(&m.withoutArgo, "without-argo", false, "omit the Argo WorkflowTemplates; operations run as Jobs")
	flags.BoolVar(&m.WithoutReconcile, "without-reconcile", false, "omit the watcher and the reconcile CronJob; nothing then detects or repairs drift")
	flags.StringVar(&m.RollcallImage, "rollcall-image", "", "Rollcall's image; defaults to the published image of this version")
	flags.StringVar(&m.NodeImage, "node-image", "", "image of rollcall-node; defaults to Rollcall's image with the suffix -node")
	flags.StringSliceVar(&m.PullSecrets, "image-pull-secret", nil,
		"`NAME` of a Secret in the network's namespace with which all pods pull their images; can be repeated")
}

// applyDefaults fills in the values that the user has omitted, and validates the flags.
func (m *manifestFlags) applyDefaults(caller remedy.Caller) (err error) {
	if m.Name, err = chooseName(m.Name, caller); err != nil {
		return err
	}
	if m.Claim, err = devnet.ParseClaim(m.storage, m.accessMode); err != nil {
		return err
	}
	if m.Profile, err = loadProfile(m.chain, m.profileFile); err != nil {
		return err
	}
	if err := setDefaultImages(&m.Options); err != nil {
		return err
	}
	return m.Complete()
}

// chooseName returns the name that --name, --namespace or --network specifies; empty if none does.
func chooseName(name string, caller remedy.Caller) (string, error) {
	source := "--name"
	for _, flag := range []struct{ name, value string }{{"--namespace", caller.Namespace}, {"--network", caller.Network}} {
		switch {
		case name == "":
			source, name = flag.name, flag.value
		case flag.value != "" && flag.value != name:
			return "", fault.New(fault.Config, "%s %s and %s %s differ, but a new network and its namespace have one name",
				source, name, flag.name, flag.value).WithAdvice("specify only one of them")
		}
	}
	return name, nil
}

// write prints the manifest to standard output, and notes for the user to standard error.
func (m *manifestFlags) write(cmd *cobra.Command, o *globalOptions) error {
	notes, err := o.checkCluster(cmd.Context(), callerFromFlags(cmd), m)
	if err != nil {
		return err
	}
	if err := writeManifestParts(cmd.OutOrStdout(), &m.Options, m.part, !m.withoutArgo); err != nil {
		return err
	}
	for _, note := range append(m.Advice(), notes...) {
		fmt.Fprintln(cmd.ErrOrStderr(), note)
	}
	return nil
}

func (o *globalOptions) newDevnetCommand() *cobra.Command {
	var flags manifestFlags
	cmd := &cobra.Command{
		Use:   "devnet --chain CHAIN --image IMAGE",
		Short: "Print the manifest of a new devnet that runs a chain's published image",
		Long: `Prints one manifest with a namespace, a new chain, and Rollcall to scale it. The keys and
the genesis are generated in the cluster; the manifest contains no key. The command changes
nothing. "kubectl rollcall profile list" lists the supported chains.`,
		Example: `  kubectl rollcall new definitions | kubectl apply --server-side -f -
  kubectl rollcall new devnet --chain osmosis --image osmolabs/osmosis:31.0.0 > devnet.yaml
  kubectl apply -f devnet.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.applyDefaults(callerFromFlags(cmd)); err != nil {
				return err
			}
			if err := flags.write(cmd, o); err != nil {
				return err
			}
			caller := callerWithoutNetwork(cmd)
			fmt.Fprintf(cmd.ErrOrStderr(), "The manifest creates chain %s with %s. Next:\n  %s\n  %s\n",
				flags.ChainID, plan.CountNoun(flags.Validators, "validator"),
				caller.Line(remedy.Kubectl("apply -f FILE")), caller.Line(remedy.WatchStatus().InNamespace(flags.Name)))
			return nil
		},
	}
	const defaultValidators, defaultAccounts = 4, 16
	flags.addFlags(cmd, defaultValidators, defaultAccounts)
	cmd.Flags().StringVar(&flags.ChainID, "chain-id", "", "ID of the new chain; defaults to CHAIN-devnet-1")
	cmd.Flags().BoolVar(&flags.StatefulSetPerValidator, "each", false, "create one StatefulSet for each validator instead of one for all")
	cmd.Flags().DurationVar(&flags.BlockTime, "block-time", time.Second, "time between blocks")
	cmd.Flags().StringArrayVar(&flags.FundedAccounts, "fund", nil,
		"fund an account in the genesis, as `ADDRESS=COINS` such as cosmos1...=1000000stake; can be repeated")
	return cmd
}

// loadProfile returns the built-in profile of a chain, or the profile in a file.
func loadProfile(chain, file string) (profile.Profile, error) {
	switch {
	case chain != "" && file != "":
		return profile.Profile{}, fault.New(fault.Config, "a chain name and --profile cannot be used together").
			WithAdvice("specify only one of them")
	case file != "":
		text, err := textfile.ReadFile(file, profile.MaxBytes)
		if err != nil {
			return profile.Profile{}, fault.New(fault.Config, "cannot read the profile").Wrap(err)
		}
		return profile.Parse(text, file)
	case chain == "":
		return profile.Profile{}, fault.New(fault.Config, "--chain is required").
			WithAdvice("choose a chain from %s, or add --profile FILE", remedy.ListProfiles())
	}
	return profile.Find(chain)
}

// setDefaultImages sets the images of Rollcall and of rollcall-node (the wrapper that starts the chain's binary), unless the flags have set
// them.
func setDefaultImages(opts *devnet.Options) error {
	if opts.RollcallImage == "" {
		if !version.HasImage(version.Version) {
			return fault.New(fault.Config, "--rollcall-image is required").Because("version %s has no published image", version.Version).
				WithAdvice("build the images with make dist and use the plugin from dist/, or add --rollcall-image NAME:TAG")
		}
		opts.RollcallImage = imageRepository + ":" + version.Version
	}
	if opts.NodeImage != "" {
		return nil
	}
	if strings.Contains(opts.RollcallImage, "@") {
		return fault.New(fault.Config, "--node-image is required").Because("its name cannot be derived from the digest in --rollcall-image")
	}
	parsed, _ := reference.Parse(opts.RollcallImage) // Options.Complete reports an invalid name
	if named, ok := parsed.(reference.Named); ok {
		opts.NodeImage = named.Name() + "-node" + strings.TrimPrefix(opts.RollcallImage, named.Name())
	}
	return nil
}

// writeManifestParts prints the objects of the network, the objects of Rollcall, or both if part is empty.
func writeManifestParts(out io.Writer, opts *devnet.Options, part string, withArgo bool) error {
	var documents []string
	if part != partNetwork && part != partRollcall && part != "" {
		return fault.New(fault.Config, "invalid --part %q: must be %s or %s", part, partNetwork, partRollcall)
	}
	if part != partRollcall {
		text, err := opts.NetworkManifest()
		if err != nil {
			return err
		}
		documents = append(documents, string(text))
	}
	if part != partNetwork {
		text, err := opts.RollcallManifest(withArgo)
		if err != nil {
			return err
		}
		documents = append(documents, string(text))
	}
	_, err := io.WriteString(out, strings.Join(documents, "---\n"))
	return err
}

// clusterCheckTimeout is the total time for the requests of checkCluster. It is short, because the command also works without a cluster.
const clusterCheckTimeout = 2 * time.Second

// checkCluster checks whether the cluster, if it is reachable, is ready for the manifest, and adapts the options to it.
// It fails if the namespace has another network, and returns notes on missing prerequisites.
func (o *globalOptions) checkCluster(ctx context.Context, caller remedy.Caller, m *manifestFlags) (notes []string, err error) {
	opts := &m.Options
	config, err := o.flags.ToRawKubeConfigLoader().ClientConfig()
	if err != nil {
		return nil, nil // the check is optional, and there is no usable kubeconfig
	}
	clients, err := kube.New(config, opts.Name)
	if err != nil || kube.Login(config, kube.LoginTimeout) != nil {
		return nil, nil // the check is optional, and the login has failed
	}
	ctx, cancel := context.WithTimeout(ctx, max(clusterCheckTimeout, config.Timeout))
	defer cancel()
	if caller.Namespace != "" { // unlike --name, that flag usually selects a namespace that exists
		namespace, err := clients.Kube.CoreV1().Namespaces().Get(ctx, opts.Name, metav1.GetOptions{})
		opts.SharesNamespace = apierrors.IsForbidden(err) || err == nil && namespace.Labels["app.kubernetes.io/part-of"] != "rollcall"
	}
	existing, err := clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(opts.Name).List(ctx, metav1.ListOptions{Limit: 10})
	switch {
	case apierrors.IsNotFound(err):
		notes = append(notes, "Rollcall's CRDs are not installed. Run: "+caller.Line(remedy.UpdateCRDs()))
	case err != nil:
		return nil, nil // the cluster is unreachable, or the user lacks permission
	default:
		for _, n := range existing.Items {
			chainID, _, _ := unstructured.NestedString(n.Object, "spec", "chain", "chainID")
			if n.GetName() != opts.Name || chainID != opts.ChainID {
				return nil, fault.New(fault.Config, "namespace %s already has network %s of chain %s", opts.Name, n.GetName(), chainID).
					WithAdvice("choose another --name")
			}
			notes = append(notes,
				fmt.Sprintf("Namespace %s already has this network. Applying the manifest updates it and generates no new keys.", opts.Name))
			note, err := m.checkFirstReconcile(ctx, clients, &n)
			if err != nil {
				return nil, err
			}
			if !note.IsEmpty() {
				notes = append(notes, caller.Render(note))
			}
		}
	}
	claimNotes, err := m.adaptClaim(ctx, clients)
	if err != nil {
		return nil, err
	}
	notes = append(notes, claimNotes...)
	if !m.withoutArgo && lacksArgo(clients) {
		notes = append(notes, "Argo Workflows is not installed. Install it first, or add --without-argo.")
	}
	return notes, nil
}

// lacksArgo reports whether the cluster is known not to have Argo Workflows.
func lacksArgo(clients *kube.Clients) bool {
	groups, err := clients.Kube.Discovery().ServerGroups()
	return err == nil && !slices.ContainsFunc(groups.Groups, func(group metav1.APIGroup) bool { return group.Name == "argoproj.io" })
}
