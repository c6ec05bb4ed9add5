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

// stream is an archive that is being read.
type stream struct {
	Archive
	source *download
	digest hash.Hash
	raw    *bufio.Reader // the file as it is published
	plain  io.Reader     // the decompressed tar stream
	stop   func()        // stops the decoder
	files  *tar.Reader
	// entries counts the headers so far, and exhausted is true once plain has reached its end.
	entries   int
	exhausted bool
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (a Archive) open(ctx context.Context) (s *stream, err error) {
	s = &stream{Archive: a, digest: sha256.New()}
	limits := defaultTimeouts
	if a.timeouts != nil {
		limits = *a.timeouts
	}
	if s.source, err = open(ctx, "snapshot", a.URL, limits); err != nil {
		return nil, err
	}
	s.raw = bufio.NewReaderSize(readerFunc(s.readRaw), readBuffer)
	if s.plain, s.stop, err = decompress(s.raw); err != nil {
		return nil, s.fail(err)
	}
	s.files = tar.NewReader(readerFunc(s.readPlain))
	return s, nil
}

func (s *stream) readRaw(p []byte) (int, error) {
	n, err := s.source.Read(p)
	if s.SHA256 != "" {
		s.digest.Write(p[:n])
	}
	if s.Progress != nil {
		s.Progress(s.source.offset, s.source.size)
	}
	return n, err
}

func (s *stream) readPlain(p []byte) (int, error) {
	n, err := s.plain.Read(p)
	s.exhausted = s.exhausted || n == 0 && errors.Is(err, io.EOF)
	return n, err
}

// next returns the next header, and nil at the end of the archive.
func (s *stream) next() (*tar.Header, error) {
	h, err := s.files.Next()
	switch {
	case !errors.Is(err, io.EOF):
		if h != nil {
			s.entries++
		}
		return h, err
	case s.exhausted: // archive/tar accepts a file that is cut between two entries
		return nil, io.ErrUnexpectedEOF
	}
	return nil, nil
}

// verify reads the file to its end, and compares the checksums.
func (s *stream) verify() error {
	if err := readToEnd(s.plain); err != nil {
		return s.fail(err)
	}
	s.stopDecoder()
	if _, err := io.Copy(io.Discard, s.raw); err != nil {
		return s.fail(err)
	}
	if actual := hex.EncodeToString(s.digest.Sum(nil)); s.SHA256 != "" && actual != s.SHA256 {
		return fault.New(fault.Config, "the snapshot from %s has SHA-256 %s, expected %s", s.source.safeURL, actual, s.SHA256).
			Hint("check that the digest belongs to this version of the file")
	}
	return nil
}

func (s *stream) stopDecoder() {
	s.stop()
	s.stop = func() {}
}

func (s *stream) close() {
	s.source.cancel() // a decoder may be waiting for the network
	s.stopDecoder()
	s.source.close()
}

// fail closes the stream, and explains an error of its decoders.
func (s *stream) fail(err error) error {
	s.close()
	at := s.source.safeURL
	switch failed := s.source.err; {
	case failed != nil && (errors.Is(err, failed) || !errors.Is(failed, context.Canceled)):
		return failed
	case errors.Is(err, zstd.ErrWindowSizeExceeded):
		return fault.New(fault.Config, "the snapshot from %s needs a zstd window above %s", at, Size(maxWindow)).
			Hint("compress the archive without --long")
	case errors.Is(err, errFormat), s.entries == 0 && (errors.Is(err, tar.ErrHeader) || s.plain == io.Reader(s.raw)):
		return fault.New(fault.Config, "the file at %s is not a snapshot: %w", at, err).Hint(formatHint)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fault.New(fault.Config, "the snapshot from %s is truncated after %s", at, Size(s.source.offset)).
			Hint("wait until its upload is complete, or use another snapshot")
	}
	return fault.New(fault.Config, "the snapshot from %s is damaged: %w", at, err).Hint("use another snapshot")
}

func (s *stream) noData() error {
	return fault.New(fault.Config, "the snapshot from %s has no application.db or state.db in any directory", s.source.safeURL).
		Hint("use the URL of an archive of a node's data directory")
}

// IsSnapshot reads the start of the file at a URL, and returns an error if the file is not a snapshot archive.
func IsSnapshot(ctx context.Context, from string) error {
	s, err := Archive{URL: from}.open(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	// Contract files may precede the databases, so an archive is rejected only if it ends within these entries.
	const maxEntries = 100
	for range maxEntries {
		h, err := s.next()
		if err != nil {
			return s.fail(err)
		}
		if h == nil {
			return s.noData()
		}
		if layoutOf(path.Clean(h.Name)) != nil {
			break
		}
	}
	return nil
}
