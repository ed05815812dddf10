package undo

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file plans the restoration of an earlier state. A plan consists of a base snapshot for each
// partition, on top of which its change log is replayed, and a cut: the position in each
// partition's log up to which records are replayed. The cut must include every cross-partition
// transaction either entirely or not at all. Such transactions are committed in batches, which have
// one record (a part) in the log of each member partition. A partition has "passed" a batch once it
// has applied its part.
//
// Planning starts with the newest snapshots that precede the target, and merges the partitions'
// logs to find the cut. Since snapshots are taken at different times, one of them may turn out to
// be "late", meaning that it already contains part of a transaction after the cut. Planning then
// starts over with an older snapshot of that partition.
//
// For example, let the target be second 20, and let partition 0 apply its part of a batch at second
// 19 and partition 1 at second 21. The cut must exclude the whole batch. A snapshot of partition 0
// from second 20 does not exceed the target, but it contains half of the batch and is therefore
// late.

// A Target identifies the state to restore: the state at a given time, just before an event (a
// flush or a database swap), or just before a change to one key.
type Target struct {
	time  int64           // in Unix milliseconds
	event uint64          // Event.ID, or 0 if the target is not an event
	batch changelog.Batch // cross-partition batch that contains the event
	key   *Key            // nil means all keys
	// change is the index of the first record to exclude from the key's partitions. It is 0 if the
	// target is a time or an event.
	change uint64
}

// isTime reports whether the target is the state at a time, rather than before an event or a change.
func (t Target) isTime() bool { return t.event == 0 && t.change == 0 }

// Only returns a copy of t that needs to restore only key, so the resulting state may omit all
// other keys. A nil key means all keys.
func (t Target) Only(key *Key) Target {
	t.key = key
	return t
}

// At returns the target for the state at the end of the millisecond that contains t.
func At(t time.Time) Target { return Target{time: t.UnixMilli()} }

// excludes reports whether a record is after the target. For an event, only partition 0 is checked.
// The other partitions stop at the event's batch, because the merger cannot complete that batch
// without partition 0.
func (t Target) excludes(partition int, r *changelog.Record) bool {
	if t.change != 0 {
		return r.Index >= t.change
	}
	if t.event != 0 {
		return partition == 0 && r.Index >= t.event
	}
	return r.Time > t.time
}

// allows reports whether a base snapshot appears to precede the target.
func (t Target) allows(b *changelog.BaseSnapshot) bool {
	// Comparing times is not enough for a base snapshot that was written immediately after the
	// event.
	hasEvent := func(m changelog.Member) bool { return m.Partition == b.Partition && b.HasPassed(&t.batch, m) }
	if slices.ContainsFunc(t.batch.Members, hasEvent) {
		return false
	}
	includesEvent := t.event != 0 && b.Partition == 0 && b.Index >= t.event
	includesChange := t.change != 0 && b.Index >= t.change
	return b.Time <= t.time && !includesEvent && !includesChange
}

// A Plan describes how to restore a state: which base snapshots to start from, and how far to
// replay each partition. All of its records have already been read once.
type Plan struct {
	Cut changelog.Position
	// Time is the time of the last write in the state, or zero if the state contains no writes.
	Time time.Time

	// Unreadable holds an error for each base snapshot that Write could not read and had to
	// replace.
	Unreadable []error
	// Written is set by Write.
	Written Size

	past    *Past
	pages   *pageLog // source from which the plan read its records
	target  Target
	bases   map[int]changelog.BaseSnapshot // partitions without one start at a split
	splitAt map[int]int64                  // time of each split in Unix ms, by new partition
}

// Plan finds the cut for a target. If the change log does not cover the target, the error is a
// *changelog.GapError.
func (p *Past) Plan(ctx context.Context, target Target) (*Plan, error) {
	if cluster, ok := p.Source.(*liveSource); ok && cluster.canPlanKey(ctx, target) {
		return p.planKey(ctx, cluster, target)
	}
	if err := p.loadEnds(ctx); err != nil {
		return nil, err
	}
	remaining := p.candidates(target)
	for {
		plan := &Plan{past: p, pages: newPageLog(p.Source), target: target, bases: remaining.newest()}
		late, err := plan.cut(ctx)
		if err != nil {
			return nil, err
		}
		if len(late) == 0 {
			return plan, nil
		}
		for _, partition := range late {
			if err := remaining.drop(partition); err != nil {
				return nil, err
			}
		}
	}
}

// candidates lists the usable base snapshots of each partition, newest first.
type candidates map[int][]changelog.BaseSnapshot

func (p *Past) candidates(target Target) candidates {
	c := candidates{}
	for _, b := range p.Bases {
		if b.Index > 0 && target.allows(&b) {
			c[b.Partition] = append(c[b.Partition], b)
		}
	}
	for _, bases := range c {
		slices.SortStableFunc(bases, func(a, b changelog.BaseSnapshot) int { return cmp.Compare(b.Index, a.Index) })
	}
	// As a last resort, an initial partition can start from the empty state at index 0.
	for root := range p.Roots {
		c[root] = append(c[root], changelog.BaseSnapshot{Cursor: changelog.Cursor{Partition: root}})
	}
	return c
}

// drop discards a partition's newest candidate. It fails if only the empty initial snapshot is
// left, since that can be unusable only if the records are corrupt.
func (c candidates) drop(partition int) error {
	if len(c[partition]) == 0 || c[partition][0].Index == 0 {
		return changelog.ErrCorrupt
	}
	c[partition] = c[partition][1:]
	return nil
}

// newest returns the newest candidate for each partition. It first discards any snapshot that was
// taken after a split if the child has no candidate of its own, because the child's keys must then
// come from an older snapshot of the parent.
func (c candidates) newest() map[int]changelog.BaseSnapshot {
	hasNoBase := func(child int) bool { return len(c[child]) == 0 }
	for {
		chosen := map[int]changelog.BaseSnapshot{}
		dropped := false
		for partition, bases := range c {
			switch {
			case len(bases) == 0:
			case slices.ContainsFunc(bases[0].Children, hasNoBase):
				c[partition] = bases[1:]
				dropped = true
			default:
				chosen[partition] = bases[0]
			}
		}
		if !dropped {
			return chosen
		}
	}
}

// cut computes p.Cut and p.Time. It returns the partitions whose base snapshot is too late, meaning
// that it contains data from after the cut.
func (p *Plan) cut(ctx context.Context) (late []int, err error) {
	var from changelog.Position
	var latest int64
	created := map[int]bool{}
	p.splitAt = map[int]int64{}
	for _, partition := range slices.Sorted(maps.Keys(p.bases)) {
		b := p.bases[partition]
		from = append(from, b.Cursor)
		latest = max(latest, b.Time)
		for _, child := range b.Children {
			created[child] = true
		}
	}
	ends := byPartition(p.past.Ends)
	beyondEnd := func(partition int, r *changelog.Record) bool { return r.Index > ends[partition].Index }
	m := changelog.NewMerger(from)
	m.Stop = func(partition int, r *changelog.Record) bool {
		return p.target.excludes(partition, r) || beyondEnd(partition, r)
	}
	err = changelog.Drain(ctx, p.pages, m, func(t *changelog.Transaction) error {
		latest = max(latest, t.Time())
		if split := t.Parts[0].Split; split.At != 0 {
			created[split.Into] = true
			p.splitAt[split.Into] = t.Time()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.Cut = m.Position()
	if latest != 0 {
		p.Time = time.UnixMilli(latest)
	}
	// A snapshot is also late if its partition was split off only after the cut.
	for _, c := range from {
		if c.Partition >= p.past.Roots && !created[c.Partition] {
			late = append(late, c.Partition)
		}
	}
	if late != nil {
		return late, nil
	}
	if p.past.archive != nil {
		return p.lateInArchive(), nil
	}
	m.Stop = beyondEnd
	return p.lookBeyond(ctx, m, latest)
}

func byPartition(p changelog.Position) map[int]changelog.Cursor {
	all := map[int]changelog.Cursor{}
	for _, c := range p {
		all[c.Partition] = c
	}
	return all
}

// baseMargin allows for skew between the clock behind BaseSnapshot.Created and the log time, in
// milliseconds.
const baseMargin = 1000

// errFound is returned by a callback to stop a scan of the records early.
var errFound = errors.New("the search has ended")

// lookBeyond continues the merge past the cut, for as long as a base snapshot could contain part of
// a later transaction. It returns the partitions whose base snapshot does.
//
// In a cluster, cross-partition batches have IDs, which bound the search. A single node does not
// assign batch IDs, and its clock may have gone backward. Each partition is therefore read to its
// end, unless it contains a batch with an ID.
func (p *Plan) lookBeyond(ctx context.Context, m *changelog.Merger, now int64) (late []int, err error) {
	var newest changelog.BatchID
	// If the clocks are correct, no base snapshot contains part of a transaction later than
	// horizon.
	var horizon int64
	for _, b := range p.bases {
		if b.Index > 0 {
			horizon = max(horizon, b.Created+baseMargin)
		}
		if b.Passed.Compare(newest) > 0 {
			newest = b.Passed
		}
	}
	if horizon == 0 || len(p.past.Ends) == 1 {
		return nil, nil
	}
	s := p.newLateSearch(newest)
	if s.done() {
		return nil, nil
	}
	err = changelog.Drain(ctx, p.past.Source, m, func(t *changelog.Transaction) error {
		now = t.Time()
		s.visit(t, p.bases)
		// If every partition still has to apply this transaction, as with a flush, then no base
		// snapshot can contain a later one.
		isInAll := len(t.Parts) >= len(p.Cut) && len(t.Parts) == len(m.Position())
		if isInAll || s.done() {
			return errFound
		}
		return nil
	})
	_, gap := errors.AsType[*changelog.GapError](err)
	gapIsTooLate := gap && len(s.pending) == 0 && now > horizon // such a gap is harmless
	if err == errFound || gapIsTooLate {
		return s.late, nil
	}
	return s.late, err
}

// lateSearch holds the state of lookBeyond.
type lateSearch struct {
	pending   map[int]changelog.BatchID // the batch that each partition must still pass
	withoutID map[int]bool              // partitions that may still be in their single-node period
	late      []int                     // partitions whose base snapshot is too late
}

// newLateSearch returns a search that starts at the cut. newest is the latest batch that any base
// snapshot has passed.
func (p *Plan) newLateSearch(newest changelog.BatchID) *lateSearch {
	s := &lateSearch{pending: map[int]changelog.BatchID{}, withoutID: map[int]bool{}}
	cut := byPartition(p.Cut)
	for _, end := range p.past.Ends {
		// A partition must be read up to the newest batch in any snapshot, or up to its own last
		// batch if that comes first.
		last := slices.MinFunc([]changelog.BatchID{newest, end.Passed}, changelog.BatchID.Compare)
		passed := cut[end.Partition].Passed
		if passed.Compare(last) < 0 {
			s.pending[end.Partition] = last
		}
		if passed == (changelog.BatchID{}) {
			s.withoutID[end.Partition] = true
		}
	}
	return s
}

func (s *lateSearch) done() bool { return s.late != nil || len(s.pending)+len(s.withoutID) == 0 }

// visit examines a transaction after the cut. If the merge did not deliver one of its parts, that
// partition's base snapshot must already include the part.
func (s *lateSearch) visit(t *changelog.Transaction, bases map[int]changelog.BaseSnapshot) {
	batch := &t.Parts[0].Batch
	for _, member := range batch.Members {
		isMember := func(part changelog.Part) bool { return part.Partition == member.Partition }
		// A part can also be missing because it had no ops and is no longer retained. That is the
		// only possibility if the base snapshot is empty.
		if !slices.ContainsFunc(t.Parts, isMember) && bases[member.Partition].Index > 0 {
			s.late = append(s.late, member.Partition)
			continue
		}
		if batch.ID.Compare(s.pending[member.Partition]) >= 0 {
			delete(s.pending, member.Partition)
		}
		if batch.ID != (changelog.BatchID{}) {
			delete(s.withoutID, member.Partition)
		}
	}
}
