package resync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// This file replaces a node's chain data with a snapshot archive. The archive is first extracted into a staging
// directory and verified. Only then is the previous data moved aside.

const (
	// ReportInterval is the interval between two reports of progress.
	ReportInterval = 5 * time.Second
	// reservedBytes is how many bytes must stay free for small files: the record of the resync's progress, the node's
	// settings and its signing state.
	reservedBytes = 1 << 20
)

// noRoomError returns the error for new data that would fit only if the previous data were deleted.
func noRoomError(request nodeapi.ResyncRequest, cause error) error {
	if request.KeepOldData {
		return fault.New(fault.Config, "%w", cause).WithAdvice("enlarge the volume, or omit --keep-old")
	}
	return fault.New(fault.Config, "%w", cause).
		WithAdvice("enlarge the volume, or add --delete-first to delete the previous data before the new data is proven to work")
}

// ReplaceFromArchive replaces the chain data with the request's snapshot. The archive is extracted next to the previous
// data. If both do not fit, and the request allows a deletion, the archive is downloaded twice: once to verify it,
// and again after the previous data is deleted.
func (v *Volume) ReplaceFromArchive(ctx context.Context, request nodeapi.ResyncRequest, expected ExpectedChain) error {
	if err := os.MkdirAll(v.home, 0o700); err != nil {
		return fmt.Errorf("create the node's home: %w", err)
	}
	if err := v.checkMounts(replacement{HasArchive: true}); err != nil {
		return err
	}
	currentUpgradeInfo := readUpgradeInfo(v.path(upgradeInfoFile)) // read first, because the download may delete the previous data
	err := v.downloadArchive(ctx, request, expected)
	switch {
	case errors.Is(err, join.ErrTooLarge):
		err = fault.New(fault.Config, "%w", err).WithAdvice("enlarge the volume, or use a pruned snapshot or state sync")
	case err == nil:
		err = errors.Join(v.stageUpgradeInfo(currentUpgradeInfo), syncFileSystem(v.dataFileSystemDir()))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(v.path(stagingDir)))
	}
	next := replacementKeepingData(request)
	// If downloadArchive had to delete the previous data to make room, there is nothing left to keep.
	if current := v.journal.Current; current.deletedPreviousData() && current.ID == request.ID {
		next = replacement{ID: request.ID}
	}
	next.HasArchive = true
	return v.beginReplacement(next)
}

// downloadArchive downloads the archive, and leaves its complete and verified content in stagingDir.
func (v *Volume) downloadArchive(ctx context.Context, request nodeapi.ResyncRequest, expected ExpectedChain) error {
	free, err := v.freeBytes(v.dataFileSystemDir())
	var reclaimable int64
	if err == nil && request.ID != "" {
		reclaimable, err = v.reclaimableBytes()
	}
	if err != nil {
		return err
	}
	expected.previousBackends = backendsIn(v.home)
	extracted, err := v.extractAndVerify(ctx, request, expected, reclaimable)
	// An extraction that is incomplete without an error means that the archive is intact, but did not fit.
	if err == nil && !extracted.Complete && reclaimable > 0 {
		if request.KeepOldData || !request.DeleteFirst {
			return noRoomError(request, fmt.Errorf("the snapshot needs %s, and only %s is free beside the previous data of %s",
				join.FormatSize(extracted.Size), join.FormatSize(free), join.FormatSize(reclaimable)))
		}
		v.log.Warn("the snapshot is intact, but does not fit beside the previous data: "+
			"deleting the data and downloading the snapshot again", "size", join.FormatSize(extracted.Size), "free", join.FormatSize(free))
		if err := v.deleteForArchive(request.ID); err != nil {
			return err
		}
		extracted, err = v.extractAndVerify(ctx, request, expected, 0)
	}
	if err != nil {
		return err
	}
	if !extracted.Complete {
		return fault.New(fault.Config, "the snapshot %w: it needs %s", join.ErrTooLarge, join.FormatSize(extracted.Size))
	}
	unknown, err := v.dropUnknownExtraDirs()
	if skipped := slices.Concat(extracted.Skipped, unknown); len(skipped) > 0 {
		v.log.Info("skipping entries of the snapshot", "entries", skipped)
	}
	return err
}

// deleteForArchive deletes the previous data to make room for an archive. It first checks the mounts, so that the data
// is not deleted for an archive that could not be moved into place.
func (v *Volume) deleteForArchive(requestID string) error {
	extraDirs, err := v.listExtraDirs()
	if err := errors.Join(err, v.checkMounts(replacement{ExtraDirs: extraDirs}), os.RemoveAll(v.path(stagingDir))); err != nil {
		return err
	}
	return v.beginReplacement(replacement{ID: requestID})
}

// extractAndVerify extracts the archive into stagingDir, and checks that it belongs to the expected chain. reclaimable
// is how many bytes a deletion of the previous data would free.
func (v *Volume) extractAndVerify(ctx context.Context, request nodeapi.ResyncRequest, expected ExpectedChain, reclaimable int64) (join.Extracted, error) {
	free, err := v.freeBytes(v.dataFileSystemDir())
	if err != nil {
		return join.Extracted{}, err
	}
	address, err := chain.FillCredentials(request.SnapshotURL)
	if err != nil {
		return join.Extracted{}, err
	}
	var reportedAt time.Time
	archive := join.Archive{URL: address, SHA256: request.SHA256, Progress: func(read, size int64) {
		if time.Since(reportedAt) < ReportInterval {
			return
		}
		reportedAt = time.Now()
		detail := "downloaded " + join.FormatSize(read)
		if size > 0 {
			detail += fmt.Sprintf(" of %s (%d%%)", join.FormatSize(size), read*100/size)
		}
		v.LogStatus(nodeapi.ResyncStatus{ID: request.ID, Phase: nodeapi.Downloading, Detail: detail, DownloadedBytes: read})
	}}
	space := join.DiskSpace{FreeNow: max(0, free-reservedBytes), FreeAfterDeletion: max(0, free+reclaimable-reservedBytes)}
	extracted, err := archive.Extract(ctx, v.path(stagingDir), space)
	if err == nil {
		err = cmp.Or(expected.checkBackends(extracted.Backends), v.checkExtraDirInstallable(extracted))
	}
	if err != nil || !extracted.HasStateDB {
		return extracted, err
	}
	expected.UpgradeHeight = max(expected.UpgradeHeight, request.UpgradeHeight)
	err = expected.verify(ctx, v.path(stagingDir), v.log)
	if errors.Is(err, ErrUnsupportedBackend) {
		v.log.Warn("the snapshot's chain is not verified", "error", err)
		return extracted, ctx.Err()
	}
	// verify skips the nodes that it cannot query. After a cancellation it could therefore succeed without having asked
	// any node, so the context's error is returned too.
	return extracted, errors.Join(err, ctx.Err())
}
