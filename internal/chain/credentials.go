package chain

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// An RPC address in a manifest must not contain a secret. The address refers to an environment variable instead, and
// this file resolves those references.

// CredentialSecret is the name of the Secret with the environment variables that RPC addresses refer to, as in
// https://rpc.example.com/{ROLLCALL_RPC_KEY}. Every Rollcall pod that executes an operation reads this Secret.
const CredentialSecret = "rollcall-settings"

// CredentialPrefix begins the name of every variable that an address may refer to. Without this restriction, the author
// of a manifest could have any environment variable of the process sent to a host of their choice.
const CredentialPrefix = "ROLLCALL_RPC_"

var credentialReference = regexp.MustCompile(`\{` + CredentialPrefix + `[A-Z0-9_]+\}`)

// FillCredentials replaces each {ROLLCALL_RPC_NAME} in a text with that environment variable. A
// variable that is unset or empty is a fault.Config.
func FillCredentials(text string) (filled string, err error) {
	filled = credentialReference.ReplaceAllStringFunc(text, func(reference string) string {
		name := strings.Trim(reference, "{}")
		value := strings.TrimSpace(os.Getenv(name)) // a value from a file often ends with a line break
		if value == "" && err == nil {
			err = fault.New(fault.Config, "an address refers to %s, which is not set", name).
				WithAdvice("add the entry %s to Secret %s in the network's namespace", name, CredentialSecret)
		}
		return value
	})
	if err != nil {
		return "", err
	}
	return filled, nil
}

// CredentialVariables returns the variables that an address refers to, sorted.
func CredentialVariables(address string) (names []string) {
	for _, reference := range credentialReference.FindAllString(address, -1) {
		names = append(names, strings.Trim(reference, "{}"))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsCredentialReference reports whether an address is one reference to a variable, and nothing else.
func IsCredentialReference(address string) bool {
	return address != "" && credentialReference.FindString(address) == address
}

// omittedURLSuffix replaces the parts of a URL that may hold credentials.
const omittedURLSuffix = "/..."

// WithoutCredentials returns a URL without its user, path, query and fragment, because providers put tokens into
// each of them. Other text is unchanged.
func WithoutCredentials(address string) string {
	parsed, err := url.Parse(address)
	if err != nil || parsed.Host == "" {
		return address
	}
	if parsed.User == nil && parsed.RawQuery+parsed.Fragment+strings.Trim(parsed.Path, "/") == "" {
		return address
	}
	return parsed.Scheme + "://" + parsed.Host + omittedURLSuffix
}

// switchesOnly matches a query such as raw=true or dl=1, whose values are too short for a token.
var switchesOnly = regexp.MustCompile(`^(\w+=(true|false|0|1)(&|$))*$`)

// HasCredentials reports whether a URL must be kept in a Secret. That is so if it has one of these parts:
//   - a user;
//   - a query, unless it has only switches, or takes its token from a variable;
//   - a fragment such as #private, with which a user marks a token in the path. A fragment is never sent to the server.
func HasCredentials(address string) bool {
	parsed, err := url.Parse(address)
	if err != nil {
		return false
	}
	isQueryPublic := switchesOnly.MatchString(parsed.RawQuery) || credentialReference.MatchString(parsed.RawQuery)
	isMarked := parsed.Fragment != "" && !credentialReference.MatchString(address)
	return parsed.User != nil || !isQueryPublic || isMarked
}

// MayHoldCredentials is like HasCredentials, but is also true for a path, in which a token looks like a file's name. A URL that
// refers to a variable is assumed to have its token there.
func MayHoldCredentials(address string) bool {
	return HasCredentials(address) || WithoutCredentials(address) != address && !credentialReference.MatchString(address)
}
