package feed

import (
	"encoding/json"
	"errors"
	"os"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file has the forms of HISTORY that a restore needs besides the records: the inventory, base snapshots, and
// the searches for flushes and swaps, and for a key.

const (
	// One request searches at most searchedPages pages, and stops when it has found foundBytes of ops.
	searchedPages = 64
	foundBytes    = 256 << 10
)

// errNoBase is shared, so never change it.
var errNoBase = wire.NewError(wire.Compacted, "this node does not have the base")

// inventory returns this node's changelog.Inventory as JSON.
func (h *changeLogReader) inventory() ([]byte, error) {
	if h.flags&wire.HistoryUndo != 0 {
		hold := changelog.RetentionHold{Time: int64(h.After), ReadOnly: h.WaitMs&wire.HoldReadOnly != 0, Tag: h.Offset}
		h.data.Node.ChangeLog().Recorder().Hold(hold, h.WaitMs&wire.HoldBegin != 0)
	}
	all, err := h.data.Node.ChangeLog().Inventory()
	if err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

// basePiece returns a piece of a base snapshot.
func (h *changeLogReader) basePiece() (wire.HistoryPiece, error) {
	at := changelog.Cursor{Partition: h.partition.Number, Index: h.After}
	base := changelog.BaseSnapshot{Cursor: at, Holder: h.WaitMs}
	data, size, err := h.data.Node.ChangeLog().ReadBaseSnapshot(base, int64(min(h.Offset, 1<<62)), h.fileBuffer())
	if errors.Is(err, os.ErrNotExist) {
		err = errNoBase
	}
	return wire.HistoryPiece{Size: uint64(size), Data: data}, err
}

// continueSearch extends the first page of a search by the matching records of the following pages.
func (h *changeLogReader) continueSearch(page *changelog.Page) {
	for left := searchedPages; ; left-- {
		if h.flags&wire.HistoryEvents != 0 {
			page.KeepEvents()
		}
		if left == 0 || isFull(page) {
			return
		}
		next, _, err := h.partition.ReadChangeLog(page.Last, h.search)
		if err != nil || next.Last == page.Last { // the client's next request gets the error
			return
		}
		page.Last = next.Last
		page.Records = append(page.Records, next.Records...)
		page.Lineage = nil // it does not cover the added pages, so the client must ask for it
	}
}

// isFull reports whether a search has found enough records for one reply.
func isFull(page *changelog.Page) bool {
	size := 0
	for i := range page.Records {
		if page.Records[i].Unread != nil {
			return true
		}
		size += len(page.Records[i].Ops)
	}
	return size >= foundBytes
}
