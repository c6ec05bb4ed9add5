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

// earlyDir temporarily holds the files that precede the first database in an archive. Their destination is unknown
// until that database shows where the archive has its data directory.
const earlyDir = ".early"

// maxSkipped limits the length of Extracted.Skipped.
const maxSkipped = 20

// blockSize is the allocation unit of most file systems.
const blockSize = 4 << 10

// ErrTooLarge is wrapped in the error for an archive that exceeds Room.Most.
var ErrTooLarge = errors.New("does not fit on the volume")

// Room is the space for an archive's files, in bytes.
type Room struct {
	// Free is the space that is available now. Most is the space after the volume's previous data is deleted.
	Free, Most int64
}

// Extracted describes an intact archive.
type Extracted struct {
	// Size is the space that the archive's files need, in bytes.
	Size int64
	// Complete is false if the files exceeded Room.Free. The directory then holds at most StateDB.
	Complete bool
	// HasState is false if even StateDB did not fit.
	HasState bool
	// Backends are the database backends of the archive.
	Backends Backends
	// Beside names a directory with chain data that the archive has next to the data directory, such as wasm. It is
	// empty if there is none.
	Beside string
	// Skipped names the first files and directories that are not chain data.
	Skipped []string
}

// Extract reads the whole archive, verifies its checksums, and writes its chain data into dir. An
// archive that exceeds room.Free is still read to its end, so that a damaged archive never causes a deletion.
// After an error, dir holds partial data.
func (a Archive) Extract(ctx context.Context, dir string, room Room) (Extracted, error) {
	s, err := a.open(ctx)
	if err != nil {
		return Extracted{}, err
	}
	defer s.close()
	tooLarge := func(size int64) error {
		return fault.New(fault.Config, "the snapshot from %s %w: it needs at least %s, and %s is available",
			s.source.safeURL, ErrTooLarge, Size(size), Size(room.Most))
	}
	if s.source.size > room.Most {
		return Extracted{}, tooLarge(s.source.size)
	}
	x := extraction{
		Extracted: Extracted{Complete: true, HasState: true},
		dir:       dir,
		free:      room.Free,
		buffer:    make([]byte, readBuffer),
		early:     map[string]int64{},
	}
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
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", s.source.safeURL, err)
		}
		if to == "" {
			continue
		}
		if h.Size > room.Most-x.Size {
			return Extracted{}, tooLarge(max(h.Size, x.Size+h.Size))
		}
		err = x.add(h, to, s.files)
		var pathErr *fs.PathError
		var linkErr *os.LinkError
		if errors.As(err, &pathErr) || errors.As(err, &linkErr) { // the volume has failed, not the archive
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", s.source.safeURL, err)
		}
		if err != nil {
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

// extraction is the state of one call of Extract.
type extraction struct {
	Extracted
	dir         string
	free        int64
	stateSize   int64
	buffer      []byte
	lastCreated string           // the directory that write has created last
	layout      *layout          // nil until the first database has been read
	early       map[string]int64 // sizes of the files in earlyDir, by name
}

// sizeOnDisk rounds a file's size up to whole blocks.
func sizeOnDisk(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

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
		x.layout = layoutOf(name)
		if x.layout != nil {
			err = x.placeEarly()
		}
	}
	to = x.place(name)
	switch {
	case to == "":
		x.skip(name)
	case x.layout == nil:
		x.early[name] = sizeOnDisk(h.Size)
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
	case mayBeChainData(name):
		return path.Join(earlyDir, name)
	}
	return ""
}

func (x *extraction) skip(name string) {
	if x.layout != nil {
		name = x.layout.topLevelEntry(name)
	}
	name = fault.Clip(name, 100)
	if len(x.Skipped) < maxSkipped && !slices.Contains(x.Skipped, name) {
		x.Skipped = append(x.Skipped, name)
	}
}

// placeEarly moves the files in earlyDir to their destinations, once the layout is known.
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

// add counts an entry's size, and writes the entry if there is room for it.
func (x *extraction) add(h *tar.Header, to string, content io.Reader) error {
	size, isState := sizeOnDisk(h.Size), strings.HasPrefix(to, StateDB+"/")
	x.Size += size
	if isState {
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

// keepOnlyState deletes all extracted files except StateDB, which is needed to verify the archive's chain.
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
