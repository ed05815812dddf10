package undo

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file supports undoing the last write to a single key. It finds that write in the key's
// History, and detects whether it was itself made by an earlier undo.

// A Write is a nonempty list of changes to a key that were committed together, oldest first.
//
// The changes may come from several requests, because a cluster combines concurrent and pipelined
// writes into one record. They are treated as a unit anyway. The record does not distinguish them
// from a transaction, so an intermediate state may never have been visible to clients.
type Write []Change

// Writes groups the history's changes by record and returns the newest write first. It omits
// removals of expired hash fields.
func (h *History) Writes() (writes []Write) {
	changes := slices.DeleteFunc(slices.Clone(h.Changes), func(c Change) bool { return c.expiresFields })
	end := len(changes)
	for i := end - 1; i >= 0; i-- {
		if i == 0 || changes[i-1].record.Index != changes[i].record.Index {
			writes = append(writes, changes[i:end])
			end = i
		}
	}
	return writes
}

// consistsOf reports whether every change in w is one of the named ops.
func (w Write) consistsOf(ops ...string) bool {
	return !slices.ContainsFunc(w, func(c Change) bool { return !slices.Contains(ops, c.op) })
}

// HasGapAfter reports whether the history may be missing a change that is newer than w.
func (h *History) HasGapAfter(w Write) bool {
	return slices.ContainsFunc(h.Gaps, func(g Gap) bool { return g.From >= w[0].record.Time })
}

// Before returns the target just before w was applied to key. Unlike a time, it can distinguish
// between writes in the same millisecond.
func (w Write) Before(key Key) Target {
	return Target{time: w[0].record.Time, change: w[0].record.Index, key: &key}
}

// after returns the target just after w was applied to key.
func (w Write) after(key Key) Target {
	target := w.Before(key)
	target.change++
	return target
}

// FromLastChange returns writes, starting at the newest write that actually changed key. It skips
// leading flushes and swaps if the key did not exist either before or after them. writes must come
// from History.Writes.
func (p *Past) FromLastChange(ctx context.Context, key Key, writes []Write) ([]Write, error) {
	for ; len(writes) > 0 && writes[0].consistsOf("flush", "swap"); writes = writes[1:] {
		w := writes[0]
		if len(writes) > 1 && w.consistsOf("flush") && writes[1].consistsOf("flush", "delete") {
			continue // avoids a replay for each flush in a series
		}
		old, current, err := p.summaries(ctx, w.Before(key), w.after(key))
		if err != nil || old.exists || current.exists {
			return writes, err
		}
	}
	return writes, nil
}

// Reverted checks whether the newest write was made by an undo. If so, it returns the write that
// was reverted, and otherwise nil. writes must be a nonempty result of FromLastChange.
//
// For example, after SET k 1 and SET k 2, an undo writes SET k 1 again. Reverted recognizes this
// third write and returns the second.
//
// Records do not identify their author, so MarkReverted leaves a receipt on the nodes. A write
// counts as an undo if there is a receipt for the key's previous change, and the write replaced the
// key with its value from before that change.
func (p *Past) Reverted(ctx context.Context, key Key, writes []Write) (Write, error) {
	last, older := writes[0], writes[1:]
	i := slices.IndexFunc(older, func(w Write) bool { return p.hasReceipt(key, w) })
	if i < 0 || len(last) > 1 || !last[0].replaces {
		return nil, nil
	}
	between := older[:i]
	if i > 0 && between[0].consistsOf("delete") { // on a full server, undo deletes the key first
		between = between[1:]
	}
	between, err := p.FromLastChange(ctx, key, between)
	if err != nil || len(between) > 0 {
		return nil, err
	}
	old, current, err := p.summaries(ctx, older[i].Before(key), last.after(key))
	if err != nil || old != current {
		return nil, err
	}
	return older[i], nil
}

// summaries summarizes a key at two targets. In both cases, expiration is evaluated as of the
// second target's time.
func (p *Past) summaries(ctx context.Context, before, after Target) (old, current summary, err error) {
	old, err = p.summaryAt(ctx, before, after.time)
	if err == nil {
		current, err = p.summaryAt(ctx, after, after.time)
	}
	return old, current, err
}

// A summary captures the properties of a value that an undo restores exactly. It ignores the
// contents of collections, because their order and encoding may change. This rarely causes a false
// match, since applications seldom replace a collection in a single op.
type summary struct {
	exists, expires bool
	kind            uint8
	stringHash      [sha256.Size]byte
}

// summaryAt summarizes the target's key. Expiration is evaluated as of now, in Unix milliseconds.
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
