package operation

import "slices"

// recoverOperation is the entry of the table All for the operation recover.
var recoverOperation = Operation{
	Name:  Recover,
	Title: "Restart all validators of a halted chain",
	Description: `Proves that the chain is halted, restarts all validators together, starts the missing
pods, and verifies that they sign new blocks. The pods get the current pod template. With an
image that the template lacks, a change that was pending before the halt is reverted first.
No block or signing state is rolled back. A running chain is refused.`,
	Activity: "restarts the halted chain",
	Steps:    slices.Concat(openingSteps, []Step{{Name: "restart-chain", Summary: "restart all validators together and verify new blocks"}}, closingSteps),
	OwnParameters: []Parameter{
		{Name: ParamImage, Description: "Image with a fixed binary; if unset, the pod template keeps its image."},
		readyTimeoutParam.withDefaultAndDescription("10m", "How long the restarted validators may take to sign new blocks."),
	},
	Command: Command{
		Name: Recover, PlanInCluster: true,
		Confirm: &Confirmation{Consequence: "This restarts all validators of TARGET together."},
		Example: `  kubectl rollcall recover --dry-run
  kubectl rollcall recover --image registry.example.com/chain:v2.0.1`,
	},
	RetrySource: RetryImage,
	Restarts:    true, IsUsableForRepair: true,
}
