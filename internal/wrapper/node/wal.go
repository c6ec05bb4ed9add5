package node

import (
	"io/fs"
	"os"
	"path/filepath"
)

// CometBFT keeps up to 1 GiB of its consensus WAL, in files of 10 MiB, and has no setting for that limit. After a restart
// it reads only the entries of the undecided height. This file deletes the older files.

// walDir is the directory of the consensus WAL in a node's home.
const walDir = "data/cs.wal"

// blocksToOutdateWAL is how many blocks the node must commit before a finished WAL file is certain to be older than the
// entry from which CometBFT would resume.
const blocksToOutdateWAL = 3

// walTrimmer deletes the WAL files that CometBFT no longer reads.
type walTrimmer struct {
	home     string
	finished []string // the files that CometBFT had stopped writing before the poll at height
	height   int64    // 0 until the first poll after the files were listed
}

// trim is called with the node's height at each poll.
func (w *walTrimmer) trim(height int64) {
	switch {
	case w.height == 0:
		w.height = height
	case height >= w.height+blocksToOutdateWAL:
		for _, name := range w.finished {
			_ = os.Remove(filepath.Join(w.home, name)) // a file that remains is listed again
		}
		w.finished, _ = fs.Glob(os.DirFS(w.home), walDir+"/wal.[0-9][0-9][0-9]*") // the pattern is valid
		w.height = 0
	}
}
