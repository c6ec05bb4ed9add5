package join

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"path"

	"github.com/klauspost/compress/zstd"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Archive is a published snapshot: a tar archive of a node's data directory, plain or compressed
// with lz4, zstd or gzip.
type Archive struct {
	URL string
	// SHA256 is the digest of the published file in lowercase hex; optional.
	SHA256 string
	// Progress, if set, is called after each read. size is negative if it is unknown.
	Progress func(read, size int64)

	timeouts *timeouts // for tests
}

const formatHint = "a snapshot must be a tar archive of a node's data directory, plain or compressed with lz4, zstd or gzip"

// archiveReader reads an archive while it is downloaded. The bytes pass from source through raw and plain to tarReader.
type stream struct {
	Archive
	source *download
	digest hash.Hash
	raw    *bufio.Reader // the file as it is published
	plain  io.Reader     // the decompressed tar stream
	stop   func()        // stops the decoder
	files  *tar.Reader
	// entryCount is the number of tar headers that have been read. reachedEOF is true once plain has no more bytes.
	entries   int
	exhausted bool
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (a Archive) open(ctx context.Context) (r *stream, err error) {
	r = &stream{Archive: a, digest: sha256.New()}
	limits := defaultTimeouts
	if a.timeouts != nil {
		limits = *a.timeouts
	}
	if r.source, err = open(ctx, "snapshot", a.URL, limits); err != nil {
		return nil, err
	}
	r.raw = bufio.NewReaderSize(readerFunc(r.readRaw), readBuffer)
	if r.plain, r.stop, err = decompress(r.raw); err != nil {
		return nil, r.fail(err)
	}
	r.files = tar.NewReader(readerFunc(r.readPlain))
	return r, nil
}

func (r *stream) readRaw(p []byte) (int, error) {
	n, err := r.source.Read(p)
	if r.SHA256 != "" {
		r.digest.Write(p[:n])
	}
	if r.Progress != nil {
		r.Progress(r.source.offset, r.source.size)
	}
	return n, err
}

func (r *stream) readPlain(p []byte) (int, error) {
	n, err := r.plain.Read(p)
	r.exhausted = r.exhausted || n == 0 && errors.Is(err, io.EOF)
	return n, err
}

// next returns the next header, and nil at the end of the archive.
func (r *stream) next() (*tar.Header, error) {
	header, err := r.files.Next()
	switch {
	case !errors.Is(err, io.EOF):
		if header != nil {
			r.entries++
		}
		return header, err
	case r.exhausted: // the end-of-archive marker is missing, which archive/tar would accept
		return nil, io.ErrUnexpectedEOF
	}
	return nil, nil
}

// verify reads the file to its end, and compares the checksums.
func (r *stream) verify() error {
	if err := readToEnd(r.plain); err != nil {
		return r.fail(err)
	}
	r.stopDecoder()
	if _, err := io.Copy(io.Discard, r.raw); err != nil {
		return r.fail(err)
	}
	if actual := hex.EncodeToString(r.digest.Sum(nil)); r.SHA256 != "" && actual != r.SHA256 {
		return fault.New(fault.Config, "the snapshot from %s has SHA-256 %s, expected %s", r.source.safeURL, actual, r.SHA256).
			Hint("check that the digest belongs to this version of the file")
	}
	return nil
}

func (r *stream) stopDecoder() {
	r.stop()
	r.stop = func() {}
}

func (r *stream) close() {
	r.source.cancel() // a decoder may be waiting for the network
	r.stopDecoder()
	r.source.close()
}

// closeWithError closes the reader, and converts an error from reading the archive into an error for the user.
func (r *stream) fail(err error) error {
	r.close()
	safeURL := r.source.safeURL
	downloadErr := r.source.err
	// Closing the reader cancels the download. That cancellation is not the cause, unless err is the same error.
	downloadFailed := downloadErr != nil && (errors.Is(err, downloadErr) || !errors.Is(downloadErr, context.Canceled))
	notTar := r.entries == 0 && (errors.Is(err, tar.ErrHeader) || r.plain == io.Reader(r.raw))
	switch {
	case downloadFailed:
		return downloadErr
	case errors.Is(err, zstd.ErrWindowSizeExceeded):
		return fault.New(fault.Config, "the snapshot from %s needs a zstd window above %s", safeURL, Size(maxWindow)).
			Hint("compress the archive without --long")
	case errors.Is(err, errFormat), notTar:
		return fault.New(fault.Config, "the file at %s is not a snapshot: %w", safeURL, err).Hint(formatHint)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fault.New(fault.Config, "the snapshot from %s is truncated after %s", safeURL, Size(r.source.offset)).
			Hint("wait until its upload is complete, or use another snapshot")
	}
	return fault.New(fault.Config, "the snapshot from %s is damaged: %w", safeURL, err).Hint("use another snapshot")
}

func (r *stream) noData() error {
	return fault.New(fault.Config, "the snapshot from %s has no application.db or state.db in any directory", r.source.safeURL).
		Hint("use the URL of an archive of a node's data directory")
}

// CheckSnapshotURL reads the start of the file at a URL, and returns an error if the file is not a snapshot archive.
func IsSnapshot(ctx context.Context, address string) error {
	r, err := Archive{URL: address}.open(ctx)
	if err != nil {
		return err
	}
	defer r.close()
	// Many files of smart contracts may precede the first database. To keep this check short, an archive with more than
	// maxEntries such files is accepted.
	const maxEntries = 100
	for range maxEntries {
		header, err := r.next()
		if err != nil {
			return r.fail(err)
		}
		if header == nil {
			return r.noData()
		}
		if layoutOf(path.Clean(header.Name)) != nil {
			break
		}
	}
	return nil
}
