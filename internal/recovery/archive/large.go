package archive

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/compression"
)

// This file uploads change log records that are too large to buffer, by streaming them from disk to
// the archive. Archive objects are compressed with S2, an extension of Snappy. An S2 block is the
// uncompressed length as a uvarint, followed by the compressed data.

// putLarge uploads an object whose last record is too large to hold in memory, and sets o.bytes.
// The content consists of prefix, which is already encoded in memory, followed by unread, which is
// the part of the record that is still on disk. It is stored in the same format as by store.put: an
// S2 block followed by a checksum.
//
// The compressed size is part of the object's name, so it must be known before the upload begins. A
// node at its memory limit cannot buffer the compressed data, so putLarge compresses the content
// twice: once to measure it and once to upload it.
func (u *uploader) putLarge(o *object, prefix []byte, unread *io.SectionReader) error {
	if err := u.acquire(u.largeSemaphore); err != nil {
		return err
	}
	defer func() { <-u.largeSemaphore }()
	compressTo := func(out io.Writer) (int64, error) {
		content := io.MultiReader(bytes.NewReader(prefix), io.NewSectionReader(unread, 0, unread.Size()))
		return writeBlock(out, content, int64(len(prefix))+unread.Size())
	}
	size, err := compressTo(io.Discard)
	if err != nil {
		return err
	}
	o.bytes = size + checksumBytes
	path := o.path(u.partition)
	return u.write(path, func(out io.Writer) error {
		sum := crc32.New(castagnoli)
		_, _ = io.WriteString(sum, path) // writing to a hash never fails
		written, err := compressTo(io.MultiWriter(out, sum))
		if err != nil {
			return err
		}
		if written != size {
			return fmt.Errorf("the records of %s changed during the upload", path)
		}
		return binary.Write(out, binary.LittleEndian, sum.Sum32())
	})
}

// writeBlock compresses size bytes of content into a single S2 block, one chunk at a time. Like
// s2.ConcatBlocks, it writes the total length followed by each chunk's block with its length prefix
// removed.
func writeBlock(out io.Writer, content io.Reader, size int64) (written int64, err error) {
	const chunkBytes = 256 << 10
	chunk := make([]byte, chunkBytes)
	buffer := make([]byte, compression.EncodeBufferLen(chunkBytes))
	n, err := out.Write(binary.AppendUvarint(nil, uint64(size)))
	written = int64(n)
	for remaining := size; remaining > 0 && err == nil; remaining -= chunkBytes {
		chunk = chunk[:min(remaining, chunkBytes)]
		if _, err := io.ReadFull(content, chunk); err != nil {
			return written, err
		}
		block := compression.EncodeBlock(buffer, chunk)
		// Strip the chunk's own length prefix, because the total length has already been written.
		_, lengthBytes := binary.Uvarint(block)
		n, err = out.Write(block[lengthBytes:])
		written += int64(n)
	}
	return written, err
}
