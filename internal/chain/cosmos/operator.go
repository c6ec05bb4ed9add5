package cosmos

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/decred/dcrd/bech32"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"golang.org/x/crypto/ripemd160" //nolint:staticcheck // the chain's addresses are made with it
	"golang.org/x/crypto/sha3"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// This file derives an operator's private key and addresses from a mnemonic or a hex key, and signs with that key.

// operator is the account that owns a validator. The field key is nil if Rollcall knows only the account's address.
// The fields account and valoper are empty if Rollcall knows neither the key nor the address.
type operator struct {
	key              *secp256k1.PrivateKey
	addressBytes     []byte // address bytes, before Bech32 encoding
	publicKey        []byte // compressed public key
	isEthereum       bool   // addresses and signatures follow Ethereum's scheme
	account          string // Bech32 account address
	valoper          string // Bech32 operator address
	valcons          string // Bech32 consensus address
	consensusKey     ed25519.PublicKey
	consensusAddress string         // consensus address, uppercase hex
	sourceKeys       keys.Validator // the keys from which the other fields were derived
}

// Format keeps the private key out of anything that is printed.
func (operator) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "[operator]") }

// deriveOperator derives a validator's operator account, and adds its consensus addresses.
func (s settings) deriveOperator(validatorKeys keys.Validator) (operator, error) {
	if len(validatorKeys.Consensus) != ed25519.PublicKeySize {
		return operator{}, fault.New(fault.Config, "%s: no consensus key", validatorKeys.Source)
	}
	op, err := s.deriveSigner(validatorKeys)
	if err != nil {
		return operator{}, err
	}
	op.consensusKey, op.consensusAddress = validatorKeys.Consensus, keys.Address(validatorKeys.Consensus)
	op.valcons, err = s.valconsAddress(op.consensusAddress)
	return op, err
}

// deriveSigner derives the key and the addresses of an account. Unlike deriveOperator, it needs no consensus key.
func (s settings) deriveSigner(validatorKeys keys.Validator) (operator, error) {
	op := operator{isEthereum: s.usesEthereumKeys, sourceKeys: validatorKeys}
	var err error
	if op.addressBytes, err = s.decodeOperatorAddress(validatorKeys.OperatorAddress); err != nil {
		return operator{}, err
	}
	if len(validatorKeys.Operator) > 0 {
		index := s.addressIndex
		if s.indexIsOrdinal {
			index = uint32(validatorKeys.Ordinal)
		}
		if op.key, err = privateKeyFromSecret(validatorKeys.Operator, s.coinType, index); err != nil {
			return operator{}, fault.New(fault.Config, "%s: operator key: %w", validatorKeys.Source, err)
		}
		op.publicKey = op.key.PubKey().SerializeCompressed()
		expected := op.addressBytes
		op.addressBytes = op.deriveAddressBytes()
		if expected != nil && !bytes.Equal(expected, op.addressBytes) {
			return operator{}, fault.New(fault.Config, "%s holds the key of another operator than %s", validatorKeys.Source, validatorKeys.OperatorAddress).
				WithAdvice("store that operator's key, or correct the chain options coinType, operatorKey and operatorIndex")
		}
	}
	if op.addressBytes == nil {
		return op, nil
	}
	if op.valoper, err = bech32.EncodeFromBase256(s.validatorPrefix, op.addressBytes); err != nil {
		return operator{}, fault.New(fault.Config, "encode address with prefix %q", s.validatorPrefix).Wrap(err)
	}
	if op.account, err = bech32.EncodeFromBase256(s.accountPrefix, op.addressBytes); err != nil {
		return operator{}, fault.New(fault.Config, "encode address with prefix %q", s.accountPrefix).Wrap(err)
	}
	return op, nil
}

// decodeOperatorAddress decodes an account address or a validator address. It returns nil if address is empty.
func (s settings) decodeOperatorAddress(address string) ([]byte, error) {
	address = strings.TrimSpace(address)
	if address == "" {
		return nil, nil
	}
	prefix, raw, err := bech32.DecodeToBase256(address)
	knownPrefix := prefix == s.accountPrefix || prefix == s.validatorPrefix
	validLength := len(raw) == 20 || len(raw) == 32
	if err != nil || !knownPrefix || !validLength {
		// The error omits the address, because the user might have entered a mnemonic there by mistake.
		return nil, fault.New(fault.Config, "the operator address is not a valid %s1 or %s1 address", s.accountPrefix, s.validatorPrefix).
			WithAdvice("use the address that the chain's keys show command prints")
	}
	return raw, nil
}

// deriveAddressBytes returns the key's address: RIPEMD-160 of SHA-256 of the compressed public key. For an
// Ethereum-style key it is the last 20 bytes of Keccak-256 of the uncompressed coordinates.
func (o operator) deriveAddressBytes() []byte {
	if o.isEthereum {
		return keccak(o.key.PubKey().SerializeUncompressed()[1:])[12:]
	}
	sum := sha256.Sum256(o.publicKey)
	h := ripemd160.New()
	_, _ = h.Write(sum[:]) // a hash's Write doesn't fail
	return h.Sum(nil)
}

// keccak computes Ethereum's Keccak-256, whose padding differs from the standardized SHA3-256.
func keccak(data []byte) []byte {
	h := sha3.NewLegacyKeccak256()
	_, _ = h.Write(data) // a hash's Write doesn't fail
	return h.Sum(nil)
}

// walletAddress formats the account address as wallets show it, including the 0x form of an Ethereum-style account.
func (o operator) walletAddress() string {
	if o.isEthereum {
		return fmt.Sprintf("%s (0x%x)", o.account, o.addressBytes)
	}
	return o.account
}

// privateKeyFromSecret parses a key in 64 hex digits, or derives it from a BIP39 mnemonic.
func privateKeyFromSecret(secret keys.Secret, coinType, index uint32) (*secp256k1.PrivateKey, error) {
	normalized, err := keys.ParseOperator(secret)
	if err != nil {
		return nil, err
	}
	if !strings.Contains(string(normalized), " ") {
		raw, err := hex.DecodeString(string(normalized))
		if err != nil {
			return nil, errors.New("not hex")
		}
		return parsePrivateKey(raw)
	}
	seed, err := seedOf(normalized)
	if err != nil {
		return nil, err
	}
	const hardened = 1 << 31
	return deriveBIP32(seed, []uint32{44 | hardened, coinType | hardened, hardened, 0, index}) // m/44'/coinType'/0'/0/index
}

// ethereumCoinType is Ethereum's SLIP-44 coin type.
const ethereumCoinType = 60

// coinTypes are the SLIP-44 coin types that Cosmos SDK chains use, the most common first.
var coinTypes = []uint32{118, 60, 330, 394, 459, 494, 529, 564, 639, 852, 880, 990, 234, 371, 505, 931}

// derivationVariant is the operator account that results from the same mnemonic or hex key with different chain options.
type derivationVariant struct {
	operator
	options string // the options to change, such as "coinType must be 60, not 118"
}

// derivationVariants derives an account from the secret of current once for each known coin type. ethereum selects
// whether these accounts have Ethereum-style keys. The result omits the account current itself.
func (s settings) derivationVariants(current operator, ethereum bool) (found []derivationVariant) {
	seen := map[string]bool{current.valoper: true}
	for _, coinType := range append([]uint32{s.coinType}, coinTypes...) {
		other := s
		other.usesEthereumKeys, other.coinType = ethereum, coinType
		op, err := other.deriveSigner(current.sourceKeys)
		if err != nil || seen[op.valoper] { // a hex key has the same address for every coin type
			continue
		}
		seen[op.valoper] = true
		var optionChanges []string
		if ethereum != s.usesEthereumKeys {
			needed, configured := operatorKeyOptionValues[ethereum], operatorKeyOptionValues[s.usesEthereumKeys]
			optionChanges = append(optionChanges, fmt.Sprintf("operatorKey must be %s, not %s", needed, configured))
		}
		if coinType != s.coinType {
			optionChanges = append(optionChanges, fmt.Sprintf("coinType must be %d, not %d", coinType, s.coinType))
		}
		found = append(found, derivationVariant{op, strings.Join(optionChanges, ", ")})
	}
	return found
}

// operatorKeyOptionValues maps whether a key is Ethereum-style to the value of the option operatorKey.
var operatorKeyOptionValues = map[bool]string{true: ethsecp256k1, false: secp256k1Key}

// parsePrivateKey parses 32 bytes as a secp256k1 private key, which must be positive and below the curve's order.
func parsePrivateKey(raw []byte) (*secp256k1.PrivateKey, error) {
	if len(raw) != 32 {
		return nil, fmt.Errorf("not a secp256k1 private key: %d bytes instead of 32", len(raw))
	}
	var scalar secp256k1.ModNScalar
	if overflow := scalar.SetByteSlice(raw); overflow || scalar.IsZero() {
		return nil, errors.New("not a secp256k1 private key: out of range")
	}
	return secp256k1.NewPrivateKey(&scalar), nil
}

// seedOf derives the BIP39 seed of a mnemonic, without a passphrase.
func seedOf(mnemonic keys.Secret) ([]byte, error) {
	const rounds, seedLen = 2048, 64
	seed, err := pbkdf2.Key(sha512.New, string(mnemonic), []byte("mnemonic"), rounds, seedLen)
	if err != nil {
		return nil, fmt.Errorf("derive seed: %w", err)
	}
	return seed, nil
}

// deriveBIP32 derives the BIP32 private key at a path.
func deriveBIP32(seed []byte, path []uint32) (*secp256k1.PrivateKey, error) {
	mac := func(key, data []byte) []byte {
		h := hmac.New(sha512.New, key)
		_, _ = h.Write(data) // a hash's Write doesn't fail
		return h.Sum(nil)
	}
	extendedKey := mac([]byte("Bitcoin seed"), seed) // the key, followed by the chain code
	key, err := parsePrivateKey(extendedKey[:32])
	if err != nil {
		return nil, err
	}
	for _, index := range path {
		var data []byte
		if index >= 1<<31 {
			data = append([]byte{0}, key.Serialize()...)
		} else {
			data = key.PubKey().SerializeCompressed()
		}
		extendedKey = mac(extendedKey[32:], binary.BigEndian.AppendUint32(data, index))
		var sum secp256k1.ModNScalar
		if sum.SetByteSlice(extendedKey[:32]) {
			return nil, errors.New("the BIP32 derivation path yields no valid key (probability 1 in 2^127)")
		}
		sum.Add(&key.Key)
		if sum.IsZero() {
			return nil, errors.New("the BIP32 derivation path yields no valid key (probability 1 in 2^127)")
		}
		key = secp256k1.NewPrivateKey(&sum)
	}
	return key, nil
}

// sign returns the 64-byte signature R || S over the SHA-256 of doc. An Ethereum-style key signs the
// Keccak-256, and appends the recovery ID. The nonce follows RFC 6979, and S is in the lower half of the
// order, as the SDK requires.
func (o operator) sign(doc []byte) []byte {
	if o.isEthereum {
		const recoveryIDOffset = 27 + 4 // SignCompact adds 27 to the recovery ID, and 4 more for a compressed key
		signature := ecdsa.SignCompact(o.key, keccak(doc), true)
		return append(signature[1:], signature[0]-recoveryIDOffset)
	}
	sum := sha256.Sum256(doc)
	return ecdsa.SignCompact(o.key, sum[:], true)[1:]
}
