package loader

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Input is an open source of records.
type Input struct {
	Reader
	// Format is the format that was specified or detected. It is never Auto.
	Format Format

	// Consumed counts the bytes read from the source, before decompression.
	Consumed atomic.Int64

	decompressor io.Closer // nil if the input is not compressed
}

// Close releases the decompressor, if any. It does not close the source.
func (in *Input) Close() error {
	if in.decompressor == nil {
		return nil
	}
	return in.decompressor.Close()
}

// NewInput returns an Input that reads records from src. Compression is recognized from the first
// bytes. If o.Format is Auto, the format is detected from the content and the name (see detect).
func NewInput(src io.Reader, o Options) (*Input, error) {
	in := &Input{}
	plain, err := in.decompress(bufio.NewReaderSize(CountingReader{src, &in.Consumed}, 64<<10))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	if head, _ := plain.Peek(3); bytes.Equal(head, []byte("\xEF\xBB\xBF")) {
		_, _ = plain.Discard(3) // byte order mark, written by some editors
	}
	head, _ := plain.Peek(headBytes)
	in.Format, err = detect(o, head)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", o.Name, err), in.Close())
	}
	in.Reader, err = newReader(plain, in.Format, o)
	return in, err
}

// newReader returns a Reader that parses the decompressed input in format f.
func newReader(plain io.Reader, f Format, o Options) (Reader, error) {
	switch f {
	case JSONL:
		return newJSONLReader(plain, o), nil
	case RDB, Valkey:
		return &RDBReader{in: plain, requireEOF: true}, nil
	case Lines:
		return &plainReader{lines: newLineReader(plain, o.Name, o.MaxRecordBytes), emptyValues: o.EmptyValues}, nil
	}
	return nil, fmt.Errorf("cannot read the format %q: use jsonl, lines or rdb", f)
}

// decompress wraps r in a decompressor if it starts with the magic number of gzip (1F 8B) or zstd
// (28 B5 2F FD). Otherwise it returns r.
func (in *Input) decompress(r *bufio.Reader) (*bufio.Reader, error) {
	head, _ := r.Peek(4)
	switch {
	case bytes.HasPrefix(head, []byte{0x1F, 0x8B}):
		z, err := gzip.NewReader(r)
		if err != nil {
			return nil, err
		}
		in.decompressor = z
		return bufio.NewReaderSize(z, 64<<10), nil
	case bytes.Equal(head, []byte{0x28, 0xB5, 0x2F, 0xFD}):
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
		if err != nil {
			return nil, err
		}
		in.decompressor = z.IOReadCloser()
		return bufio.NewReaderSize(z, 64<<10), nil
	}
	return r, nil
}

// CountingReader is an io.Reader that adds the number of bytes read to Count.
type CountingReader struct {
	io.Reader
	Count *atomic.Int64
}

func (c CountingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.Count.Add(int64(n))
	return n, err
}
