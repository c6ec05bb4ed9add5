package adopt

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// sharingKey returns the other nodes that report a node's consensus key.
func (a *adoption) sharingKey(v *node) []*node {
	return slices.DeleteFunc(slices.Clone(a.nodes), func(other *node) bool { return other == v || other.status.Address != v.status.Address })
}

// checkSharedKeys refuses nodes with one consensus key, unless each is known to use a remote signer
// and none is given the private key.
func (a *adoption) checkSharedKeys(ctx context.Context) error {
	for _, v := range a.nodes {
		if others := a.sharingKey(v); len(others) > 0 && !a.signsRemotely(ctx, v) {
			return refuseSharedKeys([]*node{v, others[0]})
		}
	}
	return nil
}

func (a *adoption) signsRemotely(ctx context.Context, v *node) bool {
	for _, name := range workload.SecretsOf(v.pod.Spec) {
		if data, err := a.secret(ctx, name); err != nil || privateEntry(data, v) != "" {
			return false
		}
	}
	return a.searchConfigMaps(ctx, v) == "" && hazard.UsesRemoteSigner(ctx, a.clients, v.pod)
}

// groupSharedKeys keeps one node for each key, so that its power counts once. It prefers the node
// that the network describes already.
func (a *adoption) groupSharedKeys(context.Context) error {
	for _, v := range slices.Concat(a.with(Listed), a.nodes) {
		others := a.sharingKey(v)
		if len(others) == 0 || !slices.Contains(a.nodes, v) {
			continue
		}
		if err := a.refuseGroup(v, others); err != nil {
			return err
		}
		v.further = others
		a.nodes = slices.DeleteFunc(a.nodes, func(other *node) bool { return slices.Contains(others, other) })
		a.warn(fmt.Sprintf("%s and %s get one consensus key from a remote signer: Rollcall counts one validator, and restarts none of these nodes", v.name, strings.Join(namesOf(others), ", ")),
			"make sure that one signer serves all of them; two independent signers would double-sign")
	}
	return nil
}

// refuseGroup refuses further nodes for a validator that the existing network would restart, or count twice.
func (a *adoption) refuseGroup(v *node, others []*node) error {
	if a.existing == nil {
		return nil
	}
	order := roster.OrderOf(a.existing)
	ordinal, _ := order.Ordinal(v.name)
	refusal := fault.New(fault.Config, "%s and %s share a remote signer, which ValidatorNetwork %s does not describe", v.name, strings.Join(namesOf(others), ", "), a.Network)
	switch {
	case !order.Named():
		return refusal.Hint("a shared StatefulSet has one node for each validator; exclude the further nodes with --selector")
	case v.role == Listed && !order.WatchOnly(ordinal), slices.ContainsFunc(others, func(other *node) bool { return other.role == Listed }):
		return refusal.Hint("list only %s, with a selector in spec.workload.nodes, and run the command again: kubectl -n %s edit vnet %s", v.name, a.namespace, a.Network)
	}
	return nil
}

// describeFurtherNodes adds an entry for each further node that the network lacks.
func (a *adoption) describeFurtherNodes(context.Context) error {
	spec := &a.network.Spec.Workload
	for _, v := range a.with(Validator, Spare, Listed) {
		for _, further := range v.further {
			selector, err := a.selectorOf(further)
			if err != nil {
				return err
			}
			entry := v1alpha1.NodeSpec{Name: further.name, Selector: selector.String(), SignsFor: v.name}
			switch {
			case slices.ContainsFunc(spec.Nodes, func(e v1alpha1.NodeSpec) bool {
				return e.SignsFor == v.name && (e.Name == entry.Name || e.Selector == entry.Selector)
			}):
			case slices.Contains(spec.Names, entry.Name):
				return fault.New(fault.Config, "cannot add %s to ValidatorNetwork %s: a validator has the name %s", further.workload(), a.Network, entry.Name).
					Hint("add it to spec.workload.nodes under another name, with selector: %s and signsFor: %s", entry.Selector, v.name)
			default:
				spec.Nodes = append(spec.Nodes, entry)
			}
		}
	}
	return nil
}
