package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// create is the command that writes manifests of what there isn't yet.
func (o *options) create() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Write the manifest of a network that doesn't exist yet, or of nodes that join one",
		Args:  cobra.NoArgs,
	}
	cmd.AddCommand(o.newDevnet(), o.newNode(), &cobra.Command{
		Use:     "definitions",
		Short:   "Write Rollcall's custom resource definitions, which a cluster needs once",
		Example: "  kubectl rollcall new definitions | kubectl apply --server-side -f -",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := devnet.Definitions()
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	})
	return cmd
}

// published is where releases have their image.
const published = "ghcr.io/rollcall-dev/rollcall"

// The parts of the file.
const (
	partNetwork  = "network"
	partRollcall = "rollcall"
)

// manifest is the file that `new` writes, with the flags that all kinds of it have.
type manifest struct {
	devnet.Options
	chain, own, part string
	withoutArgo      bool
}

func (m *manifest) flags(cmd *cobra.Command, validators, accounts int) {
	f := cmd.Flags()
	f.StringVar(&m.chain, "chain", "", "the chain, by its name in the list of kubectl rollcall profile list")
	f.StringVar(&m.own, "profile", "", "file with a profile instead, for a chain that isn't listed")
	f.StringVar(&m.Image, "image", "", "image that has the chain's own program (required)")
	f.StringVar(&m.Name, "name", "", "name of network and namespace; the chain's by default")
	f.IntVar(&m.Validators, "validators", validators, "validators to begin with")
	f.IntVar(&m.Accounts, "accounts", accounts, "validators that there can ever be: each gets keys, and on a new chain funds")
	f.StringVar(&m.part, "part", "", "only a half of the file: network or rollcall")
	f.BoolVar(&m.withoutArgo, "without-argo", false, "leave out Argo's workflow templates: runs are plain Jobs")
	f.StringVar(&m.RollcallImage, "rollcall-image", "", "Rollcall's image; this version's published one by default")
	f.StringVar(&m.NodeImage, "node-image", "", "image of rollcall-node; Rollcall's image with -node after its name by default")
}

// complete fills what the flags leave out, and refuses what can't work.
func (m *manifest) complete() (err error) {
	if m.Profile, err = chosen(m.chain, m.own); err != nil {
		return err
	}
	if err := images(&m.Options); err != nil {
		return err
	}
	return m.Complete()
}

// write the file, and what the person should know of it.
func (m *manifest) write(cmd *cobra.Command, o *options) error {
	notes, err := o.ask(cmd.Context(), &m.Options, !m.withoutArgo)
	if err != nil {
		return err
	}
	if err := write(cmd.OutOrStdout(), &m.Options, m.part, !m.withoutArgo); err != nil {
		return err
	}
	for _, note := range append(m.Advice(), notes...) {
		fmt.Fprintln(cmd.ErrOrStderr(), note)
	}
	return nil
}

func (o *options) newDevnet() *cobra.Command {
	var m manifest
	cmd := &cobra.Command{
		Use:   "devnet --chain CHAIN --image IMAGE",
		Short: "Write the manifest of a network of its own for a chain, from the image that the chain publishes",
		Long: `Writes one file: a namespace with a chain of its own, whose keys and genesis are made
in the cluster, and Rollcall to scale it. Nothing is changed, and no key is in the file.
"kubectl rollcall profile list" shows the chains.`,
		Example: `  kubectl rollcall new definitions | kubectl apply --server-side -f -
  kubectl rollcall new devnet --chain osmosis --image osmolabs/osmosis:31.0.0 > devnet.yaml
  kubectl apply -f devnet.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := m.complete(); err != nil {
				return err
			}
			if err := m.write(cmd, o); err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "%s, to begin with %d validators. Next:\n  kubectl apply -f FILE\n  kubectl rollcall -n %s status -w\n", m.ChainID, m.Validators, m.Name)
			return nil
		},
	}
	m.flags(cmd, 4, 16)
	cmd.Flags().StringVar(&m.ChainID, "chain-id", "", "id of the new chain; CHAIN-devnet-1 by default")
	cmd.Flags().BoolVar(&m.Each, "each", false, "a StatefulSet for each validator, in place of one for all")
	cmd.Flags().DurationVar(&m.BlockTime, "block-time", time.Second, "pause between blocks")
	return cmd
}

// chosen returns the profile that the flags name.
func chosen(chain, file string) (profile.Profile, error) {
	switch {
	case chain != "" && file != "":
		return profile.Profile{}, fault.New(fault.Config, "--chain and --profile both say which chain it is").Hint("give one of them")
	case file != "":
		text, err := os.ReadFile(file)
		if err != nil {
			return profile.Profile{}, fault.New(fault.Config, "read profile: %w", err)
		}
		return profile.Parse(text, file)
	case chain == "":
		return profile.Profile{}, fault.New(fault.Config, "--chain is missing").Hint("kubectl rollcall profile list shows the chains, and --profile FILE takes one of your own")
	}
	return profile.Find(chain)
}

// images fills in Rollcall's own.
func images(d *devnet.Options) error {
	if d.RollcallImage == "" {
		if !strings.HasPrefix(version.Version, "v") {
			return fault.New(fault.Config, "--rollcall-image is missing: this version (%s) has no published image", version.Version).Hint("make dist builds one")
		}
		d.RollcallImage = published + ":" + version.Version
	}
	if d.NodeImage != "" {
		return nil
	}
	if strings.Contains(d.RollcallImage, "@") {
		return fault.New(fault.Config, "--node-image is missing: it can't be told by the digest of --rollcall-image")
	}
	name, tag := d.RollcallImage, ""
	if i := strings.LastIndex(name, ":"); i > strings.LastIndex(name, "/") {
		name, tag = name[:i], name[i:]
	}
	d.NodeImage = name + "-node" + tag
	return nil
}

func write(out io.Writer, d *devnet.Options, part string, argo bool) error {
	var all []string
	if part != partNetwork && part != partRollcall && part != "" {
		return fault.New(fault.Config, "--part %q: there are %s and %s", part, partNetwork, partRollcall)
	}
	if part != partRollcall {
		text, err := d.Network()
		if err != nil {
			return err
		}
		all = append(all, string(text))
	}
	if part != partNetwork {
		text, err := d.Rollcall(argo)
		if err != nil {
			return err
		}
		all = append(all, string(text))
	}
	_, err := io.WriteString(out, strings.Join(all, "---\n"))
	return err
}

// askLimit bounds all questions to the cluster: the file can be written without one.
const askLimit = 2 * time.Second

// ask looks whether the cluster, if one answers, is ready for the file. A namespace with
// another network is refused; what else is missing is told.
func (o *options) ask(ctx context.Context, d *devnet.Options, argo bool) (notes []string, err error) {
	config, err := o.flags.ToRawKubeConfigLoader().ClientConfig()
	if err != nil {
		return nil, nil // no cluster: nothing to look at
	}
	clients, err := kube.New(config, d.Name)
	if err != nil {
		return nil, nil // the same
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	there, err := clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(d.Name).List(ctx, metav1.ListOptions{Limit: 10})
	switch {
	case apierrors.IsNotFound(err):
		notes = append(notes, "The cluster lacks Rollcall's definitions: kubectl rollcall new definitions | kubectl apply --server-side -f -")
	case err != nil:
		return nil, nil // it doesn't answer, or may not be asked
	default:
		for _, n := range there.Items {
			id, _, _ := unstructured.NestedString(n.Object, "spec", "chain", "chainID")
			if n.GetName() != d.Name || id != d.ChainID {
				return nil, fault.New(fault.Config, "namespace %s has the network %s of chain %s", d.Name, n.GetName(), id).Hint("choose another --name")
			}
			notes = append(notes, fmt.Sprintf("Namespace %s has this network already: the file changes it, and makes no new keys.", d.Name))
		}
	}
	groups, err := clients.Kube.Discovery().ServerGroups()
	if err != nil || !argo {
		return notes, nil // it has answered before: not worth a failure
	}
	for _, g := range groups.Groups {
		if g.Name == "argoproj.io" {
			return notes, nil
		}
	}
	return append(notes, "The cluster lacks Argo Workflows: install it first, or write the file with --without-argo."), nil
}
