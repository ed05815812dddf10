package engine

import (
	"cmp"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A native HISTORY returns the committed changes of a partition after an index. Every node that has recorded
// them may answer. But only the leader knows that there are no more, so only the leader waits.

// errAhead is shared, so never change it.
var errAhead = wire.NewError(wire.Compacted,
	"the position is ahead of the partition's log: it is from another cluster, or writes were lost")

// changeLogReader answers one request.
type changeLogReader struct {
	engine    *Engine
	partition *partition.Partition
	flags     uint8
	wire.HistoryBody
}

// readChangeLog executes a native HISTORY.
func (c *Conn) readChangeLog(r *request.Request) (pending bool, err error) {
	e := c.engine
	body := r.Query.ChangeLog
	p, err := e.numbered(body.Partition, r.Clustered)
	if err != nil {
		return false, err
	}
	h := &changeLogReader{engine: e, partition: p, flags: r.Query.Flags, HistoryBody: body}
	if !c.client.Take(feedRequestBytes) {
		return false, errFeedMemory
	}
	c.inBackground(func(later *request.Reply) (err error) {
		defer c.client.Give(feedRequestBytes)
		later.W.Buf, err = h.reply()
		later.Waited = true
		later.Position = h.partition.Latest()
		return cmp.Or(request.MayStillWatch(c.client, nil, true), err)
	})
	return true, nil
}

// reply returns an encoded wire.HistoryPiece.
func (h *changeLogReader) reply() ([]byte, error) {
	e := h.engine
	piece, err := h.piece()
	if gap, ok := errors.AsType[*changelog.GapError](err); ok {
		err = wire.NewError(wire.Compacted, gap.Error())
	}
	if err != nil {
		return nil, err
	}
	_, cluster := e.Node.Identity()
	_, _ = hex.Decode(piece.Cluster[:], []byte(cluster)) // the node has formatted it
	return piece.Append(nil), nil
}

// piece returns the bytes from the requested offset on.
func (h *changeLogReader) piece() (piece wire.HistoryPiece, err error) {
	if h.flags&wire.HistoryBase != 0 {
		return h.basePiece()
	}
	large := &h.engine.feeds.large
	key := pageKey{h.Partition, h.After, h.flags &^ (wire.HistoryConfirm | wire.HistoryHere)}
	var all []byte
	if h.Offset > 0 {
		all = large.find(key)
	}
	if all == nil {
		if all, err = h.content(changeLogPieceBytes); err != nil {
			return piece, err
		}
	}
	piece = wire.HistoryPiece{Size: uint64(len(all)), Data: all[min(h.Offset, uint64(len(all))):]}
	if len(piece.Data) > changeLogPieceBytes {
		piece.Data = piece.Data[:changeLogPieceBytes]
		large.keep(key, all)
	} else if h.Offset > 0 {
		large.drop(key)
	}
	return piece, nil
}

// content returns an encoded inventory, end or page. A page above room bytes has only one record.
func (h *changeLogReader) content(maxBytes uint64) ([]byte, error) {
	if h.flags&wire.HistoryInventory != 0 {
		return h.inventory()
	}
	if h.flags&wire.HistoryEnd != 0 {
		if _, err := h.confirm(); err != nil {
			return nil, err
		}
		_, end, err := h.partition.History()
		return end.Append(nil), err
	}
	page, err := h.page()
	first := slices.IndexFunc(page.Records, func(r changelog.Record) bool { return len(r.Ops) > 0 })
	if first >= 0 && h.flags&wire.HistoryUndo == 0 && h.engine.Node.ChangeLog().TooOld(page.Records[first].Time) {
		err = &changelog.GapError{Partition: h.partition.Number, After: h.After}
	}
	if err == nil && h.flags&wire.HistoryEvents != 0 {
		h.onlyEvents(&page)
	}
	if err == nil && h.flags&wire.HistoryCommands != 0 {
		err = redo.AsCommands(h.engine.Commands, &page)
	}
	if err != nil {
		return nil, err
	}
	encoded := page.Append(nil)
	for n := len(page.Records); n > 0 && (uint64(len(encoded)) > maxBytes || h.Offset > 0); {
		n = max(n/2, 1)
		page.Last, page.Complete = page.Records[n-1].Index, 0
		page.Records = page.Records[:n]
		encoded = page.Append(encoded[:0])
		if n == 1 {
			break
		}
	}
	return encoded, nil
}

// page returns the records after the index. If there are none, it waits for the first one.
func (h *changeLogReader) page() (changelog.Page, error) {
	track, end, err := h.partition.History()
	if err != nil {
		return changelog.Page{}, err
	}
	if h.flags&wire.HistoryHere != 0 {
		page, _, err := h.partition.ReadHistory(h.After)
		if err == nil && page.Last == h.After {
			err = &changelog.GapError{Partition: h.partition.Number, After: h.After}
		}
		return page, err
	}
	if end.Index < h.After {
		h.WaitMs = 0 // this replica lags, or the position is wrong
	}
	if err := h.await(track.Changed(h.After)); err != nil {
		return changelog.Page{}, err
	}
	if h.flags&wire.HistoryConfirm == 0 {
		if page, _, err := h.partition.ReadHistory(h.After); err != nil || page.Last > h.After {
			return page, err
		}
	}
	complete, err := h.confirm()
	if err != nil {
		return changelog.Page{}, err
	}
	if _, end, _ = h.partition.History(); end.Index < h.After { // it has not failed above
		return changelog.Page{}, errAhead
	}
	page, atEnd, err := h.partition.ReadHistory(h.After)
	if atEnd {
		page.Complete = complete
	}
	return page, err
}

// await waits for news, but not beyond the time limit, and only while this node leads the partition.
func (h *changeLogReader) await(news <-chan struct{}) error {
	e := h.engine
	end := time.NewTimer(min(time.Duration(h.WaitMs)*time.Millisecond, feedMaxWait))
	defer end.Stop()
	leaderCheck := time.NewTicker(feedLeaderCheck)
	defer leaderCheck.Stop()
	for !e.Node.Clustered() || e.Node.Leads(h.partition) {
		select {
		case <-news:
			return nil
		case <-end.C:
			return nil
		case <-e.draining.Done():
			return dataset.ErrShuttingDown // an empty reply would be followed by the next request at once
		case <-leaderCheck.C:
		}
	}
	return nil
}

// confirm returns a time in unix ms. This replica has now applied every write that was acknowledged before it.
func (h *changeLogReader) confirm() (complete int64, err error) {
	e := h.engine
	complete = e.Node.Now()
	if _, err := e.AwaitReadBarrier(h.partition); err != nil {
		return 0, err
	}
	if h.partition.Locks() != nil { // a batch is acknowledged before it is applied
		err = e.AwaitBatches(h.partition.Pending())
	}
	return complete, err
}
