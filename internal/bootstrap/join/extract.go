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

// This file extracts the chain data from a snapshot archive. It never extracts keys or a signing state, and it handles
// an archive that is larger than the volume's free space.

// Databases, relative to a node's home.
const (
	// StateDB is CometBFT's database with the chain ID and the last block.
	StateDB = "data/state.db"
	// AppDB is the application's database.
	AppDB = "data/application.db"
)

// pendingDir temporarily holds the files that precede the first database in an archive. Their destination is unknown
// until that database shows where the archive has its data directory.
const earlyDir = ".early"

// maxSkippedNames limits the length of Extracted.Skipped.
const maxSkipped = 20

// blockSize is the allocation unit of most file systems.
const blockSize = 4 << 10

// ErrTooLarge is wrapped in the error for an archive that exceeds DiskSpace.FreeAfterDeletion.
var ErrTooLarge = errors.New("does not fit on the volume")

// DiskSpace is the space for an archive's files, in bytes.
type Room struct {
	// FreeNow is the space that is available now. FreeAfterDeletion is the space that would be available if the
	// volume's previous chain data were deleted.
	Free, Most int64
}

// Extracted is the result of extracting an archive whose checksums are correct.
type Extracted struct {
	// Size is the space that the archive's files need, in bytes.
	Size int64
	// Complete is false if the files exceeded DiskSpace.FreeNow. The directory then holds at most StateDB.
	Complete bool
	// HasStateDB is false if even StateDB did not fit.
	HasState bool
	// Backends are the database backends of the archive.
	Backends Backends
	// ExtraDir names a directory with chain data that the archive has next to the data directory, such as wasm. It is
	// empty if there is none.
	Beside string
	// Skipped names the first files and directories that are not chain data.
	Skipped []string
}

// Extract reads the whole archive, verifies its checksums, and writes its chain data into dir. An archive that exceeds
// space.FreeNow is not written completely, but is still read to its end. The caller thus knows that the archive is
// intact before it deletes the previous data to make room. After an error, dir holds partial data.
func (a Archive) Extract(ctx context.Context, dir string, space Room) (Extracted, error) {
	reader, err := a.open(ctx)
	if err != nil {
		return Extracted{}, err
	}
	defer reader.close()
	tooLarge := func(size int64) error {
		return fault.New(fault.Config, "the snapshot from %s %w: it needs at least %s, and %s is available",
			reader.source.safeURL, ErrTooLarge, Size(size), Size(space.Most))
	}
	if reader.source.size > space.Most {
		return Extracted{}, tooLarge(reader.source.size)
	}
	x := extraction{
		Extracted: Extracted{Complete: true, HasState: true},
		dir:       dir,
		free:      space.Free,
		buffer:    make([]byte, readBuffer),
		early:     map[string]int64{},
	}
	for {
		header, err := reader.next()
		if err != nil {
			return Extracted{}, reader.fail(err)
		}
		if header == nil {
			break
		}
		dest, err := x.destination(header)
		if err != nil {
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", reader.source.safeURL, err)
		}
		if dest == "" {
			continue
		}
		if header.Size > space.Most-x.Size {
			return Extracted{}, tooLarge(max(header.Size, x.Size+header.Size))
		}
		err = x.add(header, dest, reader.files)
		var pathErr *fs.PathError
		var linkErr *os.LinkError
		if errors.As(err, &pathErr) || errors.As(err, &linkErr) { // the volume has failed, not the archive
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", reader.source.safeURL, err)
		}
		if err != nil {
			return Extracted{}, reader.fail(err)
		}
	}
	if err := reader.verify(); err != nil {
		return Extracted{}, err
	}
	if x.layout == nil {
		return Extracted{}, reader.noData()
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
	early       map[string]int64 // sizes of the files in pendingDir, by name
}

// sizeOnDisk rounds a file's size up to whole blocks.
func sizeOnDisk(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// destination returns where an entry is written, relative to dir; empty if it is skipped.
func (x *extraction) destination(header *tar.Header) (dest string, err error) {
	name := path.Clean(header.Name)
	if header.Typeflag == tar.TypeDir || header.Typeflag == tar.TypeXGlobalHeader {
		return "", nil
	}
	if header.Typeflag != tar.TypeReg && header.Typeflag != tar.TypeGNUSparse && header.Typeflag != tar.TypeLink {
		x.skip(name)
		return "", nil
	}
	if x.layout == nil {
		x.layout = layoutOf(name)
		if x.layout != nil {
			err = x.placeEarly()
		}
	}
	dest = x.place(name)
	switch {
	case dest == "":
		x.skip(name)
	case x.layout == nil:
		x.early[name] = sizeOnDisk(header.Size)
	}
	x.Backends.Note(dest)
	x.noteBeside(dest)
	return dest, err
}

// recordExtraDir sets ExtraDir if a file is in a directory with chain data next to the data directory.
func (x *extraction) noteBeside(dest string) {
	if topDir, _, _ := strings.Cut(dest, "/"); IsChainDirectory(topDir) {
		x.Beside = topDir
	}
}

// targetPath returns the path, relative to x.dir, to which a file of the archive is written. It is empty if the file is
// not extracted.
func (x *extraction) place(name string) string {
	switch {
	case x.layout != nil:
		return x.layout.place(name)
	case mayBeChainData(name):
		return path.Join(earlyDir, name)
	}
	return ""
}

// recordSkipped adds a path to Skipped, in shortened form.
func (x *extraction) skip(name string) {
	if x.layout != nil {
		name = x.layout.topLevelEntry(name)
	}
	name = fault.Clip(name, 100)
	if len(x.Skipped) < maxSkipped && !slices.Contains(x.Skipped, name) {
		x.Skipped = append(x.Skipped, name)
	}
}

// movePendingFiles moves the files in pendingDir to their destinations, once the layout is known.
func (x *extraction) placeEarly() error {
	previouslySkipped := x.Skipped
	x.Skipped, x.lastCreated = nil, ""
	for _, name := range previouslySkipped {
		x.skip(name)
	}
	for name, size := range x.early {
		dest := x.layout.place(name)
		x.noteBeside(dest)
		if dest == "" {
			x.Size -= size
			x.skip(name)
		}
		if dest == "" || !x.Complete {
			continue
		}
		dest = filepath.Join(x.dir, dest)
		if err := errors.Join(os.MkdirAll(filepath.Dir(dest), 0o700), os.Rename(filepath.Join(x.dir, earlyDir, name), dest)); err != nil {
			return err
		}
	}
	return os.RemoveAll(filepath.Join(x.dir, earlyDir))
}

// addEntry adds an entry's size to the total, and writes the entry if there is room for it. Once the archive has
// exceeded the free space, only the files of StateDB are written.
func (x *extraction) add(header *tar.Header, dest string, content io.Reader) error {
	size, isStateDB := sizeOnDisk(header.Size), strings.HasPrefix(dest, StateDB+"/")
	x.Size += size
	if isStateDB {
		x.stateSize += size
	}
	if x.Complete && x.Size > x.free {
		if err := x.keepOnlyState(); err != nil {
			return err
		}
	}
	x.HasState = x.HasState && x.stateSize <= x.free
	shouldWrite := x.Complete || isStateDB && x.HasState
	if !shouldWrite {
		return nil
	}
	err := x.write(header, filepath.Join(x.dir, dest), content)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // the volume had less room than it reported
		x.HasState = x.HasState && !isStateDB
		return x.keepOnlyState()
	}
	return err
}

// keepOnlyStateDB deletes all extracted files except StateDB, which is needed to check which chain the archive belongs
// to.
func (x *extraction) keepOnlyState() error {
	x.Complete, x.lastCreated = false, ""
	for _, parent := range []string{".", "data"} {
		entries, err := os.ReadDir(filepath.Join(x.dir, parent))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, entry := range entries {
			if name := path.Join(parent, entry.Name()); name != "data" && name != StateDB {
				if err := os.RemoveAll(filepath.Join(x.dir, name)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (x *extraction) write(header *tar.Header, file string, content io.Reader) error {
	if parent := filepath.Dir(file); parent != x.lastCreated {
		if err := os.MkdirAll(parent, 0o700); err != nil {
			return err
		}
		x.lastCreated = parent
	}
	if header.Typeflag == tar.TypeLink {
		target := x.place(path.Clean(header.Linkname))
		if target == "" {
			return fmt.Errorf("%q is a hard link to %q, which is not chain data", header.Name, header.Linkname)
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
