package undo

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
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
	MaxChanges  int       // the newest ones are kept
	MaxArgBytes int       // of each change
	// A record above MaxRecordBytes is only searched for the name of the key. 0: no limit.
	MaxRecordBytes int64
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
	Time         int64    `json:"time_ms"`
	Database     int      `json:"db"`            // for MOVE and COPY, that of the source
	Args         [][]byte `json:"args"`          // nil: a record above MaxRecordBytes may have changed the key
	OmittedBytes int      `json:"omitted_bytes"` // beyond MaxArgBytes
	Event        *Event   `json:"event"`         // the flush or swap of the same transaction, if it is known

	partition int
	record    changelog.Record // without its ops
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
// than the setting history allows. Besides the result, it holds one page or large record in memory.
func (p *Past) History(ctx context.Context, key Key, o HistoryOptions) (*History, error) {
	cluster, ok := p.Source.(*running)
	if !ok {
		return nil, errors.New("listing a key's changes needs a running server; with an archive, use --at")
	}
	spans, err := cluster.spansOf(ctx, key, p.Roots)
	if err != nil {
		return nil, err
	}
	s := &historySearch{past: p, options: o, database: key.Database, stored: key.Stored()}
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
	database int
	stored   []byte
	effect   command.Effect
	lastTime int64 // of the last record
	inGap    bool  // no record has followed the last gap
}

// readSpan searches a span, and continues after each gap.
func (s *historySearch) readSpan(ctx context.Context, cluster *running, span changelog.Span) error {
	visit := func(r *changelog.Record) error { return s.visit(span.Partition, r) }
	o := changelog.HistoryOptions{Flags: wire.HistoryUndo, KnownGap: s.past.hasGapAfter, Lazy: true}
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
	if r.Time < s.Since {
		return nil
	}
	if limit := s.options.MaxRecordBytes; limit > 0 && r.Unread != nil && r.Unread.Size() > limit {
		return s.skim(partition, *r)
	}
	if err := r.Load(); err != nil {
		return err
	}
	for ops := r.Ops; len(ops) > 0; {
		rest, err := s.effect.Decode(ops)
		if err == nil && s.changesKey(&s.effect) {
			err = s.add(partition, *r, ops[:len(ops)-len(rest)])
		}
		if err != nil {
			return fmt.Errorf("record %d of partition %d: %w", r.Index, partition, err)
		}
		ops = rest
	}
	return nil
}

// skim searches a record for the name of the key, one chunk at a time.
func (s *historySearch) skim(partition int, r changelog.Record) error {
	const chunkBytes = 256 << 10
	name := command.AppendBytes(nil, s.stored)
	ops := bufio.NewReaderSize(r.Unread, chunkBytes+len(name))
	for found := r.AllKeys; !found; {
		chunk, err := ops.Peek(ops.Size())
		found = bytes.Contains(chunk, name)
		switch {
		case found:
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		default:
			_, _ = ops.Discard(chunkBytes) // cannot fail: these bytes are buffered
		}
	}
	size := int(r.Unread.Size())
	r.Unread = nil
	s.keep(Change{Time: r.Time, Database: s.database, OmittedBytes: size, partition: partition, record: r})
	return nil
}

func (s *historySearch) changesKey(e *command.Effect) bool {
	switch e.Name {
	case "time":
		return false
	case "flush":
		return e.A == s.database || e.A == database.All
	case "swap":
		return e.A == s.database || e.B == s.database
	case "call":
		return s.writesKey(e.Args)
	}
	return bytes.Equal(e.Key, s.stored)
}

// writesKey reports whether a command has the key, other than as a mere source such as that of COPY.
func (s *historySearch) writesKey(args [][]byte) bool {
	spec, err := types.Table().Resolve(args)
	if err != nil {
		return true // so that its conversion reports the error
	}
	var hasKey, hasDestination bool
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		isKey := bytes.Equal(keys.At(i), s.stored)
		isDestination := !strings.HasPrefix(spec.FlagsOfKey(args, i), "RO")
		if isKey && isDestination {
			return true
		}
		hasKey = hasKey || isKey
		hasDestination = hasDestination || isDestination
	}
	return hasKey && !hasDestination // the flags of a few writes, such as XREADGROUP, name no destination
}

// add appends the change for an op of a record. s.effect is the decoded op.
func (s *historySearch) add(partition int, r changelog.Record, op []byte) (err error) {
	r.Ops = nil
	change := Change{Time: r.Time, Database: s.database, partition: partition, record: r}
	if e := &s.effect; e.Name == "store" && e.Kind != store.KindString && len(e.Value) > s.options.MaxArgBytes {
		// The payload of RESTORE would take several copies of the value, only to be cut off.
		_, name := database.Split(s.stored)
		change.Args = [][]byte{[]byte("RESTORE"), name}
		change.OmittedBytes = len(e.Value)
	} else {
		r.Ops = op
		err = redo.EachCommand(types.Table(), &r, func(c *changelog.Command) {
			change.Database = c.Database
			change.Args, change.OmittedBytes = copyArgs(c.Args, s.options.MaxArgBytes)
		})
	}
	s.keep(change)
	return err
}

func (s *historySearch) keep(change Change) {
	s.Changes = append(s.Changes, change)
	if len(s.Changes) > s.options.MaxChanges {
		s.Changes = s.Changes[1:]
		s.Omitted++
	}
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
