package network

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

// This file writes a network to a majority of its member clusters.

// Sync is like Get, but also replicates edits of the spec to a majority of the member clusters. It needs no
// lock. It updates an outdated copy only if the previous call saw it unchanged, because a write may still be
// in flight.
func (s *Store) Sync(ctx context.Context) (n *v1alpha1.ValidatorNetwork, err error) {
	err = s.retryConflicts(ctx, func(ctx context.Context) error {
		r, err := s.read(ctx)
		if err != nil {
			return err
		}
		n = r.network
		if r.replicated() && (s.staysOutdated(r) || r.unshared()) {
			n, err = s.replicate(ctx, r, r.document)
		}
		return err
	})
	return n, err
}

func (s *Store) staysOutdated(r *record) (stays bool) {
	for _, c := range r.copies() {
		if r.lag(c) != "" {
			before, _ := s.outdated.Swap(c.cluster, c.network.ResourceVersion)
			stays = stays || before == c.network.ResourceVersion
		}
	}
	return stays
}

// replicated reports whether the record was merged from member clusters.
func (r *record) replicated() bool { return r.sources != nil }

// unshared reports whether the spec has content that no write has tried to replicate.
func (r *record) unshared() bool { return r.since == 0 || slices.ContainsFunc(r.copies(), r.hasEdit) }

// durable reports whether the record survives the loss of any minority of its clusters.
func (r *record) durable() bool {
	if !r.replicated() {
		return true
	}
	if r.unshared() {
		return false
	}
	upToDate := where(r.copies(), func(c *replica) bool { return r.lag(c) == "" })
	return len(upToDate) >= kube.Majority(len(r.replicas))
}

// lag describes how a copy is outdated; empty if it is up to date.
func (r *record) lag(c *replica) string {
	if c.network == nil {
		return "the ValidatorNetwork does not exist there"
	}
	if c.network.Spec.Token < r.network.Spec.Token {
		return fmt.Sprintf("its spec has token %d, the newest is %d", c.network.Spec.Token, r.network.Spec.Token)
	}
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		if c.stamp.Sections[name] != r.sources[name].stamp.Sections[name] {
			return "it has missed a change of spec." + name
		}
	}
	if !slices.ContainsFunc(r.current, func(o *replica) bool { return o.cluster == c.cluster }) {
		return fmt.Sprintf("its status has token %d revision %d, the newest is %d revision %d",
			c.network.Status.Token, c.network.Status.Revision, r.network.Status.Token, r.network.Status.Revision)
	}
	return ""
}

// replicate writes the spec of want, and its status if it has one, and returns when a majority has them.
func (s *Store) replicate(ctx context.Context, r *record, want document) (*v1alpha1.ValidatorNetwork, error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.New(fault.Transient, "write network %s: %w", s.name, err)
	}
	s.forget()
	want = r.withoutManifestWanted(want)
	stamp, err := json.Marshal(r.nextStamp(want))
	if err != nil {
		return nil, fmt.Errorf("encode network: %w", err)
	}
	var names []string
	targets, specs := map[string]replica{}, map[string]document{}
	for _, c := range r.replicas {
		if !c.answered() {
			continue
		}
		if lag := r.lag(&c); lag != "" && r.since > 0 && !s.isFailing(c.cluster) {
			s.log.Warn("updating an outdated copy in a member cluster", "cluster", c.cluster, "because", lag)
		}
		specs[c.cluster] = withCount(part(want, "spec"), "validators", r.validatorsFor(&c, want))
		c.nextStamp = string(stamp)
		// Write to an edited copy first. If a second edit made this write fail there while the other copies
		// got the new version, that edit would appear outdated and be discarded.
		if r.hasEdit(&c) || r.since == 0 && c.cluster == r.countSource.cluster {
			if err := s.patchSpec(ctx, &c, specs[c.cluster]); apierrors.IsConflict(err) {
				return nil, err
			}
		}
		names = append(names, c.cluster)
		targets[c.cluster] = c
	}
	acks := laggard.Gather(ctx, &s.laggards, 2*s.clients.Timeout(), names, func(ctx context.Context, name string) replica {
		c := targets[name]
		c.err = s.put(ctx, &c, want, specs[name], r.network.Generation)
		return c
	}, afterMajority(kube.Majority(len(r.replicas)), func(c replica) bool { return c.err == nil }))
	return s.conclude(ctx, r, acks)
}

// conclude evaluates the clusters' responses to a write. It returns the written network if a majority
// succeeded.
func (s *Store) conclude(ctx context.Context, r *record, acks []replica) (*v1alpha1.ValidatorNetwork, error) {
	for _, c := range r.replicas {
		if !c.answered() {
			acks = append(acks, replica{cluster: c.cluster, err: explain(c.err, "get", s.clients.Namespace, s.name)})
		}
	}
	slices.SortFunc(acks, func(a, b replica) int { return cmp.Compare(a.cluster, b.cluster) })
	done, code := &record{own: r.own}, fault.Transient
	errs := []error{ctx.Err()} // nil, or why the others were not waited for
	var conflict error
	for _, a := range acks {
		switch {
		case a.err == nil:
			s.failing.Delete(a.cluster)
			s.reportDiscarded(ctx, r, a.cluster)
			done.replicas = append(done.replicas, a)
			if a.cluster == s.cluster || a.uid() == r.own.uid() {
				done.own = a
			}
		case fault.Is(a.err, fault.LockLost):
			return nil, a.err
		case apierrors.IsConflict(a.err):
			conflict = a.err
		default:
			errs = append(errs, fmt.Errorf("cluster %s: %w", a.cluster, a.err))
			if fault.Is(a.err, fault.Config) {
				code = fault.Config
			}
			if _, known := s.failing.Swap(a.cluster, true); !known {
				s.log.Warn("failed to update the ValidatorNetwork in a member cluster", "error", errs[len(errs)-1])
			}
		}
	}
	need := kube.Majority(len(r.replicas))
	if len(done.replicas) >= need {
		if err := done.merge(s.upgrades); err != nil {
			return nil, err
		}
		s.remember(done)
		return done.network, nil
	}
	if conflict != nil {
		return nil, conflict
	}
	err := fault.New(code, "write network %s: %d of %d member clusters were updated, %d are required", s.name, len(done.replicas), len(r.replicas), need).Wrap(errors.Join(errs...))
	if code == fault.Transient {
		return nil, err.Hint("%s when the clusters are reachable", remedy.CommandAgain)
	}
	return nil, err
}

func (s *Store) isFailing(cluster string) bool {
	_, failing := s.failing.Load(cluster)
	return failing
}

// reportDiscarded reports the edits of a copy that a write has replaced.
func (s *Store) reportDiscarded(ctx context.Context, r *record, cluster string) {
	for _, c := range where(r.copies(), func(c *replica) bool { return c.cluster == cluster }) {
		for _, name := range slices.Sorted(maps.Keys(r.sources)) {
			if c.edited(name) && c.sections[name].digest != r.sources[name].sections[name].digest {
				field := strings.Replace(name, membership, "wanted or spec.retired", 1)
				note := fmt.Sprintf("an edit of spec.%s in cluster %s was discarded, because that field was also changed in another member; repeat the edit if it is still needed", field, cluster)
				s.log.Warn(note)
				_ = s.Event(ctx, r.network, Warning, v1alpha1.EventOverridden, "replicate", note) // the log has it
			}
		}
	}
}

// withoutManifestWanted replaces a spec.wanted that is ignored because a manifest wrote it. If it were
// replicated, Rollcall would be its field manager in the other copies, and it would take effect there.
func (r *record) withoutManifestWanted(want document) document {
	spec := part(want, "spec")
	if spec["wanted"] != int64(r.network.Spec.Wanted) || DesiredFor(r.network, Facts{}).Copied == "" {
		return want
	}
	want = maps.Clone(want)
	want["spec"] = withCount(spec, "wanted", r.acceptedCount(want))
	return want
}

func (r *record) acceptedCount(want document) int64 {
	count, _ := part(want, "status")["wanted"].(int64)
	return cmp.Or(count, int64(r.network.Status.Wanted))
}

// validatorsFor returns spec.validators for one copy. Whether that field is a request depends on its writer,
// so a user's value stays in its cluster until a plan accepts it.
func (r *record) validatorsFor(c *replica, want document) int64 {
	count, _ := part(want, "spec")["validators"].(int64)
	token, _ := part(want, "spec")["token"].(int64)
	accepted := r.acceptedCount(want)
	ownVersion := c.stamp.Sections[membership]
	sameVersion := c.stamp.Sections != nil && ownVersion.compare(r.countSource.stamp.Sections[membership]) == 0
	acceptsPlan := token > r.network.Spec.Token && count == accepted
	switch {
	case c.cluster == r.countSource.cluster, acceptsPlan, count != int64(r.network.Spec.Validators):
		return count
	case sameVersion && c.writtenAt("validators", false) > 0:
		count = int64(c.network.Spec.Validators)
	default:
		count = cmp.Or(accepted, count)
	}
	if limits := r.network.Spec.Safety; count < int64(limits.MinValidators) || count > int64(limits.MaxValidators) {
		return 0 // the API server would reject the new limits
	}
	return count
}

// withCount returns a spec with a field set, or removed for 0.
func withCount(spec document, field string, count int64) document {
	spec = maps.Clone(spec)
	spec[field] = count
	if count == 0 {
		delete(spec, field)
	}
	return spec
}
