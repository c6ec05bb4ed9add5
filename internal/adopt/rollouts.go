package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

// checkRollouts finds the workloads that restart their pods when the pod template changes, which bypasses Rollcall's safety checks. It records
// those whose rollout can be paused, and warns about the others.
func (a *adoption) checkRollouts() {
	var seen []*appsv1.StatefulSet
	layout := a.workloads.Layout
	for _, chainNode := range a.managedNodes() {
		ordinal, _ := layout.Ordinal(chainNode.name)
		if state := a.workloads.ByOrdinal[ordinal]; state.CanPause && a.network.PausesRollouts() { // reconcile pauses a Deployment that is restarting now
			a.unpausedOrdinals = append(a.unpausedOrdinals, ordinal)
		}
		if chainNode.statefulSet == nil || slices.Contains(seen, chainNode.statefulSet) {
			continue
		}
		seen = append(seen, chainNode.statefulSet)
		switch finding, isHazard := hazard.FindUnpausedRollout(chainNode.statefulSet); {
		case !isHazard, layout.IsWatchOnly(ordinal) && chainNode.role == Follower: // no risk, or a non-validator node that Rollcall only observes
		case layout.IsWatchOnly(ordinal) || !hazard.CanPauseRollout(chainNode.statefulSet):
			a.warn(finding.Message, finding.Advice)
		case a.network.PausesRollouts():
			a.unpausedOrdinals = append(a.unpausedOrdinals, ordinal)
		}
	}
}

func workloadNames(layout roster.Layout, ordinals []int) (names []string) {
	for _, ordinal := range ordinals {
		names = append(names, layout.Workload(ordinal).Name)
	}
	return names
}

func (p *Proposal) describeRolloutPause() string {
	sets := strings.Join(workloadNames(roster.LayoutOf(p.Network), p.unpausedOrdinals), ", ")
	return fmt.Sprintf("pause the rollouts of %s, so that only roll deploys a new pod template", sets)
}

// pauseRollouts pauses the rollouts of the network's workloads, and restarts no pod.
//
// It does not acquire the network's lock, which operations hold while they change workloads. That is safe for two reasons. First, each
// write keeps the StatefulSet's fencing token, the number that makes the writes of a former lock holder fail.
// Second, each write checks that the lock is free after reading the StatefulSet, and fails if the StatefulSet has changed since that
// read.
func (p *Proposal) pauseRollouts(ctx context.Context) error {
	if len(p.unpausedOrdinals) == 0 {
		return nil
	}
	layout := roster.LayoutOf(p.Network)
	fencingRecords, err := workload.FencingRecords(ctx, p.clients, layout)
	if err != nil {
		return err
	}
	for _, ordinal := range p.unpausedOrdinals {
		auth := workload.WriteAuth{Token: fencingRecords[layout.Workload(ordinal)].Token, CheckLock: p.requireFreeLock}
		updates := []workload.Update{{Ordinal: ordinal, Strategy: workload.PauseRollout}}
		if _, err := workload.New(p.clients, p.Network).Apply(ctx, updates, auth); err != nil {
			return fault.Wrap(err, "the nodes are adopted, but the rollout of %s may not be paused", layout.Workload(ordinal))
		}
	}
	return nil
}

// requireFreeLock returns an error while an operation holds the network's lock, because that operation may depend on the update strategy.
func (p *Proposal) requireFreeLock(ctx context.Context) (err error) {
	spec := p.Network.Spec
	options := lock.Options{Name: cmp.Or(spec.Lock.Name, p.Network.Name), Clients: p.clients}
	if clusters := spec.Clusters; clusters != nil {
		options.Clients, options.Names, options.Generation = nil, clusters.Names, clusters.Generation
		if options.Members, err = p.clients.MemberClusters(); err != nil {
			return err
		}
	}
	networkLock, err := lock.New(options)
	if err != nil {
		return err
	}
	state, err := networkLock.InspectHolder(ctx)
	if err == nil && state.IsBusy() {
		return fault.New(fault.Transient, "a run holds the lock").
			WithAdvice("wait with %s, and %s", remedy.AwaitLock().ForNetwork(p.Network.Namespace, p.Network.Name), remedy.RunCommandAgain)
	}
	return err
}

func (a *adoption) allowAutomaticRollouts(context.Context) error {
	if a.AutomaticRollouts && a.network.Annotations[v1alpha1.AutomaticRolloutsAnnotation] != "true" {
		metav1.SetMetaDataAnnotation(&a.network.ObjectMeta, v1alpha1.AutomaticRolloutsAnnotation, "true")
		a.edits = append(a.edits, "let Kubernetes deploy changed pod templates, without a quorum check")
	}
	return nil
}

// rolloutAnnotations returns the only annotation of a network that an adoption writes.
func rolloutAnnotations(n *v1alpha1.ValidatorNetwork) map[string]string {
	if value, isSet := n.Annotations[v1alpha1.AutomaticRolloutsAnnotation]; isSet {
		return map[string]string{v1alpha1.AutomaticRolloutsAnnotation: value}
	}
	return nil
}
