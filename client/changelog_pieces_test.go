//go:build integration || long

package client

import (
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// afterLeaderChange returns a source that cuts its first piece from one page, and all others from
// another page.
func afterLeaderChange(before, after string) pieceSource {
	page := before
	return func(offset uint64) (wire.HistoryPiece, error) {
		rest := page[min(int(offset), len(page)):]
		piece := wire.HistoryPiece{Size: uint64(len(page)), Data: []byte(rest[:min(len(rest), 8)])}
		page = after
		return piece, nil
	}
}

func TestPieceSource_NeverJoinsPiecesOfDifferentPages(t *testing.T) {
	const before = "head:a large record"
	for _, after := range []string{"head:", "longer head:a large record", "h:a large record"} {
		if got, err := afterLeaderChange(before, after).all(); string(got) != after || err != nil {
			t.Errorf("all() = %q, %v, want %q", got, err, after)
		}

		pieces := afterLeaderChange(before, after)
		first, _ := pieces.first()
		page := &remotePage{pieces: pieces, size: first.Size, piece: first.Data}
		if _, err := page.ReadAt(make([]byte, len(before)), 0); !errors.Is(err, ErrUnavailable) {
			t.Errorf("ReadAt returned %v after the page changed to %q, want ErrUnavailable", err, after)
		}
	}
}
