package inspector

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// This file runs inside the inspection's container.

const (
	blockStore   = "blockstore.db"
	signingState = "priv_validator_state.json"
	// maxDepth bounds the search of a volume with many other files, such as contracts.
	maxDepth = 6
)

// search holds the most recent block store and the highest signing state that the directories have.
type search struct {
	blockStorePath, statePath string
	writtenAt                 time.Time
	signedHeight              int64
	// readErr is the first failure to read a file, and owner is the other user that owns such a file.
	readErr error
	owner   *int64
}

// Search answers a request for the given directories. It follows no symbolic link, because the target may be outside the volume.
func Search(request Request, dirs []string) Result {
	var s search
	for _, dir := range dirs {
		s.visitDir(dir, maxDepth)
	}
	problem := s.whyNotCurrent(request)
	if request.Kind == Scratch {
		problem = s.whyNotEmpty()
	}
	if problem == "" {
		return Result{}
	}
	if s.readErr != nil {
		problem += "; " + s.readErr.Error()
	}
	return Result{Problem: strings.ReplaceAll(problem, mountRoot, ""), Owner: s.owner}
}

func (s *search) whyNotCurrent(request Request) string {
	switch {
	case s.blockStorePath == "":
		return "no persistent volume has a " + blockStore
	case s.writtenAt.Before(request.WrittenSince):
		return fmt.Sprintf("the node does not use %s, which was last written at %s", s.blockStorePath, s.writtenAt.UTC().Format(time.RFC3339))
	case request.SignedHeight == nil:
		return ""
	case s.statePath == "":
		return "no persistent volume has a " + signingState
	case s.signedHeight < *request.SignedHeight:
		return fmt.Sprintf("the node does not use %s, which ends at height %d", s.statePath, s.signedHeight)
	}
	return ""
}

func (s *search) whyNotEmpty() string {
	switch {
	case s.blockStorePath != "":
		return s.blockStorePath + " is on a volume that is deleted with the pod"
	case s.signedHeight > 0:
		return s.statePath + " is on a volume that is deleted with the pod"
	case s.readErr != nil:
		return "a volume that is deleted with the pod may have the data"
	}
	return ""
}

func (s *search) visitDir(dir string, depth int) {
	entries, err := os.ReadDir(dir)
	s.recordError(dir, err)
	for _, entry := range entries {
		switch name, path := entry.Name(), filepath.Join(dir, entry.Name()); {
		case name == blockStore && entry.Type()&fs.ModeSymlink == 0:
			s.visitBlockStore(path)
		case name == signingState && entry.Type().IsRegular():
			s.visitSigningState(path)
		case entry.IsDir() && depth > 0 && name != "lost+found" && filepath.Ext(name) != ".db":
			s.visitDir(path, depth-1)
		}
	}
}

func (s *search) visitBlockStore(store string) {
	_ = filepath.WalkDir(store, func(path string, entry fs.DirEntry, err error) error { // the function returns no error
		// A large store has very many tables, and each block is first written to its log.
		if err == nil && entry.Type().IsRegular() && filepath.Ext(path) != ".ldb" && filepath.Ext(path) != ".sst" {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil && info.ModTime().After(s.writtenAt) {
				s.blockStorePath, s.writtenAt = store, info.ModTime()
			}
		}
		s.recordError(path, err)
		return nil
	})
}

func (s *search) visitSigningState(path string) {
	raw, err := os.ReadFile(path)
	s.recordError(path, err)
	var state struct {
		Height int64 `json:"height,string"`
	}
	_ = json.Unmarshal(raw, &state) // a damaged file has the height 0
	if err == nil && (s.statePath == "" || state.Height > s.signedHeight) {
		s.statePath, s.signedHeight = path, state.Height
	}
}

func (s *search) recordError(path string, err error) {
	if err == nil || errors.Is(err, fs.ErrNotExist) { // the node deletes files during the search
		return
	}
	if s.readErr == nil {
		s.readErr = err
	}
	if s.owner == nil && errors.Is(err, fs.ErrPermission) {
		s.owner = otherOwner(path)
	}
}
