package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// tree identifies the content of the checkout, committed or not, without the files that git ignores.
// A commit, a rebase or a new commit message with the same content is the same tree.
type tree struct {
	whole   string
	code    string // without the documentation
	product string // without the tests and tools either
}

func (t tree) of(c testCase) string {
	if c.readsDocs {
		return t.whole
	}
	return t.code
}

func readTree(ctx context.Context) (tree, error) {
	listing, err := exec.CommandContext(ctx, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		return tree{}, fmt.Errorf("git ls-files: %w", err)
	}
	names := strings.FieldsFunc(string(listing), func(r rune) bool { return r == 0 })
	if len(names) == 0 {
		return tree{}, errors.New("git ls-files lists no file")
	}
	slices.Sort(names)
	var whole, code, product strings.Builder
	for _, name := range slices.Compact(names) {
		if name == savedFile {
			continue
		}
		line, err := describeFile(name)
		if errors.Is(err, fs.ErrNotExist) { // deleted, and not yet committed
			continue
		}
		if err != nil {
			return tree{}, err
		}
		whole.WriteString(line)
		if !isDocumentation(name) {
			code.WriteString(line)
		}
		if !isDocumentation(name) && !isApparatus.MatchString(name) {
			product.WriteString(line)
		}
	}
	return tree{whole: digest(whole.String()), code: digest(code.String()), product: digest(product.String())}, nil
}

// describeFile returns a line that changes with everything that git stores about a file.
func describeFile(name string) (string, error) {
	info, err := os.Lstat(name)
	if err != nil {
		return "", err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		target, err := os.Readlink(name)
		return fmt.Sprintf("%q -> %q\n", name, target), err
	}
	content, err := os.ReadFile(name)
	executable := info.Mode()&0o100 != 0
	return fmt.Sprintf("%q %t %x\n", name, executable, sha256.Sum256(content)), err
}

func isDocumentation(name string) bool {
	return strings.HasPrefix(name, "docs/") || strings.HasSuffix(name, ".md") && !strings.Contains(name, "/testdata/")
}

// isApparatus matches the files that only test, lint or generate. Every other file counts as the product.
var isApparatus = regexp.MustCompile(`^(test/|tools/|\.|Makefile$)|_test\.go$|/testdata/`)

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// describeCommit names the checked-out commit for a reader.
func describeCommit(ctx context.Context) string {
	commit, err := exec.CommandContext(ctx, "git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return "no commit"
	}
	name := strings.TrimSpace(string(commit))
	changes, err := exec.CommandContext(ctx, "git", "--no-optional-locks", "status", "--porcelain", "--", ":!"+savedFile).Output()
	if err != nil || len(changes) > 0 {
		return name + "-dirty"
	}
	return name
}

// settingNames are the variables that narrow or change what the tests do. A result counts only for
// the same values.
var settingNames = strings.Fields(`ARGO CHAIN CHAINS CLUSTERS DAEMONS EVERY EXTRA_WRITES FAILED FAMILY FIRST GO GOARCH GUARD GUARDS IMAGES
	INTEGRATION_PROGRAM KUBERNETES KUBE_CONTEXT LABELS LEVEL LOCK_OPS NODES ONLY PACE RECONCILE RECORD SEED SEEDS TIER WORKLOADS ZONES`)

func readSettings() string {
	var settings []string
	for _, name := range settingNames {
		if value := os.Getenv(name); value != "" && name+"="+value != "GO=go" { // the Makefile's default
			settings = append(settings, name+"="+value)
		}
	}
	return strings.Join(settings, " ")
}

// narrows is false if a run with these settings is a run of the whole case. make test always sets KUBERNETES.
func narrows(settings string) bool {
	return slices.ContainsFunc(strings.Fields(settings), func(s string) bool { return !strings.HasPrefix(s, "KUBERNETES=") })
}
