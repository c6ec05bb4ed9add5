package network

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// renamed is an upgrade as a later version would have it: spec.size became
// spec.validators.
func renamed(o map[string]any) bool {
	spec, _ := o["spec"].(map[string]any)
	size, old := spec["size"]
	if !old {
		return false
	}
	delete(spec, "size")
	if _, set := spec["validators"]; !set {
		spec["validators"] = size
	}
	return true
}

func TestUpgradesLeaveWhatWasReadAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	stored := map[string]any{"spec": map[string]any{"size": int64(5)}}
	once := applySchemaUpgrades(stored, []SchemaUpgrade{renamed})
	require.Equal(t, map[string]any{"spec": map[string]any{"validators": int64(5)}}, once)
	require.Equal(t, map[string]any{"spec": map[string]any{"size": int64(5)}}, stored, "what is stored is compared with later")
	require.Equal(t, once, applySchemaUpgrades(once, []SchemaUpgrade{renamed}), "an object in the new form is left alone")
}

func TestTheRosterFollowsTheListOfNames(t *testing.T) {
	t.Parallel()
	entry := func(ordinal int64, name, state string) map[string]any {
		return map[string]any{"ordinal": ordinal, "name": name, "state": state}
	}
	object := func(roster ...any) map[string]any {
		return map[string]any{
			"spec":   map[string]any{"workload": map[string]any{"names": []any{"bob", "alice", "erin"}}},
			"status": map[string]any{"roster": roster},
		}
	}
	// Carol and Dave aren't listed any more: she has a stake.
	o := object(entry(0, "alice", "Bonded"), entry(1, "bob", "Bonded"), entry(2, "carol", "Bonded"), entry(3, "dave", "Unstaked"))
	require.True(t, renumberRoster(o))
	require.Equal(t, object(entry(0, "bob", "Bonded"), entry(1, "alice", "Bonded"), entry(3, "carol", "Bonded")), o)
	require.False(t, renumberRoster(o))
	one := map[string]any{"spec": map[string]any{}, "status": map[string]any{"roster": []any{map[string]any{"ordinal": int64(7)}}}}
	require.False(t, renumberRoster(one), "a network with one StatefulSet stays as it is")
}

func TestAPendingTransitionStaysWithItsName(t *testing.T) {
	t.Parallel()
	transition := map[string]any{"kind": "Handover"}
	o := map[string]any{
		"spec": map[string]any{"workload": map[string]any{"names": []any{"bob", "alice"}}},
		"status": map[string]any{"roster": []any{
			map[string]any{"ordinal": int64(0), "name": "alice", "state": "Bonded", "transition": transition},
			map[string]any{"ordinal": int64(1), "name": "carol", "state": "Unknown", "transition": transition},
		}},
	}
	require.True(t, renumberRoster(o))
	require.Equal(t, map[string]any{"roster": []any{
		map[string]any{"ordinal": int64(1), "name": "alice", "state": "Bonded", "transition": transition},
		map[string]any{"ordinal": int64(2), "name": "carol", "state": "Unknown", "transition": transition},
	}}, o["status"])
}

// Upgrades of this version must not change what this version writes.
func TestUpgradesOfThisVersionAreIdempotent(t *testing.T) {
	t.Parallel()
	object := map[string]any{"apiVersion": "rollcall.dev/v1alpha1", "kind": "ValidatorNetwork", "spec": map[string]any{"validators": int64(4)}}
	for i, u := range SchemaUpgrades {
		u(object)
		require.False(t, u(object), "upgrade %d", i)
	}
}
