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

const (
	// maxOutput bounds what a command may print.
	maxOutput = 16 << 20
	// maxQuoted is how much of the output an error message quotes.
	maxQuoted = 300
	// killDelay is how long to wait for a killed command's pipes to close.
	killDelay = 2 * time.Second

	// minAPIKeyLength is the length from which a part of a node's URL is redacted as a possible API key.
	minAPIKeyLength = 8

	fileKey    = "operator.key"
	fileSigned = "signed"
)

// errNotFound means that the tool's error output matches Command.NotFound.
var errNotFound = errors.New("not found")

var errTooMuchOutput = fmt.Errorf("the tool printed more than %d MiB", maxOutput>>20)

// output is what a command printed on stdout.
type output struct {
	command *Command
	what    string // describes the command in errors
	text    []byte
	object  any // text as decoded JSON, if the command has results
}

// makeHome creates an in-memory home directory for one transaction or query. done removes the directory.
func makeHome() (dir string, done func(), err error) {
	var lastErr error
	for _, parent := range []string{os.Getenv("ROLLCALL_MEMORY_DIR"), "/dev/shm", os.TempDir()} {
		if parent == "" {
			continue
		}
		lastErr = inMemory(parent)
		if lastErr != nil {
			continue
		}
		dir, lastErr = os.MkdirTemp(parent, "rollcall-")
		if lastErr == nil {
			return dir, func() { _ = os.RemoveAll(dir) }, nil
		}
	}
	return "", nil, fault.New(fault.Config, "no in-memory directory for keys").Wrap(lastErr).
		Hint("mount an emptyDir with medium Memory and set ROLLCALL_MEMORY_DIR to its path")
}

// limitedBuffer is a buffer whose Write fails beyond maxOutput. It must not embed bytes.Buffer, because
// io.Copy would then call the promoted ReadFrom instead of Write.
type limitedBuffer struct {
	buffer     bytes.Buffer
	onExceeded func(cause error)
}

func (l *limitedBuffer) Write(p []byte) (int, error) {
	if l.buffer.Len()+len(p) > maxOutput {
		l.onExceeded(errTooMuchOutput)
		return 0, errTooMuchOutput
	}
	return l.buffer.Write(p)
}

// call runs a command. Its errors contain neither secret nor the credentials in the node's URL.
func (a *Adapter) call(ctx context.Context, c *Command, d Data, secret keys.Secret) (output, error) {
	what := a.Program + " " + c.name
	if d.Node != "" {
		what += " at " + chain.Endpoint(d.Node).String()
	}
	if d.Home == "" { // a query loads no key, but tools still write settings to their home directory
		dir, done, err := makeHome()
		if err != nil {
			return output{}, err
		}
		defer done()
		d.Home = dir
	}
	values := d.values()
	args := make([]string, len(c.Args))
	for i, text := range c.Args {
		args[i] = fill(text, values)
	}
	for name, text := range c.Files {
		if err := os.WriteFile(filepath.Join(d.Home, name), []byte(fill(text, values)), 0o600); err != nil {
			return output{}, fmt.Errorf("%s: %w", what, err)
		}
	}
	bounded, cancel := context.WithTimeout(ctx, a.Timeout.Duration)
	defer cancel()
	running, kill := context.WithCancelCause(bounded)
	defer kill(nil)
	cmd := osexec.CommandContext(running, a.Program, args...)
	stdout, stderr := limitedBuffer{onExceeded: kill}, limitedBuffer{onExceeded: kill}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.Home}
	for _, name := range []string{"SSL_CERT_DIR", "SSL_CERT_FILE"} { // CA certificates for https endpoints
		if v := os.Getenv(name); v != "" {
			cmd.Env = append(cmd.Env, name+"="+v)
		}
	}
	killAsGroup(cmd)
	cmd.WaitDelay = killDelay
	err := cmd.Run()
	clean := func(b *limitedBuffer) string { return redact(b.buffer.String(), secret, d.Node) }
	var errorText string
	if err != nil {
		// Redact before truncating: a truncated word of a key would no longer match.
		errorText = strings.TrimSpace(clean(&stderr) + " " + tailOf(clean(&stdout)))
	}
	var exit *osexec.ExitError
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return output{}, fmt.Errorf("%s: %w", what, context.Cause(ctx))
	case errors.Is(context.Cause(running), errTooMuchOutput):
		return output{}, fault.New(fault.Transient, "%s: %w", what, errTooMuchOutput)
	case bounded.Err() != nil:
		return output{}, fault.New(fault.Transient, "%s: timed out after %s", what, a.Timeout.Duration)
	case errors.As(err, &exit) && c.notFound != nil && c.notFound.MatchString(errorText):
		return output{}, fmt.Errorf("%s: %w", what, errNotFound)
	case errors.As(err, &exit):
		return output{}, fault.New(fault.Transient, "%s: exit code %d: %s", what, exit.ExitCode(), clip(errorText))
	case errors.Is(err, osexec.ErrNotFound), errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission):
		return output{}, fault.New(fault.Config, "%s: %w", what, err).
			Hint("add the chain's command-line tool to the image that runs the steps")
	default:
		return output{}, fault.New(fault.Transient, "%s: %w", what, err)
	}
	out := output{command: c, what: what, text: stdout.buffer.Bytes()}
	if c.SaveAs != "" {
		if err := os.WriteFile(filepath.Join(d.Home, c.SaveAs), out.text, 0o600); err != nil {
			return output{}, fmt.Errorf("%s: %w", what, err)
		}
	}
	if len(c.results) == 0 {
		return out, nil
	}
	if err := decode(&out); err != nil {
		return output{}, fault.New(fault.Chain, "%s %w: the output is not JSON and begins with %q",
			what, chain.ErrInvalidResponse, clip(clean(&stdout)))
	}
	return out, nil
}

// decode reads what a command printed as JSON.
func decode(o *output) error {
	d := json.NewDecoder(bytes.NewReader(o.text))
	d.UseNumber() // a float64 would round large amounts
	return d.Decode(&o.object)
}

// all returns the values of a result as text.
func (o output) all(name string) ([]string, error) {
	path := o.command.results[name]
	if path == nil {
		return nil, nil
	}
	found, err := path.FindResults(o.object)
	if err != nil {
		return nil, o.invalidResult(name, err)
	}
	var out []string
	for _, values := range found {
		for _, v := range values {
			if !v.IsValid() || !v.CanInterface() {
				out = append(out, "")
				continue
			}
			switch x := v.Interface().(type) {
			case nil:
				out = append(out, "")
			case string:
				out = append(out, x)
			case json.Number:
				out = append(out, x.String())
			case bool:
				out = append(out, strconv.FormatBool(x))
			default:
				return nil, o.invalidResult(name, errors.New("the value is not a scalar"))
			}
		}
	}
	return out, nil
}

// one returns a result that is one value, "" if it isn't there.
func (o output) one(name string) (string, error) {
	all, err := o.all(name)
	switch {
	case err != nil || len(all) == 0:
		return "", err
	case len(all) > 1:
		return "", o.invalidResult(name, fmt.Errorf("%d values instead of one", len(all)))
	}
	return all[0], nil
}

// number returns a result that is a non-negative integer. A missing result is an error if needed is true, and otherwise 0.
func (o output) number(name string, needed bool) (int64, error) {
	s, err := o.one(name)
	if err != nil || s == "" && !needed {
		return 0, err
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 {
		return 0, o.invalidResult(name, fmt.Errorf("%q is not a number", clip(s)))
	}
	return n, nil
}

func (o output) invalidResult(result string, why error) error {
	return fault.New(fault.Chain, "%s %w (%s): %w", o.what, chain.ErrInvalidResponse, result, why)
}

// redact removes a secret from a text. It removes each word separately, in any case and with or without 0x,
// because a tool may quote one word of a mnemonic or reformat a key. It also removes the user, password, path
// and query of the node's URL, where RPC providers put API keys.
func redact(text string, secret keys.Secret, node string) string {
	_, address, _ := strings.Cut(node, "://")
	if end := strings.LastIndex(address, "@"); end > 0 {
		text = strings.ReplaceAll(text, address[:end], "[redacted]")
		address = address[end+1:]
	}
	if at := strings.IndexAny(address, "/?#"); at >= 0 {
		rest := strings.Trim(address[at:], "/?#")
		parts := strings.FieldsFunc(rest, func(r rune) bool { return strings.ContainsRune("/?#&=", r) })
		for _, part := range append([]string{rest}, parts...) {
			if len(part) >= minAPIKeyLength {
				text = strings.ReplaceAll(text, part, "[redacted]")
			}
		}
	}
	for word := range strings.FieldsSeq(string(secret)) {
		pattern := regexp.QuoteMeta(strings.TrimPrefix(word, "0x"))
		if len(word) < 16 { // a mnemonic's word, which may also be a part of other words
			pattern = `\b` + pattern + `\b`
		}
		text = regexp.MustCompile("(?i)"+pattern).ReplaceAllString(text, "[redacted]")
	}
	return text
}

func tailOf(s string) string { return strings.ToValidUTF8(s[max(0, len(s)-maxQuoted):], "") }

func clip(s string) string { return fault.Clip(strings.Join(strings.Fields(s), " "), maxQuoted) }
