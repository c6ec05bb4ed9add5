package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/pelletier/go-toml/v2"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// This file generates the node's config.toml, app.toml and client.toml. It merges the chain binary's defaults, the
// user's settings from ConfigMap chain-settings, and the settings that depend on the pod.

// defaultsDir is where the chain binary writes its default files.
func (c Config) defaultsDir() string { return filepath.Join(c.MemoryDir, "defaults") }

// addressBookFile returns the path of the in-memory address book, for a node whose peers are all in persistent_peers.
func (c Config) addressBookFile() string { return filepath.Join(c.MemoryDir, "addrbook.json") }

// removeAddressBook removes the address book of a previous container. With an old address book, a validator can stay in sync while none
// of its votes reach the chain: CometBFT starts its reactors in random order, and peer exchange (PEX) dials the book's entries
// immediately. A peer that connects before the consensus reactor has started never gets this node's votes.
// Persistent peers do not have that problem, because they are dialed only after all reactors have started.
func (c Config) removeAddressBook() error {
	if err := os.Remove(c.addressBookFile()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the address book: %w", err)
	}
	return nil
}

// indexingDefaults returns the CometBFT settings that Rollcall needs to query the result of a transaction. Users can
// override them. They are needed because some binaries, such as Celestia's, disable the transaction index and discard
// ABCI responses by default.
func indexingDefaults() map[string]any {
	return map[string]any{"tx_index": map[string]any{"indexer": "kv"}, "storage": map[string]any{"discard_abci_responses": false}}
}

// writeConfigFiles writes the node's TOML files. The user's settings override the chain binary's defaults, and the
// settings that depend on the pod override both. The files are generated at each start, so that a new version of
// the binary gets its new defaults.
func (c Config) writeConfigFiles(userFiles settingsFiles, peers []string, remoteSigner bool) error {
	files, err := filepath.Glob(filepath.Join(c.defaultsDir(), "config", "*.toml"))
	if err != nil {
		return fmt.Errorf("find default files: %w", err)
	}
	if err := os.MkdirAll(filepath.Join(c.Home, "config"), 0o700); err != nil {
		return fault.New(fault.Config, "create the config directory: %w", err).WithAdvice("the volume must be writable by user %d", os.Getuid())
	}
	for _, file := range files {
		name := filepath.Base(file)
		merged, err := readSettings(file, "the default file "+name)
		if err != nil {
			return err
		}
		userSettings, err := userFiles.parse(name)
		if err != nil {
			return err
		}
		layers := []map[string]any{userSettings}
		if name == "config.toml" {
			podSettings := c.podSettings(c.choosePeers(userFiles, peers), remoteSigner)
			layers = []map[string]any{indexingDefaults(), userSettings, podSettings, userFiles.externalAddressSetting()}
		}
		if name == "app.toml" {
			layers = []map[string]any{c.snapshotDefaults(merged, userSettings), userSettings, c.haltHeightSetting()}
		}
		for _, settings := range layers {
			mergeSettings(merged, settings)
		}
		text, err := toml.Marshal(merged)
		if err != nil {
			return fmt.Errorf("encode %s: %w", name, err)
		}
		if err := atomicfile.Write(filepath.Join(c.Home, "config", name), text); err != nil {
			return err
		}
	}
	return c.removeAddressBook()
}

// podSettings returns the CometBFT settings that depend on the pod. They override the user's settings.
func (c Config) podSettings(peers []string, remoteSigner bool) map[string]any {
	listenAddress := func(port int) string { return hostPort(c.ListenAddress, port) }
	settings := map[string]any{
		"moniker":                 c.Name,
		"priv_validator_key_file": filepath.Join(c.keysDir(), genesis.ConsensusEntry),
		"node_key_file":           filepath.Join(c.keysDir(), genesis.NodeEntry),
		"rpc":                     map[string]any{"laddr": "tcp://" + listenAddress(RPCPort)},
		"p2p": map[string]any{
			"laddr":            "tcp://" + listenAddress(P2PPort),
			"external_address": hostPort(c.IP, P2PPort),
			"persistent_peers": strings.Join(peers, ","),
			// Pod IP addresses are private, and several nodes may connect from the same address.
			"addr_book_strict":   false,
			"allow_duplicate_ip": true,
		},
		"instrumentation": map[string]any{"prometheus": true, "prometheus_listen_addr": listenAddress(MetricsPort)},
	}
	if c.Join.ChainID == "" {
		// The address book is kept in memory, because the addresses of former pods would keep CometBFT from dialing
		// the current pods. A node on an existing chain keeps the book on its volume, and needs it to find peers.
		mergeSettings(settings, map[string]any{"p2p": map[string]any{"addr_book_file": c.addressBookFile()}})
	}
	if remoteSigner {
		settings["priv_validator_laddr"] = "tcp://" + listenAddress(SignerPort)
		// The signing state on the volume belongs to a local key, and must stay unchanged.
		settings["priv_validator_state_file"] = filepath.Join(c.keysDir(), "unused_state.json")
	}
	return settings
}

// haltHeightSetting returns the halt-height setting of app.toml, for an upgrade without a governance proposal.
func (c Config) haltHeightSetting() map[string]any {
	if c.HaltHeight == 0 {
		return nil
	}
	return map[string]any{"halt-height": c.HaltHeight}
}

// CheckSettings returns an error if a settings file in dir is unreadable or is not valid TOML.
func CheckSettings(dir string) error {
	files, err := readSettingsFiles(dir)
	if err != nil {
		return err
	}
	for _, name := range []string{"config.toml", "app.toml", "client.toml"} {
		if _, err := files.parse(name); err != nil {
			return err
		}
	}
	return nil
}

// parse returns the settings of one entry; none if the entry is absent.
func (f settingsFiles) parse(name string) (map[string]any, error) {
	return parseSettings([]byte(f[name]), "ConfigMap chain-settings, entry "+name)
}

// readSettings reads a TOML file. description names the file in errors.
func readSettings(path, description string) (map[string]any, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", description, err)
	}
	return parseSettings(raw, description)
}

func parseSettings(raw []byte, description string) (map[string]any, error) {
	settings := map[string]any{}
	text, err := textfile.Decode(raw)
	if err == nil {
		err = toml.Unmarshal(text, &settings)
	}
	if syntaxErr, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := syntaxErr.Position()
		return nil, fault.New(fault.Config, "%s, line %d: invalid TOML: %w", description, line, err)
	}
	if err != nil {
		return nil, fault.New(fault.Config, "%s: invalid TOML: %w", description, err)
	}
	return settings, nil
}

// normalizeKey is the form in which keys are compared: chains write the same name with dashes or with underscores.
func normalizeKey(name string) string { return strings.ReplaceAll(name, "-", "_") }

// mergeSettings copies settings recursively, and overwrites existing values. An existing key keeps its spelling.
func mergeSettings(into, from map[string]any) {
	existingNames := map[string]string{}
	for name := range into {
		existingNames[normalizeKey(name)] = name
	}
	for name, value := range from {
		if existingName, ok := existingNames[normalizeKey(name)]; ok {
			name = existingName
		}
		table, isTable := into[name].(map[string]any)
		override, overrideIsTable := value.(map[string]any)
		if isTable && overrideIsTable {
			mergeSettings(table, override)
			continue
		}
		into[name] = value
	}
}
