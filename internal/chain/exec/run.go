package exec

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// This file runs one command of the chain's tool, with limits on its time and output, and reads the results. Secrets
// are redacted from every error.

const (
	// maxOutputBytes bounds what a command may print.
	maxOutputBytes = 16 << 20
	// maxQuotedLength is how much of the output an error message quotes.
	maxQuotedLength = 300
	// killDelay is how long to wait for a killed command's pipes to close.
	killDelay = 2 * time.Second

	// minAPIKeyLength is the length from which a part of a node's URL is redacted as a possible API key.
	minAPIKeyLength = 8

	// The files in the tool's home directory that hold the operator key and the signed transaction.
	keyFileName    = "operator.key"
	signedFileName = "signed"
)

// errNotFound means that the tool's error output matches Command.NotFound.
var errNotFound = errors.New("not found")

var errTooMuchOutput = fmt.Errorf("the tool printed more than %d MiB", maxOutputBytes>>20)

// commandOutput is what a command printed on stdout.
type commandOutput struct {
	command     *Command
	description string // describes the command in errors
	text        []byte
	object      any // text as decoded JSON, if the command has results
}

// makeHome creates an in-memory home directory for one transaction or query. cleanup removes the directory.
func makeHome() (dir string, cleanup func(), err error) {
	var lastErr error
	for _, parent := range []string{os.Getenv("ROLLCALL_MEMORY_DIR"), "/dev/shm", os.TempDir()} {
		if parent == "" {
			continue
		}
		lastErr = requireTmpfs(parent)
		if lastErr != nil {
			continue
		}
		dir, lastErr = os.MkdirTemp(parent, "rollcall-")
		if lastErr == nil {
			return dir, func() { _ = os.RemoveAll(dir) }, nil
		}
	}
	return "", nil, fault.New(fault.Config, "no in-memory directory for keys").Wrap(lastErr).
		WithAdvice("mount an emptyDir with medium Memory and set ROLLCALL_MEMORY_DIR to its path")
}

// limitedBuffer is a buffer whose Write fails beyond maxOutputBytes. It must not embed bytes.Buffer, because
// io.Copy would then call the promoted ReadFrom instead of Write.
type limitedBuffer struct {
	buffer     bytes.Buffer
	onExceeded func(cause error)
}

func (l *limitedBuffer) Write(p []byte) (int, error) {
	if l.buffer.Len()+len(p) > maxOutputBytes {
		l.onExceeded(errTooMuchOutput)
		return 0, errTooMuchOutput
	}
	return l.buffer.Write(p)
}

// runCommand runs a command. Its errors contain neither the given secret nor the credentials in the node's URL.
func (a *Adapter) runCommand(ctx context.Context, command *Command, placeholders PlaceholderValues, secret keys.Secret) (commandOutput, error) {
	description := a.Program + " " + command.name
	if placeholders.Node != "" {
		description += " at " + chain.Endpoint(placeholders.Node).String()
	}
	if placeholders.Home == "" { // a query loads no key, but tools still write settings to their home directory
		dir, cleanup, err := makeHome()
		if err != nil {
			return commandOutput{}, err
		}
		defer cleanup()
		placeholders.Home = dir
	}
	values := placeholders.byName()
	args := make([]string, len(command.Args))
	for i, text := range command.Args {
		args[i] = fillPlaceholders(text, values)
	}
	for name, text := range command.Files {
		if err := os.WriteFile(filepath.Join(placeholders.Home, name), []byte(fillPlaceholders(text, values)), 0o600); err != nil {
			return commandOutput{}, fmt.Errorf("%s: %w", description, err)
		}
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, a.Timeout.Duration)
	defer cancel()
	commandCtx, kill := context.WithCancelCause(timeoutCtx)
	defer kill(nil)
	cmd := osexec.CommandContext(commandCtx, a.Program, args...)
	stdout, stderr := limitedBuffer{onExceeded: kill}, limitedBuffer{onExceeded: kill}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + placeholders.Home}
	for _, name := range []string{"SSL_CERT_DIR", "SSL_CERT_FILE"} { // CA certificates for https endpoints
		if v := os.Getenv(name); v != "" {
			cmd.Env = append(cmd.Env, name+"="+v)
		}
	}
	killAsGroup(cmd)
	cmd.WaitDelay = killDelay
	err := cmd.Run()
	redacted := func(b *limitedBuffer) string { return redact(b.buffer.String(), secret, placeholders.Node) }
	var errorText string
	if err != nil {
		// Redact before truncating, because redact would not recognize a secret that the truncation has cut in two.
		errorText = strings.TrimSpace(redacted(&stderr) + " " + tailOf(redacted(&stdout)))
	}
	var exit *osexec.ExitError
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return commandOutput{}, fmt.Errorf("%s: %w", description, context.Cause(ctx))
	case errors.Is(context.Cause(commandCtx), errTooMuchOutput):
		return commandOutput{}, fault.New(fault.Transient, "%s: %w", description, errTooMuchOutput)
	case timeoutCtx.Err() != nil:
		return commandOutput{}, fault.New(fault.Transient, "%s: timed out after %s", description, a.Timeout.Duration)
	case errors.As(err, &exit) && command.notFound != nil && command.notFound.MatchString(errorText):
		return commandOutput{}, fmt.Errorf("%s: %w", description, errNotFound)
	case errors.As(err, &exit):
		return commandOutput{}, fault.New(fault.Transient, "%s: exit code %d: %s", description, exit.ExitCode(), clip(errorText))
	case errors.Is(err, osexec.ErrNotFound), errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission):
		return commandOutput{}, fault.New(fault.Config, "%s: %w", description, err).
			WithAdvice("add the chain's command-line tool to the image that runs the steps")
	default:
		return commandOutput{}, fault.New(fault.Transient, "%s: %w", description, err)
	}
	out := commandOutput{command: command, description: description, text: stdout.buffer.Bytes()}
	if command.SaveAs != "" {
		if err := os.WriteFile(filepath.Join(placeholders.Home, command.SaveAs), out.text, 0o600); err != nil {
			return commandOutput{}, fmt.Errorf("%s: %w", description, err)
		}
	}
	if len(command.results) == 0 {
		return out, nil
	}
	if err := decodeJSON(&out); err != nil {
		return commandOutput{}, fault.New(fault.Chain, "%s %w: the output is not JSON and begins with %q",
			description, chain.ErrInvalidResponse, clip(redacted(&stdout)))
	}
	return out, nil
}

// decodeJSON reads what a command printed as JSON.
func decodeJSON(printed *commandOutput) error {
	decoder := json.NewDecoder(bytes.NewReader(printed.text))
	decoder.UseNumber() // a float64 would round large amounts
	return decoder.Decode(&printed.object)
}

// resultValues returns the values of a result as text.
func (o commandOutput) resultValues(name string) ([]string, error) {
	path := o.command.results[name]
	if path == nil {
		return nil, nil
	}
	found, err := path.FindResults(o.object)
	if err != nil {
		return nil, o.invalidResult(name, err)
	}
	var texts []string
	for _, values := range found {
		for _, value := range values {
			if !value.IsValid() || !value.CanInterface() {
				texts = append(texts, "")
				continue
			}
			switch scalar := value.Interface().(type) {
			case nil:
				texts = append(texts, "")
			case string:
				texts = append(texts, scalar)
			case json.Number:
				texts = append(texts, scalar.String())
			case bool:
				texts = append(texts, strconv.FormatBool(scalar))
			default:
				return nil, o.invalidResult(name, errors.New("the value is not a scalar"))
			}
		}
	}
	return texts, nil
}

// resultValue returns a result that has a single value, or "" if the result is missing.
func (o commandOutput) resultValue(name string) (string, error) {
	values, err := o.resultValues(name)
	switch {
	case err != nil || len(values) == 0:
		return "", err
	case len(values) > 1:
		return "", o.invalidResult(name, fmt.Errorf("%d values instead of one", len(values)))
	}
	return values[0], nil
}

// resultNumber returns a result that is a non-negative integer. A missing result is an error if required is true, and
// otherwise 0.
func (o commandOutput) resultNumber(name string, required bool) (int64, error) {
	text, err := o.resultValue(name)
	if err != nil || text == "" && !required {
		return 0, err
	}
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil || value < 0 {
		return 0, o.invalidResult(name, fmt.Errorf("%q is not a number", clip(text)))
	}
	return value, nil
}

func (o commandOutput) invalidResult(result string, cause error) error {
	return fault.New(fault.Chain, "%s %w (%s): %w", o.description, chain.ErrInvalidResponse, result, cause)
}

// redact removes a secret from a text. It removes each word separately, in any case and with or without 0x,
// because a tool may quote one word of a mnemonic or reformat a key. It also removes the user, password, path
// and query of the node's URL, where RPC providers put API keys.
func redact(text string, secret keys.Secret, nodeURL string) string {
	_, address, _ := strings.Cut(nodeURL, "://")
	if end := strings.LastIndex(address, "@"); end > 0 {
		text = strings.ReplaceAll(text, address[:end], "[redacted]")
		address = address[end+1:]
	}
	if pathStart := strings.IndexAny(address, "/?#"); pathStart >= 0 {
		rest := strings.Trim(address[pathStart:], "/?#")
		parts := strings.FieldsFunc(rest, func(r rune) bool { return strings.ContainsRune("/?#&=", r) })
		for _, part := range append([]string{rest}, parts...) {
			if len(part) >= minAPIKeyLength {
				text = strings.ReplaceAll(text, part, "[redacted]")
			}
		}
	}
	for word := range strings.FieldsSeq(string(secret)) {
		pattern := regexp.QuoteMeta(strings.TrimPrefix(word, "0x"))
		if len(word) < 16 { // a mnemonic's word, not a hex key: match only the whole word, so that "act" does not redact "transaction"
			pattern = `\b` + pattern + `\b`
		}
		text = regexp.MustCompile("(?i)"+pattern).ReplaceAllString(text, "[redacted]")
	}
	return text
}

// tailOf returns the last maxQuotedLength bytes of s.
func tailOf(s string) string { return strings.ToValidUTF8(s[max(0, len(s)-maxQuotedLength):], "") }

// clip prepares output for an error message: it joins the lines, and keeps only the beginning.
func clip(s string) string {
	return fault.Truncate(strings.Join(strings.Fields(s), " "), maxQuotedLength)
}
