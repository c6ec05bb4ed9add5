package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// defaultsDir is where the program writes its default files.
func (c Config) defaultsDir() string { return filepath.Join(c.Memory, "defaults") }

// addressBook is the address book of a node that has all its peers in persistent_peers.
func (c Config) addressBook() string { return filepath.Join(c.Memory, "addrbook.json") }

// forgetAddresses removes the address book of a previous container. CometBFT starts its reactors in
// random order, and PEX dials the book at once. A peer that connects before the consensus reactor has
// started never gets this node's votes, so the validator may follow the chain and miss every block.
// Persistent peers are dialed only after all reactors have started.
func (c Config) forgetAddresses() error {
	if err := os.Remove(c.addressBook()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the address book: %w", err)
	}
	return nil
}

// preferred are settings of CometBFT that people may choose otherwise. Rollcall asks what
// became of a transaction; Celestia's nodes keep neither by default.
func preferred() map[string]any {
	return map[string]any{"tx_index": map[string]any{"indexer": "kv"}, "storage": map[string]any{"discard_abci_responses": false}}
}

// configure writes the node's settings: the program's defaults, over them what people have
// set, and over that what the pod decides. They are made anew at each start, so that a new
// version of the program finds its new settings.
func (c Config) configure(user settingsFiles, peers []string, remoteSigner bool) error {
	files, err := filepath.Glob(filepath.Join(c.defaultsDir(), "config", "*.toml"))
	if err != nil {
		return fmt.Errorf("find default files: %w", err)
	}
	if err := os.MkdirAll(filepath.Join(c.Home, "config"), 0o700); err != nil {
		return fault.New(fault.Config, "create the config directory: %w", err).Hint("the volume must be writable by user %d", os.Getuid())
	}
	for _, file := range files {
		name := filepath.Base(file)
		all, err := readSettings(file, "the default file "+name)
		if err != nil {
			return err
		}
		own, err := user.parse(name)
		if err != nil {
			return err
		}
		over := []map[string]any{own}
		if name == "config.toml" {
			over = []map[string]any{preferred(), own, c.decided(c.choosePeers(user, peers), remoteSigner), user.keptAddress()}
		}
		if name == "app.toml" {
			over = []map[string]any{c.snapshotDefaults(all, own), own, c.plannedHalt()}
		}
		for _, settings := range over {
			put(all, settings)
		}
		text, err := toml.Marshal(all)
		if err != nil {
			return fmt.Errorf("encode %s: %w", name, err)
		}
		if err := atomicfile.Write(filepath.Join(c.Home, "config", name), text); err != nil {
			return err
		}
	}
	return c.forgetAddresses()
}

// decided are the settings of CometBFT that override the user's.
func (c Config) decided(peers []string, remoteSigner bool) map[string]any {
	at := func(port int) string { return fmt.Sprintf("%s:%d", c.Listen, port) }
	all := map[string]any{
		"moniker":                 c.Name,
		"priv_validator_key_file": filepath.Join(c.keysDir(), genesis.ConsensusEntry),
		"node_key_file":           filepath.Join(c.keysDir(), genesis.NodeEntry),
		"rpc":                     map[string]any{"laddr": "tcp://" + at(RPCPort)},
		"p2p": map[string]any{
			"laddr": "tcp://" + at(P2PPort), "external_address": fmt.Sprintf("%s:%d", c.IP, P2PPort), "persistent_peers": strings.Join(peers, ","),
			// Pods' addresses are private, and may be one machine's.
			"addr_book_strict": false, "allow_duplicate_ip": true,
		},
		"instrumentation": map[string]any{"prometheus": true, "prometheus_listen_addr": at(MetricsPort)},
	}
	if c.Join.ChainID == "" {
		// Not on the volume: a book of former pods' addresses keeps CometBFT from dialling the
		// present ones. A node that has joined finds its chain by what it has written there.
		put(all, map[string]any{"p2p": map[string]any{"addr_book_file": c.addressBook()}})
	}
	if remoteSigner {
		all["priv_validator_laddr"] = "tcp://" + at(SignerPort)
		// The volume's state stays what it is: that of a key of its own.
		all["priv_validator_state_file"] = filepath.Join(c.keysDir(), "unused_state.json")
	}
	return all
}

// plannedHalt is the setting of app.toml for an upgrade without a vote.
func (c Config) plannedHalt() map[string]any {
	if c.HaltHeight == 0 {
		return nil
	}
	return map[string]any{"halt-height": c.HaltHeight}
}

// CheckSettings refuses settings that can't be read.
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

func readSettings(path, title string) (map[string]any, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", title, err)
	}
	return parseSettings(raw, title)
}

func parseSettings(raw []byte, title string) (map[string]any, error) {
	all := map[string]any{}
	var wrong *toml.DecodeError
	if err := toml.Unmarshal(raw, &all); errors.As(err, &wrong) {
		line, _ := wrong.Position()
		return nil, fault.New(fault.Config, "%s, line %d: invalid TOML: %w", title, line, err)
	} else if err != nil {
		return nil, fault.New(fault.Config, "%s: invalid TOML: %w", title, err)
	}
	return all, nil
}

// plainName is the form in which keys are compared: chains write the same name with dashes or with underscores.
func plainName(name string) string { return strings.ReplaceAll(name, "-", "_") }

// put lays settings over others.
func put(into, from map[string]any) {
	known := map[string]string{}
	for name := range into {
		known[plainName(name)] = name
	}
	for name, value := range from {
		if is, ok := known[plainName(name)]; ok {
			name = is
		}
		object, isObject := into[name].(map[string]any)
		own, ownIsObject := value.(map[string]any)
		if isObject && ownIsObject {
			put(object, own)
			continue
		}
		into[name] = value
	}
}
