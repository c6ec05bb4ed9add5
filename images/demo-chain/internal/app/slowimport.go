package app

import (
	"errors"
	"os"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	servertypes "github.com/cosmos/cosmos-sdk/server/types"
)

// slowImport delays the answer to a snapshot's last chunk, as the import of a large state does.
type slowImport struct {
	servertypes.Application
	home       string
	busy, idle time.Duration
	chunks     uint32
}

// WithSlowImport returns the application with the delays that the environment specifies.
func WithSlowImport(a servertypes.Application, home string) (servertypes.Application, error) {
	busy, badBusy := defectValue("DEMO_CHAIN_IMPORT_WORKS")
	idle, badIdle := defectValue("DEMO_CHAIN_IMPORT_HANGS")
	if err := errors.Join(badBusy, badIdle); err != nil || busy+idle == 0 {
		return a, err
	}
	return &slowImport{Application: a, home: home, busy: time.Duration(busy) * time.Second, idle: time.Duration(idle) * time.Second}, nil
}

// OfferSnapshot notes the number of chunks.
func (s *slowImport) OfferSnapshot(r *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	s.chunks = r.GetSnapshot().GetChunks()
	return s.Application.OfferSnapshot(r)
}

// ApplySnapshotChunk delays the last chunk.
func (s *slowImport) ApplySnapshotChunk(r *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	if r.Index+1 == s.chunks {
		time.Sleep(s.idle)
		if err := s.writeToDisk(); err != nil {
			return nil, err
		}
	}
	return s.Application.ApplySnapshotChunk(r)
}

func (s *slowImport) writeToDisk() error {
	f, err := os.CreateTemp(s.home, "import")
	if err != nil {
		return err
	}
	batch := make([]byte, 256<<10)
	for end := time.Now().Add(s.busy); err == nil && time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		_, err = f.WriteAt(batch, 0)
		err = errors.Join(err, f.Sync())
	}
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}
