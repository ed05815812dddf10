package feed

import (
	"cmp"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements the native HISTORY request, which reads a partition's committed changes
// after a given index from the change log, the on-disk history of its writes. Any node that has
// recorded the changes can serve them. However, only the leader can be sure that no later changes
// exist, so only the leader waits for new ones.
//
// The changes are returned as a page of records, each of which holds the operations (ops) of one
// log entry. A page that is too large for one reply is sent in several pieces, which the client
// requests by offset. The call chain follows these layers: reply calls piece, which calls content
// to encode a page, which calls page to read the records.

// errAhead is returned if the client's position is past the end of the log. It is shared and must
// not be modified.
var errAhead = wire.NewError(wire.Compacted,
	"the position is ahead of the partition's log; either it is from another cluster, or writes were lost")

// A changeLogReader serves one HISTORY request.
type changeLogReader struct {
	*Feeds
	partition *partition.Partition
	lease     *budget.Lease
	flags     uint8
	search    *changelog.Search // record filter; nil returns all records
	buffer    []byte            // see fileBuffer
	wire.HistoryBody
}

// History validates a native HISTORY request and returns a function that executes it. The caller
// must call that function, which blocks until the reply is complete, within request.WithMemory.
func (s *Feeds) History(q *request.Query, client request.Client) (run func(*request.Reply) error, err error) {
	p, err := partitionByNumber(s.data, q.ChangeLog.Partition)
	if err != nil {
		return nil, err
	}
	h := &changeLogReader{Feeds: s, partition: p, flags: q.Flags, HistoryBody: q.ChangeLog}
	// Filter the records only for undo requests. Other requests need unfiltered pages, because
	// content checks the age of a page's first record.
	isSearch := h.Search != "" || h.flags&wire.HistoryEvents != 0
	if isSearch && h.flags&wire.HistoryUndo != 0 {
		h.search = &changelog.Search{Text: []byte(h.Search)}
	}
	return func(out *request.Reply) (err error) {
		h.lease = out.Lease
		defer chargeWait(out)()
		out.W.Buf, err = h.reply()
		out.Pooled = true
		out.Waited = true
		out.Position = p.Latest()
		// Check the permissions again, because they may have been revoked during the wait.
		return cmp.Or(request.MayStillWatch(client, wire.OpHistory, nil, true), err)
	}, nil
}

// reply returns an encoded wire.HistoryPiece in a pooled buffer. Pooling matters because a client
// may read a large record several times, and that much garbage would grow the server's heap.
func (h *changeLogReader) reply() ([]byte, error) {
	defer func() {
		buffers.Put(h.buffer)
		h.buffer = nil
	}()
	piece, err := h.piece()
	if gap, ok := errors.AsType[*changelog.GapError](err); ok {
		err = wire.NewError(wire.Compacted, gap.Error())
	}
	if err != nil {
		return nil, err
	}
	_, cluster := h.data.Node.Identity()
	_, _ = hex.Decode(piece.Cluster[:], []byte(cluster)) // cannot fail: the node formatted the ID
	const headBytes = len(piece.Cluster) + 8
	return piece.Append(buffers.Get(headBytes + len(piece.Data))), nil
}

// fileBuffer returns a buffer for one piece of a file. The buffer is valid until the reply has been
// encoded. It comes from the pool, because a client that reads an entire snapshot would otherwise
// generate twice as much garbage.
func (h *changeLogReader) fileBuffer() []byte {
	h.buffer = buffers.Get(filePieceBytes)
	return h.buffer[:filePieceBytes]
}

// piece returns the piece of the page that starts at the requested offset. A page that spans
// several pieces is cached until its last piece has been read.
func (h *changeLogReader) piece() (piece wire.HistoryPiece, err error) {
	if h.flags&wire.HistoryBase != 0 {
		return h.basePiece()
	}
	cache := &h.cache
	key := h.pageKey()
	var page *encodedPage
	if h.Offset > 0 {
		page = cache.find(key)
	}
	if page == nil {
		if page, err = h.content(changeLogPieceBytes); err != nil {
			return piece, err
		}
	}
	piece.Size = page.size()
	piece.Data, err = h.pieceOf(page)
	if err != nil {
		if h.lease.Err() == nil {
			cache.remove(key)
		}
		return piece, err
	}
	if h.Offset+uint64(len(piece.Data)) < piece.Size {
		cache.add(key, page)
	} else if h.Offset > 0 {
		cache.remove(key)
	}
	return piece, nil
}

// pieceOf returns the piece of page that starts at the requested offset.
func (h *changeLogReader) pieceOf(page *encodedPage) ([]byte, error) {
	if page.segments != nil {
		return h.commandsAt(page, h.Offset)
	}
	data, err := page.pieceAt(h.Offset, h.fileBuffer)
	if err != nil {
		return nil, h.gap() // another replica may still have the file
	}
	return data, nil
}

// pageKey returns the cache key of the requested page.
func (h *changeLogReader) pageKey() pageKey {
	form := h.flags &^ (wire.HistoryConfirm | wire.HistoryHere)
	return pageKey{partition: h.Partition, after: h.After, form: form, search: h.Search}
}

// gap returns the error that means that this node does not have the requested records.
func (h *changeLogReader) gap() error {
	return &changelog.GapError{Partition: h.partition.Number, After: h.After}
}

// content encodes what the request's flags select: the inventory of this node's change log files,
// the end position of the change log, or a page of records. A page exceeds maxBytes only if it
// consists of a single record.
func (h *changeLogReader) content(maxBytes uint64) (*encodedPage, error) {
	if h.flags&wire.HistoryInventory != 0 {
		inventory, err := h.inventory()
		return &encodedPage{head: inventory}, err
	}
	if h.flags&wire.HistoryEnd != 0 {
		if _, err := h.confirm(); err != nil {
			return nil, err
		}
		_, end, err := h.partition.ChangeLog()
		return &encodedPage{head: end.Append(nil)}, err
	}
	page, err := h.page()
	first := slices.IndexFunc(page.Records, func(r changelog.Record) bool { return len(r.Ops) > 0 || r.Unread != nil })
	// Records that are too old count as missing even if they are still on disk, except for an undo.
	if first >= 0 && h.flags&wire.HistoryUndo == 0 && h.data.Node.ChangeLog().TooOld(page.Records[first].Time) {
		err = h.gap()
	}
	if err == nil && (h.search != nil || h.flags&wire.HistoryEvents != 0) {
		h.continueSearch(&page)
	}
	if err == nil && h.flags&wire.HistoryCommands != 0 {
		err = redo.AsCommands(h.data.Commands, &page) // skips ops that are still on disk
	}
	if err != nil {
		return nil, err
	}
	// A record that was too large to read into memory needs a page of its own.
	if at := slices.IndexFunc(page.Records, func(r changelog.Record) bool { return r.Unread != nil }); at >= 0 {
		truncate(&page, max(at, 1))
		if at == 0 {
			return h.largePage(page)
		}
	}
	encoded := page.Append(nil)
	// Halve the page until it fits. A nonzero offset continues a page that had a single record, so
	// shrink the page to that record again.
	for n := len(page.Records); n > 0 && (uint64(len(encoded)) > maxBytes || h.Offset > 0); {
		n = max(n/2, 1)
		truncate(&page, n)
		encoded = page.Append(encoded[:0])
		if n == 1 {
			break
		}
	}
	return &encodedPage{head: encoded}, nil
}

// largePage encodes a page whose only record is so large that its ops were left on disk
// (Record.Unread).
func (h *changeLogReader) largePage(page changelog.Page) (encoded *encodedPage, err error) {
	r := page.Records[0]
	page.Records = nil
	encoded = &encodedPage{tail: r.Unread}
	if h.flags&wire.HistoryCommands != 0 {
		encoded.segments, err = h.segmentsOf(&r)
		if err != nil {
			return nil, err
		}
	}
	encoded.head = r.AppendHead(page.Append(nil), int(encoded.size()))
	return encoded, nil
}

// truncate shortens a page to its first n records.
func truncate(page *changelog.Page, n int) {
	page.Last = page.Records[n-1].Index
	page.Complete = 0
	page.Records = page.Records[:n]
}

// page returns the records after h.After. If there are none yet, it waits for the first one.
func (h *changeLogReader) page() (changelog.Page, error) {
	track, end, err := h.partition.ChangeLog()
	if err != nil {
		return changelog.Page{}, err
	}
	// The client wants only the records that this node already has, so neither wait nor confirm.
	if h.flags&wire.HistoryHere != 0 {
		page, _, err := h.partition.ReadChangeLog(h.After, h.search)
		if err == nil && page.Last == h.After {
			err = h.gap()
		}
		return page, err
	}
	if end.Index < h.After {
		// Either this replica is lagging or the client's position is wrong. Waiting would not help
		// in either case.
		h.WaitMs = 0
	}
	if err := h.await(track.Changed(h.After)); err != nil {
		return changelog.Page{}, err
	}
	if h.flags&wire.HistoryConfirm == 0 {
		if page, _, err := h.partition.ReadChangeLog(h.After, h.search); err != nil || page.Last > h.After {
			return page, err
		}
	}
	complete, err := h.confirm()
	if err != nil {
		return changelog.Page{}, err
	}
	// The error can be ignored, because the same call succeeded above.
	if _, end, _ = h.partition.ChangeLog(); end.Index < h.After {
		return changelog.Page{}, errAhead
	}
	page, atEnd, err := h.partition.ReadChangeLog(h.After, h.search)
	if atEnd {
		page.Complete = complete
	}
	return page, err
}

// await blocks until changed signals a new record. It also returns nil when the request's wait time
// has elapsed or this node stops leading the partition.
func (h *changeLogReader) await(changed <-chan struct{}) error {
	timeout := time.After(min(time.Duration(h.WaitMs)*time.Millisecond, feedMaxWait))
	leaderCheck := time.Tick(feedLeaderCheck)
	for h.data.Leadership.Leads(h.partition) {
		select {
		case <-changed:
			return nil
		case <-timeout:
			return nil
		case <-h.draining.Done():
			// Return an error, because an empty reply would make the client retry immediately.
			return dataset.ErrShuttingDown
		case <-leaderCheck:
		}
	}
	return nil
}

// confirm waits until this replica has applied every write that was acknowledged before the call.
// It returns the time of the call in Unix milliseconds.
func (h *changeLogReader) confirm() (complete int64, err error) {
	complete = h.data.Node.Now()
	if _, err := h.data.AwaitReadBarrier(h.partition); err != nil {
		return 0, err
	}
	// A cross-partition transaction is acknowledged before it is applied, so wait for any that is
	// pending.
	if h.partition.Locks() != nil {
		err = h.data.AwaitBatches(h.partition.Prepared())
	}
	return complete, err
}
