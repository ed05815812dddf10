package feed

import (
	"encoding/json"
	"errors"
	"os"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements the variants of the HISTORY request that a restore or an undo needs in
// addition to plain change log records: listing the files that this node has (its inventory),
// reading a base snapshot (the state to which later records are applied), and searching for
// flushes, swaps or a particular key.

const (
	// A search request reads at most maxSearchPages pages, and stops early once it has found
	// maxFoundBytes of ops.
	maxSearchPages = 64
	maxFoundBytes  = 256 << 10
)

// errNoBase is returned for a base snapshot that does not exist on this node. It is shared and must
// not be modified.
var errNoBase = wire.NewError(wire.Compacted, "this node does not have the requested base snapshot")

// inventory returns this node's changelog.Inventory as JSON. For an undo request, it first begins
// or ends a retention hold, which keeps the history that the undo needs from being deleted. Such a
// request reuses the After, WaitMs and Offset fields to describe the hold.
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

// basePiece returns the piece of a base snapshot that starts at the requested offset. The request
// identifies the snapshot by its index in After and its holder in WaitMs.
func (h *changeLogReader) basePiece() (wire.HistoryPiece, error) {
	at := changelog.Cursor{Partition: h.partition.Number, Index: h.After}
	base := changelog.BaseSnapshot{Cursor: at, Holder: h.WaitMs}
	// Cap the client's offset so that it cannot become negative as an int64.
	data, size, err := h.data.Node.ChangeLog().ReadBaseSnapshot(base, int64(min(h.Offset, 1<<62)), h.fileBuffer())
	if errors.Is(err, os.ErrNotExist) {
		err = errNoBase
	}
	return wire.HistoryPiece{Size: uint64(size), Data: data}, err
}

// continueSearch reads the pages that follow the first page of a search, and appends their matching
// records to page.
func (h *changeLogReader) continueSearch(page *changelog.Page) {
	for remaining := maxSearchPages; ; remaining-- {
		if h.flags&wire.HistoryEvents != 0 {
			page.KeepEvents()
		}
		if remaining == 0 || isFull(page) {
			return
		}
		next, _, err := h.partition.ReadChangeLog(page.Last, h.search)
		// The client's next request will encounter the error again and report it.
		if err != nil || next.Last == page.Last {
			return
		}
		page.Last = next.Last
		page.Records = append(page.Records, next.Records...)
		// The timeline history does not cover the appended pages, so the client must request it
		// separately.
		page.Timelines = nil
	}
}

// isFull reports whether a search has found enough records to fill one reply.
func isFull(page *changelog.Page) bool {
	size := 0
	for i := range page.Records {
		if page.Records[i].Unread != nil {
			return true
		}
		size += len(page.Records[i].Ops)
	}
	return size >= maxFoundBytes
}
