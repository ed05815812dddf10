package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file lists the changes to a single key, for vega-client history. It scans the change log of
// the key's partition, and of the partitions that held the key before a split. Where the nodes no
// longer have some records, it reports a gap and continues.

// HistoryOptions limits the size of a History, and therefore its memory usage.
type HistoryOptions struct {
	Since       time.Time // if zero, as far back as the history setting allows
	Until       time.Time // last millisecond to include; zero means no limit
	MaxChanges  int       // only the newest changes are kept
	MaxArgBytes int       // per change; at most wire.MaxKeyBytes
}

// History lists the changes to a key. All times are log times in Unix milliseconds.
type History struct {
	Changes []Change // oldest first
	Omitted int      // number of older changes dropped because of MaxChanges
	// Since is the time after which the list is complete, except for Gaps. Zero means that it is
	// complete from the beginning.
	Since int64
	Gaps  []Gap
}

// A Change is one command from the change feed.
type Change struct {
	Time         int64    `json:"time_ms"` // the time of Event, if it is set
	Database     int      `json:"db"`      // for MOVE and COPY, the source database
	Args         [][]byte `json:"args"`
	OmittedBytes int      `json:"omitted_bytes"` // bytes cut off by MaxArgBytes
	Event        *Event   `json:"event"`         // flush or swap in this transaction, if known

	partition     int
	record        changelog.Record // without its ops
	op            string           // command.Effect.Name
	replaces      bool             // sets or deletes the key regardless of its value
	expiresFields bool             // only removes expired hash fields
}

// A Gap is a period for which none of the responding nodes has all the records.
type Gap struct {
	From int64 `json:"from_ms"`
	To   int64 `json:"to_ms"`
}

// Notes returns messages that tell the user how far back the history reaches and what is missing
// from it.
func (h *History) Notes() []string {
	since := "the beginning"
	if h.Since != 0 {
		since = archive.FormatTime(h.Since)
	}
	notes := []string{"this history reaches back to " + since}
	for _, gap := range h.Gaps {
		notes = append(notes, fmt.Sprintf("the change log has a gap: changes between %s and %s may be missing",
			archive.FormatTime(gap.From), archive.FormatTime(gap.To)))
	}
	if h.Omitted > 0 {
		notes = append(notes, fmt.Sprintf(
			"showing the newest %d of %d changes; vega-client history KEY --limit 0 lists all",
			len(h.Changes), len(h.Changes)+h.Omitted))
	}
	return notes
}

// History returns the changes to a key, including flushes and swaps of its database. It omits
// changes that are older than the history setting allows. Apart from the result, it uses only a few
// MiB of memory, regardless of the size of the records.
func (p *Past) History(ctx context.Context, key Key, o HistoryOptions) (*History, error) {
	cluster, ok := p.Source.(*liveSource)
	if !ok {
		return nil, errors.New("listing a key's changes needs a running server; with an archive, use --at")
	}
	spans, err := cluster.spansOf(ctx, key, p.Roots)
	if err != nil {
		return nil, err
	}
	s := &historySearch{past: p, options: o, filter: Filter{Key: key}, stored: key.Stored()}
	s.ops.Commands = types.Table()
	s.Since = max(p.Oldest, o.Since.UnixMilli())
	_, spans = p.fromNewestBase(spans, Target{time: s.Since - 1})
	for _, span := range spans {
		if err := s.readSpan(ctx, cluster, span); err != nil {
			return nil, err
		}
	}
	// Missing records at the start are not reported as a gap. They only limit how far back the
	// history reaches.
	for len(s.Gaps) > 0 && (s.Gaps[0].From == 0 || s.Gaps[0].From < s.Since) {
		s.Since = max(s.Since, s.Gaps[0].To)
		s.Gaps = s.Gaps[1:]
	}
	return &s.History, p.addEvents(ctx, cluster, s.Changes)
}

// historySearch holds the state of one call to Past.History.
type historySearch struct {
	History
	past     *Past
	options  HistoryOptions
	filter   Filter
	stored   []byte
	ops      redo.OpReader
	lastTime int64 // time of the last record visited
	inGap    bool  // no record has been seen since the last gap
}

// readSpan visits the records in span. When it hits a gap, it records the gap and continues after
// it.
func (s *historySearch) readSpan(ctx context.Context, cluster *liveSource, span changelog.Span) error {
	visit := func(r *changelog.Record) error { return s.visit(span.Partition, r) }
	o := changelog.HistoryOptions{Flags: wire.HistoryUndo, KnownGap: s.past.hasGapAfter, Lazy: true}
	o.Search = command.AppendBytes(nil, s.stored) // the key as it is encoded in ops
	source := changelog.OpenHistory(cluster.db, o)
	for {
		err := eachRecord(ctx, source, span, 0, visit)
		gap, ok := errors.AsType[*changelog.GapError](err)
		if !ok {
			return err
		}
		// The nodes have deleted files since the inventory was taken, so refresh it.
		if !s.past.hasGapAfter(span.Partition, gap.After) {
			s.past.Inventory, err = cluster.inventory(ctx)
			if err != nil {
				return err
			}
		}
		next, _ := s.past.spanFrom(span.Partition, gap.After+1)
		span.After = min(next, span.Last)
		s.addGap(span.Partition, span.After)
	}
}

// addGap records that the records up to index last are missing. The time of the next base snapshot
// or record bounds the end of the gap.
func (s *historySearch) addGap(partition int, last uint64) {
	if !s.inGap {
		s.Gaps = append(s.Gaps, Gap{From: s.lastTime})
		s.inGap = true
	}
	end := time.Now().UnixMilli()
	for _, base := range s.past.Bases {
		if base.Partition == partition && base.Index >= last {
			end = min(end, base.Time)
		}
	}
	s.Gaps[len(s.Gaps)-1].To = end
}

// visit closes any open gap, and adds the record's ops that affect the key to the history.
func (s *historySearch) visit(partition int, r *changelog.Record) error {
	if s.inGap {
		gap := &s.Gaps[len(s.Gaps)-1]
		gap.To = min(gap.To, r.Time)
		s.inGap = false
	}
	s.lastTime = r.Time
	isTooLate := !s.options.Until.IsZero() && r.Time > s.options.Until.UnixMilli()
	if r.Time < s.Since || isTooLate {
		return nil
	}
	err := s.ops.Each(r, func(op *redo.Op) error {
		hasKey := slices.ContainsFunc(op.Accesses, func(a redo.Access) bool { return bytes.Equal(a.Key, s.stored) })
		if !hasKey && op.Name != "flush" && op.Name != "swap" {
			return nil
		}
		change := Change{Time: r.Time, Database: s.filter.Database, partition: partition, record: *r}
		change.op = op.Name
		change.replaces = len(op.Accesses) == 1 && op.Accesses[0].Replaces
		change.expiresFields = removesExpiredFields(op)
		return s.add(change, op)
	})
	if err != nil {
		return fmt.Errorf("partition %d: %w", partition, err)
	}
	return nil
}

// removesExpiredFields reports whether op is an HGETEX without options, which is the op that
// command.AppendRemoveExpired generates.
func removesExpiredFields(op *redo.Op) bool {
	return op.Name == "call" && len(op.Args) > 2 &&
		bytes.EqualFold(op.Args[0], []byte("hgetex")) && bytes.EqualFold(op.Args[2], []byte("fields"))
}

// add fills in change from op and appends it to the history, if it matches the filter.
func (s *historySearch) add(change Change, op *redo.Op) error {
	change.record.Ops = nil
	change.record.Unread = nil
	if op.Name == "store" && op.Kind != store.KindString && len(op.Value) > s.options.MaxArgBytes {
		// Building the RESTORE payload would copy the value several times, only for it to be
		// truncated.
		change.Args = [][]byte{[]byte("RESTORE"), []byte(s.filter.Name)}
		change.OmittedBytes = len(op.Value)
	} else {
		c, err := op.Command(types.Table())
		if err != nil || !s.filter.Selects(c.Database, c.Args) {
			return err
		}
		change.Database = c.Database
		change.Args, change.OmittedBytes = copyArgs(c.Args, s.options.MaxArgBytes)
	}
	change.OmittedBytes += int(op.Omitted)
	s.Changes = append(s.Changes, change)
	if len(s.Changes) > s.options.MaxChanges {
		s.Changes = s.Changes[1:]
		s.Omitted++
	}
	return nil
}

// copyArgs copies up to limit bytes of a command's arguments, and returns the number of bytes
// omitted. An empty argument counts as one byte.
func copyArgs(args [][]byte, limit int) (copied [][]byte, omitted int) {
	for _, arg := range args {
		if limit > 0 {
			copied = append(copied, append([]byte{}, arg[:min(len(arg), limit)]...))
		}
		limit -= max(len(arg), 1)
	}
	return copied, max(-limit, 0)
}

// maxHistoryEvents is the number of recent flushes and swaps for which a History can report the ID
// and user.
const maxHistoryEvents = 1000

// addEvents sets Change.Event for the changes that belong to a flush or a swap. This requires
// reading partition 0, because only its log has the event IDs and records the flushes made by
// scripts.
func (p *Past) addEvents(ctx context.Context, cluster *liveSource, changes []Change) error {
	// A flush involves every partition, so a transaction with at least as many members as the
	// cluster had initial partitions may contain one.
	mayBeEvent := func(c Change) bool { return c.record.IsEvent() || len(c.record.Batch.Members) >= p.Roots }
	if !slices.ContainsFunc(changes, mayBeEvent) {
		return nil
	}
	end, err := cluster.endOf(ctx, 0)
	if errors.Is(err, errNoLeader) {
		return nil // the list is still complete, but has no IDs or users
	}
	if err != nil {
		return err
	}
	events, err := p.newestEvents(ctx, end.Index, maxHistoryEvents)
	for i, c := range changes {
		if !mayBeEvent(c) {
			continue
		}
		if at := slices.IndexFunc(events, c.isPartOf); at >= 0 {
			changes[i].Event = &events[at]
			// Times can differ between partitions. Report the event's own time, so that the time
			// can be used to refer to the event.
			changes[i].Time = events[at].Time.UnixMilli()
		}
	}
	return err
}

// isPartOf reports whether c belongs to the same transaction as e.
func (c *Change) isPartOf(e Event) bool {
	if c.partition == 0 {
		return c.record.Index == e.ID
	}
	batch := c.record.Batch
	return len(batch.Members) > 0 && batch.ID == e.batch.ID && slices.Equal(batch.Members, e.batch.Members)
}
