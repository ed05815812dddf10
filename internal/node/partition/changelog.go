package partition

import (
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ErrNoChangeLog is the error of a node that keeps no change log. Never change it.
var ErrNoChangeLog = wire.NewError(wire.Unsupported,
	"this node keeps no change log: it needs a data directory, and a setting history other than 0")

// Track returns the partition's change log; nil: the node records none.
func (p *Partition) Track() *recorder.Track {
	t := p.track.Load()
	if t == nil && p.set.Recorder != nil {
		t = p.set.Recorder.Track(p.Number)
		p.track.Store(t)
	}
	return t
}

// applyAndRecord is statemachine.Group.Apply. p.mu is held, or no other goroutine uses p.
func (p *Partition) applyAndRecord(index, term uint64, entry []byte, sink command.Sink) error {
	e := &recorder.Entry{Index: index, Term: term, Payload: entry, Joined: p.joined}
	p.joined = nil
	return p.Track().Apply(p.group, p.Table, e, sink)
}

// advance is statemachine.Group.Advance. p.mu is held, or no other goroutine uses p.
func (p *Partition) advance(index, term uint64, conf *raftgroup.Configuration) {
	p.group.Advance(index, term, conf)
	p.Track().Advance(p.group)
}

// ChangeLog returns the change log of this node's replica, also of one that was removed, and the position that the
// replica has reached. Records may not be safe in the log yet: see Latest. It waits for an entry that is being
// applied. The error is ErrNoChangeLog.
func (p *Partition) ChangeLog() (t *recorder.Track, end changelog.End, err error) {
	if t = p.Track(); t == nil {
		return nil, end, ErrNoChangeLog
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	end.Cursor = changelog.Cursor{
		Partition: p.Number, Index: p.group.State().Index, Passed: changelog.BatchID(p.group.Passed()),
	}
	end.Lineage = p.lineage()
	end.Timeline = end.Lineage.At(end.Index)
	for _, r := range p.group.SplitRecords() {
		end.Children = append(end.Children, changelog.Cursor{Partition: r.Split.Into, Index: r.Index})
	}
	t.Reach(end.Index)
	return t, end, nil
}

// Lineage returns the timelines of the log: see changelog.End.
func (p *Partition) Lineage() changelog.Lineage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lineage()
}

// lineage returns the timelines of the log. On a restarted single node it includes the one that the next write will
// start, because a position beyond the end of the log is from another one. p.mu is held.
func (p *Partition) lineage() changelog.Lineage {
	if p.Mode() != ModeStandalone || !p.needsTimeline() {
		return p.group.Lineage()
	}
	return p.group.Lineage().With(changelog.Branch{Timeline: p.set.Timeline, From: p.group.Last() + 1})
}

// ReadChangeLog is recorder.Track.Read with what the replica knows without files. So there is no gap unless a change
// is missing. The page has a lineage, unless it ends after the replica's last entry.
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
		if g.Changed() > after || applied <= after {
			return page, false, err
		}
		page.Last = applied
		atEnd = true
	}
	if page.Last >= applied && len(page.Records) == 0 {
		page.Passed = changelog.BatchID(g.Passed())
	}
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
		page.Lineage = p.lineage().Between(after, page.Last)
	}
	return page, atEnd, nil
}
