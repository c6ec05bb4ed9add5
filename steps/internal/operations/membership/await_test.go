package membership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneOfTheJoiningValidatorsIsEnough(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		missing, joining []int
		want             bool
	}{
		"all are there":                              {want: true},
		"all are there, some to be staked":           {joining: []int{4, 5}, want: true},
		"one of those to be staked is there":         {missing: []int{5}, joining: []int{4, 5}, want: true},
		"none of those to be staked is there":        {missing: []int{4, 5}, joining: []int{4, 5}},
		"the only one to be staked isn't there":      {missing: []int{4}, joining: []int{4}},
		"a validator with a stake isn't there":       {missing: []int{2}, joining: []int{4, 5}},
		"a pod is to go, and nobody is to be staked": {missing: []int{4}},
	} {
		missing := map[int]string{}
		for _, o := range c.missing {
			missing[o] = "pod to be ready"
		}
		require.Equal(t, c.want, areEnoughReady(missing, c.joining), name)
	}
}
