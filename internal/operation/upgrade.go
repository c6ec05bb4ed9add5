package operation

import "slices"

// upgradeOperation is the entry of the table All for the operation upgrade.
var upgradeOperation = Operation{
	Name:  Upgrade,
	Title: "Deploy a new binary at the chain's upgrade height",
	Description: `Adds the image to spec.upgrades for the chain's planned upgrade, and waits for the upgrade
height without holding the lock. Each node that halts there gets the image and must sign
above that height. An upgrade is never rolled back. If the run is lost, the watcher or the
reconcile CronJob carries out the upgrade.`,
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
		{Name: "height", Kind: Integer, Description: "Expected upgrade height, or the height to propose; the run fails if the chain plans another height."},
		{
			Name:        ParamPropose,
			Description: "Name of the new binary's upgrade handler; the run first proposes that upgrade, pays the deposit, and votes with the operator keys.",
		},
		{
			Name: ParamHaltHeight, Kind: Integer,
			Description: "For an upgrade without a vote, the first block that the new binary executes; the validators are first restarted with this halt-height.",
		},
		allowPauseParam.withDefaultAndDescription("false",
			"Accept that blocks pause while a validator with a third of the voting power or more restarts to get the halt height."),
		readyTimeoutParam.withDefaultAndDescription("1h", "How long the new binary may take until each validator signs, including migrations."),
	},
	Command: Command{
		Name: Upgrade, Argument: ParamImage, ArgsUsage: "[IMAGE]", ExclusiveFlags: []string{"height", "halt-height"},
		Notes: "The pods keep their running revision apart from the image. They get the pod template if it has that image, or if no image is given.",
		Example: `  kubectl rollcall upgrade registry.example.com/chain:v2
  kubectl rollcall upgrade registry.example.com/chain:v2 --propose v2   # on your own testnet
  kubectl rollcall upgrade registry.example.com/chain:v2.0.1 --halt-height 48000
  kubectl rollcall upgrade --dry-run`,
	},
	RetrySource: RetryImage,
	Restarts:    true, IsResumable: true, IsUsableForRepair: true, WaitsForHeight: true,
}
