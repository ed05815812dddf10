package undo

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Write is the changes of a key that were committed together, oldest first. It is never empty.
type Write []Change

// Writes groups the changes of a history. The newest write comes first.
func (h *History) Writes() (writes []Write) {
	end := len(h.Changes)
	for i := end - 1; i >= 0; i-- {
		c := &h.Changes[i]
		if i == 0 || c.opsBefore > 0 || h.Changes[i-1].record.Index != c.record.Index {
			writes = append(writes, h.Changes[i:end])
			end = i
		}
	}
	return writes
}

// HasGapAfter reports whether the history may lack a change that is newer than a write.
func (h *History) HasGapAfter(w Write) bool {
	return slices.ContainsFunc(h.Gaps, func(g Gap) bool { return g.From >= w[0].record.Time })
}

// Before returns the target just before a write to a key. Unlike a time, it separates the writes of one millisecond.
func (w Write) Before(key Key) Target {
	return Target{time: w[0].record.Time, change: w[0].record.Index, keptOps: w[0].opsBefore, key: &key}
}

// Reverted returns the write that the newest one has reverted, if that was made by an undo; otherwise nil. writes is a
// result of History.Writes.
//
// A record does not name its author. But each undo of a key leaves a retention hold for its target (see Retain), which
// survives restarts and failovers. So a write counts as an undo if there is a hold for the preceding write, and if it
// has replaced the key by the value from before that write.
func (p *Past) Reverted(ctx context.Context, key Key, writes []Write) (Write, error) {
	last := writes[0][0].record
	after := Target{time: last.Time, change: last.Index + 1, key: &key}
	for i := 1; i < len(writes) && i <= 2; i++ { // on a full server, an undo first deletes the key
		if newer := writes[i-1]; len(newer) > 1 || !newer[0].replaces {
			break
		}
		before := writes[i].Before(key)
		isHeld := func(h changelog.RetentionHold) bool { return h.Time == before.time && !h.ReadOnly }
		if !slices.ContainsFunc(p.Holds, isHeld) {
			continue
		}
		old, err := p.summaryAt(ctx, before, after.time)
		if err != nil {
			return nil, err
		}
		current, err := p.summaryAt(ctx, after, after.time)
		if err != nil {
			return nil, err
		}
		if old == current {
			return writes[i], nil
		}
	}
	return nil, nil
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
