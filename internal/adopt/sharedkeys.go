package adopt

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// Several nodes may report one consensus key if a remote signer, such as Horcrux, serves all of them. One node then
// represents the validator, and the others are its extra nodes. Nodes that share a key without a remote signer would double-sign.

// nodesSharingKey returns the other nodes that report the same consensus key as chainNode.
func (a *adoption) nodesSharingKey(chainNode *node) []*node {
	return slices.DeleteFunc(slices.Clone(a.nodes), func(other *node) bool {
		return other == chainNode || other.status.Address != chainNode.status.Address
	})
}

// checkSharedKeys returns an error for nodes with the same consensus key, unless each of them is known to use a
// remote signer and has no access to the private key.
func (a *adoption) checkSharedKeys(ctx context.Context) error {
	for _, chainNode := range a.nodes {
		if others := a.nodesSharingKey(chainNode); len(others) > 0 && !a.signsRemotely(ctx, chainNode) {
			return requireDistinctKeys([]*node{chainNode, others[0]})
		}
	}
	return nil
}

// signsRemotely reports whether the node is configured for a remote signer, and its pod references no Secret or ConfigMap with the
// private key. It returns false if a Secret cannot be read.
func (a *adoption) signsRemotely(ctx context.Context, chainNode *node) bool {
	for _, name := range workload.SecretsOf(chainNode.pod.Spec) {
		if data, err := a.readSecret(ctx, chainNode.cluster, name); err != nil || keys.FindPrivateKeyEntry(data, keys.Address(chainNode.key)) != "" {
			return false
		}
	}
	return a.searchConfigMaps(ctx, chainNode) == "" && hazard.UsesRemoteSigner(ctx, a.clients.ForCluster(chainNode.cluster), chainNode.pod)
}

// groupSharedKeys keeps one node for each consensus key, so that the key's voting power counts once. The other nodes with that key
// become the extra nodes of the node that is kept. The first choice to keep is the node that the network already lists, and then a node
// that runs in a StatefulSet with other validators.
func (a *adoption) groupSharedKeys(context.Context) error {
	amongValidators := slices.DeleteFunc(slices.Clone(a.nodes), func(chainNode *node) bool {
		return !slices.ContainsFunc(a.nodes, func(other *node) bool {
			return chainNode.statefulSet != nil && other.statefulSet == chainNode.statefulSet && other.status.Address != chainNode.status.Address
		})
	})
	for _, chainNode := range slices.Concat(a.nodesWithRole(ExistingValidator), amongValidators, a.nodes) {
		others := a.nodesSharingKey(chainNode)
		if len(others) == 0 || !slices.Contains(a.nodes, chainNode) {
			continue
		}
		if err := a.checkCountedOnce(chainNode, others); err != nil {
			return err
		}
		chainNode.extraNodes = others
		chainNode.signerGroup = append([]*node{chainNode}, others...)
		for _, other := range others {
			other.signerGroup = chainNode.signerGroup
		}
		a.nodes = slices.DeleteFunc(a.nodes, func(other *node) bool { return slices.Contains(others, other) })
		names := strings.Join(namesOf(chainNode.signerGroup), ", ")
		a.warn(fmt.Sprintf("%s get one consensus key from a remote signer, so Rollcall counts one validator", names),
			remedy.Text("make sure that one signer serves all of them; two independent signers would double-sign"))
	}
	return nil
}

// checkCountedOnce returns an error if the existing network counts one of a validator's extra nodes as a separate validator.
func (a *adoption) checkCountedOnce(chainNode *node, others []*node) error {
	for _, other := range others {
		refusal := fault.New(fault.Config, "%s and %s share a remote signer, but ValidatorNetwork %s counts each as a validator",
			chainNode.name, other.name, a.Network)
		switch {
		case a.sharedSet != nil && other.statefulSet != nil && other.statefulSet.Name == a.sharedSet.Name:
			return refusal.WithAdvice("run the further nodes in another StatefulSet than %s", a.sharedSet.Name)
		case other.role == ExistingValidator:
			return refusal.WithAdvice("list only %s in spec.workload, and run the command again: %s", chainNode.name, edit.Network(a.existing))
		}
	}
	return nil
}

// managedNodes returns the nodes of the proposed network.
func (a *adoption) managedNodes() []*node {
	return append(a.validatorNodes(), a.nodesWithRole(Follower)...)
}

// validatorNodes returns each validator of the proposed network, followed by its extra nodes.
func (a *adoption) validatorNodes() (all []*node) {
	for _, chainNode := range a.nodesWithRole(Validator, Spare, ExistingValidator) {
		all = append(append(all, chainNode), chainNode.extraNodes...)
	}
	return all
}

// writeExtraNodes adds an entry to spec.workload.nodes for each extra node that the network does not list yet.
func (a *adoption) writeExtraNodes(context.Context) error {
	for _, chainNode := range a.nodesWithRole(Validator, Spare, ExistingValidator) {
		for _, extra := range chainNode.extraNodes {
			if extra.listedAsValidator {
				continue
			}
			if _, taken := a.layout().Ordinal(extra.name); taken {
				return fault.New(fault.Config, "cannot add %s to ValidatorNetwork %s: the name %s is taken",
					extra.workload(), a.Network, extra.name).
					WithAdvice("add it to spec.workload.nodes under another name, with signsFor: %s", chainNode.name)
			}
			entry, err := a.withLocation(extra, v1alpha1.NodeSpec{Name: extra.name, SignsFor: chainNode.name})
			if err != nil {
				return err
			}
			a.network.Spec.Workload.Nodes = append(a.network.Spec.Workload.Nodes, entry)
		}
	}
	return nil
}
