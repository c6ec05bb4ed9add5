package remedy

import "fmt"

// Task is work for which Rollcall has no command line, because it needs the user's keys, manifests or judgment.
type Task string

// The tasks. Their names appear in JSON output that scripts read, so they must not change. They are described in
// docs/reference/remedies.md.
const (
	AddPeers            Task = "AddPeers"
	ChooseCount         Task = "ChooseCount"
	EmptyVolume         Task = "EmptyVolume"
	FixNode             Task = "FixNode"
	FixTemplate         Task = "FixTemplate"
	MigrateSecrets      Task = "MigrateSecrets"
	MountVolume         Task = "MountVolume"
	RaiseMaxValidators  Task = "RaiseMaxValidators"
	RaiseSlashingWindow Task = "RaiseSlashingWindow"
	RemoveKeyCopy       Task = "RemoveKeyCopy"
	RemovePrivateKey    Task = "RemovePrivateKey"
	RemoveUpgrade       Task = "RemoveUpgrade"
	RestoreData         Task = "RestoreData"
	RestoreKey          Task = "RestoreKey"
	SetField            Task = "SetField"
	SetParameter        Task = "SetParameter"
	StartSigner         Task = "StartSigner"
	StopSigner          Task = "StopSigner"
	SupplyNewKey        Task = "SupplyNewKey"
	SupplyOperatorKey   Task = "SupplyOperatorKey"
	UpdateRollcallNode  Task = "UpdateRollcallNode"
	UseCurrentImage     Task = "UseCurrentImage"
	UseTemporaryKey     Task = "UseTemporaryKey"
	Wait                Task = "Wait"
)

// subjectKey is the key in Command.Values under which a task stores its subject: the field or the parameter that the
// user must set.
const subjectKey = "name"

// WithText returns the task as a Command with the given wording. The wording must not contain another command.
func (t Task) WithText(format string, args ...any) Command {
	return Command{Type: TypeTask, Name: string(t), Args: fmt.Sprintf(format, args...)}
}

func (t Task) withSubject(subject, phrase string) Command {
	c := t.WithText("%s", phrase)
	c.Values = map[string]string{subjectKey: subject}
	return c
}

// SetFieldTask returns the task to change a field of the ValidatorNetwork. It is printed as the verb followed by the
// path, such as "set spec.chain.rpc".
func SetFieldTask(verb, path string) Command { return SetField.withSubject(path, verb+" "+path) }

// SetParameterTask returns the task to repeat the failed command with an additional parameter. It is printed as
// phrase.
func SetParameterTask(name, phrase string) Command { return SetParameter.withSubject(name, phrase) }

// Task returns the task that the command stands for; empty unless the command's type is TypeTask.
func (c Command) Task() Task {
	if c.Type != TypeTask {
		return ""
	}
	return Task(c.Name)
}

// Subject returns the field path of a SetFieldTask, or the parameter name of a SetParameterTask.
func (c Command) Subject() string { return c.Values[subjectKey] }
