package main

import "github.com/rollcall-dev/rollcall/internal/operation"

const (
	// image is the placeholder that an overlay replaces.
	image = "rollcall"
	// runStep is the step that runs all steps of an operation.
	runStep = "run"
)

// runner is the data of the form "pod": what differs between the pods that run steps.
type runner struct {
	ServiceAccount, Container, Image, Command string
	// Kind is the kind of the object that holds the lock; empty if the pod takes no lock.
	Kind   string
	Env    []variable
	Serves bool // it runs permanently, with metrics and probes
	Writes bool // it can write to a volume
}

// variable is an environment variable. Its value is YAML.
type variable struct{ Name, Value string }

var (
	verifier     = runner{ServiceAccount: "rollcall", Container: runStep, Image: image, Command: "verify-consensus"}
	backupWriter = runner{
		ServiceAccount: "rollcall", Container: runStep, Image: image, Command: "backup-state", Env: []variable{{"ROLLCALL_USER", "backup"}}, Writes: true,
	}
	reconciler = runner{
		ServiceAccount: "rollcall-reconcile", Container: "reconcile", Image: image, Command: "reconcile", Kind: "Job",
		Env: []variable{{"ROLLCALL_USER", "reconcile"}, {"ROLLCALL_JOB_DEADLINE", "24h"}},
	}
	watcher = runner{
		ServiceAccount: "rollcall-watch", Container: "watch", Image: image, Command: "watch", Kind: "Pod",
		Env: []variable{{"ROLLCALL_LEASE", "rollcall-watch"}, {"ROLLCALL_USER", "watch"}}, Serves: true,
	}
)

// job is the data of a Job that runs an operation in one container.
type job struct {
	operation.Operation
	Pod runner
}

func jobOf(o operation.Operation) job {
	env := []variable{{operation.EnvVar(operation.ParamOperation), string(o.Name)}}
	for _, p := range o.Parameters() {
		if p.InCronJob {
			env = append(env, variable{p.EnvVar(), yamlDefault(p)})
		}
	}
	return job{o, runner{ServiceAccount: "rollcall", Container: runStep, Image: image, Command: runStep, Kind: "Job", Env: env}}
}

// helmHook removes a release's validator from consensus before Helm uninstalls the release.
func helmHook() job {
	j := jobOf(operation.Get(operation.Remove))
	j.Pod.Image = `"{{ .Values.rollcallImage }}"`
	j.Pod.Env = append(j.Pod.Env,
		variable{"ROLLCALL_NAMES", `"{{ .Release.Name }}"`}, variable{"ROLLCALL_USER", "helm"}, variable{"ROLLCALL_REASON", "helm uninstall"})
	return j
}
