package board

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// A failure domain is a Kubernetes node, a zone or a cluster: a group of validators that can fail together. This file
// shows how much voting power each failure domain has.

const (
	// locationRefreshInterval is how often the pods are read while all validators sign. That is enough, because a validator whose
	// pod moves misses blocks, and the board then reads the pods immediately.
	locateEvery = time.Minute
	// maxDomainsShown is the number of failure domains of each kind that the page lists.
	maxDomainsShown = 8
)

// storeLocations stores the Kubernetes node and zone of each pod. pods is nil if the pods could not be read.
func (b *Board) locate(ctx context.Context, pods map[int]*corev1.Pod) {
	if b.source.Zones == nil {
		return
	}
	zones, locations := b.source.Zones(ctx, pods), map[int]domains.Location{}
	for ordinal, pod := range pods {
		locations[ordinal] = zones.Locate(pod)
	}
	b.located = time.Now()
	b.update(func(f *Facts) { f.Locations = locations })
}

// failureDomains describes the voting power by Kubernetes node, zone and cluster, while blocks are produced.
func failureDomains(f *Facts, signing *signers, pageStatus state) (groups []Domains) {
	if pageStatus != producing {
		return nil
	}
	set := domains.Set{Power: signing.Power}
	for _, m := range signing.members {
		if m.Power > 0 {
			location := f.Locations[m.Ordinal]
			location.Cluster = f.clusterOf(m.Ordinal) // also known without a pod
			set.Holders = append(set.Holders, domains.Holder{Name: m.Name, Location: location, Power: m.Power, Signs: m.Signs()})
		}
	}
	for _, distribution := range set.Spreads() {
		group := Domains{Title: capitalize(domains.Noun(distribution.Kind)) + "s", Verdict: capitalize(sentence(distribution.Verdict()))}
		shown := distribution.Largest(maxDomainsShown)
		for _, domain := range shown.Domains {
			group.Each = append(group.Each,
				Domain{Name: sanitize(domain.Name), Share: share(domain.Power, distribution.Total), Halts: domain.IfLost == domains.Halts})
		}
		if shown.Omitted > 0 {
			group.Each = append(group.Each, Domain{Name: fmt.Sprintf("%d more", shown.Omitted)})
		}
		if power := distribution.Unlocated.Power; power > 0 {
			group.Each = append(group.Each, Domain{Name: "unknown", Share: share(power, distribution.Total)})
		}
		groups = append(groups, group)
	}
	return groups
}
