package join

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// strange are files of the node that a snapshot was taken of. A key or a signing state of
// another one must never get onto a volume.
var strange = []string{"priv_validator_key.json", "priv_validator_state.json", "node_key.json", "identity.json"}

const form = "a snapshot must be a tar archive of a node's data directory, optionally compressed with gzip"

// snapshot opens an archive: tar, which may be packed by gzip.
func snapshot(ctx context.Context, from string) (all *tar.Reader, body io.Closer, at string, err error) {
	raw, at, err := open(ctx, "snapshot", from)
	if err != nil {
		return nil, nil, at, err
	}
	text := bufio.NewReader(raw)
	const gzipped = "\x1f\x8b"
	if begins, _ := text.Peek(len(gzipped)); string(begins) != gzipped {
		return tar.NewReader(text), raw, at, nil
	}
	unpacked, err := gzip.NewReader(text)
	if err != nil {
		_ = raw.Close()
		return nil, nil, at, fault.New(fault.Config, "read the snapshot from %s: %w", at, err)
	}
	return tar.NewReader(unpacked), raw, at, nil
}

// place returns where a file of a snapshot belongs below the node's home; empty if it doesn't.
func place(h *tar.Header) string {
	name := filepath.Clean(h.Name)
	top, _, _ := strings.Cut(name, string(filepath.Separator))
	if h.Typeflag != tar.TypeReg || !filepath.IsLocal(name) || top != "data" && top != "wasm" || slices.Contains(strange, filepath.Base(name)) {
		return ""
	}
	return name
}

// IsSnapshot returns an error unless an address has an archive that begins as a snapshot does.
func IsSnapshot(ctx context.Context, from string) error {
	all, body, at, err := snapshot(ctx, from)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	const some = 100 // files that come before the node's data
	for range some {
		h, err := all.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fault.New(fault.Config, "the file at %s is not a snapshot: %w", at, err).Hint(form)
		}
		if place(h) != "" {
			return nil
		}
	}
	return fault.New(fault.Config, "the snapshot from %s has no top-level data directory", at).
		Hint("create the archive in the node's home directory: tar -czf snapshot.tar.gz data")
}

// Unpack puts another node's data into an empty home. The home has all of it or nothing.
func Unpack(ctx context.Context, from, home string) error {
	all, body, at, err := snapshot(ctx, from)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	part := filepath.Join(home, "snapshot.part")
	if err := os.RemoveAll(part); err != nil {
		return fmt.Errorf("remove the partially extracted snapshot: %w", err)
	}
	for {
		h, err := all.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if errors.Is(err, tar.ErrHeader) {
			return fault.New(fault.Config, "the file at %s is not a snapshot: %w", at, err).Hint(form)
		}
		if err != nil {
			return fault.New(fault.Transient, "read the snapshot from %s: %w", at, err)
		}
		to := place(h)
		if to == "" {
			continue
		}
		if err := save(all, filepath.Join(part, to)); err != nil {
			return fault.New(fault.Transient, "extract %s from the snapshot at %s: %w", to, at, err)
		}
	}
	for _, top := range []string{"wasm", "data"} { // who finds data finds all
		err := os.Rename(filepath.Join(part, top), filepath.Join(home, top))
		if err != nil && (top == "data" || !errors.Is(err, os.ErrNotExist)) {
			return fault.New(fault.Config, "use the snapshot from %s: %w", at, err).
				Hint("the snapshot must have a top-level data directory, and the volume must not have a data directory yet")
		}
	}
	return os.RemoveAll(part)
}

func save(from io.Reader, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return errors.Join(err, f.Close())
}
