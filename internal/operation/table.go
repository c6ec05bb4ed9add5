package operation

import "slices"

// The names of the operations. They are untyped because the API stores them as strings.
const (
	ScaleUp   = "scale-up"
	ScaleDown = "scale-down"
	Remove    = "remove"
	Replace   = "replace"
	Roll      = "roll"
	Upgrade   = "upgrade"
	Handover  = "handover"
	Rotate    = "rotate"
	Unjail    = "unjail"
	Resync    = "resync"
	Recover   = "recover"
)

// The names of the parameters that code outside of the table refers to.
const (
	ParamValidators       = "validators"
	ParamNames            = "names"
	ParamImage            = "image"
	ParamFrom             = "from" // the validator whose chain data is copied
	ParamOutdated         = "outdated"
	ParamNoRollback       = "noRollback"
	ParamAllowPause       = "allowPause"
	ParamSide             = "side"  // for a key that moves between ValidatorNetworks: whether it moves in or out
	ParamMinSigningHeight = "floor" // the minimum height at which a moved key may sign
	ParamTo               = "to"    // the cluster to which a validator moves
	ParamHaltHeight       = "haltHeight"
	ParamPropose          = "propose"
	ParamSnapshot         = "snapshot"
	ParamWithoutFence     = "withoutFence"
	ParamKeepOld          = "keepOld"
	ParamYes              = "yes"
	ParamNetwork          = "network"
	ParamLockWait         = "lockWait"
	ParamReadyTimeout     = "readyTimeout"
	ParamTroubleAfter     = "troubleAfter" // how long a new pod's startup error is tolerated
	ParamDryRun           = "dryRun"
	ParamUser             = "user"
	ParamReason           = "reason"

	ParamSignedTx           = "signedTx"
	ParamAbandonDelegations = "abandonDelegations"
)

// sharedParameters are the parameters of every operation.
var sharedParameters = []Parameter{
	{Name: ParamNetwork, Implicit: true, Description: "Name of the ValidatorNetwork; optional if the namespace has exactly one."},
	{
		Name: ParamLockWait, Kind: Duration, Default: "10m", AlwaysSent: true, InCronJob: true,
		Description: "How long to wait while another run holds the lock; 0s fails immediately with exit code 3.",
	},
	readyTimeoutParam,
	{
		Name: ParamTroubleAfter, Kind: Duration, Default: "45s", InCronJob: true,
		Description: "How long a new pod may have a startup error, such as a missing image, before the run fails.",
	},
	{Name: ParamDryRun, Kind: Boolean, Default: "false", Description: "Print the plan and stop, without taking the lock or changing anything."},
	{Name: ParamUser, Implicit: true, Description: "User who started the run, shown in the lock and in the history."},
	{Name: ParamReason, Description: "Reason for the run, shown to users who wait for the lock."},
}

// Parameters that several operations have or adapt.
var (
	readyTimeoutParam = Parameter{
		Name: ParamReadyTimeout, Kind: Duration, Default: "10m", InCronJob: true,
		Description: "How long to wait for pods to become ready and synced, or to terminate; this includes the time to provision Kubernetes nodes and volumes.",
	}
	validatorsParam = Parameter{
		Name: ParamValidators, Kind: Integer, Required: true, Description: "Desired number of validators, in decimal digits.",
	}
	namesToRemoveParam = Parameter{
		Name: ParamNames, Required: true, Description: "Comma-separated names of the validators to remove; pod names if they share a StatefulSet.",
	}
	validatorNameParam = Parameter{Name: ParamNames, Required: true, Description: "Name of the validator; its pod name if the validators share a StatefulSet."}

	signedTxParam = Parameter{
		Name: ParamSignedTx, Implicit: true,
		Description: "Transaction that was signed offline (see spec.keys.offline), as the validator's name, a colon, and the transaction's JSON in base64.",
	}
	allowPauseParam = Parameter{
		Name: ParamAllowPause, Kind: Boolean, Default: "false",
		Description: "Accept that the chain produces no blocks while a validator with a third of the voting power or more restarts.",
	}
	abandonDelegationsParam = Parameter{
		Name: ParamAbandonDelegations, Kind: Boolean, Default: "false",
		Description: "Remove validators even if other accounts have delegated to them; those delegations stop earning rewards.",
	}
)

// Steps that several operations have.
var (
	acquireLockStep = Step{Name: "acquire-lock", Summary: "acquire the network's lock"}
	planStep        = Step{Name: "plan", Summary: "plan the operation and check that it is safe"}

	// openingSteps begin an operation, up to the plan.
	openingSteps = []Step{acquireLockStep, {Name: "load-keys", Summary: "validate the validators' keys"}, planStep}
	// joinSteps add validators. A chain node is synced before it is staked.
	joinSteps = []Step{
		{Name: "scale", Summary: "start the new validators' pods"},
		{Name: "wait-ready", Summary: "wait until the new nodes are synced"},
		{Name: "stake", Summary: "stake the new validators in safe batches"},
		{Name: "verify-consensus", Summary: "verify that the new validators sign blocks"},
	}
	// leaveSteps remove validators. A validator leaves consensus before its pod stops, and the blocks of the proof pass while it stops.
	leaveSteps = []Step{
		{Name: "unstake", Summary: "unstake the departing validators in safe batches"},
		{Name: "scale", Summary: "stop the departing validators' pods once a block was committed without them"},
		{Name: "wait-ready", Summary: "wait until the removed pods have terminated"},
		{Name: "verify-consensus", Summary: "verify that the departing validators stay out of consensus"},
	}
	// closingSteps end every operation.
	closingSteps = []Step{
		{Name: "save-state", Summary: "record the result in the ValidatorNetwork's status"},
		{Name: "release-lock", Summary: "release the network's lock"},
	}
)

// actingAs returns a copy of steps that follow the rules of the named operation, and not those of the operation that contains them. For
// example, the operation replace uses the steps of scale-up and of scale-down.
func actingAs(name Name, steps []Step) []Step {
	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].ActsAs = name
	}
	return steps
}

var confirmUnstaking = &Confirmation{Consequence: "This unstakes TARGET. The stake stays locked for the chain's unbonding period."}

var scaleCommand = Command{
	Name: "scale", Argument: ParamValidators, ArgsUsage: "N",
	Short: "Scale the validator set to N validators",
	Notes: "Once it has the lock, the run chooses scale-up or scale-down, whichever leads to N validators.\nOf two requests for a count, the older never takes effect after the newer.",
	Example: `  kubectl rollcall scale 5 --reason "more capacity"
  kubectl rollcall scale 7 --ready-timeout 30m   # nodes are provisioned slowly`,
}

// All is the table of operations. The WorkflowTemplates, the CronJobs and the commands of the kubectl plugin are generated from it.
//
// After a failed run, Rollcall suggests a command that retries it. An entry's RetrySource selects the arguments of that command, such as the
// validator count (RetryCount) or the names of the validators that the run was to unstake (RetryUnstaked).
var All = []Operation{
	{
		Name:  ScaleUp,
		Title: "Scale the validator set up",
		Description: `Starts pods up to the desired count and waits until their nodes are synced. Then stakes
them in batches that keep the quorum, and verifies that they sign blocks. Repeating the
operation with the same count changes nothing.`,
		Steps:         slices.Concat(openingSteps, joinSteps, closingSteps),
		OwnParameters: []Parameter{validatorsParam, signedTxParam},
		Command:       scaleCommand,
		RetrySource:   RetryCount,
		Stakes:        true, IsUsableForRepair: true, ContainerPerStep: true,
	},
	{
		Name:  ScaleDown,
		Title: "Scale the validator set down",
		Description: `Unstakes the validators above the desired count in batches that keep the quorum, and
verifies that they have left consensus. Then stops their pods. Keys and volumes are kept.`,
		Steps:         slices.Concat(openingSteps, leaveSteps, closingSteps),
		OwnParameters: []Parameter{validatorsParam, abandonDelegationsParam, signedTxParam},
		Command:       scaleCommand,
		RetrySource:   RetryCount,
		Unstakes:      true, IsUsableForRepair: true, ContainerPerStep: true,
	},
	{
		Name:  Remove,
		Title: "Remove validators by name",
		Description: `Unstakes the named validators in batches that keep the quorum, and verifies that they have
left consensus. Then stops their pods, if Rollcall manages them. The desired count is
lowered accordingly.`,
		Steps:         slices.Concat(openingSteps, actingAs(ScaleDown, leaveSteps), closingSteps),
		OwnParameters: []Parameter{namesToRemoveParam, abandonDelegationsParam, signedTxParam},
		Command: Command{
			Name: Remove, Argument: ParamNames, ArgsUsage: "NAME...", Confirm: confirmUnstaking,
			Example: `  kubectl rollcall remove bob && helm uninstall bob
  kubectl rollcall remove validator-2 --reason "failing disk"`,
		},
		RetrySource: RetryUnstaked,
		Unstakes:    true, Retires: true,
	},
	{
		Name:  Replace,
		Title: "Replace validators by name",
		Description: `Starts and stakes a new validator for each named validator, and verifies that the new
validators sign blocks. Only then removes the named validators, so the validator set never
shrinks. The new validators are the network's next candidates (nodes without a stake).`,
		Steps:         slices.Concat(openingSteps, actingAs(ScaleUp, joinSteps), actingAs(ScaleDown, leaveSteps), closingSteps),
		OwnParameters: []Parameter{namesToRemoveParam, abandonDelegationsParam, signedTxParam},
		Command: Command{
			Name: Replace, Argument: ParamNames, ArgsUsage: "NAME...", Confirm: confirmUnstaking,
			Example: `  kubectl rollcall replace carol && helm uninstall carol`,
		},
		RetrySource: RetryUnstaked,
		Stakes:      true, Unstakes: true, Retires: true,
	},
	{
		Name:  Roll,
		Title: "Restart validators, waiting for each to sign again",
		Description: `Restarts each validator that does not run the current pod template yet. If all validators
already run it, restarts all of them. If you name nodes, only those nodes are restarted.
With --outdated, restarts only the nodes whose pod template or ConfigMaps have changed, and
succeeds without a restart if there are none. Use that form in a deploy job.
By default, each validator must sign again before the next one restarts, and a validator
that does not sign with a new template is rolled back to its previous template.
Followers, such as sentries and RPC nodes, restart last, and must execute new blocks.`,
		Activity: "restarts the validators in turn",
		Steps:    slices.Concat(openingSteps, []Step{{Name: "roll", Summary: "restart the validators and verify that each signs again"}}, closingSteps),
		OwnParameters: []Parameter{
			{
				Name:        ParamNames,
				Description: "Comma-separated names of the validators or followers to restart, or empty for all; pod names if they share a StatefulSet.",
			},
			{
				Name: ParamOutdated, Kind: Boolean, Default: "false", InCronJob: true,
				Description: "Restart only the nodes whose pod template or ConfigMaps have changed, and otherwise do nothing.",
			},
			{
				Name: "atOnce", Kind: Concurrency, Default: "1", AlwaysSent: true,
				Description: "Maximum number of validators that restart together, or auto for as many as is safe; the first validator always restarts alone.",
			},
			{
				Name: ParamNoRollback, Kind: Boolean, Default: "false", InCronJob: true,
				Description: "Do not roll back a validator that fails to sign with the new pod template; use this if the new release migrates the chain data.",
			},
			allowPauseParam,
			readyTimeoutParam.withDefaultAndDescription("10m", "How long a restarted validator may take to sign again."),
		},
		Command: Command{
			Name: Roll, Argument: ParamNames, ArgsUsage: "[NAME...]", AcceptsFollowers: true,
			Example: `  kubectl rollcall roll --outdated --reason "new image"
  kubectl rollcall roll --at-once auto
  kubectl rollcall roll --allow-pause   # if a validator has a third of the voting power or more
  kubectl rollcall roll validator-2
  kubectl rollcall roll sentry-0`,
		},
		RetrySource: RetryRestarted,
		Restarts:    true, SelectsPods: true, RollsBack: true, IsResumable: true, IsUsableForRepair: true,
	},
	upgradeOperation,
	{
		Name:  Handover,
		Title: "Move a validator's consensus key to another signer",
		Description: `Removes the key from its current signer and verifies that the key has stopped signing. Then
prints the height from which the new signer may sign, and waits for the new signer. The key
is never active in two places. Before you move a key out of the validator's Secret, replace
the private key in that Secret with its public key. To move a key between two
ValidatorNetworks on the same chain, run the operation in both of them.`,
		Activity: "moves a consensus key to another signer",
		Steps:    slices.Concat(openingSteps, []Step{{Name: "handover", Summary: "release the key and wait for the new signer"}}, closingSteps),
		OwnParameters: []Parameter{
			validatorNameParam,
			{
				Name: "oldIsStopped", Kind: Boolean, Default: "false", AlwaysSent: true,
				Description: "Confirm that the remote signer that had the key is stopped and cannot sign again.",
			},
			{
				Name: ParamWithoutFence, Kind: Boolean, Default: "false",
				Description: "Confirm a move to another network although Rollcall cannot keep the source's pod from loading the key again.",
			},
			{
				Name: ParamSide, Description: "Direction of a move between two ValidatorNetworks: in for the destination, out for the source.",
				Choices: []Choice{
					{"in", "Move the key from another network to this network."},
					{"out", "Move the key from this network to another network."},
				},
			},
			{
				Name: ParamMinSigningHeight, Kind: Integer,
				Description: "Minimum signing height that the run in the source network printed; if unset, the destination node syncs without the key.",
			},
			{Name: ParamTo, Description: "Cluster to which the validator moves; it must be listed in spec.clusters."},
			readyTimeoutParam.withDefaultAndDescription("10m", "How long to wait for the new signer to start and for the validator to sign again."),
		},
		Command: Command{
			Name: Handover, Argument: ParamNames, ArgsUsage: "NAME", ExclusiveFlags: []string{"out", ParamMinSigningHeight}, PlanInCluster: true,
			Notes: `To move a validator to another member cluster:
  1. Install its StatefulSet and Secret there, with a temporary key or the remote signer's
     public key, and wait until the node is synced.
  2. Run with --to CLUSTER. Put a private key into that Secret only when the run asks for it.

To move a validator to another ValidatorNetwork on the same chain:
  1. In the destination, put a temporary key in the Secret and run with --in. The run ends
     when the node is synced.
  2. In the source, run with --out. The run prints the minimum signing height N. If it cannot
     fence a source without rollcall-node, it is refused unless --without-fence is set.
  3. In the destination, put the validator's key in the Secret and run with --in --floor N.`,
			Example: `  kubectl rollcall handover validator-2 --dry-run
  kubectl rollcall handover validator-2                    # from its Secret to a remote signer
  kubectl rollcall handover validator-2 --old-is-stopped   # from one remote signer to another
  kubectl rollcall handover validator-2 --to west          # to another member cluster

  kubectl rollcall --context east handover validator-0 --in   # to another network
  kubectl rollcall handover validator-2 --out
  kubectl rollcall --context east handover validator-0 --in --floor 48231`,
		},
		RetrySource: RetryHandover,
		Restarts:    true, ChangesKey: true, IsUsableForRepair: true,
	},
	{
		Name:  Rotate,
		Title: "Rotate a validator's consensus key",
		Description: `Registers the key in the validator's Secret with the chain, restarts the pod, and verifies
that the new key signs. First put the new key in the Secret, and keep the old key until the
run has ended. With a remote signer, put the new public key in the Secret; the run reports
when to switch signers.`,
		Activity: "rotates a consensus key",
		// The key is registered first, so that the chain accepts the new key before the pod loads it.
		Steps: slices.Concat(openingSteps, []Step{
			{Name: "rotate", Summary: "register the new consensus key with the chain"},
			{Name: "roll", Summary: "restart the validator and verify that the new key signs"},
		}, closingSteps),
		OwnParameters: []Parameter{
			validatorNameParam, signedTxParam,
			readyTimeoutParam.withDefaultAndDescription("10m",
				"How long the validator may take to sign with the new key, including the switch of remote signers."),
		},
		Command: Command{
			Name: Rotate, Argument: ParamNames, ArgsUsage: "NAME", PlanInCluster: true,
			Example: `  kubectl rollcall rotate validator-2 --dry-run
  kubectl rollcall rotate validator-2 --reason "the old key was on a laptop"`,
		},
		RetrySource: RetryChanged,
		Restarts:    true, ChangesKey: true, RegistersKey: true, IsUsableForRepair: true,
	},
	{
		Name:  Unjail,
		Title: "Unjail a validator whose node is synced",
		Description: `Sends the unjail transaction if the validator's node is synced and its jail period has ended,
and verifies that the validator signs again. Fix the cause of the jailing first. If the
chain's active set is full, the unjailed validator pushes another validator out of it. The
run refuses to unjail if that would be a validator of this network.`,
		Activity:      "unjails a validator",
		Steps:         slices.Concat(openingSteps, []Step{{Name: "unjail", Summary: "unjail the validator and verify that it signs again"}}, closingSteps),
		OwnParameters: []Parameter{validatorNameParam, signedTxParam},
		Command: Command{
			Name: Unjail, Argument: ParamNames, ArgsUsage: "NAME", PlanInCluster: true,
			Example: `  kubectl rollcall unjail validator-0 --reason "the disk was full"`,
		},
		Unjails:     true,
		RetrySource: RetryChanged,
	},
	resyncOperation,
	recoverOperation,
}
