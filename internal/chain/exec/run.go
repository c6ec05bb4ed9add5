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
	// quoted is how much of that an error shows.
	quoted = 300
	// killDelay is how long a killed command's pipes are waited for.
	killDelay = 2 * time.Second

	// shortestKey is how long a part of an address is, at least, that may be a key.
	shortestKey = 8

	fileKey    = "operator.key"
	fileSigned = "signed"
)

// errNotFound means that the tool said there is no such thing.
var errNotFound = errors.New("not found")

// answer is what a command printed.
type answer struct {
	command *Command
	what    string // for errors
	text    []byte
	object  any
}

// home makes a folder in memory for one effect or question; done removes it.
func home() (dir string, done func(), err error) {
	var last error
	for _, parent := range []string{os.Getenv("ROLLCALL_MEMORY_DIR"), "/dev/shm", os.TempDir()} {
		if parent == "" {
			continue
		}
		if last = inMemory(parent); last != nil {
			continue
		}
		if dir, last = os.MkdirTemp(parent, "rollcall-"); last == nil {
			return dir, func() { _ = os.RemoveAll(dir) }, nil
		}
	}
	return "", nil, fault.New(fault.Config, "no in-memory directory for keys").Wrap(last).
		Hint("mount an emptyDir with medium Memory and set ROLLCALL_MEMORY_DIR to its path")
}

// limited is a buffer that refuses what is too much.
type limited struct{ bytes.Buffer }

func (l *limited) Write(p []byte) (int, error) {
	if l.Len()+len(p) > maxOutput {
		return 0, fmt.Errorf("more than %d MiB", maxOutput>>20)
	}
	return l.Buffer.Write(p)
}

// call runs a command. Neither secret nor the node's password shows in errors.
func (a *Adapter) call(ctx context.Context, c *Command, d Data, secret keys.Secret) (answer, error) {
	what := a.Program + " " + c.name
	if d.Node != "" {
		what += " at " + chain.Endpoint(d.Node).String()
	}
	if d.Home == "" { // a question, which has no key, but tools keep settings in their home
		dir, done, err := home()
		if err != nil {
			return answer{}, err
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
			return answer{}, fmt.Errorf("%s: %w", what, err)
		}
	}
	bounded, cancel := context.WithTimeout(ctx, a.Timeout.Duration)
	defer cancel()
	cmd := osexec.CommandContext(bounded, a.Program, args...)
	var stdout, stderr limited
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.Home}
	for _, name := range []string{"SSL_CERT_DIR", "SSL_CERT_FILE"} { // whom to trust at https addresses
		if v := os.Getenv(name); v != "" {
			cmd.Env = append(cmd.Env, name+"="+v)
		}
	}
	killAsGroup(cmd)
	cmd.WaitDelay = killDelay
	err := cmd.Run()
	clean := func(output *limited) string { return redact(output.String(), secret, d.Node) }
	var says string
	if err != nil {
		// Cut afterwards: half a word of a key would not be found.
		says = strings.TrimSpace(clean(&stderr) + " " + tailOf(clean(&stdout)))
	}
	var exit *osexec.ExitError
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return answer{}, fmt.Errorf("%s: %w", what, context.Cause(ctx))
	case bounded.Err() != nil:
		return answer{}, fault.New(fault.Transient, "%s: timed out after %s", what, a.Timeout.Duration)
	case errors.As(err, &exit) && c.notFound != nil && c.notFound.MatchString(says):
		return answer{}, fmt.Errorf("%s: %w", what, errNotFound)
	case errors.As(err, &exit):
		return answer{}, fault.New(fault.Transient, "%s: exit code %d: %s", what, exit.ExitCode(), clip(says))
	case errors.Is(err, osexec.ErrNotFound), errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission):
		return answer{}, fault.New(fault.Config, "%s: %w", what, err).Hint("add the chain's command-line tool to the image that runs the steps")
	default:
		return answer{}, fault.New(fault.Transient, "%s: %w", what, err)
	}
	out := answer{command: c, what: what, text: stdout.Bytes()}
	if c.SaveAs != "" {
		if err := os.WriteFile(filepath.Join(d.Home, c.SaveAs), out.text, 0o600); err != nil {
			return answer{}, fmt.Errorf("%s: %w", what, err)
		}
	}
	if len(c.results) == 0 {
		return out, nil
	}
	if err := decode(&out); err != nil {
		return answer{}, fault.New(fault.Chain, "%s %w: the output is not JSON and begins with %q", what, chain.ErrInvalidResponse, clip(clean(&stdout)))
	}
	return out, nil
}

// decode reads what a command printed as JSON.
func decode(a *answer) error {
	d := json.NewDecoder(bytes.NewReader(a.text))
	d.UseNumber() // a float64 would round large amounts
	return d.Decode(&a.object)
}

// all returns the values of a result as text.
func (a answer) all(name string) ([]string, error) {
	path := a.command.results[name]
	if path == nil {
		return nil, nil
	}
	found, err := path.FindResults(a.object)
	if err != nil {
		return nil, a.garbage(name, err)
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
				return nil, a.garbage(name, errors.New("the value is not a scalar"))
			}
		}
	}
	return out, nil
}

// one returns a result that is one value, "" if it isn't there.
func (a answer) one(name string) (string, error) {
	all, err := a.all(name)
	switch {
	case err != nil || len(all) == 0:
		return "", err
	case len(all) > 1:
		return "", a.garbage(name, fmt.Errorf("%d values instead of one", len(all)))
	}
	return all[0], nil
}

// number returns a result that is a whole number; 0 if it isn't there and needn't be.
func (a answer) number(name string, needed bool) (int64, error) {
	s, err := a.one(name)
	if err != nil || s == "" && !needed {
		return 0, err
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 {
		return 0, a.garbage(name, fmt.Errorf("%q is not a number", clip(s)))
	}
	return n, nil
}

func (a answer) garbage(result string, why error) error {
	return fault.New(fault.Chain, "%s %w (%s): %w", a.what, chain.ErrInvalidResponse, result, why)
}

// redact takes a secret out of a text, and each of its words: a tool may well say
// which word it doesn't like, or write a key in capitals or after 0x. The name and
// password in a node's address go too, and what follows its host: hosted nodes have the
// customer's key there.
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
			if len(part) >= shortestKey {
				text = strings.ReplaceAll(text, part, "[redacted]")
			}
		}
	}
	for word := range strings.FieldsSeq(string(secret)) {
		pattern := regexp.QuoteMeta(strings.TrimPrefix(word, "0x"))
		if len(word) < 16 { // a word of a phrase, which other words may contain
			pattern = `\b` + pattern + `\b`
		}
		text = regexp.MustCompile("(?i)"+pattern).ReplaceAllString(text, "[redacted]")
	}
	return text
}

func tailOf(s string) string { return strings.ToValidUTF8(s[max(0, len(s)-quoted):], "") }

func clip(s string) string { return fault.Clip(strings.Join(strings.Fields(s), " "), quoted) }
