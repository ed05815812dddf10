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

// Target is the state to restore.
type Target struct {
	time  int64           // unix ms
	event uint64          // Event.ID; 0: the state at time
	batch changelog.Batch // of the event
	key   *Key            // nil: all keys
	// change is the index of the first excluded record in the partitions of key, or 0 for a time or an event.
	change uint64
}

// isTime reports whether the target is the state at a time, rather than before an event or a change.
func (t Target) isTime() bool { return t.event == 0 && t.change == 0 }

// Only returns a target whose state may lack all other keys. A nil key stands for all keys.
func (t Target) Only(key *Key) Target {
	t.key = key
	return t
}

// At returns the target at the end of a millisecond.
func At(t time.Time) Target { return Target{time: t.UnixMilli()} }

// excludes reports whether a record is after the target. An event's batch stops the other partitions.
func (t Target) excludes(partition int, r *changelog.Record) bool {
	if t.change != 0 {
		return r.Index >= t.change
	}
	if t.event != 0 {
		return partition == 0 && r.Index >= t.event
	}
	return r.Time > t.time
}

// allows reports whether a base snapshot seems to be before the target.
func (t Target) allows(b *changelog.BaseSnapshot) bool {
	// The time cannot tell this for a base snapshot that was written right after the event.
	hasEvent := func(m changelog.Member) bool { return m.Partition == b.Partition && b.HasPassed(&t.batch, m) }
	if slices.ContainsFunc(t.batch.Members, hasEvent) {
		return false
	}
	includesEvent := t.event != 0 && b.Partition == 0 && b.Index >= t.event
	includesChange := t.change != 0 && b.Index >= t.change
	return b.Time <= t.time && !includesEvent && !includesChange
}

// Plan describes how to restore a state. Its records have been read once.
type Plan struct {
	Cut changelog.Position
	// Time is that of the last write in the state; zero: it has none.
	Time time.Time

	// Unreadable has the errors of the base snapshots that Write has replaced by others.
	Unreadable []error
	// Written is set by Write.
	Written Size

	past    *Past
	pages   *pageLog // the source from which the plan has read its records
	target  Target
	bases   map[int]changelog.BaseSnapshot // the other partitions begin with a split
	splitAt map[int]int64                  // the time of each split in the records, by the new partition; unix ms
}

// Plan finds the cut for a target. If the change log does not reach it, the error is a *changelog.GapError.
func (p *Past) Plan(ctx context.Context, target Target) (*Plan, error) {
	if cluster, ok := p.Source.(*running); ok && cluster.canPlanKey(ctx, target) {
		return p.planKey(ctx, cluster, target)
	}
	if err := p.loadEnds(ctx); err != nil {
		return nil, err
	}
	left := p.candidates(target)
	for {
		plan := &Plan{past: p, pages: newPageLog(p.Source), target: target, bases: left.newest()}
		late, err := plan.cut(ctx)
		if err != nil {
			return nil, err
		}
		if len(late) == 0 {
			return plan, nil
		}
		for _, partition := range late {
			if err := left.drop(partition); err != nil {
				return nil, err
			}
		}
	}
}

// candidates are the base snapshots of each partition that may serve, newest first.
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
	for root := range p.Roots {
		c[root] = append(c[root], changelog.BaseSnapshot{Cursor: changelog.Cursor{Partition: root}})
	}
	return c
}

// drop gives up the newest base snapshot of a partition. The empty base snapshot can be unusable only
// if records are damaged.
func (c candidates) drop(partition int) error {
	if len(c[partition]) == 0 || c[partition][0].Index == 0 {
		return changelog.ErrDamaged
	}
	c[partition] = c[partition][1:]
	return nil
}

// newest returns the newest base snapshot of each partition. It first drops the base snapshots that lack the
// keys of a child, if that has no base snapshot of its own.
func (c candidates) newest() map[int]changelog.BaseSnapshot {
	lacksBase := func(child int) bool { return len(c[child]) == 0 }
	for {
		chosen := map[int]changelog.BaseSnapshot{}
		dropped := false
		for partition, bases := range c {
			switch {
			case len(bases) == 0:
			case slices.ContainsFunc(bases[0].Children, lacksBase):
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

// cut sets Cut and Time. late are the partitions whose base snapshot has something that is after the cut.
func (p *Plan) cut(ctx context.Context) (late []int, err error) {
	var from changelog.Position
	var latest int64
	born := map[int]bool{}
	p.splitAt = map[int]int64{}
	for _, partition := range slices.Sorted(maps.Keys(p.bases)) {
		b := p.bases[partition]
		from = append(from, b.Cursor)
		latest = max(latest, b.Time)
		for _, child := range b.Children {
			born[child] = true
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
			born[split.Into] = true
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
	for _, c := range from {
		if c.Partition >= p.past.Roots && !born[c.Partition] {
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

// baseMargin allows for a difference between the clock of Base.Created and the log time, in ms.
const baseMargin = 1000

// errFound ends a search of the records.
var errFound = errors.New("the search has ended")

// lookBeyond continues a merge after the cut, while a base snapshot could have a part of a later transaction.
// It returns the partitions with such a base snapshot. In a cluster, the ids of batches limit the search. A single node
// has no ids, and its clock may have gone back. So a partition is read to its end, unless it shows a batch of a
// cluster.
func (p *Plan) lookBeyond(ctx context.Context, m *changelog.Merger, now int64) (late []int, err error) {
	var newest changelog.BatchID
	var horizon int64 // by a right clock, no base snapshot has a part of a later transaction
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
		// No base snapshot has a later transaction than one that all partitions still have to apply, such as a flush.
		isInAll := len(t.Parts) >= len(p.Cut) && len(t.Parts) == len(m.Position())
		if isInAll || s.done() {
			return errFound
		}
		return nil
	})
	_, gap := errors.AsType[*changelog.GapError](err)
	gapIsTooLate := gap && len(s.open) == 0 && now > horizon // such a gap must not prevent a restore
	if err == errFound || gapIsTooLate {
		return s.late, nil
	}
	return s.late, err
}

// lateSearch is the state of lookBeyond.
type lateSearch struct {
	open      map[int]changelog.BatchID // the batch that a partition has to pass
	withoutID map[int]bool              // the partitions that may still be in their time on a single node
	late      []int                     // the result
}

// newLateSearch starts at the cut. newest is the last batch that any base snapshot has passed.
func (p *Plan) newLateSearch(newest changelog.BatchID) *lateSearch {
	s := &lateSearch{open: map[int]changelog.BatchID{}, withoutID: map[int]bool{}}
	cut := byPartition(p.Cut)
	for _, end := range p.past.Ends {
		last := slices.MinFunc([]changelog.BatchID{newest, end.Passed}, changelog.BatchID.Compare)
		passed := cut[end.Partition].Passed
		if passed.Compare(last) < 0 {
			s.open[end.Partition] = last
		}
		if passed == (changelog.BatchID{}) {
			s.withoutID[end.Partition] = true
		}
	}
	return s
}

func (s *lateSearch) done() bool { return s.late != nil || len(s.open)+len(s.withoutID) == 0 }

// visit examines a transaction after the cut. If one of its parts is missing, a base snapshot already includes it.
func (s *lateSearch) visit(t *changelog.Transaction, bases map[int]changelog.BaseSnapshot) {
	batch := &t.Parts[0].Batch
	for _, member := range batch.Members {
		isMember := func(part changelog.Part) bool { return part.Partition == member.Partition }
		// A part is also missing if it had no ops and is no longer kept. An empty base snapshot cannot have it.
		if !slices.ContainsFunc(t.Parts, isMember) && bases[member.Partition].Index > 0 {
			s.late = append(s.late, member.Partition)
			continue
		}
		if batch.ID.Compare(s.open[member.Partition]) >= 0 {
			delete(s.open, member.Partition)
		}
		if batch.ID != (changelog.BatchID{}) {
			delete(s.withoutID, member.Partition)
		}
	}
}
