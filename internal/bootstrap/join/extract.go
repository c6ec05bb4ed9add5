package join

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Databases, relative to a node's home.
const (
	// StateDB is CometBFT's database with the chain ID and the last block.
	StateDB = "data/state.db"
	// AppDB is the application's database.
	AppDB = "data/application.db"
)

// earlyDir holds the files that an archive has before the first entry that shows its layout.
const earlyDir = ".early"

// mostSkipped bounds Extracted.Skipped.
const mostSkipped = 20

// blockSize is what a file occupies at least on most file systems.
const blockSize = 4 << 10

// ErrTooLarge is in the error for an archive that exceeds Room.Most.
var ErrTooLarge = errors.New("does not fit on the volume")

// Room is the space for an archive's files, in bytes.
type Room struct {
	// Free is available now, and Most after the volume's previous data has been deleted.
	Free, Most int64
}

// Extracted describes an intact archive.
type Extracted struct {
	// Size is the space that its files need, in bytes.
	Size int64
	// Complete is false if they exceeded Room.Free. The directory then holds at most StateDB.
	Complete bool
	// HasState is false if not even StateDB had room.
	HasState bool
	// Backends are those of its databases.
	Backends Backends
	// Beside names one of its chain directories beside the data directory, such as wasm; empty if it has none.
	Beside string
	// Skipped names the first files and directories that are not chain data.
	Skipped []string
}

// Extract reads the whole archive, verifies its checksums, and writes its chain data into dir. An
// archive that exceeds room.Free is still read to its end, so that no data is deleted for a bad one.
// After an error, dir holds partial data.
func (a Archive) Extract(ctx context.Context, dir string, room Room) (Extracted, error) {
	s, err := a.open(ctx)
	if err != nil {
		return Extracted{}, err
	}
	defer s.close()
	tooLarge := func(size int64) error {
		return fault.New(fault.Config, "the snapshot from %s %w: it needs at least %s, and %s is available", s.source.at, ErrTooLarge, Size(size), Size(room.Most))
	}
	if s.source.size > room.Most {
		return Extracted{}, tooLarge(s.source.size)
	}
	x := extraction{dir: dir, free: room.Free, buffer: make([]byte, readBuffer), early: map[string]int64{}, Extracted: Extracted{Complete: true, HasState: true}}
	for {
		h, err := s.next()
		if err != nil {
			return Extracted{}, s.fail(err)
		}
		if h == nil {
			break
		}
		to, err := x.destination(h)
		if err != nil {
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", s.source.at, err)
		}
		if to == "" {
			continue
		}
		if h.Size > room.Most-x.Size {
			return Extracted{}, tooLarge(max(h.Size, x.Size+h.Size))
		}
		var ofVolume *fs.PathError
		var ofLink *os.LinkError
		if err := x.add(h, to, s.files); errors.As(err, &ofVolume) || errors.As(err, &ofLink) {
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", s.source.at, err)
		} else if err != nil {
			return Extracted{}, s.fail(err)
		}
	}
	if err := s.verify(); err != nil {
		return Extracted{}, err
	}
	if x.layout == nil {
		return Extracted{}, s.noData()
	}
	return x.Extracted, nil
}

// extraction writes files while there is room.
type extraction struct {
	Extracted
	dir         string
	free        int64
	stateSize   int64
	buffer      []byte
	lastCreated string // directory
	// layout is decided once, by the first database. early has the sizes of the files before it.
	layout *layout
	early  map[string]int64
}

func occupies(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// destination returns where an entry is written, relative to dir; empty if it is skipped.
func (x *extraction) destination(h *tar.Header) (to string, err error) {
	name := path.Clean(h.Name)
	if h.Typeflag == tar.TypeDir || h.Typeflag == tar.TypeXGlobalHeader {
		return "", nil
	}
	if h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeGNUSparse && h.Typeflag != tar.TypeLink {
		x.skip(name)
		return "", nil
	}
	if x.layout == nil {
		if x.layout = layoutOf(name); x.layout != nil {
			err = x.placeEarly()
		}
	}
	switch to = x.place(name); {
	case to == "":
		x.skip(name)
	case x.layout == nil:
		x.early[name] = occupies(h.Size)
	}
	x.Backends.Note(to)
	x.noteBeside(to)
	return to, err
}

func (x *extraction) noteBeside(to string) {
	if top, _, _ := strings.Cut(to, "/"); IsChainDirectory(top) {
		x.Beside = top
	}
}

func (x *extraction) place(name string) string {
	switch {
	case x.layout != nil:
		return x.layout.place(name)
	case eligible(name):
		return path.Join(earlyDir, name)
	}
	return ""
}

func (x *extraction) skip(name string) {
	if x.layout != nil {
		name = x.layout.brief(name)
	}
	if name = fault.Clip(name, 100); len(x.Skipped) < mostSkipped && !slices.Contains(x.Skipped, name) {
		x.Skipped = append(x.Skipped, name)
	}
}

// placeEarly moves the files that came before the layout was known.
func (x *extraction) placeEarly() error {
	before := x.Skipped
	x.Skipped, x.lastCreated = nil, ""
	for _, name := range before {
		x.skip(name)
	}
	for name, size := range x.early {
		to := x.layout.place(name)
		x.noteBeside(to)
		if to == "" {
			x.Size -= size
			x.skip(name)
		}
		if to == "" || !x.Complete {
			continue
		}
		to = filepath.Join(x.dir, to)
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(filepath.Join(x.dir, earlyDir, name), to)); err != nil {
			return err
		}
	}
	return os.RemoveAll(filepath.Join(x.dir, earlyDir))
}

func (x *extraction) add(h *tar.Header, to string, content io.Reader) error {
	size, isState := occupies(h.Size), strings.HasPrefix(to, StateDB+"/")
	if x.Size += size; isState {
		x.stateSize += size
	}
	if x.Complete && x.Size > x.free {
		if err := x.keepOnlyState(); err != nil {
			return err
		}
	}
	x.HasState = x.HasState && x.stateSize <= x.free
	if !x.Complete && !(isState && x.HasState) {
		return nil
	}
	err := x.write(h, filepath.Join(x.dir, to), content)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // the volume had less room than it reported
		x.HasState = x.HasState && !isState
		return x.keepOnlyState()
	}
	return err
}

// keepOnlyState makes room for the database that identifies the archive's chain.
func (x *extraction) keepOnlyState() error {
	x.Complete, x.lastCreated = false, ""
	for _, parent := range []string{".", "data"} {
		entries, err := os.ReadDir(filepath.Join(x.dir, parent))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			if name := path.Join(parent, e.Name()); name != "data" && name != StateDB {
				if err := os.RemoveAll(filepath.Join(x.dir, name)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (x *extraction) write(h *tar.Header, file string, content io.Reader) error {
	if parent := filepath.Dir(file); parent != x.lastCreated {
		if err := os.MkdirAll(parent, 0o700); err != nil {
			return err
		}
		x.lastCreated = parent
	}
	if h.Typeflag == tar.TypeLink {
		target := x.place(path.Clean(h.Linkname))
		if target == "" {
			return fmt.Errorf("%q is a hard link to %q, which is not chain data", h.Name, h.Linkname)
		}
		return os.Link(filepath.Join(x.dir, target), file)
	}
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	// Without the wrapper, io.CopyBuffer would use the file's ReadFrom and its small buffer.
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, content, x.buffer)
	return errors.Join(err, f.Close())
}
