package cosmos

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file parses a transaction that a user has signed offline, and checks that it is the transaction that Rollcall
// has prepared.

// MaxSignedFileSize is the size limit of a signed transaction's file, in bytes. A transaction with seven
// signatures has about 4000 bytes.
const MaxSignedFileSize = 64 << 10

// SignedFile is a signed transaction, as written by the command "tx sign" or "tx multisign" of a chain's CLI.
type SignedFile struct {
	text   []byte
	tx     txJSON
	signer message // encoded SignerInfo
}

// ParseSignedFile parses a file in UTF-8 or UTF-16, with or without a byte order mark. Its error is a fault.Config.
// The error does not quote the content, except for field names, because
// a user may have passed a file with a private key by mistake.
func ParseSignedFile(content []byte) (*SignedFile, error) {
	file, err := parseSignedFile(content)
	if err != nil {
		return nil, fault.New(fault.Config, "the file is not a signed transaction").Because("%w", err).
			WithAdvice("follow the commands that %s prints, and submit the output of tx sign or tx multisign", remedy.ShowOnlyTx())
	}
	return file, nil
}

func parseSignedFile(content []byte) (*SignedFile, error) {
	if len(content) > MaxSignedFileSize {
		return nil, fmt.Errorf("it is larger than %d bytes", MaxSignedFileSize)
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	text = bytes.TrimSpace(text)
	var parts struct{ Body, Signatures json.RawMessage }
	var compact bytes.Buffer
	switch {
	case len(text) == 0:
		return nil, errors.New("it is empty")
	case json.Compact(&compact, text) != nil:
		return nil, errors.New("it is not JSON, or is incomplete")
	case json.Unmarshal(text, &parts) != nil, parts.Body == nil && parts.Signatures == nil:
		return nil, errors.New("it has no field body")
	case parts.Body == nil:
		return nil, errors.New("it holds only a signature; combine the signatures with tx multisign")
	}
	file := &SignedFile{text: compact.Bytes()}
	if err := json.Unmarshal(text, &file.tx); err != nil {
		if typeErr := new(json.UnmarshalTypeError); errors.As(err, &typeErr) {
			return nil, fmt.Errorf("field %s has the wrong type", typeErr.Field)
		}
		return nil, errors.New("a number or a base64 value is malformed")
	}
	switch signers, signatures := len(file.tx.AuthInfo.Signers), len(file.tx.Signatures); {
	case signatures == 0 || len(file.tx.Signatures[0]) == 0:
		return nil, errors.New("it has no signature")
	case signers != 1 || signatures != 1:
		return nil, fmt.Errorf("it has %d signers and %d signatures, but only the operator account may sign", signers, signatures)
	}
	file.signer, err = file.tx.AuthInfo.Signers[0].encode()
	return file, err
}

// JSON returns the transaction as compact JSON in UTF-8.
func (f *SignedFile) JSON() []byte { return f.text }

// Operator returns the first validator operator address (valoper) in the transaction's messages; empty if there is none.
func (f *SignedFile) Operator() string {
	for _, raw := range f.tx.Body.Messages {
		var addresses struct {
			Staking  string `json:"validator_address"`
			Slashing string `json:"validator_addr"`
		}
		if json.Unmarshal(raw, &addresses) == nil && addresses.Staking+addresses.Slashing != "" {
			return cmp.Or(addresses.Staking, addresses.Slashing)
		}
	}
	return ""
}

// offlineMemo returns the memo of a transaction that is signed offline. The memo includes the chain ID, because a
// signed file shows its chain nowhere else.
func offlineMemo(chainID string, origin chain.Origin) string {
	return cmp.Or(origin.Memo(), "rollcall") + " chain=" + chainID
}

var offlineMemoPattern = regexp.MustCompile(`^rollcall(?: token=\d+ run=\S+)? chain=(.+)$`)

// CheckChainID returns an error if the transaction was prepared for another chain.
func (f *SignedFile) CheckChainID(chainID string) error {
	if match := offlineMemoPattern.FindStringSubmatch(f.tx.Body.Memo); len(match) > 1 && match[1] != chainID {
		return fault.New(fault.Refused, "the transaction is for another chain").
			Because("it was prepared for %.64q, but the network's chain is %q", match[1], chainID).
			WithAdvice("select the network that prepared the transaction with --context, -n or --network")
	}
	return nil
}

// CheckMatches returns a fault.Refused error unless the file is the prepared transaction, signed for its
// sequence.
func (f *SignedFile) CheckMatches(prepared chain.UnsignedTx) error {
	signAgainAdvice := remedy.New("sign the transaction that %s prints", remedy.ShowOnlyTx())
	preparedFields, err := signedFields([]byte(prepared.JSON))
	if err != nil {
		return fmt.Errorf("read the prepared transaction: %w", err)
	}
	fileFields, err := signedFields(f.text)
	if err != nil {
		return fmt.Errorf("read the signed transaction: %w", err)
	}
	if f.tx.Body.Memo != preparedFields["body.memo"] && offlineMemoPattern.MatchString(f.tx.Body.Memo) {
		return fault.New(fault.Refused, "the transaction is stale").
			Because("another run has since prepared a new transaction for the validator").
			WithAdvice("%s", signAgainAdvice)
	}
	if changes := describeDifferences(fileFields, preparedFields); changes != "" {
		return fault.New(fault.Refused, "the transaction was altered after it was prepared").Because("%s", changes).WithAdvice("%s", signAgainAdvice)
	}
	if sequence := strconv.FormatUint(f.tx.AuthInfo.Signers[0].Sequence, 10); sequence != prepared.Sequence {
		return fault.New(fault.Refused, "the transaction is signed for sequence %s, but was prepared for sequence %s",
			sequence, prepared.Sequence).
			WithAdvice("sign it again with --sequence %s", prepared.Sequence)
	}
	return nil
}

// signedFields flattens a transaction to a map from JSON path to value, without its signer_infos. It omits
// default values, because each CLI adds the empty fields of its own SDK version.
func signedFields(text []byte) (map[string]string, error) {
	var tx map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&tx); err != nil {
		return nil, err
	}
	values := map[string]string{}
	flatten(values, "body", tx["body"])
	flatten(values, "auth_info", tx["auth_info"])
	maps.DeleteFunc(values, func(path, _ string) bool { return strings.HasPrefix(path, "auth_info.signer_infos[") })
	return values, nil
}

func flatten(into map[string]string, path string, value any) {
	switch v := value.(type) {
	case nil:
	case map[string]any:
		for name, field := range v {
			flatten(into, path+"."+name, field)
		}
	case []any:
		for i, item := range v {
			flatten(into, fmt.Sprintf("%s[%d]", path, i), item)
		}
	default:
		if text := fmt.Sprint(v); !slices.Contains([]string{"", "0", "false", "0001-01-01T00:00:00Z"}, text) {
			into[path] = text
		}
	}
}

// describeDifferences describes the values that differ; empty if none does.
func describeDifferences(got, want map[string]string) string {
	paths := maps.Clone(got)
	maps.Copy(paths, want)
	var all []string
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if got[path] != want[path] {
			all = append(all, fmt.Sprintf("%.80q is %.80q instead of %.80q", path, got[path], want[path]))
		}
	}
	return fault.JoinClauses(all)
}
