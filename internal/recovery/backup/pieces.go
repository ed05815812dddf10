package backup

import (
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// OpenPieces opens a remote file that is read piece by piece through fetch. It fetches the first
// piece immediately to learn the file's size.
func OpenPieces(name string, fetch Fetch) (snapshot.File, error) {
	f := &remoteFile{name: name, fetch: fetch}
	return f, f.loadPiece(0)
}

// Pieces is like OpenPieces, but for a file whose size is already known. It fetches nothing until
// the first read.
func Pieces(name string, size int64, fetch Fetch) snapshot.File {
	return &remoteFile{name: name, fetch: fetch, size: size}
}

// Fetch returns the piece of a file that starts at offset, along with the file's total size. It may
// reuse the memory of the piece that it returned previously.
type Fetch func(offset int64) (data []byte, size int64, err error)

// remoteFile implements snapshot.File on top of a Fetch function, caching the most recent piece.
type remoteFile struct {
	name   string
	fetch  Fetch
	size   int64
	piece  []byte
	offset int64 // file offset of piece
}

func (f *remoteFile) Name() string         { return f.name }
func (f *remoteFile) Size() (int64, error) { return f.size, nil }
func (f *remoteFile) Close() error         { return nil }

func (f *remoteFile) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		pos := offset + int64(n)
		if pos >= f.size {
			return n, io.EOF
		}
		if pos < f.offset || pos >= f.offset+int64(len(f.piece)) {
			if err := f.loadPiece(pos); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], f.piece[pos-f.offset:])
	}
	return n, nil
}

// loadPiece replaces the cached piece with the one that starts at offset.
func (f *remoteFile) loadPiece(offset int64) error {
	f.piece = nil // even a failed fetch may overwrite it
	piece, size, err := f.fetch(offset)
	if err != nil {
		return err
	}
	if len(piece) == 0 {
		return fmt.Errorf("the node stopped after %d of %d bytes", offset, size)
	}
	f.piece = piece
	f.offset = offset
	f.size = size
	return nil
}
