package nodeapi

// DefaultHome is the chain node's home directory, unless rollcall-node (the wrapper that starts the chain binary) gets
// the flag --home.
const DefaultHome = "/data"
