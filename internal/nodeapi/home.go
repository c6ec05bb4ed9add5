package nodeapi

// DefaultHome is the home directory of a node that rollcall-node starts without --home.
const DefaultHome = "/data"
