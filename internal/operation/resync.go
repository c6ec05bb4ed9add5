package operation

import "slices"

// resyncOperation is the entry of the table All for the operation resync.
var resyncOperation = Operation{
	Name:  Resync,
	Title: "Replace a validator's chain data, and keep its signing state",
	Description: `Stops the validator, replaces its chain data, and verifies that it signs again. The new data
comes from state sync, from a snapshot archive, or from another validator. By default, the
previous data is kept until the node has executed new blocks, and is restored if the new data
fails. A jailed validator is unjailed if spec.safety.unjail is set.

The signing state (priv_validator_state.json) is kept. If that file is lost, Rollcall writes
one with a minimum signing height, so that the validator cannot sign a height twice.

You can also resync a follower, such as a sentry or an RPC node. That is refused if the
follower is a validator's only connection to the chain.`,
	Activity: "replaces a validator's chain data",
	Steps: slices.Concat(openingSteps, []Step{
		{Name: "resync", Summary: "replace the chain data and verify that the validator signs again"},
	}, closingSteps),
	OwnParameters: []Parameter{
		validatorNameParam,
		{Name: ParamSnapshot, Description: "The URL of a tar archive, optionally compressed with lz4, zstd or gzip; if unset, the node uses state sync."},
		{Name: "sha256", Description: "Expected SHA-256 of the archive."},
		{Name: ParamFrom, Description: "Validator from which the chain data is copied; only for a halted chain."},
		{Name: "deleteFirst", Kind: Boolean, Default: "false",
			Description: "Delete the previous data first if the new data does not fit beside it; a failed resync then cannot be rolled back."},
		{Name: ParamKeepOld, Kind: Boolean, Default: "false", Description: "Move the previous chain data to old-data on the volume instead of deleting it."},
		{Name: "home", Description: "The node's home directory; needed only if the node runs without rollcall-node and its command has no --home."},
		{Name: "runAs", Description: "The node's Unix user ID; needed only if the node runs without rollcall-node and its pod does not show the ID."},
		{Name: ParamYes, Kind: Boolean, Default: "false",
			Description: "Confirm the deletion of the previous chain data, and of any data that earlier resyncs have kept."},
		allowPauseParam.withDefaultAndDescription("false",
			"Accept that the chain pauses during the resync of a validator with a third of the voting power or more."),
		readyTimeoutParam.withDefaultAndDescription("10m",
			"How long to wait if the data replacement makes no progress, and how long the validator may take to sign once it is synced."),
	},
	Command: Command{
		Name: Resync, Argument: ParamNames, ArgsUsage: "NAME", AcceptsFollowers: true, PlanInCluster: true,
		Confirm: &Confirmation{
			SkipIfParameter: ParamKeepOld,
			Consequence: `This deletes the chain data of TARGET, and any data that --keep-old has set aside before.
The signing state is kept. The previous data is deleted only after the new data works, unless
--delete-first is set and the volume is too small for both.`,
		},
		Example: `  kubectl rollcall resync validator-2 --reason "corrupt database"
  kubectl rollcall resync validator-2 --snapshot https://snapshots.example.com/chain.tar.lz4 --yes
  kubectl rollcall resync validator-2 --snapshot '{ROLLCALL_RPC_SNAPSHOT}'   # a URL with credentials, from a Secret
  kubectl rollcall resync validator-2 --from validator-0 --keep-old`,
	},
	// Rollcall's drift repair never starts a resync. It only finishes a resync that a user has started.
	Restarts: true, RollsBack: true, Unjails: true, IsUsableForRepair: true,
}
