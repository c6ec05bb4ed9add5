package nodeapi

// PeerEntry is the entry of ConfigMap chain-settings with the ID@HOST:PORT of a validator whose keys were
// generated after the genesis.
func PeerEntry(name string) string { return "peer." + name }
