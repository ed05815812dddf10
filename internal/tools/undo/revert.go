package undo

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Write is the changes of a key that were committed together, oldest first. It is never empty.
//
// They may be from several requests, because a cluster puts concurrent and pipelined writes into one record. But the
// record does not distinguish these from a transaction, so a state within it may never have been visible.
type Write []Change

// Writes groups the changes of a history, except for removals of expired fields. The newest write comes first.
func (h *History) Writes() (writes []Write) {
	changes := slices.DeleteFunc(slices.Clone(h.Changes), func(c Change) bool { return c.sweeps })
	end := len(changes)
	for i := end - 1; i >= 0; i-- {
		if i == 0 || changes[i-1].record.Index != changes[i].record.Index {
			writes = append(writes, changes[i:end])
			end = i
		}
	}
	return writes
}

// consistsOf reports whether a write has no other ops than the named ones.
func (w Write) consistsOf(ops ...string) bool {
	return !slices.ContainsFunc(w, func(c Change) bool { return !slices.Contains(ops, c.op) })
}

// HasGapAfter reports whether the history may lack a change that is newer than a write.
func (h *History) HasGapAfter(w Write) bool {
	return slices.ContainsFunc(h.Gaps, func(g Gap) bool { return g.From >= w[0].record.Time })
}

// Before returns the target just before a write to a key. Unlike a time, it separates the writes of one millisecond.
func (w Write) Before(key Key) Target {
	return Target{time: w[0].record.Time, change: w[0].record.Index, key: &key}
}

// after returns the target just after a write to a key.
func (w Write) after(key Key) Target {
	target := w.Before(key)
	target.change++
	return target
}

// FromLastChange drops the newest writes as long as they are flushes or swaps before and after which the key was
// absent. writes is a result of History.Writes.
func (p *Past) FromLastChange(ctx context.Context, key Key, writes []Write) ([]Write, error) {
	for ; len(writes) > 0 && writes[0].consistsOf("flush", "swap"); writes = writes[1:] {
		w := writes[0]
		if len(writes) > 1 && w.consistsOf("flush") && writes[1].consistsOf("flush", "delete") {
			continue // this saves a replay for each flush of a series
		}
		old, current, err := p.summaries(ctx, w.Before(key), w.after(key))
		if err != nil || old.exists || current.exists {
			return writes, err
		}
	}
	return writes, nil
}

// receipt returns the changelog.RetentionHold.Tag that stands for a write to a key. It is never 0.
func (w Write) receipt(key Key) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(key.Stored(), w[0].record.Index))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// NoteReverted tells the nodes that an undo has written the value from before a write. See Reverted.
func (p *Past) NoteReverted(ctx context.Context, key Key, w Write) error {
	cluster, ok := p.Source.(*running)
	if !ok {
		return nil
	}
	body := wire.HistoryBody{After: uint64(w[0].record.Time), WaitMs: wire.HoldBegin, Offset: w.receipt(key)}
	_, err := cluster.askAll(ctx, wire.HistoryInventory|wire.HistoryUndo, body)
	return err
}

// Reverted returns the write that the newest one has reverted, if that was made by an undo; otherwise nil. writes is a
// result of FromLastChange, and not empty.
//
// A record does not name its author. But NoteReverted leaves a retention hold as a receipt, which survives restarts and
// failovers. So a write counts as an undo if there is a receipt for the key's preceding change, and if it has replaced
// the key by the value from before that change.
func (p *Past) Reverted(ctx context.Context, key Key, writes []Write) (Write, error) {
	last, older := writes[0], writes[1:]
	at := slices.IndexFunc(older, func(w Write) bool {
		receipt := w.receipt(key)
		return slices.ContainsFunc(p.Holds, func(h changelog.RetentionHold) bool {
			return h.Time == w[0].record.Time && h.Tag == receipt
		})
	})
	if at < 0 || len(last) > 1 || !last[0].replaces {
		return nil, nil
	}
	between := older[:at]
	if at > 0 && between[0].consistsOf("delete") { // on a full server, an undo first deletes the key
		between = between[1:]
	}
	between, err := p.FromLastChange(ctx, key, between)
	if err != nil || len(between) > 0 {
		return nil, err
	}
	old, current, err := p.summaries(ctx, older[at].Before(key), last.after(key))
	if err != nil || old != current {
		return nil, err
	}
	return older[at], nil
}

// summaries describes a key at two targets. It expires by the time of the second one.
func (p *Past) summaries(ctx context.Context, before, after Target) (old, current summary, err error) {
	old, err = p.summaryAt(ctx, before, after.time)
	if err == nil {
		current, err = p.summaryAt(ctx, after, after.time)
	}
	return old, current, err
}

// summary is the part of a value that an undo restores exactly. The order and the encoding of a collection may change,
// but applications rarely replace a collection in a single op.
type summary struct {
	exists, expires bool
	kind            uint8
	stringHash      [sha256.Size]byte
}

// summaryAt describes the key of a target. now is the time by which the key expires, in unix ms.
func (p *Past) summaryAt(ctx context.Context, target Target, now int64) (s summary, err error) {
	plan, err := p.Plan(ctx, target)
	if err != nil {
		return s, err
	}
	err = plan.withKey(ctx, *target.key, now, func(k lockedKey) error {
		var e store.Entry
		if _, _, found := k.Find(target.key.Stored(), &e); found {
			s = summary{exists: true, expires: e.ExpireAt != 0, kind: e.Kind}
		}
		if s.exists && e.Kind == store.KindString {
			s.stringHash = sha256.Sum256(e.Value)
		}
		return nil
	})
	return s, err
}
