package client

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A pieceSource returns the piece of a HISTORY reply that starts at offset.
//
// Each piece is a request of its own, so a leader change can send it to another replica. That
// replica may end the page elsewhere, or encode a header of another length, and its pieces then do
// not fit the earlier ones. The size of the page reveals both cases.
type pieceSource func(offset uint64) (wire.HistoryPiece, error)

// errPageChanged is the cause of the error for a piece that does not fit the earlier ones.
var errPageChanged = errors.New("the partition's leader changed while a large record was being read; try again")

func malformedPiece() error { return changeLogError(wire.ProtocolError, "the reply is malformed") }

// first returns the first piece, which determines the size of the page.
func (fetch pieceSource) first() (wire.HistoryPiece, error) {
	piece, err := fetch(0)
	if err == nil && len(piece.Data) == 0 {
		err = malformedPiece()
	}
	return piece, err
}

// at returns the data that starts at offset in a page of the given size.
func (fetch pieceSource) at(offset, size uint64) ([]byte, error) {
	piece, err := fetch(offset)
	switch {
	case err != nil:
		return nil, err
	case piece.Size != size:
		return nil, &Error{Op: wire.OpHistory.Name(), Status: statusUnavailable, Cause: errPageChanged}
	case len(piece.Data) == 0:
		return nil, malformedPiece()
	}
	return piece.Data, nil
}

// all returns the whole page. It starts over if the page changes.
func (fetch pieceSource) all() ([]byte, error) {
	for {
		first, err := fetch.first()
		page := first.Data
		for err == nil && uint64(len(page)) < first.Size {
			var data []byte
			data, err = fetch.at(uint64(len(page)), first.Size)
			page = append(page, data...)
		}
		if !errors.Is(err, errPageChanged) {
			return page, err
		}
	}
}

// remotePage is an io.ReaderAt for a large page of the change log. It fetches the page on demand
// and holds only one piece in memory at a time. It is not safe for concurrent use.
type remotePage struct {
	pieces pieceSource
	size   uint64
	piece  []byte
	start  int64 // offset of piece within the page
}

func (p *remotePage) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) {
		at := offset + int64(n)
		if at < p.start || at >= p.start+int64(len(p.piece)) {
			next, err := p.pieces.at(uint64(at), p.size)
			if err != nil {
				return n, err
			}
			p.piece = next
			p.start = at
		}
		n += copy(b[n:], p.piece[at-p.start:])
	}
	return n, nil
}
