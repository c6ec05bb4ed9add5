package operation

import "slices"

// Scale is the name of the operation that becomes a scale-up or a scale-down once it has the lock. The history records which.
const Scale = "scale"

var scaleOperation = Operation{
	Name:  Scale,
	Title: "Scale the validator set",
	Description: `Waits for the lock, and then runs scale-up or scale-down, whichever leads to the desired
count. Of two requests for a count, the older never takes effect after the newer.`,
	OwnParameters: []Parameter{validatorsParam, abandonDelegationsParam, signedTxParam},
	Command:       scaleCommand,
	RetrySource:   RetryCount,
}

// Submittable returns everything that a user can submit, as a Workflow or as a Job: Scale, and all operations.
func Submittable() []Operation { return slices.Insert(slices.Clone(All), 0, scaleOperation) }

// IsRecordedAs reports whether the history may record a run of the operation with the given type.
func (n Name) IsRecordedAs(recordedType string) bool {
	return string(n) == recordedType || n == Scale && Get(recordedType).HasCountAsGoal()
}
