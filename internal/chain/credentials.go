package chain

import (
	"net/url"
	"slices"
	"strings"
)

// CredentialSecret is the Secret with the variables that addresses refer to. Every Rollcall pod
// that runs steps reads it.
const CredentialSecret = "rollcall-settings"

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

// omitted replaces the parts of a URL that may hold credentials.
const omitted = "/..."

// WithoutCredentials returns a URL without its user, path and query, because providers put tokens into
// each of them. Other text is unchanged.
func WithoutCredentials(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User == nil && u.RawQuery == "" && strings.Trim(u.Path, "/") == "" {
		return address
	}
	return u.Scheme + "://" + u.Host + omitted
}

// MayHoldCredentials reports whether a URL may contain credentials. A URL that refers to variables has
// its credentials in those.
func MayHoldCredentials(address string) bool {
	return WithoutCredentials(address) != address && !credentialReference.MatchString(address)
}
