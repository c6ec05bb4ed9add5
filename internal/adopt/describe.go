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

// The CRD's defaults of spec.safety.
const defaultMinValidators, defaultMaxValidators = 4, 16

// idles reports whether a node is not adopted, but runs in the shared StatefulSet of a new network.
// It is retired, because Rollcall would otherwise count its pod as a validator.
func (a *adoption) idles(v *node) bool {
	return v.role == Ignored && a.existing == nil && a.inSharedSet(v)
}

// describe adds the new nodes to the proposed network.
func (a *adoption) describe(context.Context) error {
	var before []string // the desired validators
	if a.existing != nil {
		order := a.orderOf(a.existing)
		desired, _ := order.First(int(network.Target(a.existing, network.Facts{}))) // reconcile reports too few names
		before = order.Names(desired)
	}
	a.listClusters()
	a.list(before)
	if err := a.count(before); err != nil {
		return err
	}
	var entries []v1alpha1.NodeSpec
	for _, v := range a.nodes {
		if !v.added() && !a.idles(v) {
			continue
		}
		entry, err := a.entryOf(v)
		if err != nil {
			return err
		}
		entries = append(entries, entry)
	}
	if a.existing == nil {
		a.deriveTemplates(entries)
	}
	order, spec := a.order(), &a.network.Spec.Workload
	for _, entry := range entries {
		described := slices.ContainsFunc(spec.Nodes, func(e v1alpha1.NodeSpec) bool { return e.Name == entry.Name })
		if entry = a.deviations(order, entry); !described && entry != (v1alpha1.NodeSpec{Name: entry.Name}) {
			spec.Nodes = append(spec.Nodes, entry)
		}
	}
	if a.existing == nil && len(a.order().StatefulSets()) == 0 {
		spec.StatefulSet = ""
	}
	return nil
}

// list writes the names of the new nodes. Validators go before every candidate, so that the count
// selects them.
func (a *adoption) list(before []string) {
	spec := &a.network.Spec
	if a.shared != nil {
		spec.Workload.StatefulSet = a.shared.Name
		for _, v := range a.nodes {
			if a.idles(v) {
				spec.Retired = append(spec.Retired, v.name)
			}
		}
		return
	}
	spec.Workload.StatefulSet = cmp.Or(spec.Workload.StatefulSet, roster.NamePlaceholder)
	position := 0
	for _, name := range before {
		position = max(position, slices.Index(spec.Workload.Names, name)+1)
	}
	spec.Workload.Names = slices.Insert(spec.Workload.Names, position, namesOf(a.with(Validator))...)
	for _, name := range a.Spares {
		if v := a.find(name); !slices.Contains(spec.Workload.Names, v.name) {
			spec.Workload.Names = append(spec.Workload.Names, v.name)
		}
	}
}

// count sets the desired count and its limits. It refuses a count that would select another
// validator than the staked ones, because the next run would then move stake.
func (a *adoption) count(before []string) error {
	spec, order, staked := &a.network.Spec, a.order(), namesOf(a.with(Validator))
	count := len(before) + len(staked)
	desired, _ := order.First(count) // there is a name for each
	for _, name := range order.Names(desired) {
		if !slices.Contains(before, name) && !slices.Contains(staked, name) {
			return a.outOfOrder(name, staked)
		}
	}
	limit := max(count, int(spec.Safety.MaxValidators))
	if a.shared != nil {
		var err error
		if limit, err = a.sharedLimit(order, limit); err != nil {
			return err
		}
	}
	switch {
	case a.existing == nil:
		spec.Validators, spec.Safety.MinValidators = int32(count), int32(min(count, defaultMinValidators))
		if a.shared == nil {
			limit = max(defaultMaxValidators, len(spec.Workload.Names))
		}
	case len(staked) > 0:
		spec.Wanted = int32(count)
		if spec.Validators > 0 { // as a run does
			spec.Validators = spec.Wanted
		}
	}
	spec.Safety.MaxValidators = int32(limit)
	return nil
}

func (a *adoption) outOfOrder(candidate string, staked []string) error {
	err := fault.New(fault.Refused, "cannot add %s: %s has no stake and comes first in the order of joining, so the next run would stake it", strings.Join(staked, ", "), candidate)
	if a.existing == nil {
		return err.Hint("omit --spare %s; after the adoption, stake it with: %s", candidate, remedy.Reinstate(candidate))
	}
	return err.Hint("add %s to spec.retired, and run the command again: %s", candidate, edit.Network(a.existing))
}

// sharedLimit raises safety.maxValidators to the last spare of a shared StatefulSet. Every further
// ordinal is a candidate there, so only the limit keeps out the pods that were not named.
func (a *adoption) sharedLimit(order roster.Order, limit int) (int, error) {
	for _, v := range a.with(Spare) {
		ordinal, _ := order.Ordinal(v.name)
		for all, _ := order.First(limit); !all.Has(ordinal); limit++ {
			more, _ := order.First(limit + 1) // a StatefulSet has no last ordinal
			next := order.Name(more.Without(all)[0])
			if other := a.find(next); other == nil || other.role != Spare {
				return 0, fault.New(fault.Config, "%s cannot be a spare unless %s is, because the pods of a StatefulSet join in order", v.name, next).Hint("add --spare %s", next)
			}
			all = more
		}
	}
	return limit, nil
}

// entryOf describes a node completely. Of a future pod only the address is known.
func (a *adoption) entryOf(v *node) (v1alpha1.NodeSpec, error) {
	entry := v1alpha1.NodeSpec{Name: v.name, Secret: v.source.secret, ConsensusEntry: v.source.entry}
	if v.source.secret == "" && !v.absent {
		entry.PublicKey = base64.StdEncoding.EncodeToString(v.key)
	}
	return a.locate(v, entry)
}

// locate adds a node's workload and RPC endpoint to its entry.
func (a *adoption) locate(v *node, entry v1alpha1.NodeSpec) (v1alpha1.NodeSpec, error) {
	switch why, _ := a.onlyWatched(v); {
	case a.inSharedSet(v):
	case why == "":
		entry = v.withWorkload(entry)
	default:
		selector, err := a.in(v.cluster).selectorOf(v)
		if err != nil {
			return entry, err
		}
		entry.Selector = selector.String()
	}
	if c := a.network.Spec.Clusters; c != nil && v.cluster != c.Default {
		entry.Cluster = v.cluster
	}
	at, err := a.addressOf(v)
	if entry.RPC = at.url(); at.port != v.port {
		entry.PodPort = v.port
	}
	return entry, err
}

// deriveTemplates sets the name templates of a new network to what most validators follow.
func (a *adoption) deriveTemplates(entries []v1alpha1.NodeSpec) {
	order, spec := a.order(), &a.network.Spec
	derive := func(constant bool, field func(v1alpha1.NodeSpec) string) string {
		var ordinals []int
		values := map[int]string{}
		for _, entry := range entries {
			ordinal, _ := order.Ordinal(entry.Name)
			ordinals, values[ordinal] = append(ordinals, ordinal), field(entry)
		}
		return commonTemplate(order, ordinals, values, constant)
	}
	if order.Named() {
		spec.Workload.StatefulSet = cmp.Or(derive(false, func(e v1alpha1.NodeSpec) string { return e.StatefulSet }), roster.NamePlaceholder)
	}
	spec.Chain.RPC = cmp.Or(derive(false, func(e v1alpha1.NodeSpec) string { return e.RPC }), address{roster.NamePlaceholder, defaultRPCPort}.url())
	spec.Keys.Secret = cmp.Or(derive(true, func(e v1alpha1.NodeSpec) string { return e.Secret }), spec.Keys.Secret)
	if !slices.ContainsFunc(entries, func(e v1alpha1.NodeSpec) bool { return e.ConsensusEntry == spec.Keys.ConsensusEntry }) {
		spec.Keys.ConsensusEntry = cmp.Or(derive(true, func(e v1alpha1.NodeSpec) string { return e.ConsensusEntry }), spec.Keys.ConsensusEntry)
	}
}

// deviations returns an entry without the fields that the name templates yield.
func (a *adoption) deviations(order roster.Order, entry v1alpha1.NodeSpec) v1alpha1.NodeSpec {
	ordinal, _ := order.Ordinal(entry.Name)
	if entry.StatefulSet == order.StatefulSet(ordinal) {
		entry.StatefulSet = ""
	}
	// The workload decides what {pod} stands for.
	n := *a.network
	n.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: entry.Name, StatefulSet: entry.StatefulSet, Replica: entry.Replica, Deployment: entry.Deployment, Pod: entry.Pod, Selector: entry.Selector}}
	order = a.orderOf(&n)
	for value, template := range map[*string]string{&entry.RPC: n.Spec.Chain.RPC, &entry.Secret: n.Spec.Keys.Secret, &entry.ConsensusEntry: n.Spec.Keys.ConsensusEntry} {
		if order.Expand(*value, ordinal) == order.Expand(template, ordinal) {
			*value = ""
		}
	}
	return entry
}
