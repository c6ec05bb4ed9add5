package nodeapi

// The ConfigMap in which the genesis Job stores a network's public files, and its entries.
const (
	GenesisConfigMap = "chain-genesis"
	// GenesisFile is the genesis of a devnet. A large genesis is CompressedGenesisFile instead.
	GenesisFile           = "genesis.json"
	CompressedGenesisFile = "genesis.json.gz"
	// SummaryFile describes the validators whose keys the Job has generated.
	SummaryFile = "network.json"
)
