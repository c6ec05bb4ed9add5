package roster

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file decides which validators a network should have. The members are the validators that the last scaling
// operation chose to stake. A retired validator was removed by name, and stays out at any validator count. A
// candidate is any other validator that could be added. A Layout lists the validators in the order in which they
// join, and identifies each by a number, its ordinal.

// HasSetValidatorCount reports whether an operation has set the network's validator count.
// Either of these shows it:
//   - The history has a successful scaling operation.
//   - status.manifests, which lists the count that each client has written to the spec, has an entry for Rollcall
//     itself.
func HasSetValidatorCount(vnet *v1alpha1.ValidatorNetwork) bool {
	hasSetCount := func(op v1alpha1.Operation) bool {
		return op.Phase == v1alpha1.OperationSucceeded &&
			slices.Contains([]string{"scale-up", "scale-down", "remove", "replace", "restore-state"}, op.Type)
	}
	if op := vnet.Status.LastOperation; op != nil && hasSetCount(*op) {
		return true
	}
	return slices.ContainsFunc(vnet.Status.History, hasSetCount) ||
		slices.ContainsFunc(vnet.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldmanager.RollcallName })
}

func rosterEntryName(vnet *v1alpha1.ValidatorNetwork, entry v1alpha1.RosterEntry) string {
	return cmp.Or(entry.Name, PodName(vnet.Spec.Workload.StatefulSet, int(entry.Ordinal)))
}

func hasStake(entry v1alpha1.RosterEntry) bool { return chain.Status(entry.State).IsEligible() }

// preferredCandidates returns the validators that join before any other candidate. First come the validators that
// still have a stake. Then come those that a user has removed from spec.retired since the last scaling operation.
func preferredCandidates(vnet *v1alpha1.ValidatorNetwork) []string {
	var staked, unretired []string
	for _, entry := range vnet.Status.Roster {
		switch name := rosterEntryName(vnet, entry); {
		case hasStake(entry):
			staked = append(staked, name)
		case slices.Contains(vnet.Status.Retired, name): // the caller ignores those that are still in spec.retired
			unretired = append(unretired, name)
		}
	}
	return slices.Concat(staked, unretired)
}

// HasMembers reports whether an operation has recorded the network's members. Until then, a network with a count of N
// consists of the first N validators of the layout.
func (l Layout) HasMembers() bool { return len(l.members) > 0 }

// Members returns the members that are not retired, in ascending order.
func (l Layout) Members() Ordinals { return Ordinals(l.nonRetiredOrdinals(l.members)).Union(nil) }

// nonRetiredOrdinals returns the ordinals of the names that exist and are not retired, in the same order.
func (l Layout) nonRetiredOrdinals(names []string) (ordinals []int) {
	for _, name := range names {
		if ordinal, ok := l.validatorNamed(name); ok && ordinal >= l.firstOrdinal && !l.IsRetired(ordinal) {
			ordinals = append(ordinals, ordinal)
		}
	}
	return ordinals
}

// Names returns the names of validators.
func (l Layout) Names(validators Ordinals) []string {
	names := make([]string, len(validators))
	for i, ordinal := range validators {
		names[i] = l.Name(ordinal)
	}
	return names
}

// ListedValidators returns the validators of spec.workload.names. It is empty if all validators share one
// StatefulSet.
func (l Layout) ListedValidators() (all Ordinals) {
	for ordinal := range l.listedCount {
		all = append(all, ordinal)
	}
	return all
}

// ValidatorsForCount returns the validators that the network has at the given count. A count below the number of members
// drops the last members, and a higher count adds the next candidates. If there are too few candidates, it
// returns all of them together with an error.
func (l Layout) ValidatorsForCount(count int) (Ordinals, error) {
	validators := l.Members()
	if len(validators) >= count {
		return validators[:count], nil
	}
	add := func(ordinal int) {
		if len(validators) >= count || l.IsRetired(ordinal) || l.IsUnlisted(ordinal) {
			return
		}
		if i, found := slices.BinarySearch(validators, ordinal); !found {
			validators = slices.Insert(validators, i, ordinal)
		}
	}
	for _, ordinal := range l.nonRetiredOrdinals(l.preferredCandidates) {
		add(ordinal)
	}
	for ordinal := l.firstOrdinal; len(validators) < count; ordinal++ {
		if l.IsUnlisted(ordinal) {
			return validators, fault.New(fault.Config, "the desired count is %d, but only %d of the %d listed validators are not retired",
				count, len(validators), l.listedCount).
				WithAdvice("%s", l.AppendAddCandidateAdvice(remedy.New("add a name to spec.workload.names, or %s",
					remedy.ChooseCount.WithText("lower the count")), ordinal))
		}
		add(ordinal)
	}
	return validators, nil
}

// DefaultMaxValidators is the CRD's default, for a network that the API server has not stored yet.
const DefaultMaxValidators = 16

// PossibleValidators returns the members, the retired validators and all candidates that the spec's names and limits allow.
func (l Layout) PossibleValidators(vnet *v1alpha1.ValidatorNetwork) Ordinals {
	// A replacement starts one validator more than the maximum. The error means that the spec lists fewer names.
	ordinals, _ := l.ValidatorsForCount(cmp.Or(int(vnet.Spec.Safety.MaxValidators), DefaultMaxValidators) + 1)
	for _, entry := range vnet.Status.Roster {
		ordinals = append(ordinals, int(entry.Ordinal))
	}
	for _, name := range l.ListedRetiredNames() {
		if ordinal, ok := l.Ordinal(name); ok {
			ordinals = append(ordinals, ordinal)
		}
	}
	return ordinals.Union(l.ListedValidators())
}

// CandidateAnnotation is set on a key Secret that the command add-candidate has generated. Its value is the
// validator's name.
const CandidateAnnotation = "rollcall.dev/candidate"

// CanGenerateKeys reports whether the command add-candidate can generate validator keys for this chain.
func (l Layout) CanGenerateKeys() bool { return l.canGenerateKeys }

// AppendAddCandidateAdvice appends the add-candidate command to advice, if that command supports the chain.
func (l Layout) AppendAddCandidateAdvice(advice remedy.Advice, ordinal int) remedy.Advice {
	name := l.Name(ordinal)
	switch {
	case !l.canGenerateKeys:
		return advice
	case l.IsUnlisted(ordinal):
		name = "NAME"
	}
	return remedy.New("%s; for a new validator without keys, run: %s", advice, remedy.AddCandidate(name))
}

// NextValidatorToJoin returns the validator that joins when the validator count rises from count to count+1. If
// spec.workload.names has no name left, IsUnlisted is true for the result.
func (l Layout) NextValidatorToJoin(count int) int {
	// The errors mean that there are too few names. before and after are then equal, and the result is endOrdinal.
	before, _ := l.ValidatorsForCount(count)
	after, _ := l.ValidatorsForCount(count + 1)
	return append(after.Without(before), l.endOrdinal())[0]
}

// SkippedValidators returns the validators that are neither members nor retired, but have a lower ordinal than some
// member. For example, with the members 0, 1 and 3, validator 2 is skipped. Such gaps result from an edit of
// spec.retired or spec.workload.names.
func (l Layout) SkippedValidators() (skipped Ordinals) {
	members := l.Members().LowerThan(l.endOrdinal())
	if len(members) == 0 {
		return nil
	}
	for ordinal := l.firstOrdinal; ordinal < members[len(members)-1]; ordinal++ {
		if !members.Has(ordinal) && !l.IsRetired(ordinal) {
			skipped = append(skipped, ordinal)
		}
	}
	return skipped
}

// IsRetiredOrSkipped reports whether a validator is retired or skipped. Its pod, if any, then does not count as a
// validator.
func (l Layout) IsRetiredOrSkipped(ordinal int) bool {
	return l.IsRetired(ordinal) || l.SkippedValidators().Has(ordinal)
}

// ValidatorCountForReplicas converts the replica count of the shared StatefulSet into a number of validators.
//
// Retired validators never count. Skipped validators count only if the replicas reach beyond the last member. For
// example, with the members 0, 1 and 3:
//   - 4 replicas mean 3 validators. Pod 2 exists only because a StatefulSet cannot omit an ordinal.
//   - 5 replicas mean 5 validators. Pod 4 is a request for a new validator, and validator 2 must join before
//     validator 4.
func (l Layout) ValidatorCountForReplicas(replicas int) int {
	var pods Ordinals
	for ordinal := l.firstOrdinal; ordinal < l.firstOrdinal+replicas; ordinal++ {
		if !l.IsRetired(ordinal) {
			pods = append(pods, ordinal)
		}
	}
	counted := pods.Without(l.SkippedValidators())
	if len(counted.Without(l.Members())) > 0 {
		return len(pods)
	}
	return len(counted)
}

// withMembers returns a copy of the layout that has the network's members and preferred candidates.
func (l Layout) withMembers(vnet *v1alpha1.ValidatorNetwork) Layout {
	// Only a test can switch off the recorded members, to show why they are needed. Without them, the first validators
	// of spec.workload.names would be staked, so reordering that list would change which validators are staked.
	if guardswitch.DisabledByTest("members-by-name") {
		return l
	}
	l.members = Members(vnet)
	if l.HasMembers() {
		l.preferredCandidates = preferredCandidates(vnet)
	}
	return l
}
