package operation

import "slices"

// resyncOperation is the entry of the table All for the operation resync.
var resyncOperation = Operation{
	Name:  Resync,
	Title: "Replace a validator's chain data, and keep its signing state",
	Description: `Stops the validator, replaces its chain data by state sync, from a snapshot archive or
from another validator, and verifies that it signs again. The previous data is deleted once
the node has executed new blocks; if the new data fails, the node returns to it. The signing
state is kept; a volume that has lost it gets a minimum signing height. A jailed validator
is unjailed if spec.safety.unjail is set. The name may also be that of a follower, such as a
sentry or an RPC node, unless a validator has no other connection to the chain.`,
	Activity: "replaces a validator's chain data",
	Steps: slices.Concat(openingSteps, []Step{
		{Name: "resync", Summary: "replace the chain data and verify that the validator signs again"},
	}, closingSteps),
	OwnParameters: []Parameter{
		validatorNameParam,
		{Name: ParamSnapshot, Description: "The URL of a tar archive, optionally compressed with lz4, zstd or gzip; if unset, the node uses state sync."},
		{Name: "sha256", Description: "Expected SHA-256 of the archive."},
		{Name: ParamFrom, Description: "On a halted chain: the validator whose chain data is copied."},
		{Name: "deleteFirst", Kind: Boolean, Default: "false",
			Description: "If the volume cannot hold both, delete previous data that may still work before the new data works."},
		{Name: ParamKeepOld, Kind: Boolean, Default: "false", Description: "Move the previous chain data to old-data on the volume instead of deleting it."},
		{Name: "home", Description: "Home directory of a node that does not run rollcall-node, if its command has no --home."},
		{Name: "runAs", Description: "User ID of a node that does not run rollcall-node, if its pod does not show it."},
		{Name: ParamYes, Kind: Boolean, Default: "false",
			Description: "Confirm that the previous chain data is deleted, with the data that earlier resyncs have kept."},
		allowPauseParam.withDefaultAndDescription("false",
			"Accept that blocks pause until a validator with a third of the voting power or more has its new data."),
		readyTimeoutParam.withDefaultAndDescription("10m",
			"How long the replacement may make no progress, and how long the synced validator may take to sign."),
	},
	Command: Command{
		Name: Resync, Argument: ParamNames, ArgsUsage: "NAME", AcceptsFollowers: true, PlanInCluster: true,
		Confirm: &Confirmation{
			RequiredInScripts: true, SkipIfParameter: ParamKeepOld,
			Consequence: `This deletes the chain data of TARGET, and any data that --keep-old has set aside before.
The signing state is kept. The deletion waits until the new data works, unless the volume cannot
hold both, and the data has failed, the validator is jailed, or --delete-first is set.`,
		},
		Example: `  kubectl rollcall resync validator-2 --reason "corrupt database"
  kubectl rollcall resync validator-2 --snapshot https://snapshots.example.com/chain.tar.lz4 --yes
  kubectl rollcall resync validator-2 --snapshot '{ROLLCALL_RPC_SNAPSHOT}'   # a URL with credentials, from a Secret
  kubectl rollcall resync validator-2 --from validator-0 --keep-old`,
	},
	// Rollcall's drift repair never starts a resync. It only finishes a resync that a user has started.
	Restarts: true, RollsBack: true, Unjails: true, IsUsableForRepair: true,
}
