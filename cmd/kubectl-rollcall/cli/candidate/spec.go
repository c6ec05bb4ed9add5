package candidate

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file adds candidates, which are new validators that a later scale-up will stake, to the ValidatorNetwork's spec.

// maxValidators is the highest number of validators that the CRD accepts.
const maxValidators = 1000

// specEdit is a change of the spec. It is applied to a copy for the plan, and later to the stored object.
type specEdit struct {
	text  string
	apply func(*v1alpha1.ValidatorNetworkSpec)
}

func (p *Plan) editSpec(text string, apply func(*v1alpha1.ValidatorNetworkSpec)) {
	p.edits = append(p.edits, specEdit{text, apply})
	apply(&p.network.Spec)
	p.layout = roster.LayoutOf(p.network).WithFirstOrdinal(p.layout.FirstOrdinal())
}

// planNames adds the candidates' names to the spec, computes the validator count that includes them, and raises
// spec.safety.maxValidators if needed.
func (p *Plan) planNames(ctx context.Context) (err error) {
	if p.layout, err = p.session.Workload.Layout(ctx); err != nil {
		return err
	}
	// A validator's ordinal is its index in spec.workload.names. If a validator is in the status but missing from that list, a new name would
	// take its ordinal.
	if listedCount := len(p.layout.ListedValidators()); p.layout.NameCount() > listedCount {
		return fault.New(fault.Refused, "%s is in the roster, but not in spec.workload.names", p.layout.DisplayName(listedCount)).
			WithAdvice("%s, and %s", remedy.SetFieldTask("add its name to", "spec.workload.names"), remedy.RunCommandAgain)
	}
	for _, name := range p.request.Names {
		if err := p.addName(name); err != nil {
			return err
		}
	}
	// Find the lowest count that includes every candidate. Start at the current desired count, because the user is advised to scale to
	// p.Count, and that must never be a scale-down.
	p.Count = int(network.TargetCount(p.network, network.CountInputs{}))
	for len(p.candidateOrdinals().Without(p.validatorsAfterScaleUp())) > 0 {
		if p.Count >= maxValidators {
			return fault.New(fault.Config, "a network has at most %d validators", maxValidators)
		}
		p.Count++
	}
	if count := int32(p.Count); count > p.network.Spec.Safety.MaxValidators {
		p.editSpec(fmt.Sprint("raise spec.safety.maxValidators to ", count), func(spec *v1alpha1.ValidatorNetworkSpec) {
			spec.Safety.MaxValidators = max(spec.Safety.MaxValidators, count)
		})
	}
	p.workloads, err = workload.New(p.session.Clients, p.network).List(ctx)
	return err
}

// addName validates a candidate's name, and adds it to spec.workload.names unless the name already has an ordinal.
func (p *Plan) addName(name string) error {
	ordinal, known := p.layout.Ordinal(name)
	switch {
	case known && roster.IsAuxiliary(ordinal):
		return fault.New(fault.Config, "%s already exists", p.layout.DisplayName(ordinal)).WithAdvice("choose another name")
	case slices.Contains(roster.RetiredNames(p.network), name):
		return fault.New(fault.Config, "%s already exists, and is retired", name).
			WithAdvice("choose another name, or run: %s", remedy.Reinstate(name))
	case known && ordinal >= p.layout.FirstOrdinal():
		return nil
	case !p.layout.HasNamedValidators():
		return fault.New(fault.Config, "invalid name %.70q: the validators are the pods of StatefulSet %s", name, p.layout.StatefulSetPattern()).
			WithAdvice("use the name of a future pod, such as %s", p.layout.Name(p.layout.FirstOrdinal()+int(p.network.Spec.Safety.MaxValidators)))
	case len(validation.IsDNS1123Label(name)) > 0:
		return fault.New(fault.Config,
			`invalid name %.70q: must consist of lowercase letters, digits and "-", with at most 63 characters`, name)
	}
	p.editSpec("add "+name+" to spec.workload.names", func(spec *v1alpha1.ValidatorNetworkSpec) {
		if !slices.Contains(spec.Workload.Names, name) {
			spec.Workload.Names = append(spec.Workload.Names, name)
		}
	})
	return nil
}

// candidateOrdinals returns the candidates' ordinals.
func (p *Plan) candidateOrdinals() (all roster.Ordinals) {
	for _, name := range p.request.Names {
		ordinal, _ := p.layout.Ordinal(name) // addName has checked the name
		all = all.Union(roster.Ordinals{ordinal})
	}
	return all
}

// validatorsAfterScaleUp returns the validators that the network has after a scale-up to p.Count.
func (p *Plan) validatorsAfterScaleUp() roster.Ordinals {
	all, _ := p.layout.ValidatorsForCount(p.Count) // if the spec has too few names, the result has all of those names
	return all
}

// useSecret overrides spec.keys.secret for one validator.
func (p *Plan) useSecret(name, secret string) {
	p.editSpec(fmt.Sprintf("set {name: %s, secret: %s} in spec.workload.nodes", name, secret), func(spec *v1alpha1.ValidatorNetworkSpec) {
		w := &spec.Workload
		if i := slices.IndexFunc(w.Nodes, func(n v1alpha1.NodeSpec) bool { return n.Name == name }); i >= 0 {
			w.Nodes[i].Secret = secret
			return
		}
		w.Nodes = append(w.Nodes, v1alpha1.NodeSpec{Name: name, Secret: secret})
	})
}

// planSpec plans to store the collected edits. If a tool such as Helm or Flux manages the ValidatorNetwork, the user must make them.
func (p *Plan) planSpec(context.Context) error {
	var changes []string
	for _, edit := range p.edits {
		if tool := managingTool(p.network); tool != "" {
			p.addManualTask(remedy.New("in the source from which %s applies ValidatorNetwork %s, %s", tool, p.network.Name, edit.text))
		} else {
			changes = append(changes, edit.text)
		}
	}
	if len(changes) == 0 {
		return nil
	}
	p.setManifestNote()
	p.addEffect(func(ctx context.Context) error {
		// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
		return p.session.Store.EditSpec(ctx, p.session.LockHold.Token(), func(spec *v1alpha1.ValidatorNetworkSpec) {
			for _, edit := range p.edits {
				edit.apply(spec)
			}
		})
	}, changes...)
	return nil
}

func (p *Plan) setManifestNote() {
	p.ManifestNote = "If you apply the network from a file, make the same edits there, because the next apply reverts them."
	last := p.Validators[len(p.Validators)-1]
	if p.fromGeneratedManifest && last.Name == fmt.Sprint("validator-", last.Ordinal) {
		p.ManifestNote += fmt.Sprintf(" A manifest that you generate again with --accounts %d has them.", last.Ordinal+1)
	}
}
