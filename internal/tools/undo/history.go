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
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/archive"
	"github.com/prakashpandey/vegadb/internal/types"
)

// HistoryOptions limit a History, and so its memory.
type HistoryOptions struct {
	Since       time.Time // zero: as far back as the setting history allows
	Until       time.Time // the last millisecond; zero: no limit
	MaxChanges  int       // the newest ones are kept
	MaxArgBytes int       // of each change; at most wire.MaxKeyBytes
}

// History lists the changes of a key. Its times are log times in unix ms.
type History struct {
	Changes []Change // oldest first
	Omitted int      // the number of older changes, beyond MaxChanges
	Since   int64    // no later change is missing, except in Gaps; 0: since the beginning
	Gaps    []Gap
}

// Change is a command of the change feed.
type Change struct {
	Time         int64    `json:"time_ms"` // the time of Event, if there is one
	Database     int      `json:"db"`      // for MOVE and COPY, that of the source
	Args         [][]byte `json:"args"`
	OmittedBytes int      `json:"omitted_bytes"` // beyond MaxArgBytes
	Event        *Event   `json:"event"`         // the flush or swap of the same transaction, if it is known

	partition int
	record    changelog.Record // without its ops
	op        string           // command.Effect.Name
	replaces  bool             // it sets or deletes the key, whatever its value was
	sweeps    bool             // it only removes expired fields of a hash
}

// Gap is a period for which no node that answers has all records.
type Gap struct {
	From int64 `json:"from_ms"`
	To   int64 `json:"to_ms"`
}

// Notes describes how far back the history reaches, and what it lacks.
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

// History returns the changes of a key, with the flushes and swaps of its database. It returns none that is older
// than the setting history allows. Besides the result, it holds a few MiB in memory, however large the records are.
func (p *Past) History(ctx context.Context, key Key, o HistoryOptions) (*History, error) {
	cluster, ok := p.Source.(*running)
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
	// Records that are missing at the start only limit how far back the history reaches.
	for len(s.Gaps) > 0 && (s.Gaps[0].From == 0 || s.Gaps[0].From < s.Since) {
		s.Since = max(s.Since, s.Gaps[0].To)
		s.Gaps = s.Gaps[1:]
	}
	return &s.History, p.addEvents(ctx, cluster, s.Changes)
}

// historySearch is the state of one call of Past.History.
type historySearch struct {
	History
	past     *Past
	options  HistoryOptions
	filter   Filter
	stored   []byte
	ops      redo.OpReader
	lastTime int64 // of the last record
	inGap    bool  // no record has followed the last gap
}

// readSpan searches a span, and continues after each gap.
func (s *historySearch) readSpan(ctx context.Context, cluster *running, span changelog.Span) error {
	visit := func(r *changelog.Record) error { return s.visit(span.Partition, r) }
	o := changelog.HistoryOptions{Flags: wire.HistoryUndo, KnownGap: s.past.hasGapAfter, Lazy: true}
	o.Search = command.AppendBytes(nil, s.stored) // as an op encodes it
	source := changelog.OpenHistory(cluster.db, o)
	for {
		err := eachRecord(ctx, source, span, 0, visit)
		gap, ok := errors.AsType[*changelog.GapError](err)
		if !ok {
			return err
		}
		if !s.past.hasGapAfter(span.Partition, gap.After) { // the nodes have deleted files since they listed them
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

// addGap notes that the records up to an index are missing. The next base snapshot or record limits their times.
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
		change.sweeps = removesExpiredFields(op)
		return s.add(change, op)
	})
	if err != nil {
		return fmt.Errorf("partition %d: %w", partition, err)
	}
	return nil
}

// removesExpiredFields reports whether an op is HGETEX without options, as from command.AppendRemoveExpired.
func removesExpiredFields(op *redo.Op) bool {
	return op.Name == "call" && len(op.Args) > 2 &&
		bytes.EqualFold(op.Args[0], []byte("hgetex")) && bytes.EqualFold(op.Args[2], []byte("fields"))
}

// add completes the change for an op and appends it, if the filter selects it.
func (s *historySearch) add(change Change, op *redo.Op) error {
	change.record.Ops = nil
	change.record.Unread = nil
	if op.Name == "store" && op.Kind != store.KindString && len(op.Value) > s.options.MaxArgBytes {
		// The payload of RESTORE would take several copies of the value, only to be cut off.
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

// copyArgs copies the first bytes of a command, and counts the others. An empty argument counts as one byte.
func copyArgs(args [][]byte, room int) (copied [][]byte, omitted int) {
	for _, arg := range args {
		if room > 0 {
			copied = append(copied, append([]byte{}, arg[:min(len(arg), room)]...))
		}
		room -= max(len(arg), 1)
	}
	return copied, max(-room, 0)
}

// maxHistoryEvents is the number of recent flushes and swaps whose ids and users a History can name.
const maxHistoryEvents = 1000

// addEvents sets Change.Event. Only partition 0 has the ids of events, and knows of flushes in scripts.
func (p *Past) addEvents(ctx context.Context, cluster *running, changes []Change) error {
	mayBeEvent := func(c Change) bool { return c.record.IsEvent() || len(c.record.Batch.Members) >= p.Roots }
	if !slices.ContainsFunc(changes, mayBeEvent) {
		return nil
	}
	end, err := cluster.endOf(ctx, 0)
	if errors.Is(err, errNoLeader) {
		return nil // the list is complete without the ids and users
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
			changes[i].Time = events[at].Time.UnixMilli() // the partitions may differ, but a time must name the event
		}
	}
	return err
}

func (c *Change) isPartOf(e Event) bool {
	if c.partition == 0 {
		return c.record.Index == e.ID
	}
	batch := c.record.Batch
	return len(batch.Members) > 0 && batch.ID == e.batch.ID && slices.Equal(batch.Members, e.batch.Members)
}
