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
	"strings"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// StateDB is CometBFT's database with the chain ID and the last block, relative to a node's home.
const StateDB = "data/state.db"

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
}

// IsChainData reports whether an entry of a node's data directory belongs to the chain. The other
// entries belong to the node: its signing state, its keys, and the records of rollcall-node.
func IsChainData(name string) bool {
	own := strings.Contains(name, ".json") || strings.HasPrefix(name, "priv_validator") || strings.HasPrefix(name, "keyring") || name == "lost+found"
	return !own || name == "upgrade-info.json"
}

// place returns where an entry of an archive belongs below a node's home; empty if it must not get
// onto the volume, as another node's keys and signing state must not.
func place(name string) string {
	name = path.Clean(name)
	if !filepath.IsLocal(name) {
		return ""
	}
	top, _, _ := strings.Cut(name, "/")
	if strings.HasSuffix(top, ".db") || top == "cs.wal" || top == "snapshots" { // archived from inside the data directory
		name, top = "data/"+name, "data"
	}
	inData, _, _ := strings.Cut(strings.TrimPrefix(name, "data/"), "/")
	switch base := path.Base(name); {
	case strings.HasPrefix(base, "priv_validator") || base == "node_key.json", name == top:
		return ""
	case top == "data" && IsChainData(inData):
		return name
	case strings.Contains(top, "wasm") && !strings.HasPrefix(top, "."): // CosmWasm's code, and that of IBC light clients
		return name
	}
	return ""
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
	x := extraction{dir: dir, free: room.Free, buffer: make([]byte, readBuffer), Extracted: Extracted{Complete: true, HasState: true}}
	found := false
	for {
		h, err := s.next()
		if err != nil {
			return Extracted{}, s.fail(err)
		}
		if h == nil {
			break
		}
		to := place(h.Name)
		if to == "" || h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeGNUSparse && h.Typeflag != tar.TypeLink {
			continue
		}
		found = found || strings.HasPrefix(to, "data/")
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
	if !found {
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
}

func (x *extraction) add(h *tar.Header, to string, content io.Reader) error {
	size, isState := (h.Size+blockSize-1)/blockSize*blockSize, strings.HasPrefix(to, StateDB+"/")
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
		target := place(h.Linkname)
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
