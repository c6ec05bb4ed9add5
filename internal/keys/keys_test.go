package keys_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	source = "Secret ns/validator-4-keys"
	entryC = "priv_validator_key.json"
	entryP = "pub_validator_key.json"
	entryO = "operator.mnemonic"
)

var entries = keys.Entries{Consensus: entryC, Public: entryP, Operator: entryO}

var (
	words12 = strings.Repeat("abandon ", 11) + "about"
	words24 = strings.Repeat("abandon ", 23) + "art"
	hexKey  = strings.Repeat("4f", 32)
)

// keyFile is a CometBFT key file; change alters it.
func keyFile(seed byte, change func(map[string]any)) []byte {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
	public := private.Public().(ed25519.PublicKey)
	file := map[string]any{
		"address":  keys.Address(public),
		"pub_key":  map[string]any{"type": "tendermint/PubKeyEd25519", "value": base64.StdEncoding.EncodeToString(public)},
		"priv_key": map[string]any{"type": "tendermint/PrivKeyEd25519", "value": base64.StdEncoding.EncodeToString(private)},
	}
	if change != nil {
		change(file)
	}
	raw, _ := json.Marshal(file)
	return raw
}

func secretOf(seed byte) string {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
	return base64.StdEncoding.EncodeToString(private)
}

// pocketKey is a private key as Pocket's LocalNet writes it.
func pocketKey(seed byte) string {
	return hex.EncodeToString(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)))
}

// saved is text in UTF-16.
func saved(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, u := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, u)
	}
	return string(b)
}

func numbered(words, form string) string {
	var b strings.Builder
	for i, w := range strings.Fields(words) {
		fmt.Fprintf(&b, form, i+1, w)
	}
	return b.String()
}

func TestLoad(t *testing.T) {
	t.Parallel()
	for name, operator := range map[string]string{
		"12 words": words12, "24 words": words24, "hex": hexKey,
		"words in capitals with odd spaces":  "  " + strings.ToUpper(strings.ReplaceAll(words24, " ", "\t\n ")) + "\n",
		"hex with a prefix and capital form": "0x" + strings.ToUpper(hexKey) + "\n",
		"a byte order mark":                  "\ufeff" + words24,
		"a word in each line, from Windows":  strings.ReplaceAll(words24, " ", "\r\n") + "\r\n\r\n",
		"UTF-16 of Windows":                  saved(binary.LittleEndian, "\ufeff"+words24+"\r\n"),
		"UTF-16 of other machines":           saved(binary.BigEndian, "\ufeff"+words24),
		"commas":                             strings.ReplaceAll(words24, " ", ", "),
		"a spreadsheet's row":                `"` + strings.ReplaceAll(words24, " ", `";"`) + `"`,
		"a list in JSON":                     `["` + strings.ReplaceAll(words24, " ", `", "`) + `"]`,
		"typographic quotes":                 "\u201c" + words24 + "\u201d",
		"no-break and invisible blanks":      "\u200b" + strings.ReplaceAll(words24, " ", "\u00a0"),
		"numbers":                            numbered(words24, "%d. %s\n"),
		"numbers with a nought":              numbered(words12, "%02d) %s\r\n"),
		"a quoted number":                    "'" + hexKey + "'",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v, err := keys.Load(map[string][]byte{entryC: keyFile(1, nil), entryO: []byte(operator)}, source, 4, entries)
			require.NoError(t, err)
			require.Equal(t, 4, v.Ordinal)
			require.Equal(t, source, v.Source)
			require.Len(t, v.Consensus, ed25519.PublicKeySize)
			require.Contains(t, []string{words12, words24, hexKey}, string(v.Operator))
		})
	}
}

func TestLoadSaysWhatIsWrongWithoutQuotingIt(t *testing.T) {
	t.Parallel()
	of := func(key string) func(map[string]any) map[string]any {
		return func(file map[string]any) map[string]any { return file[key].(map[string]any) }
	}
	public, private := of("pub_key"), of("priv_key")
	for name, c := range map[string]struct {
		consensus, operator []byte
		want                string
	}{
		"nothing there":             {nil, nil, "entry priv_validator_key.json: missing; entry operator.mnemonic: missing"},
		"empty entries":             {[]byte{}, []byte(" \n"), "entry priv_validator_key.json: empty; entry operator.mnemonic: empty"},
		"a huge entry":              {bytes.Repeat([]byte("x"), 1<<17), []byte(words12), "longer than"},
		"no JSON":                   {[]byte("hunter2"), []byte(words12), "not a CometBFT key file: the content is not JSON"},
		"JSON of another form":      {[]byte(`["hunter2"]`), []byte(words12), "not a CometBFT key file: the content is not JSON"},
		"a node key":                {[]byte(`{"priv_key":{"type":"tendermint/PrivKeyEd25519","value":"aHVudGVyMg=="}}`), []byte(words12), "pub_key.type"},
		"no base64":                 {keyFile(2, func(f map[string]any) { private(f)["value"] = "hunter2!" }), []byte(words12), "the content is not JSON in the expected format"},
		"another type of key":       {keyFile(2, func(f map[string]any) { private(f)["type"] = "tendermint/PrivKeySecp256k1" }), []byte(words12), "priv_key.type is tendermint/PrivKeySecp256k1, but"},
		"a short private key":       {keyFile(2, func(f map[string]any) { private(f)["value"] = "aHVudGVyMg==" }), []byte(words12), "priv_key.value has 7 bytes"},
		"a short public key":        {keyFile(2, func(f map[string]any) { public(f)["value"] = "aHVudGVyMg==" }), []byte(words12), "pub_key.value has 7 bytes"},
		"halves of two keys":        {keyFile(2, func(f map[string]any) { private(f)["value"] = secretOf(3) }), []byte(words12), "priv_key does not match pub_key"},
		"an address of another key": {keyFile(2, func(f map[string]any) { f["address"] = strings.Repeat("0", 40) }), []byte(words12), "address does not match pub_key"},
		"eleven words":              {keyFile(2, nil), []byte(strings.TrimSuffix(words12, " about")), "11 words"},
		"a word that isn't one":     {keyFile(2, nil), []byte(strings.Replace(words12, "about", "hunter2", 1)), "word 12 is not in the BIP39"},
		"one word too few":          {keyFile(2, nil), []byte(strings.TrimSuffix(words24, " art")), "23 words; a mnemonic has 12, 15, 18, 21 or 24"},
		"half of 24 words":          {keyFile(2, nil), []byte(strings.Repeat("abandon ", 12)), "checksum is wrong"},
		"a hex key with 0x":         {[]byte("0x" + pocketKey(2)), []byte(words12), "the key has a 0x prefix; remove the prefix"},
		"a wrong checksum":          {keyFile(2, nil), []byte(strings.Replace(words12, "about", "abandon", 1)), "checksum is wrong"},
		"swapped words":             {keyFile(2, nil), []byte("about " + strings.TrimSuffix(words12, " about")), "checksum is wrong"},
		"short hex":                 {keyFile(2, nil), []byte(hexKey[2:]), "a single word that is not 64 hex digits"},
		"one word":                  {keyFile(2, nil), []byte("hunter2"), "a single word that is not 64 hex digits"},
		"words in columns":          {keyFile(2, nil), []byte("1 abandon 7 abandon 2 abandon 8 abandon"), "numbered, but the numbers are not consecutive"},
		"an encoded mnemonic":       {keyFile(2, nil), []byte(base64.StdEncoding.EncodeToString([]byte(words24))), "base64-encoded twice"},
		"another code page":         {keyFile(2, nil), []byte(words24 + " hunter2\xe4"), "is not UTF-8 text"},
		"an encrypted key":          {keyFile(2, nil), []byte("-----BEGIN TENDERMINT PRIVATE KEY-----\nhunter2"), "--unarmored-hex"},
		"a wallet's JSON":           {keyFile(2, nil), []byte(`{"mnemonic":"hunter2"}`), "the content is JSON"},
		"a marked key file":         {append([]byte("\ufeff"), keyFile(2, nil)...), []byte(words12), "has a byte order mark"},
		"a key file in UTF-16":      {[]byte(saved(binary.LittleEndian, "\ufeff"+string(keyFile(2, nil)))), []byte(words12), "has a byte order mark"},
		"UTF-16 without a mark":     {keyFile(2, nil), []byte(saved(binary.LittleEndian, words12)), "not UTF-8 text"},
		"a comma too many":          {bytes.Replace(keyFile(2, nil), []byte("}}"), []byte("}\n,}"), 1), []byte(words12), "invalid JSON at line 2"},
		"an encoded key file":       {[]byte(base64.StdEncoding.EncodeToString(keyFile(2, nil))), []byte(words12), "base64-encoded twice"},
		"a key file from a letter":  {bytes.ReplaceAll(keyFile(2, nil), []byte(`"`), []byte("\u201d")), []byte(words12), "typographic quotes"},
		"a key file from a page":    {bytes.ReplaceAll(keyFile(2, nil), []byte(`:`), []byte(":\u00a0")), []byte(words12), "non-breaking or invisible spaces"},
		"a BLS key":                 {keyFile(2, func(f map[string]any) { public(f)["type"] = "cometbft/PubKeyBls12_381" }), []byte(words12), "cometbft/PubKeyBls12_381, but only ed25519 keys are supported"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := map[string][]byte{}
			if c.consensus != nil {
				data[entryC] = c.consensus
			}
			if c.operator != nil {
				data[entryO] = c.operator
			}
			v, err := keys.Load(data, source, 4, entries)
			require.Zero(t, v)
			require.True(t, fault.HasCode(err, fault.Config), "%v", err)
			require.ErrorContains(t, err, source+" entry ")
			require.ErrorContains(t, err, c.want)
			for _, secret := range []string{"hunter2", "aHVudGVy", "abandon", "about", hexKey[:8], secretOf(2), secretOf(3), pocketKey(2)[:8]} {
				require.NotContains(t, err.Error(), secret)
			}
		})
	}
}

func TestSecretsDoNotShow(t *testing.T) {
	t.Parallel()
	const value = "hunter2hunter2"
	v := keys.Validator{Ordinal: 4, Operator: keys.Secret(value), Source: source}
	outputs := map[string]string{}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d", "%c", "%U"} {
		outputs["secret "+verb] = fmt.Sprintf(verb, v.Operator)
		outputs["validator "+verb] = fmt.Sprintf(verb, v)
		outputs["pointer "+verb] = fmt.Sprintf(verb, &v)
		outputs["slice "+verb] = fmt.Sprintf(verb, []keys.Validator{v})
		outputs["error "+verb] = fmt.Errorf("wrap "+verb, v).Error() //nolint:err113 // printing is what is tested
	}
	for name, encode := range map[string]func(any) ([]byte, error){"json": json.Marshal, "xml": xml.Marshal} {
		for what, x := range map[string]any{"secret": v.Operator, "validator": v} {
			raw, err := encode(x)
			require.NoError(t, err)
			outputs[name+" "+what] = string(raw)
		}
	}
	var log bytes.Buffer
	for _, logger := range []*slog.Logger{slog.New(slog.NewJSONHandler(&log, nil)), slog.New(slog.NewTextHandler(&log, nil))} {
		logger.Info("loaded", "secret", v.Operator, "validator", v, "pointer", &v, "map", map[string]any{"k": v.Operator})
	}
	outputs["slog"] = log.String()

	for name, out := range outputs {
		for _, form := range []string{value, fmt.Sprintf("%x", value), fmt.Sprintf("%X", value), "104 117 110", base64.StdEncoding.EncodeToString([]byte(value)), "U+0068"} {
			require.NotContains(t, out, form, name)
		}
	}
	require.Equal(t, "[redacted]", fmt.Sprint(v.Operator))
	require.Contains(t, outputs["json validator"], `"Operator":"[redacted]"`)
}

func FuzzParseConsensus(f *testing.F) {
	f.Add(keyFile(1, nil))
	f.Add([]byte(`{"address":"","pub_key":{},"priv_key":null}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		pub, err := keys.ParseConsensus(raw)
		if err == nil && len(pub) != ed25519.PublicKeySize {
			t.Fatalf("a key of %d bytes", len(pub))
		}
	})
}

func FuzzParseOperator(f *testing.F) {
	f.Add([]byte(words12))
	f.Add([]byte(words24))
	f.Add([]byte(hexKey))
	f.Add([]byte("zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo wrong"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		secret, err := keys.ParseOperator(raw)
		if err != nil {
			return
		}
		// The normal form is its own normal form.
		again, err := keys.ParseOperator(secret)
		if err != nil || !bytes.Equal(again, secret) {
			t.Fatal("not stable")
		}
	})
}
