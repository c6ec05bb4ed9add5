// Package profile provides the settings that Rollcall needs to run a network of a known chain.
//
// The values come from the chains' repositories and from cosmos/chain-registry, and most are
// untested; chains.yaml lists the sources. A profile is used only to generate a manifest, where
// users can review and change its values.
package profile

import (
	"cmp"
	_ "embed" // the facts
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/spelling"
)

//go:embed chains.yaml
var builtIn []byte

// Profile is what is known of a chain. chains.yaml tells the meaning of each field.
type Profile struct {
	Name          string            `json:"name"`
	ChainID       string            `json:"chainID,omitempty"`
	DevnetChainID string            `json:"devnetChainID,omitempty"`
	Binary        string            `json:"binary"`
	Image         string            `json:"image,omitempty"`
	Init          []string          `json:"init,omitempty"`
	Start         []string          `json:"start,omitempty"`
	KeyAlgorithm  string            `json:"keyAlgorithm,omitempty"`
	AlsoAccepts   string            `json:"alsoAccepts,omitempty"`
	TimeoutCommit string            `json:"timeoutCommit,omitempty"`
	Options       map[string]string `json:"options"`
	Genesis       map[string]any    `json:"genesis,omitempty"`
	Fund          []string          `json:"fund,omitempty"`
	GenesisFee    string            `json:"genesisFee,omitempty"`
	Devnet        string            `json:"devnet,omitempty"`
	Module        *Module           `json:"module,omitempty"`
	Notes         []string          `json:"notes,omitempty"`
	At            string            `json:"at,omitempty"`
	Sources       []string          `json:"sources,omitempty"`
}

// Module is where a daemon can be had from the Go module proxy.
type Module struct {
	Path    string `json:"path"`
	Version string `json:"version"`
	Package string `json:"package"`
	Cgo     bool   `json:"cgo"`
}

// Refused is a chain that can't work yet.
type Refused struct {
	Name   string `json:"name"`
	Why    string `json:"why"`
	Source string `json:"source"`
}

// file is the form of chains.yaml.
type file struct {
	Defaults Profile   `json:"defaults"`
	Chains   []Profile `json:"chains"`
	Refused  []Refused `json:"refused"`
}

// known is the parsed chains.yaml. A test parses it, so that a broken one never gets out.
var known = sync.OnceValues(func() (file, error) {
	var f file
	if err := yaml.UnmarshalStrict(builtIn, &f); err != nil {
		return file{}, fmt.Errorf("read the built-in profiles: %w", err)
	}
	for i := range f.Chains {
		f.Chains[i] = f.Chains[i].over(f.Defaults)
	}
	slices.SortFunc(f.Chains, func(a, b Profile) int { return strings.Compare(a.Name, b.Name) })
	return f, nil
})

// over fills what a profile leaves out.
func (p Profile) over(d Profile) Profile {
	if len(p.Init) == 0 {
		p.Init = d.Init
	}
	if p.KeyAlgorithm == "" {
		p.KeyAlgorithm = d.KeyAlgorithm
	}
	if p.TimeoutCommit == "" {
		p.TimeoutCommit = d.TimeoutCommit
	}
	options := maps.Clone(d.Options)
	maps.Copy(options, p.Options)
	p.Options = options
	return p
}

// All returns the chains by their names' order, those that can't work apart.
func All() ([]Profile, []Refused, error) {
	f, err := known()
	return f.Chains, f.Refused, err
}

// Find returns the profile of a chain.
func Find(name string) (Profile, error) {
	f, err := known()
	if err != nil {
		return Profile{}, err
	}
	for _, p := range f.Chains {
		if p.Name == name {
			return p, nil
		}
	}
	for _, r := range f.Refused {
		if r.Name == name {
			return Profile{}, fault.New(fault.Config, "%s: %s", r.Name, r.Why).Hint("list the supported chains: %s", remedy.ListProfiles())
		}
	}
	list := remedy.New("list the built-in chains with %s, or use --profile FILE for a custom chain", remedy.ListProfiles())
	if near := f.nearest(name); near != "" {
		return Profile{}, fault.New(fault.Config, "unknown chain %q: did you mean %s?", name, near).Hint("%s", list)
	}
	return Profile{}, fault.New(fault.Config, "unknown chain %q", name).Hint("%s", list)
}

// nearest is the chain that a name was probably meant for: by its program, its live id, or
// with a few letters wrong. Empty when none is near.
func (f file) nearest(name string) string {
	name = strings.ToLower(strings.TrimSpace(name))
	best, least := "", 1+len(name)/3
	consider := func(chain, called string) {
		if d := spelling.Distance(name, called); called != "" && d < least {
			best, least = chain, d
		}
	}
	for _, p := range f.Chains {
		for _, called := range []string{p.Name, p.Binary, p.ChainID} {
			consider(p.Name, called)
		}
	}
	for _, r := range f.Refused {
		consider(r.Name, r.Name)
	}
	return best
}

// OfProgram returns the name of the chain whose daemon a program is; empty when none is.
func OfProgram(program string) string {
	return nameOf(func(p Profile) bool { return p.Binary == program })
}

// LiveID returns the name of the chain whose live network has an id; empty when none has.
func LiveID(id string) string {
	return nameOf(func(p Profile) bool { return p.ChainID == id })
}

func nameOf(is func(Profile) bool) string {
	f, err := known()
	if err != nil {
		return ""
	}
	if i := slices.IndexFunc(f.Chains, is); i >= 0 {
		return f.Chains[i].Name
	}
	return ""
}

// Parse reads a profile of a user's own, in the form that chains.yaml has. source names it
// in errors.
func Parse(text []byte, source string) (Profile, error) {
	p, err := parse(text, source)
	if err != nil {
		return Profile{}, cmp.Or(explainPaste(text, source), err)
	}
	return p, nil
}

func parse(text []byte, source string) (Profile, error) {
	f, err := known()
	if err != nil {
		return Profile{}, err
	}
	var p Profile
	if err := yaml.UnmarshalStrict(text, &p); err != nil {
		return Profile{}, fault.New(fault.Config, "%s is not a valid profile: %w", source, err).
			Hint("print an example: %s", remedy.ShowProfile("pocket"))
	}
	p = p.over(f.Defaults)
	for _, need := range []struct{ field, value string }{
		{"name", p.Name}, {"binary", p.Binary}, {"options.bech32Prefix", p.Options["bech32Prefix"]}, {"options.denom", p.Options["denom"]},
	} {
		if need.value == "" {
			return Profile{}, fault.New(fault.Config, "%s: %s is missing", source, need.field).
				Hint("print an example: %s", remedy.ShowProfile("pocket"))
		}
	}
	return p, nil
}
