package genesis_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

func TestEditsOfRecordedInputs(t *testing.T) {
	t.Parallel()
	const settings = "staking: {params: {max_validators: 5}}"
	environment := []string{"HOME=/tmp", "ROLLCALL_GENESIS_STAGE=store", "ROLLCALL_GENESIS_FEE=", "ROLLCALL_GENESIS_STAKE=1stake"}
	stored := map[string]string{genesis.InputsEntry: genesis.InputsOf([]byte(settings), environment).Encode()}
	for name, scene := range map[string]struct {
		settings    string
		environment []string
		want        []string
	}{
		"another format and stage": {"# comment\nstaking:\n  params:\n    max_validators: \"5\"", []string{"ROLLCALL_GENESIS_STAGE=draft", "ROLLCALL_GENESIS_STAKE=1stake"}, nil},
		"an unknown environment":   {settings, nil, nil},
		"a removed setting":        {"", nil, []string{"staking.params.max_validators in genesis.yaml is unset, but was 5"}},
		"an added setting":         {settings + "\ngov: {params: {quorum: '0.5'}}", nil, []string{"gov.params.quorum in genesis.yaml is 0.5, but was unset"}},
		"an invalid file":          {"a: b: c", nil, []string{"genesis.yaml is not valid any more"}},
		"other variables": {settings, []string{"ROLLCALL_GENESIS_FEE=2stake"},
			[]string{"ROLLCALL_GENESIS_FEE is 2stake, but was unset", "ROLLCALL_GENESIS_STAKE is unset, but was 1stake"}},
	} {
		require.Equal(t, scene.want, genesis.InputsOf([]byte(scene.settings), scene.environment).EditsSince(stored), name)
	}
}

func TestAnEditAtTheEndOfALongValue(t *testing.T) {
	t.Parallel()
	long := "bank: {note: " + strings.Repeat("x", 5000)
	record := genesis.InputsOf([]byte(long+"a}"), nil).Encode()
	require.Less(t, len(record), 500)
	require.Len(t, genesis.InputsOf([]byte(long+"b}"), nil).EditsSince(map[string]string{genesis.InputsEntry: record}), 1)
}

func TestEditsOfAGenesisWithoutRecordedInputs(t *testing.T) {
	t.Parallel()
	stored := map[string]string{"genesis.json": `{"app_state": {"bank": {"balances": [{"address": "a"}, {"address": "b"}]},
		"poa": {"admin": "cosmos1a"}, "slashing": {"params": {"window": "120"}}, "staking": {"params": {"max_validators": 5}}}}`}
	const unedited = "bank: {balances: [{address: a}]}\npoa: {admin: '{account}'}\nslashing: {params: {window: 120}}\nabsent: {a: 1}\n"
	environment := []string{"ROLLCALL_GENESIS_STAKE=1stake"}
	require.Empty(t, genesis.InputsOf([]byte(unedited), environment).EditsSince(stored))

	edited := genesis.InputsOf([]byte(unedited+"staking: {params: {max_validators: 10}}"), environment)
	require.Equal(t, []string{"staking.params.max_validators in genesis.yaml is 10, but was 5"}, edited.EditsSince(stored))
	require.Empty(t, edited.EditsSince(map[string]string{"chain_id": "joined-1"}), "a network that has joined a chain stores no genesis")
}
