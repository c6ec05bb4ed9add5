package operation

// BackupParameters are the parameters of the WorkflowTemplates backup-state and restore-state, which run no operation.
var BackupParameters = map[string][]Parameter{
	"backup-state": {
		{Name: "to", Default: "configmap/rollcall-backup", Description: backupLocation},
		claimParameter,
		{Name: "recipients", Description: "Comma-separated age public keys; if set, the validators' keys are included and encrypted to them."},
		{Name: "withoutKeys", Kind: Boolean, Default: "false", Description: "Confirm a backup without the keys that Rollcall has generated."},
		sharedParameter(ParamNetwork),
	},
	"restore-state": {
		{Name: "from", Default: "configmap/rollcall-backup", Description: backupLocation},
		claimParameter,
		{
			Name: "keys", Kind: Boolean, Default: "false",
			Description: "Also restore missing keys, using the age identity in entry key.txt of Secret rollcall-restore-identity.",
		},
		{Name: ParamDryRun, Kind: Boolean, Default: "false", Description: "Print the difference and stop."},
		sharedParameter(ParamLockWait).withDefaultAndDescription("0s", sharedParameter(ParamLockWait).Description),
		sharedParameter(ParamUser),
	},
}

const backupLocation = "configmap/NAME, or the path of a file under /backup, where the claim is mounted."

var claimParameter = Parameter{Name: "claim", Description: "PersistentVolumeClaim that is mounted at /backup; empty for a ConfigMap."}

func sharedParameter(name string) Parameter {
	parameter, _ := Operation{}.Parameter(name)
	return parameter
}
