// Package profile provides the settings that Rollcall needs to run a network of a known chain.
//
// The values come from the chains' repositories and from cosmos/chain-registry, and most are
// untested; chains.yaml lists the sources. A profile is used only to generate a manifest, where
// users can review and change its values.
package profile

import (
	"cmp"
	_ "embed" // for chains.yaml
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"sigs.k8s.io/yaml"

	"github.com/agnivade/levenshtein"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/yamltext"
)

//go:embed chains.yaml
var builtInCatalog []byte

// Profile holds the settings of one chain. The header of chains.yaml documents each field under its JSON name.
type Profile struct {
	Name              string            `json:"name"`
	ChainID           string            `json:"chainID,omitempty"`
	DevnetChainID     string            `json:"devnetChainID,omitempty"`
	Binary            string            `json:"binary"`
	Image             string            `json:"image,omitempty"`
	InitArgs          []string          `json:"init,omitempty"`
	StartArgs         []string          `json:"start,omitempty"`
	KeyAlgorithm      string            `json:"keyAlgorithm,omitempty"`
	OtherKeyAlgorithm string            `json:"alsoAccepts,omitempty"`
	TimeoutCommit     string            `json:"timeoutCommit,omitempty"`
	Options           map[string]string `json:"options"`
	Genesis           map[string]any    `json:"genesis,omitempty"`
	ExtraFundDenoms   []string          `json:"fund,omitempty"`
	GenesisFee        string            `json:"genesisFee,omitempty"`
	DevnetStatus      string            `json:"devnet,omitempty"`
	Module            *Module           `json:"module,omitempty"`
	Notes             []string          `json:"notes,omitempty"`
	SourceRevision    string            `json:"at,omitempty"`
	Sources           []string          `json:"sources,omitempty"`
}

// Module specifies the Go module from which a chain binary can be built.
type Module struct {
	Path    string `json:"path"`
	Version string `json:"version"`
	Package string `json:"package"`
	Cgo     bool   `json:"cgo"`
}

// UnsupportedChain names a chain that Rollcall does not support yet, with the reason.
type UnsupportedChain struct {
	Name   string `json:"name"`
	Reason string `json:"why"`
	Source string `json:"source"`
}

// catalog is the content of chains.yaml.
type catalog struct {
	Defaults    Profile            `json:"defaults"`
	Chains      []Profile          `json:"chains"`
	Unsupported []UnsupportedChain `json:"refused"`
}

// loadCatalog parses chains.yaml once. A test calls it, so that an invalid file is never released.
var loadCatalog = sync.OnceValues(func() (catalog, error) {
	var parsed catalog
	useNumber := func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d }
	if err := yaml.UnmarshalStrict(builtInCatalog, &parsed, useNumber); err != nil {
		return catalog{}, fmt.Errorf("read the built-in profiles: %w", err)
	}
	for i := range parsed.Chains {
		parsed.Chains[i] = parsed.Chains[i].withDefaults(parsed.Defaults)
	}
	slices.SortFunc(parsed.Chains, func(a, b Profile) int { return strings.Compare(a.Name, b.Name) })
	return parsed, nil
})

// withDefaults returns the profile with its unset fields taken from defaults.
func (p Profile) withDefaults(defaults Profile) Profile {
	if len(p.InitArgs) == 0 {
		p.InitArgs = defaults.InitArgs
	}
	if p.KeyAlgorithm == "" {
		p.KeyAlgorithm = defaults.KeyAlgorithm
	}
	if p.TimeoutCommit == "" {
		p.TimeoutCommit = defaults.TimeoutCommit
	}
	options := maps.Clone(defaults.Options)
	maps.Copy(options, p.Options)
	p.Options = options
	return p
}

// All returns the supported chains, sorted by name, and the unsupported chains.
func All() ([]Profile, []UnsupportedChain, error) {
	chains, err := loadCatalog()
	return chains.Chains, chains.Unsupported, err
}

// Find returns the profile of a chain.
func Find(name string) (Profile, error) {
	chains, err := loadCatalog()
	if err != nil {
		return Profile{}, err
	}
	for _, p := range chains.Chains {
		if p.Name == name {
			return p, nil
		}
	}
	for _, unsupported := range chains.Unsupported {
		if unsupported.Name == name {
			return Profile{}, fault.New(fault.Config, "%s: %s", unsupported.Name, unsupported.Reason).
				WithAdvice("list the supported chains: %s", remedy.ListProfiles())
		}
	}
	advice := remedy.New("list the built-in chains with %s, or use --profile FILE for a custom chain", remedy.ListProfiles())
	if suggestion := chains.closestName(name); suggestion != "" {
		return Profile{}, fault.New(fault.Config, "unknown chain %q: did you mean %s?", name, suggestion).WithAdvice("%s", advice)
	}
	return Profile{}, fault.New(fault.Config, "unknown chain %q", name).WithAdvice("%s", advice)
}

// closestName returns the chain that an unknown name probably means, or an empty string. It compares the name with each
// chain's name, binary and chain ID, and tolerates typos.
func (c catalog) closestName(name string) string {
	name = strings.ToLower(strings.TrimSpace(name))
	best, bestDistance := "", 1+len(name)/3
	consider := func(chain, alias string) {
		if d := levenshtein.ComputeDistance(name, alias); alias != "" && d < bestDistance {
			best, bestDistance = chain, d
		}
	}
	for _, p := range c.Chains {
		for _, alias := range []string{p.Name, p.Binary, p.ChainID} {
			consider(p.Name, alias)
		}
	}
	for _, unsupported := range c.Unsupported {
		consider(unsupported.Name, unsupported.Name)
	}
	return best
}

// ChainWithBinary returns the name of the built-in chain that has this binary, or an empty string.
func ChainWithBinary(binary string) string {
	return findChainName(func(p Profile) bool { return p.Binary == binary })
}

// ChainWithLiveID returns the name of the built-in chain whose public network has this chain ID, or an empty string.
func ChainWithLiveID(id string) string {
	return findChainName(func(p Profile) bool { return p.ChainID == id })
}

func findChainName(matches func(Profile) bool) string {
	chains, err := loadCatalog()
	if err != nil {
		return ""
	}
	if i := slices.IndexFunc(chains.Chains, matches); i >= 0 {
		return chains.Chains[i].Name
	}
	return ""
}

// Parse reads a custom profile, in the format of an entry of chains.yaml. source names the profile in errors.
func Parse(text []byte, source string) (Profile, error) {
	p, err := parse(text, source)
	if err != nil {
		return Profile{}, cmp.Or(findPasteMistake(text, source), err)
	}
	return p, nil
}

// MaxBytes limits a profile. Its genesis settings must fit in a ConfigMap.
const MaxBytes = 512 << 10

func decode(text []byte) (p Profile, _ error) {
	exact, err := yamltext.Decode(text, MaxBytes)
	if err != nil {
		return p, err
	}
	if err := yaml.UnmarshalStrict(text, &p); err != nil {
		return p, err
	}
	p.Genesis, _ = exact["genesis"].(map[string]any) // UnmarshalStrict has rounded its numbers
	return p, nil
}

func parse(text []byte, source string) (Profile, error) {
	chains, err := loadCatalog()
	if err != nil {
		return Profile{}, err
	}
	p, err := decode(text)
	if err != nil {
		return Profile{}, fault.New(fault.Config, "%s is not a valid profile: %w", source, err).
			WithAdvice("print an example: %s", remedy.ShowProfile("pocket"))
	}
	p = p.withDefaults(chains.Defaults)
	for _, required := range []struct{ field, value string }{
		{"name", p.Name}, {"binary", p.Binary}, {"options.bech32Prefix", p.Options["bech32Prefix"]}, {"options.denom", p.Options["denom"]},
	} {
		if required.value == "" {
			return Profile{}, fault.New(fault.Config, "%s: %s is missing", source, required.field).
				WithAdvice("print an example: %s", remedy.ShowProfile("pocket"))
		}
	}
	return p, nil
}
