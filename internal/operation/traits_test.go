package operation

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhichOperationsHaveATrait(t *testing.T) {
	t.Parallel()
	for trait, c := range map[string]struct {
		has  func(Operation) bool
		want []Name
	}{
		"only stakes":      {Operation.OnlyStakes, []Name{ScaleUp}},
		"only unstakes":    {Operation.OnlyUnstakes, []Name{ScaleDown, Remove}},
		"scales down":      {Operation.ScalesDown, []Name{ScaleDown}},
		"removes":          {Operation.Removes, []Name{Remove}},
		"replaces":         {Operation.Replaces, []Name{Replace}},
		"unjails":          {func(o Operation) bool { return o.Unjails }, []Name{Unjail, Resync}},
		"changes a key":    {func(o Operation) bool { return o.ChangesKey }, []Name{Handover, Rotate}},
		"registers a key":  {func(o Operation) bool { return o.RegistersKey }, []Name{Rotate}},
		"selects its pods": {func(o Operation) bool { return o.SelectsPods }, []Name{Roll}},
		"waits for height": {func(o Operation) bool { return o.WaitsForHeight }, []Name{Upgrade}},
		"has two sides":    {func(o Operation) bool { return o.HasParameter(ParamSide) }, []Name{Handover}},
		"asks for consent": {func(o Operation) bool { return o.HasParameter(ParamYes) }, []Name{Resync}},
	} {
		var names []Name
		for _, o := range All {
			if c.has(o) {
				names = append(names, o.Name)
			}
		}
		assert.ElementsMatch(t, c.want, names, trait)
	}
}
