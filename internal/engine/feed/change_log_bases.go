package feed

import (
	"encoding/json"
	"errors"
	"os"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The change log is the on-disk history of a partition's writes, with one record per log entry, and
// clients read it with the HISTORY request. This file implements the variants of that request that
// are needed to go back in time, either to restore a cluster or to undo writes to some keys.
//
// A past state is rebuilt by loading a base snapshot and replaying the records that follow it. In
// addition to plain records, a client can therefore request:
//
//   - the inventory, which lists the snapshots and records that this node has;
//   - a base snapshot, which is sent one piece at a time;
//   - a search, which returns only the records that contain flushes, database swaps or a particular
//     key.

const (
	// The change log is read in pages of consecutive records. A search request reads at most
	// maxSearchPages further pages after the first, and stops early once it has found maxFoundBytes
	// of encoded writes (ops).
	maxSearchPages = 64
	maxFoundBytes  = 256 << 10
)

// errNoBase is returned for a base snapshot that does not exist on this node. It is shared and must
// not be modified.
var errNoBase = wire.NewError(wire.Compacted, "this node does not have the requested base snapshot")

// inventory returns this node's changelog.Inventory as JSON. For an undo request, it first begins
// or ends a retention hold, which keeps the history that the undo needs from being deleted.
func (h *changeLogReader) inventory() ([]byte, error) {
	if h.flags&wire.HistoryUndo != 0 {
		h.data.Node.ChangeLog().Recorder().Hold(h.HoldRequest())
	}
	all, err := h.data.Node.ChangeLog().Inventory()
	if err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

// basePiece returns the piece of a base snapshot that starts at the requested offset.
func (h *changeLogReader) basePiece() (wire.HistoryPiece, error) {
	r := h.BaseRequest()
	at := changelog.Cursor{Partition: h.partition.Number, Index: r.Index}
	base := changelog.BaseSnapshot{Cursor: at, Holder: r.Holder}
	// Cap the client's offset so that it cannot become negative as an int64.
	data, size, err := h.data.Node.ChangeLog().ReadBaseSnapshot(base, int64(min(r.Offset, 1<<62)), h.fileBuffer())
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
		// The timeline history, with which a client verifies that the records continue the log that
		// it has read so far, does not cover the appended pages. The client must request it
		// separately.
		page.Timelines = nil
	}
}

// isFull reports whether a search has found enough records to fill one reply. A record that was too
// large to load (Unread) fills a reply on its own.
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
