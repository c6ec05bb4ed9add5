package operation

// RepairName is the name of the WorkflowTemplate with which Rollcall repairs drift, which is any difference between a network's desired and
// observed state. The reconcile CronJob and the watcher Deployment detect drift, and submit this template.
const RepairName = "repair"

// The parameters that only a repair has.
const (
	ParamOperation  = "operation"
	ParamAfterToken = "afterToken"
	ParamResume     = "resume"
)

// Repair describes the WorkflowTemplate that runs whichever operation was chosen to repair the drift. It has no steps of its own, no CronJob
// and no command.
func Repair() Operation {
	operationParam := Parameter{Name: ParamOperation, Required: true, Description: "Operation to run."}
	for _, op := range All {
		if op.IsUsableForRepair {
			operationParam.Choices = append(operationParam.Choices, Choice{string(op.Name), op.Title})
		}
	}
	parameters := []Parameter{operationParam, validatorsParam}
	for _, p := range sharedParameters {
		switch p.Name {
		case ParamLockWait, ParamDryRun:
			// A repair has neither parameter. It must not wait for the network's lock. While it waited, the run that
			// holds the lock could change the network, and the repair that was chosen before might no longer be right.
		case ParamNetwork:
			parameters = append(parameters, p,
				Parameter{Name: ParamAfterToken, Kind: Integer,
					Description: "The lock's fencing token when the repair was chosen; the run exits with code 3 if another run has held the lock since."},
				Parameter{Name: ParamResume, Kind: Boolean, Default: "false",
					Description: "Finish an interrupted restart, upgrade, key change or resync, and start nothing new."},
			)
		default:
			parameters = append(parameters, p)
		}
	}
	return Operation{
		Name:          RepairName,
		Title:         "Repair drift in the validator set",
		Description:   "Runs the operation that reconcile or the watcher has chosen, with the same safety checks\nas a run that a user starts.",
		OwnParameters: parameters,
	}
}
