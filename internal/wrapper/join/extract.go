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

// This file extracts the chain data from a snapshot archive. It never extracts keys or a signing state (priv_validator_state.json), and
// it handles an archive that is larger than the volume's free space.

// Databases, relative to a node's home.
const (
	// StateDB is CometBFT's database with the chain ID and the last block.
	StateDB = "data/state.db"
	// AppDB is the application's database.
	AppDB = "data/application.db"
)

// pendingDir temporarily holds the files that precede the first database in an archive. Their destination is unknown
// until that database shows where the archive has its data directory.
const pendingDir = ".early"

// maxSkippedNames limits the length of Extracted.Skipped.
const maxSkippedNames = 20

// maxLinks limits the memory for the names of symbolic links.
const maxLinks = 1000

// blockSize is the allocation unit of most file systems.
const blockSize = 4 << 10

// ErrTooLarge is wrapped in the error for an archive that exceeds DiskSpace.FreeAfterDeletion.
var ErrTooLarge = errors.New("does not fit on the volume")

// DiskSpace is the space for an archive's files, in bytes.
type DiskSpace struct {
	// FreeNow is the space that is available now. FreeAfterDeletion is the space that would be available if the
	// volume's previous chain data were deleted.
	FreeNow, FreeAfterDeletion int64
}

// Extracted is the result of extracting an archive whose checksums are correct.
type Extracted struct {
	// Size is the space that the archive's files need, in bytes.
	Size int64
	// Complete is false if the files exceeded DiskSpace.FreeNow. The directory then holds at most StateDB.
	Complete bool
	// HasStateDB is false if even StateDB did not fit.
	HasStateDB bool
	// Backends are the database backends of the archive.
	Backends Backends
	// ExtraDir names a directory with chain data that the archive has next to the data directory, such as wasm. It is
	// empty if there is none.
	ExtraDir string
	// Skipped names the first files and directories that are not chain data.
	Skipped []string
}

// Extract reads the whole archive, verifies its checksums, and writes its chain data into dir. An archive that exceeds
// space.FreeNow is not written completely, but is still read to its end. The caller thus knows that the archive is
// intact before it deletes the previous data to make room. After an error, dir holds partial data.
func (a Archive) Extract(ctx context.Context, dir string, space DiskSpace) (Extracted, error) {
	var known *layout
	for {
		extracted, err := a.extract(ctx, dir, space, known)
		var later *laterDataError
		if !errors.As(err, &later) {
			return extracted, err
		}
		if err := os.RemoveAll(dir); err != nil {
			return Extracted{}, err
		}
		known = &later.layout
	}
}

// laterDataError reports that the extraction has begun with a copy of the data, and must start again with this layout.
type laterDataError struct{ layout layout }

func (e *laterDataError) Error() string { return "the data directory is " + e.layout.String() }

// extract is one attempt of Extract. If known is nil, the first database determines the layout.
func (a Archive) extract(ctx context.Context, dir string, space DiskSpace, known *layout) (Extracted, error) {
	reader, err := a.open(ctx)
	if err != nil {
		return Extracted{}, err
	}
	defer reader.close()
	tooLarge := func(size int64) error {
		return fault.New(fault.Config, "the snapshot from %s %w: it needs at least %s, and %s is available",
			reader.source.safeURL, ErrTooLarge, FormatSize(size), FormatSize(space.FreeAfterDeletion))
	}
	if reader.source.size > space.FreeAfterDeletion {
		return Extracted{}, tooLarge(reader.source.size)
	}
	x := extraction{
		Extracted:    Extracted{Complete: true, HasStateDB: true},
		dir:          dir,
		freeBytes:    space.FreeNow,
		buffer:       make([]byte, bufferSize),
		layout:       known,
		pendingSizes: map[string]int64{},
		missing:      slices.Clone(requiredDatabases),
	}
	for {
		header, err := reader.next()
		if err != nil {
			return Extracted{}, reader.closeWithError(err)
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
		if header.Size > space.FreeAfterDeletion-x.Size {
			return Extracted{}, tooLarge(max(header.Size, x.Size+header.Size))
		}
		err = x.addEntry(header, dest, reader.tarReader)
		var pathErr *fs.PathError
		var linkErr *os.LinkError
		if errors.As(err, &pathErr) || errors.As(err, &linkErr) { // the volume has failed, not the archive
			return Extracted{}, fmt.Errorf("extract the snapshot from %s: %w", reader.source.safeURL, err)
		}
		if err != nil {
			return Extracted{}, reader.closeWithError(err)
		}
	}
	if err := reader.verify(); err != nil {
		return Extracted{}, err
	}
	if x.layout == nil {
		return Extracted{}, reader.noDatabaseError()
	}
	if problem := x.whyIncomplete(); problem != "" {
		return Extracted{}, fault.New(fault.Config, "the snapshot from %s has %s", reader.source.safeURL, problem).
			WithAdvice("use an archive of one node's whole data directory; tar -h stores the files behind a symbolic link")
	}
	return x.Extracted, nil
}

// whyIncomplete describes what the archive has or lacks, if it is not certain to hold one node's complete data.
func (x *extraction) whyIncomplete() string {
	if x.rival != nil {
		return fmt.Sprintf("two data directories, %.100q and %.100q", x.layout, x.rival)
	}
	for _, link := range x.links {
		if dest := x.layout.targetPath(link + "/file"); isRequired(dest) {
			return fmt.Sprintf("%.100q as a symbolic link, without its files", link)
		}
	}
	if len(x.missing) > 0 {
		return "no " + x.missing[0]
	}
	return ""
}

// isRequired reports whether a path in a node's home is in a database or a directory of contracts, without which the node cannot
// execute blocks.
func isRequired(dest string) bool {
	topEntry, _, _ := strings.Cut(strings.TrimPrefix(dest, "data/"), "/")
	return IsExtraChainDir(topEntry) || slices.Contains(requiredDatabases, "data/"+topEntry)
}

// extraction is the state of one call of Extract.
type extraction struct {
	Extracted
	dir            string
	freeBytes      int64
	stateDBSize    int64
	buffer         []byte
	lastCreatedDir string           // the directory that the method write has created most recently
	layout         *layout          // nil until the first database has been read
	pendingSizes   map[string]int64 // sizes of the files in pendingDir, by name
	rival          *layout          // another directory with databases that may be the real data directory
	missing        []string         // the requiredDatabases of which no file has been read
	links          []string         // the first symbolic links that may be chain data
}

// sizeOnDisk rounds a file's size up to whole blocks.
func sizeOnDisk(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// destination returns where an entry is written, relative to x.dir. It is empty if the entry is skipped.
func (x *extraction) destination(header *tar.Header) (dest string, err error) {
	name := cleanPath(header.Name)
	if header.Typeflag == tar.TypeDir || header.Typeflag == tar.TypeXGlobalHeader {
		return "", nil
	}
	if header.Typeflag != tar.TypeReg && header.Typeflag != tar.TypeGNUSparse && header.Typeflag != tar.TypeLink {
		if header.Typeflag == tar.TypeSymlink && mayBeChainData(name) && len(x.links) < maxLinks {
			x.links = append(x.links, name)
		}
		x.recordSkipped(name)
		return "", nil
	}
	if found := layoutOf(name); found != nil {
		err = x.considerLayout(*found)
	}
	dest = x.targetPath(name)
	switch {
	case dest == "":
		x.recordSkipped(name)
	case x.layout == nil:
		x.pendingSizes[name] = sizeOnDisk(header.Size)
	}
	x.Backends.DetectFromFile(dest)
	x.recordExtraDir(dest)
	x.missing = slices.DeleteFunc(x.missing, func(database string) bool { return strings.HasPrefix(dest+"/", database+"/") })
	return dest, err
}

// considerLayout takes note of a directory with databases.
func (x *extraction) considerLayout(found layout) error {
	if x.layout == nil {
		x.layout = &found
		return x.movePendingFiles()
	}
	switch keeps, yields := x.layout.outranks(found), found.outranks(*x.layout); {
	case found == *x.layout, keeps && !yields:
	case yields && !keeps:
		return &laterDataError{found}
	default: // a later directory may still outrank both
		x.rival = &found
	}
	return nil
}

// recordExtraDir sets ExtraDir if a file is in a directory with chain data next to the data directory.
func (x *extraction) recordExtraDir(dest string) {
	if topDir, _, _ := strings.Cut(dest, "/"); IsExtraChainDir(topDir) {
		x.ExtraDir = topDir
	}
}

// targetPath returns the path, relative to x.dir, to which a file of the archive is written. It is empty if the file is
// not extracted.
func (x *extraction) targetPath(name string) string {
	switch {
	case x.layout != nil:
		return x.layout.targetPath(name)
	case mayBeChainData(name):
		return path.Join(pendingDir, name)
	}
	return ""
}

// recordSkipped adds a path to Skipped, in shortened form.
func (x *extraction) recordSkipped(name string) {
	if x.layout != nil {
		name = x.layout.topLevelEntry(name)
	}
	name = fault.Truncate(name, 100)
	if len(x.Skipped) < maxSkippedNames && !slices.Contains(x.Skipped, name) {
		x.Skipped = append(x.Skipped, name)
	}
}

// movePendingFiles moves the files in pendingDir to their destinations, once the layout is known.
func (x *extraction) movePendingFiles() error {
	previouslySkipped := x.Skipped
	x.Skipped, x.lastCreatedDir = nil, ""
	for _, name := range previouslySkipped {
		x.recordSkipped(name)
	}
	for name, size := range x.pendingSizes {
		dest := x.layout.targetPath(name)
		x.recordExtraDir(dest)
		if dest == "" {
			x.Size -= size
			x.recordSkipped(name)
		}
		if dest == "" || !x.Complete {
			continue
		}
		dest = filepath.Join(x.dir, dest)
		if err := errors.Join(os.MkdirAll(filepath.Dir(dest), 0o700), os.Rename(filepath.Join(x.dir, pendingDir, name), dest)); err != nil {
			return err
		}
	}
	return os.RemoveAll(filepath.Join(x.dir, pendingDir))
}

// addEntry adds an entry's size to the total, and writes the entry if there is room for it. Once the archive has
// exceeded the free space, only the files of StateDB are written.
func (x *extraction) addEntry(header *tar.Header, dest string, content io.Reader) error {
	size, isStateDB := sizeOnDisk(header.Size), strings.HasPrefix(dest, StateDB+"/")
	x.Size += size
	if isStateDB {
		x.stateDBSize += size
	}
	if x.Complete && x.Size > x.freeBytes {
		if err := x.keepOnlyStateDB(); err != nil {
			return err
		}
	}
	x.HasStateDB = x.HasStateDB && x.stateDBSize <= x.freeBytes
	shouldWrite := x.Complete || isStateDB && x.HasStateDB
	if !shouldWrite {
		return nil
	}
	err := x.write(header, filepath.Join(x.dir, dest), content)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // the volume had less room than it reported
		x.HasStateDB = x.HasStateDB && !isStateDB
		return x.keepOnlyStateDB()
	}
	return err
}

// keepOnlyStateDB deletes all extracted files except StateDB, which is needed to check which chain the archive belongs
// to.
func (x *extraction) keepOnlyStateDB() error {
	x.Complete, x.lastCreatedDir = false, ""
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
	if parent := filepath.Dir(file); parent != x.lastCreatedDir {
		if err := os.MkdirAll(parent, 0o700); err != nil {
			return err
		}
		x.lastCreatedDir = parent
	}
	if header.Typeflag == tar.TypeLink {
		target := x.targetPath(cleanPath(header.Linkname))
		if target == "" {
			return fmt.Errorf("%q is a hard link to %q, which is not chain data", header.Name, header.Linkname)
		}
		return os.Link(filepath.Join(x.dir, target), file)
	}
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	// The anonymous struct hides the file's ReadFrom method, which io.CopyBuffer would otherwise call instead of using the larger x.buffer.
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, content, x.buffer)
	return errors.Join(err, f.Close())
}
