package main

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// backupWorkflow is the data of the WorkflowTemplates backup-state and restore-state. Argo cannot mount a claim conditionally,
// so each has a template with the claim, and one without.
type backupWorkflow struct {
	Name, Title, Description string
	Usage                    []string
	ConfigMap, Volume        stepsTemplate
}

// withClaim returns the variant of a template that mounts the claim.
func withClaim(t stepsTemplate, name, description string, isReadOnly bool) stepsTemplate {
	t.Name, t.Description = name, description
	t.Volumes = append(slices.Clone(t.Volumes), volume{"backup", `persistentVolumeClaim: {claimName: "{{inputs.parameters.claim}}"}`, isReadOnly})
	return t
}

func backupState() backupWorkflow {
	const name = "backup-state"
	t := stepsTemplate{
		Name: "to-configmap", Description: "Writes the document to a ConfigMap.", Steps: []string{name}, DeadlineSeconds: 600,
		Pod:    argoPod{"rollcall", name},
		Inputs: operation.BackupParameters[name],
		Env: []variable{
			{"ROLLCALL_NETWORK", input(operation.ParamNetwork)},
			{"ROLLCALL_BACKUP_TO", input("to")},
			{"ROLLCALL_BACKUP_RECIPIENTS", input("recipients")},
			{"ROLLCALL_BACKUP_WITHOUT_KEYS", input("withoutKeys")},
		},
	}
	return backupWorkflow{
		Name: name, Title: "Back up the network's state",
		Usage: []string{" -p recipients=age1... -p to=/backup/demo.yaml -p claim=backups", " -p withoutKeys=true"},
		Description: `Writes the ValidatorNetwork, its history and the lock's history as one document, to a ConfigMap or
to a file on a PersistentVolume. Keys are included only if *recipients* is set, and are encrypted.
A backup that would omit keys that Rollcall has generated needs *withoutKeys*.`,
		ConfigMap: t, Volume: withClaim(t, "to-volume", "Writes the document to a file on the claim's volume.", false),
	}
}

func restoreState() backupWorkflow {
	const name = "restore-state"
	t := stepsTemplate{
		Name: "from-configmap", Description: "Restores the document in a ConfigMap.", Steps: []string{name}, DeadlineSeconds: day,
		Pod:    argoPod{"rollcall-restore", name},
		Inputs: operation.BackupParameters[name],
		Env: []variable{
			{"ROLLCALL_BACKUP_FROM", input("from")},
			{"ROLLCALL_IDENTITY_FILE", `"{{=inputs.parameters['keys'] == 'true' ? '/identity/key.txt' : ''}}"`},
			{"ROLLCALL_DRY_RUN", input(operation.ParamDryRun)},
			{"ROLLCALL_LOCK_WAIT", input(operation.ParamLockWait)},
			{"ROLLCALL_USER", input(operation.ParamUser)},
		},
		Volumes: []volume{{"identity", "secret: {secretName: rollcall-restore-identity, optional: true}", true}},
	}
	return backupWorkflow{
		Name: name, Title: "Restore the network's state", Usage: []string{" -p dryRun=true    shows the difference", ""},
		Description: `Restores a backup into an empty namespace or over the existing state. Prints the difference first,
and never overwrites a running operation or a key. A restore can be repeated.`,
		ConfigMap: t, Volume: withClaim(t, "from-volume", "Restores the document on the claim's volume.", true),
	}
}
