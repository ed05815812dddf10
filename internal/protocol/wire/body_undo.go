package wire

// This file defines the two HISTORY requests that undo sends to all nodes. They are transmitted in
// the layout of a HistoryBody, and only the conversions below know which value occupies which field.

// A BaseRequest asks for a piece of a base snapshot. It is sent with the HistoryBase flag.
type BaseRequest struct {
	Partition uint32
	Holder    uint32 // the node that stores the snapshot
	Index     uint64 // the snapshot's log index
	Offset    uint64 // where the piece starts in the file, in bytes
}

// Body encodes r.
func (r BaseRequest) Body() HistoryBody {
	return HistoryBody{Partition: r.Partition, WaitMs: r.Holder, After: r.Index, Offset: r.Offset}
}

// BaseRequest is the inverse of BaseRequest.Body.
func (b *HistoryBody) BaseRequest() BaseRequest {
	return BaseRequest{Partition: b.Partition, Holder: b.WaitMs, Index: b.After, Offset: b.Offset}
}

// A Hold identifies a retention hold, which keeps the nodes from trimming the part of the change
// log that an undo needs. Holds that differ in any field begin and end independently.
type Hold struct {
	Time     int64 // the time that must remain restorable, in Unix milliseconds
	ReadOnly bool  // the undo does not write
	Finished bool  // the undo has finished, and has left the hold behind for later runs
	// Receipt identifies the write that a finished undo has reverted, or is zero. It must be less
	// than 2^63.
	Receipt uint64
}

// Tag encodes Finished and Receipt as the single number that requests and files contain. The tag is
// 0 for an unfinished undo, an odd number for a receipt, and 2 otherwise. Nodes of release 0.4.0
// store tags without interpreting them.
func (h Hold) Tag() uint64 {
	switch {
	case h.Receipt != 0:
		return h.Receipt<<1 | 1
	case h.Finished:
		return 2
	}
	return 0
}

// WithTag returns h with Finished and Receipt decoded from a result of Tag.
func (h Hold) WithTag(tag uint64) Hold {
	h.Finished = tag != 0
	h.Receipt = 0
	if tag&1 != 0 {
		h.Receipt = tag >> 1
	}
	return h
}

// A HoldRequest begins or releases a hold. It is sent with the HistoryInventory and HistoryUndo
// flags.
type HoldRequest struct {
	Hold  Hold
	Begin bool // begin the hold instead of releasing it
}

// The flags of an encoded HoldRequest.
const (
	holdBegin    = 1 << 0
	holdReadOnly = 1 << 1
)

// Body encodes r.
func (r HoldRequest) Body() HistoryBody {
	b := HistoryBody{After: uint64(r.Hold.Time), Offset: r.Hold.Tag()}
	if r.Begin {
		b.WaitMs |= holdBegin
	}
	if r.Hold.ReadOnly {
		b.WaitMs |= holdReadOnly
	}
	return b
}

// HoldRequest is the inverse of HoldRequest.Body.
func (b *HistoryBody) HoldRequest() HoldRequest {
	hold := Hold{Time: int64(b.After), ReadOnly: b.WaitMs&holdReadOnly != 0}
	return HoldRequest{Hold: hold.WithTag(b.Offset), Begin: b.WaitMs&holdBegin != 0}
}
