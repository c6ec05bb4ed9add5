package operation

// RepairName is the name of the WorkflowTemplate that reconcile and the watcher submit.
const RepairName = "repair"

// The parameters that only a repair has.
const (
	ParamOperation  = "operation"
	ParamAfterToken = "afterToken"
	ParamResume     = "resume"
)

// Repair describes the WorkflowTemplate that runs the operation that reconcile has chosen. It has
// no steps of its own, no CronJob and no command.
func Repair() Operation {
	chosen := Parameter{Name: ParamOperation, Required: true, Description: "Operation to run."}
	for _, o := range All {
		if o.Repairs {
			chosen.Choices = append(chosen.Choices, Choice{string(o.Name), o.Title})
		}
	}
	parameters := []Parameter{chosen, validators}
	for _, p := range shared {
		switch p.Name {
		case ParamLockWait, ParamDryRun:
			// A repair is decided from the current state, which a wait for the lock would make stale.
		case ParamNetwork:
			parameters = append(parameters, p,
				Parameter{Name: ParamAfterToken, Kind: Integer, Description: "Fencing token at the time of the decision; the run exits with code 3 if another run has held the lock since."},
				Parameter{Name: ParamResume, Kind: Boolean, Default: "false", Description: "Finish an interrupted restart, upgrade, key change or resync, and start nothing new."},
			)
		default:
			parameters = append(parameters, p)
		}
	}
	return Operation{
		Name:        RepairName,
		Title:       "Repair drift in the validator set",
		Description: "Runs the operation that reconcile or the watcher has chosen, with the same safety checks\nas a run that a user starts.",
		Own:         parameters,
	}
}
