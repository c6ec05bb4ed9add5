package exec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const secretWords = "ranch abandon zoo"

// tool is a shell script in place of a chain's tool, for what no chain does on
// demand: hanging, flooding, printing keys.
func tool(t *testing.T, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tool")
	// A child that a parallel test forks during the write would keep the file open for writing,
	// and executing it would fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	return path
}

// with is a configuration for the tool, and what else it says.
func with(program, more string) map[string]string {
	return map[string]string{optionCommands: fmt.Sprintf(`
program: %s
timeout: 1m
voteForBlock: ^2$
statuses: {A: Bonded}
statusesWithoutStake: {A: Unstaked}
key: {args: [key, "{{.KeyFile}}"]}
account: {args: [account]}
operator: {args: [operator]}
node: {args: [node, "{{.Node}}"], results: {chainID: "{.id}", height: "{.height}"}}
set: {args: [set], results: {pubKeys: "{.v[*].k}", powers: "{.v[*].p}"}}
commit: {args: [commit], results: {addresses: "{.v[*].a}", votes: "{.v[*].f}"}}
record: {args: [record], results: {status: "{.s}", tokens: "{.t}"}}
tx: {args: [tx], results: {height: "{.h}", code: "{.c}"}}
stake: [{args: [sign], saveAs: signed}]
unstake: [{args: [sign], saveAs: signed}]
encode: {args: [encode]}
broadcast: {args: [broadcast], results: {code: "{.c}"}}
%s`, program, more)}
}

func made(t *testing.T, options map[string]string) *Adapter {
	t.Helper()
	a, err := New(options, "c", []chain.Endpoint{"http://a:1"})
	require.NoError(t, err)
	return a
}

func TestAConfigurationThatCantBeRightIsRefusedWithEveryProblem(t *testing.T) {
	t.Parallel()
	for more, says := range map[string]string{
		"nonsense: 1":                      `unknown field "nonsense"`,
		"timeout: 1ms":                     "timeout 1ms must be from 1s to 10m",
		"stakeAgain: [{args: [sign]}]":     "stakeAgain does not write the file signed",
		`encode: {args: ["{{.Keyfile}}"]}`: "unknown placeholder {{.Keyfile}}",
		`tx: {args: [x], results: {}}`:     "tx has no result height",
		`node: {args: [x], results: {height: "{.x", chainID: "{.y}"}}`: "node: result height",
		"statuses: {A: Happy}":                  `maps to "Happy"`,
		"sequenceTrouble: (":                    "sequenceTrouble",
		"program: ''":                           "`program` is missing",
		`encode: {args: [x], files: {../a: x}}`: "is not a plain file name",
	} {
		// The last of two equal keys counts.
		base := with("tool", "")[optionCommands]
		name, _, _ := strings.Cut(more, ":")
		var lines []string
		for line := range strings.Lines(base) {
			if !strings.HasPrefix(line, name+":") {
				lines = append(lines, line)
			}
		}
		_, err := New(map[string]string{optionCommands: strings.Join(lines, "") + more}, "c", []chain.Endpoint{"http://a:1"})
		require.True(t, fault.HasCode(err, fault.Config), "%s: %v", more, err)
		require.ErrorContains(t, err, says)
	}
	_, err := New(map[string]string{"x": "y"}, "c", []chain.Endpoint{"http://a:1"})
	require.ErrorContains(t, err, `unknown option "x"`)
}

func TestAToolThatMisbehaves(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		script  string
		endless bool
		code    fault.Code
		says    string
	}{
		"it hangs, with a child": {`sleep 3600 & sleep 3600`, true, fault.Transient, "timed out after 1s"},
		"it floods":              {`yes 0123456789012345678901234567890123456789012345678901234567890123456789`, true, fault.Transient, ""},
		"it prints too much":     {`echo '{"id":"c","height":"1"}'; head -c 17000000 /dev/zero`, false, fault.Transient, "more than 16 MiB"},
		"it fails":               {`echo no node >&2; exit 3`, false, fault.Transient, "exit code 3: no node"},
		"it prints no JSON":      {`echo '<html>'`, false, fault.Chain, "is not JSON"},
		"a field is missing":     {`echo '{}'`, false, fault.Chain, "chainID"},
		"a number is none":       {`echo '{"id":"c","height":"x"}'`, false, fault.Chain, "is not a number"},
		"another chain":          {`echo '{"id":"d","height":"1"}'`, false, fault.Config, `chain "d"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := made(t, with(tool(t, c.script), ""))
			if c.endless {
				a.Timeout.Duration = time.Second
			}
			_, err := a.Node(t.Context(), "http://a:1")
			require.True(t, fault.HasCode(err, c.code), "%v", err)
			require.ErrorContains(t, err, c.says)
		})
	}
	t.Run("it isn't there", func(t *testing.T) {
		t.Parallel()
		_, err := made(t, with("/nowhere/tool", "")).Node(t.Context(), "http://a:1")
		require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	})
	t.Run("the run is cancelled", func(t *testing.T) {
		t.Parallel()
		why := errors.New("lock lost")
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(why)
		_, err := made(t, with(tool(t, "sleep 60"), "")).Node(ctx, "http://a:1")
		require.ErrorIs(t, err, why)
	})
}

// A tool that shows the key shows it to nobody, and none is left behind.
func TestKeysStayInMemoryAndOutOfErrors(t *testing.T) {
	t.Parallel()
	seen := filepath.Join(t.TempDir(), "seen")
	a := made(t, with(tool(t, `
case $1 in
key) echo "$2" >`+seen+`; stat -c %a "$2" "$(dirname "$2")" >>`+seen+`; echo "I dislike ranch, $(cat "$2")" >&2
	cat "$2"; printf '%291s' .; exit 1 ;; # whose last 300 bytes begin in a word of the key
*) echo '{"id":"c","height":"1"}' ;;
esac`), ""))
	v := keys.Validator{Consensus: make([]byte, 32), Operator: keys.Secret(secretWords), Source: "Secret x"}
	_, err := a.Identity(v)
	require.Error(t, err)
	for word := range strings.FieldsSeq(secretWords) {
		require.NotContains(t, err.Error(), word)
	}
	require.NotContains(t, err.Error(), "andon", "nor half a word")
	require.ErrorContains(t, err, "Secret x")
	said, err := os.ReadFile(seen)
	require.NoError(t, err)
	lines := strings.Fields(string(said))
	require.Equal(t, []string{"600", "700"}, lines[1:])
	require.NoError(t, requireTmpfs(filepath.Dir(filepath.Dir(lines[0]))))
	require.NoFileExists(t, lines[0])
}

func TestAddressesAreDerivedOnceForEachValidator(t *testing.T) {
	t.Parallel()
	// Each address ends with the number of keys that the tool has loaded.
	a := made(t, with(tool(t, `
case $1 in
key) echo >>"$0.loads" ;;
*) echo "$1$(grep -c '' "$0.loads")" ;;
esac`), ""))
	for _, number := range []string{"1", "2", "1"} {
		key := []byte(strings.Repeat(number, 32))
		id, err := a.Identity(keys.Validator{Consensus: key, Operator: keys.Secret(secretWords)})
		require.NoError(t, err)
		require.Equal(t, chain.Identity{Address: keys.Address(key), PubKey: key, Account: "account" + number, Operator: "operator" + number}, id)
	}
	id, err := a.Identity(keys.Validator{Consensus: []byte(strings.Repeat("1", 32)), Operator: keys.Secret("a corrected key")})
	require.NoError(t, err)
	require.Equal(t, "operator4", id.Operator, "a known consensus key with another operator key")
}

func TestAKeyIsRedactedHoweverItIsWritten(t *testing.T) {
	t.Parallel()
	const key = "0xabcdef0123456789abcdef0123456789"
	for _, said := range []string{key, strings.ToUpper(key), key[2:], "key=" + key[2:] + "_"} {
		require.NotContains(t, strings.ToLower(redact("bad "+said+"!", keys.Secret(key), "")), key[2:], said)
	}
	for node, said := range map[string]string{
		"https://rpc.example/v1/hunter2-and-more":       "GET https://rpc.example/v1/hunter2-and-more: 403",
		"https://rpc.example/?key=hunter2-and-more&a=b": "no such key hunter2-and-more",
		"https://ana:hunter2@rpc.example/hunter2-again": "dial ana:hunter2@rpc.example/hunter2-again",
	} {
		require.NotContains(t, redact(said, nil, node), "hunter2", node)
	}
	require.Equal(t, "node validator-0 is down", redact("node validator-0 is down", nil, "http://validator-0:26657/rpc"))
	require.Equal(t, "a transaction [redacted]", redact("a transaction act", keys.Secret("act zoo"), ""), "other words stay whole")
}

func TestAToolThatShowsItsNodesPassword(t *testing.T) {
	t.Parallel()
	const node = "http://me:pass!word@a:1"
	for _, script := range []string{`echo "dial $2/status" >&2; exit 1`, `echo "dial $2/status"`} {
		_, err := made(t, with(tool(t, script), "")).Node(t.Context(), node)
		require.ErrorContains(t, err, "dial http://[redacted]@a:1/status")
		require.NotContains(t, err.Error(), "pass!word")
	}
}

// Blocks go on, a second each, but nobody can tell what is in them.
func TestAToolThatFindsNoTransactionEndsAtItsTimeoutHeight(t *testing.T) {
	t.Parallel()
	a := made(t, with(tool(t, `
case $1 in
node) echo "{\"id\":\"c\",\"height\":\"$(date +%s)\"}" ;;
record) echo '{"s":"A","t":"0"}' ;;
encode) echo AAAA ;;
broadcast) echo '{"c":"0"}' ;;
tx) echo "transaction indexing is disabled" >&2; exit 1 ;;
*) echo x ;;
esac`), "timeoutBlocks: 2"))
	v := keys.Validator{Consensus: make([]byte, 32), Operator: keys.Secret(secretWords)}
	_, err := a.Stake(t.Context(), chain.StakeRequest{Keys: v, Amount: "5"})
	require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
	require.ErrorContains(t, err, "is in no block up to")
	require.ErrorContains(t, err, "transaction indexing is disabled")
}

// The fake chain makes 25 blocks while the tool signs, and the default validity is 20 blocks.
func TestATransactionOfASlowToolHasNotExpiredWhenItIsSent(t *testing.T) {
	t.Parallel()
	options := with(tool(t, `
height=$(cat "$0.height" 2>/dev/null || echo 1)
case $1 in
node) echo "{\"id\":\"c\",\"height\":\"$height\"}" ;;
record) echo '{"s":"A","t":"0"}' ;;
sign) echo $((height + 25)) >"$0.height"; echo "$2" | tee "$0.until" ;;
encode) echo AAAA ;;
broadcast) if [ "$(cat "$0.until")" -gt "$height" ]; then echo '{"c":"0"}' | tee "$0.sent"; else echo '{"c":"30"}'; fi ;;
tx) [ -e "$0.sent" ] && echo "{\"h\":\"$height\",\"c\":\"0\"}" ;;
*) echo x ;;
esac`), "")
	options[optionCommands] = strings.ReplaceAll(options[optionCommands], "[sign]", `[sign, "{{.TimeoutHeight}}"]`)
	v := keys.Validator{Consensus: make([]byte, 32), Operator: keys.Secret(secretWords)}
	receipt, err := made(t, options).Stake(t.Context(), chain.StakeRequest{Keys: v, Amount: "5"})
	require.NoError(t, err)
	require.True(t, receipt.Sent)
}

func TestPlaceholdersAreFilledOnce(t *testing.T) {
	t.Parallel()
	d := PlaceholderValues{Height: 7, Moniker: "{{.KeyFile}}", KeyFile: "/secret"}
	require.Equal(t, "7 8 {{.KeyFile}}", fillPlaceholders("{{.Height}} {{.Next}} {{ .Moniker }}", d.byName()), "what stands in a value is no placeholder")
}

func FuzzAnswers(f *testing.F) {
	f.Add(`{"id":"c","height":"1","v":[{"k":"","p":"1","a":null,"f":2}],"s":"A","t":""}`)
	f.Add(`{"v":[[]]}`)
	f.Add(`null`)
	c, err := parseConfig(with("tool", ""))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, command := range []*Command{&c.Node, &c.Set, &c.Commit, &c.Record, &c.Tx} {
			a := commandOutput{command: command, text: []byte(text)}
			if err := decodeJSON(&a); err != nil {
				continue
			}
			for name := range command.results {
				_, _ = a.resultValues(name)
				_, _ = a.resultNumber(name, true)
			}
		}
		_, _ = consensusAddress(text)
		_ = redact(text, keys.Secret(secretWords), text)
	})
}

func TestOnlyACommandThatUsesTheTimeoutHeightLetsItsTransactionExpire(t *testing.T) {
	t.Parallel()
	require.True(t, setsTimeout(Command{Args: []string{"--timeout-height", "{{ .TimeoutHeight }}"}}))
	require.True(t, setsTimeout(Command{Files: map[string]string{"tx.json": `{"timeout_height":"{{.TimeoutHeight}}"}`}}))
	require.False(t, setsTimeout(Command{Args: []string{"--height", "{{.Height}}", "TimeoutHeight"}}))
}
