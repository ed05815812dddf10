package archive

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/s2"
)

// putLarge stores an object that ends with unread ops, in the format of store.put, and sets its size. The size is a
// part of the name, so it compresses the content twice: a full node has no memory to keep it.
func (u *uploader) putLarge(o *object, start []byte, unread *io.SectionReader) error {
	if err := u.take(u.largeTurn); err != nil {
		return err
	}
	defer func() { <-u.largeTurn }()
	compressTo := func(out io.Writer) (int64, error) {
		content := io.MultiReader(bytes.NewReader(start), io.NewSectionReader(unread, 0, unread.Size()))
		return writeBlock(out, content, int64(len(start))+unread.Size())
	}
	size, err := compressTo(io.Discard)
	if err != nil {
		return err
	}
	o.bytes = size + checksumBytes
	path := o.path(u.partition)
	return u.write(path, func(out io.Writer) error {
		sum := crc32.New(castagnoli)
		_, _ = io.WriteString(sum, path) // a hash cannot fail
		written, err := compressTo(io.MultiWriter(out, sum))
		if err != nil {
			return err
		}
		if written != size {
			return fmt.Errorf("the records of %s have changed during the upload", path)
		}
		return binary.Write(out, binary.LittleEndian, sum.Sum32())
	})
}

// writeBlock compresses size bytes into one S2 block, a chunk at a time. As in s2.ConcatBlocks, the total length is
// followed by the blocks of the chunks without their own lengths.
func writeBlock(out io.Writer, content io.Reader, size int64) (written int64, err error) {
	const chunkBytes = 256 << 10
	chunk := make([]byte, chunkBytes)
	buffer := make([]byte, s2.MaxEncodedLen(chunkBytes))
	n, err := out.Write(binary.AppendUvarint(nil, uint64(size)))
	written = int64(n)
	for left := size; left > 0 && err == nil; left -= chunkBytes {
		chunk = chunk[:min(left, chunkBytes)]
		if _, err := io.ReadFull(content, chunk); err != nil {
			return written, err
		}
		block := s2.Encode(buffer, chunk)
		_, lengthBytes := binary.Uvarint(block)
		n, err = out.Write(block[lengthBytes:])
		written += int64(n)
	}
	return written, err
}
