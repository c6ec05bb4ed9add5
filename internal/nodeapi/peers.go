package nodeapi

// PeerEntry returns the key in ConfigMap chain-settings that holds a validator's P2P address, as ID@HOST:PORT. Only
// validators whose keys were generated after the genesis have this entry.
func PeerEntry(name string) string { return "peer." + name }
