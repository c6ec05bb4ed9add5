package operation

import "slices"

// upgradeOperation is the entry of the table All for the operation upgrade.
var upgradeOperation = Operation{
	Name:  Upgrade,
	Title: "Deploy a new binary at the chain's upgrade height",
	Description: `Records the image in spec.upgrades for the chain's planned upgrade, and waits for the upgrade
height. Other operations can run during the wait. When a node halts at that height, Rollcall
restarts it with the new image, and verifies that each validator signs again. An upgrade is
never rolled back. If the run is killed or deleted after it has recorded the image, the
watcher or the reconcile CronJob still carries out the upgrade.`,
	Activity: "deploys the chain upgrade",
	// The step that acquires the network's lock comes second, so that other operations can run while the upgrade height is still far away.
	// During that wait, the lock and the keys are needed only to submit a governance proposal.
	Steps: slices.Concat([]Step{
		{Name: "await-height", Summary: "record the upgrade and wait until its height is near"},
		acquireLockStep, planStep,
		{Name: "roll", Summary: "replace each pod when its node halts, and verify that it signs again"},
	}, closingSteps),
	OwnParameters: []Parameter{
		{Name: ParamImage, Description: "Image with the new binary; optional if the pod template already has it."},
		{Name: "height", Kind: Integer, Description: "Height of the upgrade that you expect or propose; the run fails if the chain plans another height."},
		{
			Name:        ParamPropose,
			Description: "Propose an upgrade with this name, which the new binary must know; the run pays the deposit and votes with the operator keys.",
		},
		{
			Name: ParamHaltHeight, Kind: Integer,
			Description: "Upgrade without a vote, from this block on; Rollcall first restarts the validators to set their halt-height.",
		},
		allowPauseParam.withDefaultAndDescription("false",
			"Accept that the chain pauses while a validator with a third of the voting power or more is restarted to set its halt-height."),
		readyTimeoutParam.withDefaultAndDescription("1h", "How long a validator may take to sign with the new binary, including data migrations."),
	},
	Command: Command{
		Name: Upgrade, Argument: ParamImage, ArgsUsage: "[IMAGE]", ExclusiveFlags: []string{"height", "halt-height"},
		Notes: `Normally only the image of the pods changes. Other edits of the pod template that are not
deployed yet are reverted, because an untested edit could keep the chain halted. An edit that
an unfinished roll has already proven on a working pod is kept. To deploy other edits with
the upgrade, put the new image in the pod template too. If you omit IMAGE, the pods get the
pod template as it is.`,
		Example: `  kubectl rollcall upgrade registry.example.com/chain:v2
  kubectl rollcall upgrade registry.example.com/chain:v2 --propose v2   # on your own testnet
  kubectl rollcall upgrade registry.example.com/chain:v2.0.1 --halt-height 48000
  kubectl rollcall upgrade --dry-run`,
	},
	// The command that Rollcall suggests after a failed run repeats that run's image and halt height.
	RetrySource: RetryImage,
	Restarts:    true, IsResumable: true, IsUsableForRepair: true, WaitsForHeight: true,
}
