package resync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

const (
	// ReportEvery is the interval between two reports of progress.
	ReportEvery = 5 * time.Second
	// reservedBytes is how many bytes must stay free for the journal, the settings and the signing state.
	reservedBytes = 1 << 20
)

// noRoom returns the error for new data that would fit only if the previous data were deleted.
func noRoom(r nodeapi.Resync, cause error) error {
	if r.KeepOld {
		return fault.New(fault.Config, "%w", cause).Hint("enlarge the volume, or omit --keep-old")
	}
	return fault.New(fault.Config, "%w", cause).
		Hint("enlarge the volume, or add --delete-first to delete the previous data before the new data is proven to work")
}

// FromArchive replaces the chain data with the request's snapshot. The archive is extracted next to the previous
// data. If both do not fit, and the request allows a deletion, the archive is downloaded twice: once to verify it,
// and again after the previous data is deleted.
func (v *Volume) FromArchive(ctx context.Context, r nodeapi.Resync, expected Chain) error {
	if err := os.MkdirAll(v.home, 0o700); err != nil {
		return fmt.Errorf("create the node's home: %w", err)
	}
	if err := v.checkMounts(replacement{Staged: true}); err != nil {
		return err
	}
	own := readUpgradeInfo(v.path(upgradeInfoFile)) // read first, because the download may delete the previous data
	err := v.download(ctx, r, expected)
	switch {
	case errors.Is(err, join.ErrTooLarge):
		err = fault.New(fault.Config, "%w", err).Hint("enlarge the volume, or use a pruned snapshot or state sync")
	case err == nil:
		err = errors.Join(v.stageUpgradeInfo(own), flush(v.root()))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(v.path(stagingDir)))
	}
	next := setAside(r)
	if current := v.journal.Current; current.lost() && current.ID == r.ID { // no previous data is left to keep
		next = replacement{ID: r.ID}
	}
	next.Staged = true
	return v.begin(next)
}

// download leaves a complete and verified archive in stagingDir.
func (v *Volume) download(ctx context.Context, r nodeapi.Resync, expected Chain) error {
	free, err := v.free(v.root())
	var reclaimable int64
	if err == nil && r.ID != "" {
		reclaimable, err = v.reclaimable()
	}
	if err != nil {
		return err
	}
	expected.existing = backendsIn(v.home)
	extracted, err := v.stage(ctx, r, expected, reclaimable)
	if err == nil && !extracted.Complete && reclaimable > 0 {
		if r.KeepOld || !r.DeleteFirst {
			return noRoom(r, fmt.Errorf("the snapshot needs %s, and only %s is free beside the previous data of %s",
				join.Size(extracted.Size), join.Size(free), join.Size(reclaimable)))
		}
		v.log.Warn("the snapshot is intact, but does not fit beside the previous data: "+
			"deleting the data and downloading the snapshot again", "size", join.Size(extracted.Size), "free", join.Size(free))
		if err := v.deleteForArchive(r.ID); err != nil {
			return err
		}
		extracted, err = v.stage(ctx, r, expected, 0)
	}
	if err != nil {
		return err
	}
	if !extracted.Complete {
		return fault.New(fault.Config, "the snapshot %w: it needs %s", join.ErrTooLarge, join.Size(extracted.Size))
	}
	unknown, err := v.skipUnknown()
	if skipped := slices.Concat(extracted.Skipped, unknown); len(skipped) > 0 {
		v.log.Info("skipping entries of the snapshot", "entries", skipped)
	}
	return err
}

// deleteForArchive deletes the previous data, unless a mount could prevent the archive's installation afterwards.
func (v *Volume) deleteForArchive(id string) error {
	beside, err := v.chainDirectories()
	if err := errors.Join(err, v.checkMounts(replacement{Beside: beside}), os.RemoveAll(v.path(stagingDir))); err != nil {
		return err
	}
	return v.begin(replacement{ID: id})
}

// stage extracts and verifies the archive.
func (v *Volume) stage(ctx context.Context, r nodeapi.Resync, expected Chain, reclaimable int64) (join.Extracted, error) {
	free, err := v.free(v.root())
	if err != nil {
		return join.Extracted{}, err
	}
	address, err := chain.FillCredentials(r.Snapshot)
	if err != nil {
		return join.Extracted{}, err
	}
	var reported time.Time
	a := join.Archive{URL: address, SHA256: r.SHA256, Progress: func(read, size int64) {
		if time.Since(reported) < ReportEvery {
			return
		}
		reported = time.Now()
		detail := "downloaded " + join.Size(read)
		if size > 0 {
			detail += fmt.Sprintf(" of %s (%d%%)", join.Size(size), read*100/size)
		}
		v.Report(nodeapi.Sync{ID: r.ID, Phase: nodeapi.Downloading, Detail: detail, Bytes: read})
	}}
	extracted, err := a.Extract(ctx, v.path(stagingDir), join.Room{Free: max(0, free-reservedBytes), Most: max(0, free+reclaimable-reservedBytes)})
	if err == nil {
		err = cmp.Or(expected.refuseBackends(extracted.Backends), v.refuseBeside(extracted))
	}
	if err != nil || !extracted.HasState {
		return extracted, err
	}
	expected.UpgradeHeight = max(expected.UpgradeHeight, r.UpgradeHeight)
	err = expected.verify(ctx, v.path(stagingDir), v.log)
	if errors.Is(err, ErrBackend) {
		v.log.Warn("the snapshot's chain is not verified", "error", err)
		return extracted, ctx.Err()
	}
	return extracted, errors.Join(err, ctx.Err()) // after a cancellation, verify has skipped its requests to the nodes
}
