package history

import (
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	t.Parallel()
	h, err := Parse(`# A comment.
seed: 7
network: validators with the stakes [60 40] in 3 clusters, each, star, window=200

- in cluster b: roll validator-0 validator-1 --allow-pause (killed after effect 9)
- after effect 3 of the previous command: wait 1.5s; power off cluster c until the commands have ended
- resync validator-1 --snapshot URL, of a damaged archive [n=2]
- after "start the step plan": roll, without a retry (loses the reply to "delete the pod of validator-2 #2")
`)
	require.NoError(t, err)
	require.Equal(t, History{
		Seed: 7, Setup: Setup{Each: true, World: World{Stakes: Stakes{60, 40}, Clusters: 3, Topology: Star, Window: 200}},
		Actions: []Action{
			{Kind: RollOne, Cluster: 1, AndNext: true, AllowPause: true, Interruption: KillAfter, At: 9},
			{Kind: LoseCluster, Cluster: 2, During: 3, Delay: 1500 * time.Millisecond},
			{Kind: ResyncDamaged, Validator: 1, N: 2},
			{Kind: Roll, NoRetry: true, DuringEffect: "start the step plan", Interruption: LostReply, AtEffect: "delete the pod of validator-2 #2"},
		},
	}, h)
}

func TestParseIgnoresNoMistake(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"seed: 1\nroll":                      "line 2: a line must start with",
		"seed: x":                            "invalid syntax",
		"network: six validators":            "does not describe 1 to 20 validators",
		"network: five validators, ring":     `unknown property of a network: "ring"`,
		"network: five validators, window=x": `unknown property of a network: "window=x"`,
		"- scale up":                         `unknown action "scale up"`,
		"- roll (paused after effect 2)":     `unknown interruption "paused after"`,
		"- wait 3; roll":                     "missing unit",
		"- roll [m=1]":                       `would be played as "roll"`,
		"- roll validator-1 validator-3":     `would be played as "roll validator-1 validator-2"`,
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestEveryGeneratedHistoryIsRepeatableAndCanBeStored(t *testing.T) {
	t.Parallel()
	generators := maps.Clone(Families)
	generators["worlds"] = Worlds
	for name, generate := range generators {
		for seed := range uint64(300) {
			text := Format(generate(seed))
			parsed, err := Parse(text)
			require.NoError(t, err, "%s:\n%s", name, text)
			require.Equal(t, generate(seed), parsed, "%s:\n%s", name, text)
		}
	}
}

// A field that Options or Quantities omits would be lost in a stored history.
func TestEveryOptionAndQuantityIsStored(t *testing.T) {
	t.Parallel()
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Setup]()) {
		var h History
		switch value := reflect.ValueOf(&h.Setup).Elem().FieldByIndex(field.Index); value.Kind() {
		case reflect.Bool:
			value.SetBool(true)
		case reflect.Int:
			value.SetInt(3)
		}
		parsed, err := Parse(Format(h))
		require.NoError(t, err, field.Name)
		require.Equal(t, h, parsed, field.Name)
	}
}
