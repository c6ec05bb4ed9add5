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

// This file writes a network that spans several Kubernetes clusters (its member clusters) to a majority of them. Each
// cluster has a copy of the ValidatorNetwork. A copy's stamp is an annotation with the version of each section of its
// spec; see stamp.go.
//
// A "count" is a desired number of validators. It is requested in spec.validators or spec.wanted, and is recorded in
// status.wanted once a run (the Workflow or Job of an operation) has accepted it. A token is the fencing token of the
// network's lock, which increases with each run.

// Sync is like Get, but also replicates edits of the spec to a majority of the member clusters. It needs no lock. A
// copy can look outdated merely because another process is still writing to it. Sync therefore repairs an outdated copy
// only if it has not changed since the previous call.
func (s *Store) Sync(ctx context.Context) (n *v1alpha1.ValidatorNetwork, err error) {
	err = s.retryConflicts(ctx, func(ctx context.Context) error {
		current, err := s.read(ctx)
		if err != nil {
			return err
		}
		n = current.network
		if current.isReplicated() && (s.staysOutdated(current) || current.hasUnreplicatedEdits()) {
			n, err = s.replicate(ctx, current, current.document)
		}
		return err
	})
	return n, err
}

// staysOutdated reports whether a copy is outdated, and has not changed since the previous call.
func (s *Store) staysOutdated(current *mergedNetwork) (stays bool) {
	for _, c := range current.existingCopies() {
		if current.outdatedReason(c) != "" {
			previousVersion, _ := s.outdatedVersions.Swap(c.cluster, c.network.ResourceVersion)
			stays = stays || previousVersion == c.network.ResourceVersion
		}
	}
	return stays
}

// isReplicated reports whether the network was merged from the copies of member clusters.
func (r *mergedNetwork) isReplicated() bool { return r.sectionSources != nil }

// hasUnreplicatedEdits reports whether the spec has content that no write has tried to replicate: a user's edit, or a
// spec that has never been stamped.
func (r *mergedNetwork) hasUnreplicatedEdits() bool {
	return r.stampRevision == 0 || slices.ContainsFunc(r.existingCopies(), r.hasEdit)
}

// isDurable reports whether the merged network survives the loss of any minority of its clusters.
func (r *mergedNetwork) isDurable() bool {
	if !r.isReplicated() {
		return true
	}
	if r.hasUnreplicatedEdits() {
		return false
	}
	upToDate := filterCopies(r.existingCopies(), func(c *replica) bool { return r.outdatedReason(c) == "" })
	return len(upToDate) >= kube.Majority(len(r.replicas))
}

// outdatedReason describes how a copy is outdated; empty if it is up to date.
func (r *mergedNetwork) outdatedReason(c *replica) string {
	if c.network == nil {
		return "the ValidatorNetwork does not exist there"
	}
	if c.network.Spec.Token < r.network.Spec.Token {
		return fmt.Sprintf("its spec has token %d, the newest is %d", c.network.Spec.Token, r.network.Spec.Token)
	}
	for _, name := range slices.Sorted(maps.Keys(r.sectionSources)) {
		if c.stamp.Sections[name] != r.sectionSources[name].stamp.Sections[name] {
			return "it has missed a change of spec." + name
		}
	}
	if !slices.ContainsFunc(r.newestStatusCopies, func(o *replica) bool { return o.cluster == c.cluster }) {
		return fmt.Sprintf("its status has token %d revision %d, the newest is %d revision %d",
			c.network.Status.Token, c.network.Status.Revision, r.network.Status.Token, r.network.Status.Revision)
	}
	return ""
}

// replicate writes the spec of desired, and its status if it has one. It returns when a majority of the clusters has
// them.
func (s *Store) replicate(ctx context.Context, current *mergedNetwork, desired document) (*v1alpha1.ValidatorNetwork, error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.New(fault.Transient, "write network %s: %w", s.name, err)
	}
	s.clearCache()
	desired = current.withoutIgnoredCount(desired)
	stamp, err := json.Marshal(current.nextStamp(desired))
	if err != nil {
		return nil, fmt.Errorf("encode network: %w", err)
	}
	var names []string
	targets, specs := map[string]replica{}, map[string]document{}
	for _, c := range current.replicas {
		if !c.hasResponded() {
			continue
		}
		if reason := current.outdatedReason(&c); reason != "" && current.stampRevision > 0 && !s.isFailing(c.cluster) {
			s.log.Warn("updating an outdated copy in a member cluster", "cluster", c.cluster, "because", reason)
		}
		specs[c.cluster] = withCount(objectField(desired, "spec"), "validators", current.validatorsFor(&c, desired))
		c.nextStamp = string(stamp)
		// If a user has edited this copy, write to it before the others, and give up on a conflict. Suppose that the
		// user edits the copy a second time right now, so that the write to it conflicts. If the other copies were
		// written anyway, they would have the first edit with a higher version than this copy has. The next merge would
		// prefer that version, and discard the second edit.
		//
		// If no copy has a stamp yet, the copy that provides spec.validators is written first in the same way.
		if current.hasEdit(&c) || current.stampRevision == 0 && c.cluster == current.countSource.cluster {
			if err := s.patchSpec(ctx, &c, specs[c.cluster]); apierrors.IsConflict(err) {
				return nil, err
			}
		}
		names = append(names, c.cluster)
		targets[c.cluster] = c
	}
	results := laggard.Gather(ctx, &s.slowClusters, 2*s.clients.Timeout(), names, func(ctx context.Context, name string) replica {
		c := targets[name]
		c.err = s.writeReplica(ctx, &c, desired, specs[name], current.network.Generation)
		return c
	}, graceAfterMajority(kube.Majority(len(current.replicas)), func(c replica) bool { return c.err == nil }))
	return s.evaluateWriteResults(ctx, current, results)
}

// evaluateWriteResults evaluates the clusters' responses to a write. It returns the written network if a majority
// succeeded.
func (s *Store) evaluateWriteResults(ctx context.Context, current *mergedNetwork, results []replica) (*v1alpha1.ValidatorNetwork, error) {
	for _, c := range current.replicas {
		if !c.hasResponded() {
			results = append(results, replica{cluster: c.cluster, err: explainAPIError(c.err, "get", s.clients.Namespace, s.name)})
		}
	}
	slices.SortFunc(results, func(a, b replica) int { return cmp.Compare(a.cluster, b.cluster) })
	written, code := &mergedNetwork{localReplica: current.localReplica}, fault.Transient
	errs := []error{ctx.Err()} // not nil if ctx ended before all clusters had responded
	var conflict error
	for _, result := range results {
		switch {
		case result.err == nil:
			s.failingClusters.Delete(result.cluster)
			s.reportDiscarded(ctx, current, result.cluster)
			written.replicas = append(written.replicas, result)
			if result.cluster == s.cluster || result.uid() == current.localReplica.uid() {
				written.localReplica = result
			}
		case fault.HasCode(result.err, fault.LockLost):
			return nil, result.err
		case apierrors.IsConflict(result.err):
			conflict = result.err
		default:
			errs = append(errs, fmt.Errorf("cluster %s: %w", result.cluster, result.err))
			if fault.HasCode(result.err, fault.Config) {
				code = fault.Config
			}
			if _, alreadyLogged := s.failingClusters.Swap(result.cluster, true); !alreadyLogged {
				s.log.Warn("failed to update the ValidatorNetwork in a member cluster", "error", errs[len(errs)-1])
			}
		}
	}
	majority := kube.Majority(len(current.replicas))
	if len(written.replicas) >= majority {
		if err := written.merge(s.schemaUpgrades); err != nil {
			return nil, err
		}
		s.cacheCopies(written)
		return written.network, nil
	}
	if conflict != nil {
		return nil, conflict
	}
	err := fault.New(code, "write network %s: %d of %d member clusters were updated, %d are required",
		s.name, len(written.replicas), len(current.replicas), majority).
		Wrap(errors.Join(errs...))
	if code == fault.Transient {
		return nil, err.WithAdvice("%s when the clusters are reachable", remedy.RunCommandAgain)
	}
	return nil, err
}

func (s *Store) isFailing(cluster string) bool {
	_, failing := s.failingClusters.Load(cluster)
	return failing
}

// reportDiscarded logs, and records as an Event, each user's edit in a cluster's copy that the write has overwritten.
func (s *Store) reportDiscarded(ctx context.Context, current *mergedNetwork, cluster string) {
	for _, c := range filterCopies(current.existingCopies(), func(c *replica) bool { return c.cluster == cluster }) {
		for _, name := range slices.Sorted(maps.Keys(current.sectionSources)) {
			if c.isSectionEdited(name) && c.sections[name].digest != current.sectionSources[name].sections[name].digest {
				field := strings.Replace(name, membershipSection, "wanted or spec.retired", 1)
				note := fmt.Sprintf(
					"an edit of spec.%s in cluster %s was discarded, because that field was also changed in another member; repeat the edit if it is still needed",
					field, cluster)
				s.log.Warn(note)
				_ = s.RecordEvent(ctx, current.network, EventWarning, v1alpha1.EventOverridden, "replicate", note) // the log has the same text
			}
		}
	}
}

// withoutIgnoredCount replaces spec.wanted with the accepted count if the field was set by applying a manifest.
// Manifests must use spec.validators, so Rollcall ignores a spec.wanted whose field manager is a tool that applies
// manifests. If Rollcall copied that value to the other clusters, it would become the value's field manager there, and
// the value would no longer be ignored.
func (r *mergedNetwork) withoutIgnoredCount(desired document) document {
	spec := objectField(desired, "spec")
	if spec["wanted"] != int64(r.network.Spec.Wanted) || ResolveDesiredCount(r.network, CountInputs{}).IgnoredManager == "" {
		return desired
	}
	desired = maps.Clone(desired)
	desired["spec"] = withCount(spec, "wanted", r.acceptedCount(desired))
	return desired
}

// acceptedCount returns the count that a run has accepted: status.wanted of desired, or else of the merged network.
func (r *mergedNetwork) acceptedCount(desired document) int64 {
	count, _ := objectField(desired, "status")["wanted"].(int64)
	return cmp.Or(count, int64(r.network.Status.Wanted))
}

// validatorsFor returns the spec.validators to write to one copy.
//
// Rollcall decides by the field manager whether a value of spec.validators is a request to scale. A value that Rollcall
// copies to another cluster has Rollcall as its manager there, so its real origin is lost. A value that a user or a
// manifest has set therefore stays in its own cluster until a run accepts it.
func (r *mergedNetwork) validatorsFor(target *replica, desired document) int64 {
	count, _ := objectField(desired, "spec")["validators"].(int64)
	token, _ := objectField(desired, "spec")["token"].(int64)
	accepted := r.acceptedCount(desired)
	ownVersion := target.stamp.Sections[membershipSection]
	sameVersion := target.stamp.Sections != nil && ownVersion.compare(r.countSource.stamp.Sections[membershipSection]) == 0
	// A run raises spec.token when it accepts a count.
	acceptsPlan := token > r.network.Spec.Token && count == accepted
	switch {
	case target.cluster == r.countSource.cluster, acceptsPlan, count != int64(r.network.Spec.Validators):
		return count
	case sameVersion && target.writtenAt("validators", excludeRunWrites) > 0:
		count = int64(target.network.Spec.Validators) // keep the value that a user or a manifest has set in this copy
	default:
		count = cmp.Or(accepted, count)
	}
	if limits := r.network.Spec.Safety; count < int64(limits.MinValidators) || count > int64(limits.MaxValidators) {
		// The API server rejects a spec whose count is outside of spec.safety's limits. Omit the count, so that changed
		// limits can still be written to this copy.
		return 0
	}
	return count
}

// withCount returns a copy of spec in which field is set to count. If count is 0, the field is removed.
func withCount(spec document, field string, count int64) document {
	spec = maps.Clone(spec)
	spec[field] = count
	if count == 0 {
		delete(spec, field)
	}
	return spec
}
