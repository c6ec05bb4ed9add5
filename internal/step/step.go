// Package step is the runtime of every step. A step is one part of an operation such as a scale-up, and usually runs as
// one container of an Argo Workflow. A run is the Workflow, Job or Pod that executes the steps of one operation. The
// package loads the configuration from the environment, opens a Session on the cluster, and turns the step's result
// into logs, outputs, a termination message and an exit code.
//
// A configuration error lists every problem, and nothing is changed before the configuration is
// valid. SIGTERM and SIGINT cancel the step's context. The exit code is fault.CodeOf of the step's
// error. The package does not guarantee that a step runs to its end: a step must survive SIGKILL
// at any point.
package step

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"k8s.io/klog/v2"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/proxy"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// EnvPrefix begins the name of every environment variable.
const EnvPrefix = "ROLLCALL"

// Result is the outcome of a successful step. Each entry of Outputs becomes a file in ROLLCALL_OUT. Message and Outputs
// also form the container's termination message, so they must not contain secrets.
type Result struct {
	Message string
	Outputs map[string]string
	// Commands are the commands that Message suggests to the user, as structured data.
	Commands []remedy.Command
	// Proof is one sentence that states what the step has verified. "argo get" shows it as the workflow's result. It
	// defaults to Message.
	Proof string
}

// ResultWithAdvice returns the result of a step that has succeeded, and whose message tells the user what to do next.
func ResultWithAdvice(message remedy.Advice) Result {
	return Result{Message: message.String(), Commands: message.Commands()}
}

// RemediesAttr returns a log attribute with the commands that a log entry suggests to the user. The kubectl plugin uses
// it to add the user's flags, such as --context, to those commands.
func RemediesAttr(commands []remedy.Command) slog.Attr {
	if len(commands) == 0 {
		return slog.Attr{}
	}
	return slog.Any("remedies", commands)
}

// Main runs s as a process and returns its exit code. args are the command
// line's arguments after the step's name.
func Main(s Step, args []string) int {
	for _, arg := range args {
		switch arg {
		case "-h", "--help", "help":
			if err := s.Help(os.Stdout); err != nil {
				return int(fault.Unexpected)
			}
			return int(fault.OK)
		}
	}
	if len(args) > 0 {
		fmt.Fprintf(os.Stderr, "%s: unexpected argument %q: steps are configured by environment variables; see %s --help\n", s.Name(), args[0], s.Name())
		return int(fault.Config)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	log := NewLogger(os.Stderr)
	klog.SetSlogLogger(log) // client-go logs in the same format
	if err := proxy.BypassInCluster(); err != nil {
		log.Warn("requests within the cluster may be sent to the HTTP proxy", "error", err)
	}
	spoolDir := spool.FromEnvironment()
	unregister, err := spoolDir.RegisterStep(s.Name())
	if err != nil {
		err = fault.New(fault.Config, "%w", err).WithAdvice("set %s to a directory that the pod's containers share", spool.DirVariable)
		return reportAndExitCode(s, Result{}, err, "")
	}
	defer unregister()
	// The spool is a directory from which the pod's main container prints a readable log. logCopy is set only if the
	// step runs, so that a skipped step adds nothing to that log.
	var logCopy spool.Dir
	result, err := runAfterPreviousStep(ctx, s.Name(), func() (Result, error) {
		logCopy = spoolDir
		return runRecovering(ctx, s, NewLogger(io.MultiWriter(os.Stderr, logCopy)))
	})
	if stoppedBySignal(ctx, err) {
		err = fault.New(fault.Transient, "stopped by a signal").Wrap(err).WithAdvice("%s", remedy.RunAgainToResume)
	}
	return reportAndExitCode(s, result, err, logCopy)
}

// reportAndExitCode reports how a step has ended, and returns its exit code.
func reportAndExitCode(s Step, result Result, err error, logCopy spool.Dir) int {
	log := NewLogger(io.MultiWriter(os.Stderr, logCopy)).With("step", s.Name())
	message := termination.Message{Step: s.Name(), Text: result.Message, Commands: result.Commands}
	if err != nil {
		message = termination.FailureMessage(s.Name(), err)
	}
	message.Outputs = result.Outputs
	messageComplete, reportErr := writeOutputs(message)
	if reportErr != nil {
		log.Warn("cannot write the step's outputs or termination message", "error", reportErr)
	}
	if err != nil {
		code := fault.CodeOf(err)
		// The JSON log flattens the error into one line, which is hard to read. An error of several lines is therefore
		// also printed as plain text. That is not needed if the termination message has the whole error, because the
		// kubectl plugin prints that message.
		if text := err.Error(); strings.Contains(text, "\n") && !messageComplete {
			fmt.Fprintln(textStream(), text)
		}
		log.Error(ErrorLine(err), "exitCode", int(code), "reason", code.String(), RemediesAttr(message.Commands))
		if err := logCopy.RecordFailure(message); err != nil {
			log.Warn("cannot pass the error to the container main", "error", err)
		}
		return int(code)
	}
	for _, name := range slices.Sorted(maps.Keys(result.Outputs)) {
		log = log.With(name, result.Outputs[name])
	}
	log.Info(result.Message, RemediesAttr(result.Commands))
	if err := logCopy.RecordSuccess(s.Name(), termination.OneLine(cmp.Or(result.Proof, result.Message))); err != nil {
		log.Warn("cannot write the step's proof", "error", err)
	}
	return int(fault.OK)
}

// runAfterPreviousStep calls work after the previous step of the pod has succeeded. If that step has failed, this step
// is skipped, which does not count as a failure.
func runAfterPreviousStep(ctx context.Context, name string, work func() (Result, error)) (result Result, err error) {
	ownTurn, err := registerTurn(name)
	if err != nil {
		return Result{}, fault.New(fault.Config, "%w", err).WithAdvice("set ROLLCALL_OUT to a directory that the steps share")
	}
	skipReason, err := ownTurn.await(ctx)
	if err != nil {
		return Result{}, err
	}
	if skipReason != "" {
		return Result{Message: "skipped: " + skipReason}, nil
	}
	result, err = work()
	ownTurn.end(err)
	return result, err
}

// runRecovering turns a panic into fault.Unexpected. After an unrecovered panic, Go would exit with code 2, which Jobs
// and workflows interpret as a configuration error: nothing was changed, and a retry cannot help.
func runRecovering(ctx context.Context, s Step, log *slog.Logger) (result Result, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			log.Error("the step has panicked", "stack", string(debug.Stack()))
			err = fault.New(fault.Unexpected, "internal error: %v", cause).WithAdvice("%s, and report the log as a bug", remedy.RunAgainToResume)
		}
	}()
	return s.Run(ctx, log)
}

// stoppedBySignal reports whether a step failed because a signal canceled its context. err then comes from the
// interrupted call.
func stoppedBySignal(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() == nil {
		return false
	}
	code := fault.CodeOf(err)
	return code == fault.Unexpected || code == fault.Transient && errors.Is(err, context.Canceled)
}

// NewLogger returns the JSON logger that steps write to. ROLLCALL_LOG_LEVEL
// (debug, info, warn, error) sets its level; info when unset or unknown.
func NewLogger(w io.Writer) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(os.Getenv(EnvPrefix + "_LOG_LEVEL"))); err != nil {
		level = slog.LevelInfo
	}
	return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: expandError}))
}

// ErrorLine flattens an error into one line; empty for nil.
func ErrorLine(err error) string {
	if err == nil {
		return ""
	}
	return termination.OneLine(fault.Message(err).String())
}

// tableOutput is where a step prints text for users.
func tableOutput() io.Writer { return io.MultiWriter(textStream(), spool.FromEnvironment()) }

// textStream is the standard stream for text such as tables. In a pod it is standard error, like the log. The container
// runtime reads the two streams independently, so with separate streams a log line could split a table. PrintPlan also
// relies on the order of log and text.
func textStream() io.Writer {
	if os.Getenv("KUBERNETES_SERVICE_HOST") != "" && os.Getenv(EnvPrefix+"_POD") != "" {
		return os.Stderr
	}
	return os.Stdout
}

// writeOutputs writes the outputs, and the termination message if the process has a file for it. It
// returns whether that file now holds the whole text.
func writeOutputs(message termination.Message) (complete bool, err error) {
	var errs []error
	if path := terminationPath(); path != "" {
		var encoded []byte
		encoded, complete, err = message.Encode()
		if err == nil {
			err = os.WriteFile(path, encoded, 0o644)
		}
		complete, errs = complete && err == nil, append(errs, err)
	}
	if dir := os.Getenv(EnvPrefix + "_OUT"); dir != "" {
		errs = append(errs, os.MkdirAll(dir, 0o755))
		for name, value := range message.Outputs {
			errs = append(errs, os.WriteFile(filepath.Join(dir, name), []byte(value), 0o644))
		}
	}
	return complete, errors.Join(errs...)
}

// WriteTerminationText writes a termination message in plain text, if the process has a file for it.
func WriteTerminationText(text string) error {
	if path := terminationPath(); path != "" {
		return os.WriteFile(path, []byte(operation.EscapeArgoTags(text)), 0o644)
	}
	return nil
}

// terminationPath returns the path of the container's termination log, or "" if there is none.
func terminationPath() string {
	path := cmp.Or(os.Getenv(EnvPrefix+"_TERMINATION_LOG"), "/dev/termination-log")
	if f, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
		_ = f.Close()
		return path
	}
	return ""
}
