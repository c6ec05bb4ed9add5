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

// WithoutCredentials returns a URL without its user, password and query. Other text is unchanged.
func WithoutCredentials(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.User == nil && u.RawQuery == "" {
		return address
	}
	u.User, u.RawQuery = nil, ""
	return u.String()
}
