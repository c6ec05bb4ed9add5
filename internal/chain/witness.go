package chain

import (
	"context"
	"os"
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Steerable is an Adapter whose choice of a node can be guided. A node whose consensus has failed
// still answers every query from its last state, and only a comparison of heights reveals that.
type Steerable interface {
	// Steer sends the next queries to first, and keeps them from the outdated nodes for a while.
	Steer(first Endpoint, outdated []Endpoint)
}

// Downtime is a validator's position in the window over which the chain counts missed blocks.
type Downtime struct {
	Missed  int64 // blocks of the window that the validator did not sign
	Allowed int64 // blocks of the window that it may miss without being jailed
	Window  int64
}

// Left is the number of further blocks that the validator may miss.
func (d Downtime) Left() int64 { return max(0, d.Allowed-d.Missed) }

// LongestOutage is Left for a validator that also misses a share of the window's other blocks. Missed shows those
// only once the validator has missed that share for a whole window.
func (d Downtime) LongestOutage(usualMisses float64) int64 {
	outage := (float64(d.Allowed) - usualMisses*float64(d.Window)) / (1 - usualMisses)
	return min(d.Left(), int64(max(0, outage)))
}

// DowntimeReporter is an Adapter of a chain that reports how many blocks a validator has missed.
type DowntimeReporter interface {
	Downtime(ctx context.Context, id Identity) (Downtime, error)
}

// CredentialPrefix begins the name of every variable that an address may refer to. The prefix
// keeps an address from disclosing any other variable to its host.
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
				Hint("add the entry %s to Secret %s in the network's namespace", name, CredentialSecret)
		}
		return value
	})
	if err != nil {
		return "", err
	}
	return filled, nil
}
