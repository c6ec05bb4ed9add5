package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// chartFile is the name that helm package would give the archive.
func (s source) chartFile() string { return "rollcall-" + strings.TrimPrefix(s.version, "v") + ".tgz" }

// packageChart returns manifests/chart as an archive, with the version and the image of the
// release. Unlike helm package it writes no times, so the same sources give the same bytes.
func packageChart(s source) ([]byte, error) {
	var archive bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	files := tar.NewWriter(compressed)
	chart := os.DirFS(filepath.Join(s.manifests, "chart"))
	err := fs.WalkDir(chart, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(chart, name)
		if err != nil {
			return err
		}
		for _, edit := range s.chartEdits()[name] {
			line := regexp.MustCompile("(?m)^" + edit.pattern + "$")
			if !line.Match(text) {
				return fmt.Errorf("%s has no line that matches %q", name, edit.pattern)
			}
			text = line.ReplaceAllLiteral(text, []byte(edit.replacement))
		}
		if err := files.WriteHeader(&tar.Header{Name: "rollcall/" + name, Mode: 0o644, Size: int64(len(text))}); err != nil {
			return err
		}
		_, err = files.Write(text)
		return err
	})
	if err = errors.Join(err, files.Close(), compressed.Close()); err != nil {
		return nil, fmt.Errorf("package the chart: %w", err)
	}
	return archive.Bytes(), nil
}

// lineEdit replaces a line, and so keeps the comments that helm show values prints.
type lineEdit struct{ pattern, replacement string }

// chartEdits returns the edits of each file of the chart.
func (s source) chartEdits() map[string][]lineEdit {
	return map[string][]lineEdit{
		"Chart.yaml": {
			{"# make dist .*", fmt.Sprintf("annotations: {rollcall.dev/image-digest: %q}", s.digest)},
			{"version: .*", "version: " + strings.TrimPrefix(s.version, "v")},
			{"appVersion: .*", "appVersion: " + s.version},
		},
		"values.yaml": {{"  repository: .*", "  repository: " + s.image}},
	}
}
