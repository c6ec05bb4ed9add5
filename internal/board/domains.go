package board

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// A failure domain is a Kubernetes node, a zone or a cluster: a group of validators that can fail together. This file
// shows how much voting power each failure domain has.

const (
	// locationRefreshInterval is how often the pods are read while all validators sign. That is enough, because a validator whose
	// pod moves misses blocks, and the board then reads the pods immediately.
	locationRefreshInterval = time.Minute
	// maxDomainsShown is the number of failure domains of each kind that the page lists.
	maxDomainsShown = 8
)

// storeLocations stores the Kubernetes node and zone of each pod. pods is nil if the pods could not be read.
func (b *Board) storeLocations(ctx context.Context, pods map[int]*corev1.Pod) {
	if b.source.Zones == nil {
		return
	}
	zones, locations := b.source.Zones(ctx, pods), map[int]domains.Location{}
	for ordinal, pod := range pods {
		locations[ordinal] = zones.Locate(pod)
	}
	b.locatedAt = time.Now()
	b.update(func(f *Facts) { f.Locations = locations })
}

// failureDomains describes the voting power by Kubernetes node, zone and cluster, while blocks are produced.
func failureDomains(f *Facts, signing *signingStatus, pageStatus pageState) (groups []DomainGroup) {
	if pageStatus != producing {
		return nil
	}
	placement := domains.Placement{Power: signing.Power}
	for _, m := range signing.rows {
		if m.Power > 0 {
			location := f.Locations[m.Ordinal]
			location.Cluster = f.clusterOf(m.Ordinal) // also known without a pod
			placement.Validators = append(placement.Validators, domains.Validator{Name: m.Name, Location: location, Power: m.Power, IsSigning: m.IsSigning()})
		}
	}
	for _, distribution := range placement.Distributions() {
		group := DomainGroup{Title: capitalize(domains.KindName(distribution.Kind)) + "s", Summary: capitalize(asSentence(distribution.DescribeRisk()))}
		shown := distribution.LimitedTo(maxDomainsShown)
		for _, domain := range shown.Domains {
			group.Domains = append(group.Domains,
				Domain{Name: textfile.Line(domain.Name), Share: formatShare(domain.Power, distribution.Total), LossHaltsChain: domain.IfLost == domains.ChainHalts})
		}
		if shown.Omitted > 0 {
			group.Domains = append(group.Domains, Domain{Name: fmt.Sprintf("%d more", shown.Omitted)})
		}
		if power := distribution.Unlocated.Power; power > 0 {
			group.Domains = append(group.Domains, Domain{Name: "unknown", Share: formatShare(power, distribution.Total)})
		}
		groups = append(groups, group)
	}
	return groups
}
