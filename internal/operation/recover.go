package operation

import "slices"

// recoverOperation is the entry of the table All for the operation recover.
var recoverOperation = Operation{
	Name:  Recover,
	Title: "Restart all validators of a halted chain",
	Description: `Checks that the chain is halted, and refuses to run if it is not. Then restarts all
validators together, starts any missing pods, and verifies that the validators sign new
blocks. No block or signing state is rolled back.

The pods get the current pod template. If you specify a new image, Rollcall also writes it
to the template. In that case it first reverts template edits that were made before the
halt and are not deployed yet, because an untested edit could keep the chain halted. The
plan warns about such edits; apply them again afterwards.`,
	Activity: "restarts the halted chain",
	Steps:    slices.Concat(openingSteps, []Step{{Name: "restart-chain", Summary: "restart all validators together and verify new blocks"}}, closingSteps),
	OwnParameters: []Parameter{
		{Name: ParamImage, Description: "Image whose binary fixes the cause of the halt; if unset, the image in the pod template is used."},
		readyTimeoutParam.withDefaultAndDescription("10m", "How long the restarted validators may take to sign new blocks."),
	},
	Command: Command{
		Name: Recover, PlanInCluster: true,
		Confirm: &Confirmation{Consequence: "This restarts all validators of TARGET together."},
		Example: `  kubectl rollcall recover --dry-run
  kubectl rollcall recover --image registry.example.com/chain:v2.0.1`,
	},
	// The command that Rollcall suggests after a failed run repeats that run's image.
	RetrySource: RetryImage,
	Restarts:    true, IsUsableForRepair: true,
}
