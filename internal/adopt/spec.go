package adopt

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file writes the adopted validators and spares into the ValidatorNetwork's spec. A spare is a chain node without a stake that a later
// scale-up may stake.
//
// The position of a name matters. The spec puts the nodes in an order, and with a desired count of N, Rollcall stakes the first N nodes that
// are not listed in spec.retired. A node's index in that order is its ordinal.

// The CRD's defaults of spec.safety.
const defaultMinValidators, defaultMaxValidators = 4, 16

// isIgnoredInSharedSet reports whether a node is not adopted, but runs in the StatefulSet of a new network's validators. Such a node is added
// to spec.retired, because Rollcall would otherwise count its pod as a validator.
func (a *adoption) isIgnoredInSharedSet(chainNode *node) bool {
	return chainNode.role == Ignored && a.existing == nil && a.inSharedSet(chainNode)
}

// writeValidators adds the new validators and spares to the spec of the proposed network.
func (a *adoption) writeValidators(context.Context) error {
	var existingValidators []string // the existing network's desired validators
	if a.existing != nil {
		layout := a.layoutOf(a.existing)
		// The error means that the spec has too few names. It is ignored here, because the reconcile step reports it.
		desired, _ := layout.ValidatorsForCount(int(network.TargetCount(a.existing, network.CountInputs{})))
		existingValidators = layout.Names(desired)
	}
	a.setSpecClusters()
	a.addNames(existingValidators)
	if err := a.setCount(existingValidators); err != nil {
		return err
	}
	var entries []v1alpha1.NodeSpec
	for _, chainNode := range a.nodes {
		if !chainNode.isNewValidatorOrSpare() && !a.isIgnoredInSharedSet(chainNode) {
			continue
		}
		entry, err := a.entryOf(chainNode)
		if err != nil {
			return err
		}
		entries = append(entries, entry)
	}
	if a.existing == nil {
		a.deriveTemplates(entries)
	}
	layout, spec := a.layout(), &a.network.Spec.Workload
	for _, entry := range entries {
		described := slices.ContainsFunc(spec.Nodes, func(e v1alpha1.NodeSpec) bool { return e.Name == entry.Name })
		entry = a.withoutTemplateValues(layout, entry)
		if !described && entry != (v1alpha1.NodeSpec{Name: entry.Name}) {
			spec.Nodes = append(spec.Nodes, entry)
		}
	}
	if a.existing == nil && len(a.layout().StatefulSets()) == 0 {
		spec.StatefulSet = ""
	}
	return nil
}

// addNames adds the names of the new nodes to the spec. Validators are inserted before all nodes without a stake, so that the desired count
// selects them. existingValidators lists the existing network's desired validators.
func (a *adoption) addNames(existingValidators []string) {
	spec := &a.network.Spec
	if a.sharedSet != nil {
		spec.Workload.StatefulSet = a.sharedSet.Name
		for _, chainNode := range a.nodes {
			if a.isIgnoredInSharedSet(chainNode) {
				spec.Retired = append(spec.Retired, chainNode.name)
			}
		}
		return
	}
	spec.Workload.StatefulSet = cmp.Or(spec.Workload.StatefulSet, roster.NamePlaceholder)
	position := 0
	for _, name := range existingValidators {
		position = max(position, slices.Index(spec.Workload.Names, name)+1)
	}
	spec.Workload.Names = slices.Insert(spec.Workload.Names, position, namesOf(a.nodesWithRole(Validator))...)
	for _, name := range a.Spares {
		if chainNode := a.nodeNamed(name); !slices.Contains(spec.Workload.Names, chainNode.name) {
			spec.Workload.Names = append(spec.Workload.Names, chainNode.name)
		}
	}
}

// setCount sets the desired count and its limits. It returns an error if that count would select a node without a
// stake, because the next operation would then move stake.
func (a *adoption) setCount(existingValidators []string) error {
	spec, layout, staked := &a.network.Spec, a.layout(), namesOf(a.nodesWithRole(Validator))
	count := len(existingValidators) + len(staked)
	desired, _ := layout.ValidatorsForCount(count) // cannot fail, because addNames has added enough names
	for _, name := range layout.Names(desired) {
		if !slices.Contains(existingValidators, name) && !slices.Contains(staked, name) {
			return a.joinOrderError(name, staked)
		}
	}
	maxValidators := max(count, int(spec.Safety.MaxValidators))
	if a.sharedSet != nil {
		var err error
		if maxValidators, err = a.maxValidatorsForSharedSet(layout, maxValidators); err != nil {
			return err
		}
	}
	switch {
	case a.existing == nil:
		spec.Validators, spec.Safety.MinValidators = int32(count), int32(min(count, defaultMinValidators))
		if count < defaultMinValidators { // such a set tolerates no failure, so the default budget would forbid a return to it
			spec.Safety.FaultBudget = new(int32(0))
		}
		if a.sharedSet == nil {
			maxValidators = max(defaultMaxValidators, len(spec.Workload.Names))
		}
	case len(staked) > 0:
		// spec.wanted is the desired count that is in effect. spec.validators is the optional field in which a user's manifest specifies
		// a count. If that field is in use, it is updated too, as a scale operation would do.
		spec.Wanted = int32(count)
		if spec.Validators > 0 {
			spec.Validators = spec.Wanted
		}
	}
	spec.Safety.MaxValidators = int32(maxValidators)
	return nil
}

// joinOrderError returns the error for a node without a stake, candidate, that precedes the staked nodes in the spec's order.
func (a *adoption) joinOrderError(candidate string, staked []string) error {
	err := fault.New(fault.Refused, "cannot add %s: %s has no stake and comes first in the order of joining, so the next run would stake it",
		strings.Join(staked, ", "), candidate)
	if a.existing == nil {
		return err.WithAdvice("omit --spare %s; after the adoption, stake it with: %s", candidate, remedy.Reinstate(candidate))
	}
	return err.WithAdvice("add %s to spec.retired, and run the command again: %s", candidate, edit.Network(a.existing))
}

// maxValidatorsForSharedSet raises limit, the value of spec.safety.maxValidators, until it includes the last spare of a shared StatefulSet. A
// scale-up may stake any pod of such a StatefulSet, so only this limit keeps out the pods that the user has not named.
func (a *adoption) maxValidatorsForSharedSet(layout roster.Layout, limit int) (int, error) {
	for _, chainNode := range a.nodesWithRole(Spare) {
		ordinal, _ := layout.Ordinal(chainNode.name)
		for included, _ := layout.ValidatorsForCount(limit); !included.Has(ordinal); limit++ {
			withNext, _ := layout.ValidatorsForCount(limit + 1) // cannot fail, because a StatefulSet's pod names never run out
			next := layout.Name(withNext.Without(included)[0])
			if other := a.nodeNamed(next); other == nil || other.role != Spare {
				return 0, fault.New(fault.Config, "%s cannot be a spare unless %s is, because the pods of a StatefulSet join in order", chainNode.name, next).
					WithAdvice("add --spare %s", next)
			}
			included = withNext
		}
	}
	return limit, nil
}

// entryOf returns a node's complete entry for spec.workload.nodes. For a pod that does not exist yet, only the RPC
// address is known.
func (a *adoption) entryOf(chainNode *node) (v1alpha1.NodeSpec, error) {
	entry := v1alpha1.NodeSpec{Name: chainNode.name, Secret: chainNode.keySource.secret, ConsensusEntry: chainNode.keySource.entry}
	if chainNode.keySource.secret == "" && !chainNode.isFuturePod {
		entry.PublicKey = base64.StdEncoding.EncodeToString(chainNode.key)
	}
	return a.withLocation(chainNode, entry)
}

// withLocation returns the entry with the node's workload, cluster and RPC endpoint added.
func (a *adoption) withLocation(chainNode *node, entry v1alpha1.NodeSpec) (v1alpha1.NodeSpec, error) {
	// A watch-only node is one that Rollcall observes but cannot restart, for example because it has no persistent volume. Its entry has a
	// label selector instead of a workload.
	whyWatchOnly, _ := a.reasonWatchOnly(chainNode)
	switch {
	case a.inSharedSet(chainNode): // the workload follows from the shared StatefulSet
	case whyWatchOnly == "": // Rollcall can restart the node
		entry = chainNode.withWorkload(entry)
	default:
		selector, err := a.inventoryOf(chainNode.cluster).selectorOf(chainNode)
		if err != nil {
			return entry, err
		}
		entry.Selector = selector.String()
	}
	if clusters := a.network.Spec.Clusters; clusters != nil && chainNode.cluster != clusters.Default {
		entry.Cluster = chainNode.cluster
	}
	addr, err := a.addressOf(chainNode)
	entry.RPC = addr.url()
	if addr.port != chainNode.port {
		entry.PodPort = chainNode.port
	}
	return entry, err
}

// deriveTemplates sets a new network's name templates, such as "{pod}-keys", to the patterns that fit the most
// validators.
func (a *adoption) deriveTemplates(entries []v1alpha1.NodeSpec) {
	layout, spec := a.layout(), &a.network.Spec
	// derive returns the template for one field of the entries. If mayBeShared is true, the template may be a plain name without a
	// placeholder, which all validators then share. For example, validators can share one Secret, but each needs its own RPC address.
	const sharedOrPerValidator, perValidatorOnly = true, false
	derive := func(mayBeShared bool, field func(v1alpha1.NodeSpec) string) string {
		var ordinals []int
		values := map[int]string{}
		for _, entry := range entries {
			ordinal, _ := layout.Ordinal(entry.Name)
			ordinals = append(ordinals, ordinal)
			values[ordinal] = field(entry)
		}
		return commonTemplate(layout, ordinals, values, mayBeShared)
	}
	if layout.HasNamedValidators() {
		statefulSet := derive(perValidatorOnly, func(e v1alpha1.NodeSpec) string { return e.StatefulSet })
		spec.Workload.StatefulSet = cmp.Or(statefulSet, roster.NamePlaceholder)
	}
	rpc := derive(perValidatorOnly, func(e v1alpha1.NodeSpec) string { return e.RPC })
	spec.Chain.RPC = cmp.Or(rpc, address{roster.NamePlaceholder, defaultRPCPort}.url())
	spec.Keys.Secret = cmp.Or(derive(sharedOrPerValidator, func(e v1alpha1.NodeSpec) string { return e.Secret }), spec.Keys.Secret)
	if !slices.ContainsFunc(entries, func(e v1alpha1.NodeSpec) bool { return e.ConsensusEntry == spec.Keys.ConsensusEntry }) {
		consensusEntry := derive(sharedOrPerValidator, func(e v1alpha1.NodeSpec) string { return e.ConsensusEntry })
		spec.Keys.ConsensusEntry = cmp.Or(consensusEntry, spec.Keys.ConsensusEntry)
	}
}

// withoutTemplateValues clears the fields of an entry whose values already follow from the name templates.
func (a *adoption) withoutTemplateValues(layout roster.Layout, entry v1alpha1.NodeSpec) v1alpha1.NodeSpec {
	ordinal, _ := layout.Ordinal(entry.Name)
	if entry.StatefulSet == layout.StatefulSetName(ordinal) {
		entry.StatefulSet = ""
	}
	// The value of {pod} depends on the entry's workload, so the templates are expanded in a temporary copy of the network that lists
	// this entry.
	scratch := *a.network
	scratch.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{
		Name:        entry.Name,
		StatefulSet: entry.StatefulSet,
		Replica:     entry.Replica,
		Deployment:  entry.Deployment,
		Pod:         entry.Pod,
		Selector:    entry.Selector,
	}}
	layout = a.layoutOf(&scratch)
	templates := map[*string]string{
		&entry.RPC:            scratch.Spec.Chain.RPC,
		&entry.Secret:         scratch.Spec.Keys.Secret,
		&entry.ConsensusEntry: scratch.Spec.Keys.ConsensusEntry,
	}
	for value, template := range templates {
		if layout.ExpandPlaceholders(*value, ordinal) == layout.ExpandPlaceholders(template, ordinal) {
			*value = ""
		}
	}
	return entry
}
