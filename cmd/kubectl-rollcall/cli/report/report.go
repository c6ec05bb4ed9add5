// Package report writes the diagnostic archive that "kubectl rollcall doctor --report" produces.
//
// The archive has only selected fields of selected objects: no Secret, ConfigMap, annotation, environment variable, command line or log of a
// validator. Status messages may quote any of these, so all text is also redacted. Redaction removes text that matches known patterns, and the
// values in the Secret rollcall-settings. It cannot recognize an arbitrary password that a chain node has printed.
package report

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// File is an archive that is being written. Close removes the file unless Write has succeeded.
type File struct {
	file     *os.File
	complete bool
}

// Create creates the file, which only its owner can read. It never replaces an existing file.
func Create(path string) (*File, error) {
	const example = "for example: --report rollcall-report.tar.gz"
	if path == "" || path[0] == '-' {
		return nil, fault.New(fault.Config, "--report needs the name of a file, not %q", path).WithAdvice(example)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil, fault.New(fault.Config, "cannot write the report: %s already exists", path).WithAdvice("specify a new file, " + example)
	case err != nil:
		return nil, fault.New(fault.Config, "cannot write the report").Because("%w", err).WithAdvice("specify a file in a writable directory")
	}
	return &File{file: file}, nil
}

// Write collects the state of the namespace and writes the archive. Objects that cannot be read are listed in errors.txt. If the network spans
// several Kubernetes clusters, otherClusters names the additional clusters, and each of them gets a directory.
func (f *File) Write(ctx context.Context, clients *kube.Clients, otherClusters []string, checks []doctor.Row) error {
	files := collect(ctx, clients, otherClusters, checks)
	if ctx.Err() != nil {
		return fault.New(fault.Transient, "the report was interrupted, and no file was written")
	}
	compressed := gzip.NewWriter(f.file)
	archive := tar.NewWriter(compressed)
	var err error
	for _, name := range slices.Sorted(maps.Keys(files)) {
		header := &tar.Header{
			Name:    "rollcall-report/" + name,
			Mode:    0o600,
			Size:    int64(len(files[name])),
			ModTime: time.Now().Truncate(time.Second),
		}
		err = archive.WriteHeader(header)
		if err == nil {
			_, err = archive.Write(files[name])
		}
		if err != nil {
			break
		}
	}
	if err = errors.Join(err, archive.Close(), compressed.Close(), f.file.Sync()); err != nil {
		return fault.New(fault.Config, "cannot write the report").Because("%w", err).WithAdvice("free space, or specify another file")
	}
	f.complete = true
	return nil
}

// Close closes the file, and removes it if it is incomplete.
func (f *File) Close() {
	_ = f.file.Close() // Write has synced it
	if !f.complete {
		_ = os.Remove(f.file.Name())
	}
}
