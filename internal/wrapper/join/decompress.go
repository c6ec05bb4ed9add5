package join

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

const (
	// bufferSize is the size of reads from the network and of writes to the volume.
	bufferSize = 1 << 20
	// maxDecoders bounds the blocks that are decoded concurrently, and thus the memory that decoding uses.
	maxDecoders = 3
	// maxZstdWindow is the largest zstd window that is accepted. It equals the default limit of the zstd command.
	maxZstdWindow = 128 << 20
)

// errUnsupportedFormat is the error for a compression format that is recognized but not supported.
var errUnsupportedFormat = errors.New("unsupported format")

// decompress returns a reader for the decompressed content of raw. It detects the compression by the first bytes,
// because URLs often have no extension. The caller must call stop. Once stop has returned, the decoder no longer reads from raw.
func decompress(raw *bufio.Reader) (plain io.Reader, stop func(), err error) {
	head, _ := raw.Peek(6) // a shorter file is not compressed
	startsWith := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	decoders := min(runtime.GOMAXPROCS(0), maxDecoders)
	switch {
	case startsWith("\x1f\x8b"): // gzip
		decoder, err := gzip.NewReader(raw)
		return decoder, func() {}, err
	case startsWith("\x04\x22\x4d\x18"), startsWith("\x02\x21\x4c\x18"): // lz4, and its legacy format
		decoder := lz4.NewReader(raw)
		return decoder, func() { decoder.Reset(nil) }, decoder.Apply(lz4.ConcurrencyOption(decoders))
	case startsWith("\x28\xb5\x2f\xfd"), startsWith("\x50\x2a\x4d\x18"): // zstd, and the skippable frame that pzstd writes first
		decoder, err := zstd.NewReader(raw, zstd.WithDecoderConcurrency(decoders), zstd.WithDecoderMaxWindow(maxZstdWindow))
		if err != nil {
			return nil, func() {}, err
		}
		return decoder, decoder.Close, nil
	}
	for name, magic := range map[string]string{"xz": "\xfd7zXZ", "bzip2": "BZh", "zip": "PK\x03\x04", "7z": "7z\xbc\xaf"} {
		if startsWith(magic) {
			return nil, func() {}, fmt.Errorf("%w %s", errUnsupportedFormat, name)
		}
	}
	return raw, func() {}, nil
}

// readToEnd reads the rest of a decoder's stream, where the checksum is.
func readToEnd(plain io.Reader) error {
	// The anonymous struct hides the decoder's WriteTo method, which io.Copy would otherwise call on a partly read stream.
	_, err := io.Copy(io.Discard, struct{ io.Reader }{plain})
	if errors.Is(err, gzip.ErrHeader) { // trailing padding after a gzip stream whose checksum has matched
		return nil
	}
	return err
}
