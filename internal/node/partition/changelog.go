package partition

import (
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file connects a partition to its change log, the history of its changes that serves the
// change feed, undo and restores. A position in that history consists of a log index and a
// timeline. A new timeline begins whenever log indexes might be reused for different writes, for
// example after a standalone node (one that does not use Raft) restarts.
//
// Suppose that a reader has seen index 105 in timeline A, and a power failure then loses all
// entries after 100. The restarted node writes different entries from index 101 on, in timeline B.
// The timeline history, which lists the index at which each timeline begins, shows that position
// (A, 105) is no longer part of the log.

// ErrNoChangeLog is returned by a node that does not record a change log. Callers must not modify
// it.
var ErrNoChangeLog = wire.NewError(wire.Unsupported,
	"this node keeps no change log: it requires a data directory and a nonzero history setting")

// Track returns the partition's change log, or nil if the node does not record one.
func (p *Partition) Track() *recorder.Track {
	// If recovery has discarded the tables (see DiscardReplayed), later entries run against missing
	// data, so their results must not be recorded.
	if p.set.discarded.Load() {
		return nil
	}
	t := p.track.Load()
	if t == nil && p.set.Recorder != nil {
		t = p.set.Recorder.Track(p.Number)
		p.track.Store(t)
	}
	return t
}

// applyAndRecord calls statemachine.Group.Apply and records the entry's effects in the change log.
// If the entry is part of an atomic write to several standalone partitions, p.joined lists the
// parts of that write. The caller must hold p.mu or have exclusive access to p.
func (p *Partition) applyAndRecord(index, term uint64, entry []byte, sink command.Sink) error {
	joined := p.joined
	p.joined = nil
	if p.set.Recorder == nil { // saves two calls on every write
		return p.group.Apply(p.Table, index, term, entry, sink)
	}
	e := &recorder.Entry{Index: index, Term: term, Payload: entry, Joined: joined}
	return p.Track().Apply(p.group, p.Table, e, sink)
}

// advance calls statemachine.Group.Advance and advances the change log to match. The caller must
// hold p.mu or have exclusive access to p.
func (p *Partition) advance(index, term uint64, conf *raftgroup.Configuration) {
	p.group.Advance(index, term, conf)
	p.Track().Advance(p.group)
}

// ChangeLog returns the change log of this node's replica, and the position that the replica has
// reached. It works even if the replica has been removed. The newest records may not be safe in the
// write-ahead log yet (see Latest). ChangeLog blocks while an entry is being applied. The only
// possible error is ErrNoChangeLog.
func (p *Partition) ChangeLog() (t *recorder.Track, end changelog.End, err error) {
	if t = p.Track(); t == nil {
		return nil, end, ErrNoChangeLog
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	end.Cursor = changelog.Cursor{
		Partition: p.Number, Index: p.group.State().Index, Passed: changelog.BatchID(p.group.Passed()),
	}
	end.Timelines = p.timelines()
	end.Timeline = end.Timelines.At(end.Index)
	for _, r := range p.group.SplitRecords() {
		end.Children = append(end.Children, changelog.Cursor{Partition: r.Split.Into, Index: r.Index})
	}
	t.Reach(end.Index)
	return t, end, nil
}

// Timelines returns the log's timeline history. See changelog.End.
func (p *Partition) Timelines() changelog.TimelineHistory {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.timelines()
}

// timelines returns the log's timeline history. On a standalone node that has restarted, the
// history includes the timeline that the next write will begin, because any position beyond the end
// of the log must come from a different timeline. p.mu must be held.
func (p *Partition) timelines() changelog.TimelineHistory {
	if p.Mode() != ModeStandalone || !p.needsTimeline() {
		return p.group.Timelines()
	}
	return p.group.Timelines().With(changelog.Branch{Timeline: p.set.Timeline, From: p.group.Last() + 1})
}

// ReadChangeLog returns a page of the changes that follow the log index after. It is like
// recorder.Track.Read, but fills in what the replica knows from its own state when change log files
// are missing. As a result, it reports a gap only if an actual change is missing. For example, if
// the replica has applied index 60 but its last change was at index 40, a read after index 50
// returns an empty page that ends at 60, even without any files.
//
// The page includes the timeline history, unless it ends beyond the replica's last entry.
func (p *Partition) ReadChangeLog(
	after uint64, search *changelog.Search,
) (page changelog.Page, atEnd bool, err error) {
	track, _, err := p.ChangeLog()
	if err != nil {
		return page, false, err
	}
	page, atEnd, err = track.Read(after, search)
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.group
	applied := g.State().Index
	if err != nil {
		// The files cannot supply the records. Changed is the index of the last entry that changed
		// anything. If the reader has already passed it, nothing is missing, so return an empty
		// page.
		if g.Changed() > after || applied <= after {
			return page, false, err
		}
		page.Last = applied
		atEnd = true
	}
	if page.Last >= applied && len(page.Records) == 0 {
		page.Passed = changelog.BatchID(g.Passed())
	}
	// A split moves some of the keys to a new partition, and its record leads the reader to that
	// partition. The replica's state retains these records, so supply them if their files are gone.
	for _, split := range g.SplitRecords() {
		inPage := after < split.Index && split.Index <= page.Last
		fileGone := len(page.Records) == 0 || split.Index < page.Records[0].Index
		if inPage && fileGone {
			page.Last = split.Index
			atEnd = false
			page.Records = []changelog.Record{split}
		}
	}
	if page.Last <= applied || page.Last == after {
		page.Timelines = p.timelines().Between(after, page.Last)
	}
	return page, atEnd, nil
}
