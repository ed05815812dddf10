package undo

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file manages the state that an undo leaves on the nodes: retention holds, which keep the
// change log from being trimmed, and receipts, which say that a write has been reverted.

// Retain asks the nodes to retain everything needed to restore the target, for up to an hour. The
// hold is best effort, since the nodes may still run out of disk space. For an archive, Retain does
// nothing.
//
// The caller calls finish once the undo has finished. If keep is true and readOnly is not, the
// nodes retain the change log for further runs. Otherwise, finish removes the hold, along with any
// holds left by earlier runs with the same target and readOnly value.
func (p *Past) Retain(ctx context.Context, target Target, readOnly bool) (finish func(keep bool), err error) {
	running := wire.Hold{Time: target.time, ReadOnly: readOnly}
	finish = func(keep bool) {
		// Errors can be ignored, because holds expire automatically.
		ctx := context.WithoutCancel(ctx)
		if !readOnly {
			finished := wire.Hold{Time: target.time, Finished: true}
			_ = p.requestHold(ctx, wire.HoldRequest{Hold: finished, Begin: keep})
		}
		_ = p.requestHold(ctx, wire.HoldRequest{Hold: running, Begin: false})
	}
	return finish, p.requestHold(ctx, wire.HoldRequest{Hold: running, Begin: true})
}

// requestHold sends r to all nodes. For an archive, it does nothing.
func (p *Past) requestHold(ctx context.Context, r wire.HoldRequest) error {
	source, ok := p.Source.(*liveSource)
	if !ok {
		return nil
	}
	_, err := source.queryAll(ctx, wire.HistoryInventory|wire.HistoryUndo, r.Body())
	return err
}

// MarkReverted leaves a receipt on the nodes, which says that an undo has restored the value that
// key had before w. The receipt survives restarts and failovers. See Reverted.
func (p *Past) MarkReverted(ctx context.Context, key Key, w Write) error {
	return p.requestHold(ctx, wire.HoldRequest{Hold: holdWithReceipt(key, w), Begin: true})
}

// hasReceipt reports whether MarkReverted has been called for key and w.
func (p *Past) hasReceipt(key Key, w Write) bool {
	want := holdWithReceipt(key, w)
	return slices.ContainsFunc(p.Holds, func(h changelog.RetentionHold) bool { return h.Hold == want })
}

// holdWithReceipt returns the hold that carries the receipt for a write to key. A receipt is useful
// only while the state before the write can be restored, so the two expire together.
func holdWithReceipt(key Key, w Write) wire.Hold {
	record := w[0].record
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(key.Stored(), record.Index))
	return wire.Hold{Time: record.Time, Finished: true, Receipt: binary.BigEndian.Uint64(sum[:]) >> 1}
}
