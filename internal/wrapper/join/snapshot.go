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

const formatAdvice = "a snapshot must be a tar archive of a node's data directory, plain or compressed with lz4, zstd or gzip"

// archiveReader reads an archive while it is downloaded. The bytes pass from source through raw and plain to tarReader.
type archiveReader struct {
	Archive
	source         *download
	digest         hash.Hash
	raw            *bufio.Reader // the file as it is published
	plain          io.Reader     // the decompressed tar stream
	releaseDecoder func()        // stops the decoder
	tarReader      *tar.Reader
	// entryCount is the number of tar headers that have been read. reachedEOF is true once plain has no more bytes.
	entryCount int
	reachedEOF bool
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (a Archive) open(ctx context.Context) (r *archiveReader, err error) {
	r = &archiveReader{Archive: a, digest: sha256.New()}
	limits := defaultTimeouts
	if a.timeouts != nil {
		limits = *a.timeouts
	}
	if r.source, err = openDownload(ctx, "snapshot", a.URL, limits); err != nil {
		return nil, err
	}
	r.raw = bufio.NewReaderSize(readerFunc(r.readRaw), bufferSize)
	if r.plain, r.releaseDecoder, err = decompress(r.raw); err != nil {
		return nil, r.closeWithError(err)
	}
	r.tarReader = tar.NewReader(readerFunc(r.readPlain))
	return r, nil
}

func (r *archiveReader) readRaw(p []byte) (int, error) {
	n, err := r.source.Read(p)
	if r.SHA256 != "" {
		r.digest.Write(p[:n])
	}
	if r.Progress != nil {
		r.Progress(r.source.offset, r.source.size)
	}
	return n, err
}

func (r *archiveReader) readPlain(p []byte) (int, error) {
	n, err := r.plain.Read(p)
	r.reachedEOF = r.reachedEOF || n == 0 && errors.Is(err, io.EOF)
	return n, err
}

// next returns the next header, and nil at the end of the archive.
func (r *archiveReader) next() (*tar.Header, error) {
	header, err := r.tarReader.Next()
	switch {
	case !errors.Is(err, io.EOF):
		if header != nil {
			r.entryCount++
		}
		return header, err
	case r.reachedEOF: // the end-of-archive marker is missing, which archive/tar would accept
		return nil, io.ErrUnexpectedEOF
	}
	return nil, nil
}

// verify reads the file to its end, and compares the checksums.
func (r *archiveReader) verify() error {
	if err := readToEnd(r.plain); err != nil {
		return r.closeWithError(err)
	}
	r.stopDecoder()
	if _, err := io.Copy(io.Discard, r.raw); err != nil {
		return r.closeWithError(err)
	}
	if actual := hex.EncodeToString(r.digest.Sum(nil)); r.SHA256 != "" && actual != r.SHA256 {
		return fault.New(fault.Config, "the snapshot from %s has SHA-256 %s, expected %s", r.source.safeURL, actual, r.SHA256).
			WithAdvice("check that the digest belongs to this version of the file")
	}
	return nil
}

func (r *archiveReader) stopDecoder() {
	r.releaseDecoder()
	r.releaseDecoder = func() {}
}

func (r *archiveReader) close() {
	r.source.cancel() // a decoder may be waiting for the network
	r.stopDecoder()
	r.source.close()
}

// closeWithError closes the reader, and converts an error from reading the archive into an error for the user.
func (r *archiveReader) closeWithError(err error) error {
	r.close()
	safeURL := r.source.safeURL
	downloadErr := r.source.err
	// The call of close above cancels the download, and can thus set downloadErr to context.Canceled. Such an error counts as a failed
	// download only if err wraps it, which shows that the cancellation came first.
	downloadFailed := downloadErr != nil && (errors.Is(err, downloadErr) || !errors.Is(downloadErr, context.Canceled))
	notTar := r.entryCount == 0 && (errors.Is(err, tar.ErrHeader) || r.plain == io.Reader(r.raw))
	switch {
	case downloadFailed:
		return downloadErr
	case errors.Is(err, zstd.ErrWindowSizeExceeded):
		return fault.New(fault.Config, "the snapshot from %s needs a zstd window above %s", safeURL, FormatSize(maxZstdWindow)).
			WithAdvice("compress the archive without --long")
	case errors.Is(err, errUnsupportedFormat), notTar:
		return fault.New(fault.Config, "the file at %s is not a snapshot: %w", safeURL, err).WithAdvice(formatAdvice)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fault.New(fault.Config, "the snapshot from %s is truncated after %s", safeURL, FormatSize(r.source.offset)).
			WithAdvice("wait until its upload is complete, or use another snapshot")
	}
	return fault.New(fault.Config, "the snapshot from %s is damaged: %w", safeURL, err).WithAdvice("use another snapshot")
}

func (r *archiveReader) noDatabaseError() error {
	return fault.New(fault.Config, "the snapshot from %s has no application.db or state.db in any directory", r.source.safeURL).
		WithAdvice("use the URL of an archive of a node's data directory")
}

// CheckSnapshotURL reads the start of the file at a URL, and returns an error if the file is not a snapshot archive.
func CheckSnapshotURL(ctx context.Context, address string) error {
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
			return r.closeWithError(err)
		}
		if header == nil {
			return r.noDatabaseError()
		}
		if layoutOf(cleanPath(header.Name)) != nil {
			break
		}
	}
	return nil
}
