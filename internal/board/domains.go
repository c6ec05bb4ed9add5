package board

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

const (
	// locateEvery is how often the pods are read while all validators sign. A pod that moves misses blocks, which makes
	// the board read the pods sooner.
	locateEvery = time.Minute
	// maxDomainsShown is the number of failure domains of each kind that the page lists.
	maxDomainsShown = 8
)

// locate stores the Kubernetes node and zone of each pod. pods is nil if the pods could not be read.
func (b *Board) locate(ctx context.Context, pods map[int]*corev1.Pod) {
	if b.source.Zones == nil {
		return
	}
	zones, locations := b.source.Zones(ctx, pods), map[int]domains.Location{}
	for o, p := range pods {
		locations[o] = zones.Locate(p)
	}
	b.located = time.Now()
	b.update(func(f *Facts) { f.Locations = locations })
}

// failureDomains describes the voting power by Kubernetes node, zone and cluster, while blocks are produced.
func failureDomains(f *Facts, r *signers, s state) (all []Domains) {
	if s != producing {
		return nil
	}
	set := domains.Set{Power: r.Power}
	for _, m := range r.members {
		if m.Power > 0 {
			at := f.Locations[m.Ordinal]
			at.Cluster = f.clusterOf(m.Ordinal) // also known without a pod
			set.Holders = append(set.Holders, domains.Holder{Name: m.Name, Location: at, Power: m.Power, Signs: m.Signs()})
		}
	}
	for _, spread := range set.Spreads() {
		group := Domains{Title: capitalize(domains.Noun(spread.Kind)) + "s", Verdict: capitalize(sentence(spread.Verdict()))}
		shown := spread.Largest(maxDomainsShown)
		for _, d := range shown.Domains {
			group.Each = append(group.Each,
				Domain{Name: sanitize(d.Name), Share: share(d.Power, spread.Total), Halts: d.IfLost == domains.Halts})
		}
		if shown.Omitted > 0 {
			group.Each = append(group.Each, Domain{Name: fmt.Sprintf("%d more", shown.Omitted)})
		}
		if power := spread.Unlocated.Power; power > 0 {
			group.Each = append(group.Each, Domain{Name: "unknown", Share: share(power, spread.Total)})
		}
		all = append(all, group)
	}
	return all
}
