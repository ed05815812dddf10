package raftgroup

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// A follower that has been away catches up from the leader's log on disk.
//
// The Raft library reads its log synchronously, so it only gets to see the entries in memory. When a follower needs
// an older entry, Raft asks for a snapshot and stops sending to that follower. The leader then sends the older entries
// itself, in ordinary appends. Raft processes the acknowledgements as usual, and resumes as soon as one of them
// reaches the log in memory. A real snapshot is sent only if the disk cannot supply the entries.
//
//	replica.startCatchUp    Raft has asked for a snapshot
//	catchUp.probe           empty appends find the last entry that both logs share
//	Host.requestRead        asks for the next entries of all such followers: see logread.go
//	Host.LogWasRead         turns these entries into appends
//	catchUp.receive         an acknowledgement makes room for more, and a rejection goes back to probing
//
// All these entries are committed, and the follower checks each append as it checks any other. So it does not matter
// for safety when they are sent, or how often. Entries are not kept after sending: a lost append is read again.

// catchUp is the state of one follower that receives entries from the disk.
type catchUp struct {
	r        *replica
	to, term uint64

	match   uint64 // highest index that the follower has acknowledged
	sent    uint64 // the next append follows this index
	probing bool   // it is not known yet whether the follower has the entry at sent

	inflight      fifo.Queue[sentAppend]
	inflightBytes int64
	sentAt        int64 // time of the last append with entries
	// window limits inflightBytes. As in TCP's slow start, it grows with each acknowledgement and collapses after a
	// loss. A follower that has no memory or disk space for more entries therefore costs little.
	window int64
	readAt int64 // the next read must wait until this time
}

// sentAppend is an append that has not been acknowledged.
type sentAppend struct {
	last  uint64 // index of its last entry
	bytes int64
}

// minWindow is the initial value of catchUp.window.
const minWindow = 32 << 10

// startCatchUp responds to Raft's request for a snapshot.
func (r *replica) startCatchUp(to, term uint64) {
	p := r.paceOf(to)
	p.probeNext = 0
	p.catchUp = &catchUp{r: r, to: to, term: term, sent: r.log.offset, probing: true, window: minWindow}
	r.host.catchUps = append(r.host.catchUps, p.catchUp)
	p.catchUp.probe()
}

// running reports whether Raft is still waiting for this catch-up.
func (c *catchUp) running() bool {
	r := c.r
	if p := r.paces[c.to]; p == nil || p.catchUp != c || r.host.replicas[r.group] != r {
		return false
	}
	waits := false
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		waits = waits || (id == c.to && pr.State == tracker.StateSnapshot)
	})
	return waits && r.rn.BasicStatus().GetTerm() == c.term
}

// end stops the catch-up.
func (c *catchUp) end() {
	if p := c.r.paces[c.to]; p != nil && p.catchUp == c {
		p.catchUp = nil
	}
}

// pruneCatchUps forgets the catch-ups that Raft no longer waits for, for example after a change of the leader.
func (h *Host) pruneCatchUps() {
	h.catchUps = slices.DeleteFunc(h.catchUps, func(c *catchUp) bool {
		if c.running() {
			return false
		}
		c.end()
		return true
	})
}

// sendAppend queues an append with the entries after c.sent.
func (c *catchUp) sendAppend(entries []*raftpb.Entry) {
	r := c.r
	r.outgoing = append(r.outgoing, &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), To: &c.to, From: &r.id, Term: &c.term,
		Index: new(c.sent), LogTerm: new(r.log.onDisk.at(c.sent)), Commit: new(r.commit), Entries: entries,
	})
	r.markDirty()
}

// probe sends an empty append, which the follower rejects unless it has the entry at c.sent.
func (c *catchUp) probe() {
	if c.sent < c.r.log.onDisk.first() {
		c.fallBack(fs.ErrNotExist)
		return
	}
	c.sendAppend(nil)
}

// fallBack ends the catch-up, and requests the snapshot that Raft has asked for.
func (c *catchUp) fallBack(cause error) {
	r := c.r
	c.end()
	p := r.paceOf(c.to)
	p.snapshotFrom = r.log.offset
	r.outgoing = append(r.outgoing, &raftpb.Message{Type: raftpb.MsgSnap.Enum(), To: &c.to, From: &r.id, Term: &c.term})
	r.markDirty()

	node, _ := r.nodeOf(c.to)
	logger := r.host.o.Logger.With("group", r.group, "to", node, "index", c.sent+1)
	switch {
	case !errors.Is(cause, fs.ErrNotExist):
		logger.Error("cannot read the log on disk, so a replica needs a snapshot", "err", cause,
			"do", "check this node's disk, and run BGREWRITEAOF here to replace the log before the next restart")
		r.log.onDisk.dropBefore(c.sent + 1)
	case c.sent > 0 && !p.explained: // a new replica always needs a snapshot, and a failed one is retried
		logger.Info("a replica needs a snapshot, because the log on disk no longer has the entries that it needs")
		p.explained = true
	}
}

// receive processes the follower's reply to an append or a heartbeat.
func (c *catchUp) receive(m *raftpb.Message) {
	index := m.GetIndex()
	switch {
	case m.GetType() == raftpb.MsgHeartbeatResp:
		// This probe follows the appends in flight. It reveals the loss of an append or a reply without a timeout.
		c.probe()
	case !m.GetReject():
		c.match = max(c.match, index)
		c.probing = c.probing && index < c.sent
		c.sent = max(c.sent, min(index, c.r.log.offset))
		for c.inflight.Len() > 0 && c.inflight.Items()[0].last <= index {
			bytes := c.inflight.Pop().bytes
			c.inflightBytes -= bytes
			c.window += bytes
		}
	case index <= c.match, c.probing && index != c.sent:
		// The rejection is outdated.
	default:
		if c.window == minWindow { // the follower has accepted nothing, and may keep rejecting a large entry
			c.readAt = c.r.host.now + c.inflightBytes/slowDiskBytesPerMs
		}
		disk := &c.r.log.onDisk
		hint := min(m.GetRejectHint(), index-1)
		if applied := m.GetCommit(); applied >= hint {
			// After a restart, the log may begin with the first entry that the follower needs. The entry before
			// it is committed, so the follower can supply its term.
			disk.extend(hint, m.GetLogTerm())
		}
		c.sent = max(c.match, disk.lastMatch(hint, m.GetLogTerm()))
		c.probing = true
		c.inflight = fifo.Queue[sentAppend]{}
		c.inflightBytes = 0
		c.window = minWindow
		c.probe()
	}
}

// requestRead asks for the next entries of all followers that have room for them, unless a read is running.
func (h *Host) requestRead(fx *Effects) {
	if len(h.catchUps) == 0 || h.reading {
		return
	}
	q := &LogRead{maxBytes: h.o.CatchUpBytes}
	for _, c := range h.catchUps {
		if c.r.catchUpOf(c.to) != c {
			continue
		}
		if h.now-c.sentAt < StuckMs { // a large entry for a stuck follower must not block the other followers
			q.maxBytes -= c.inflightBytes
		}
		window := max(min(c.window, h.o.CatchUpBytes/int64(len(h.catchUps))), 1)
		disk := c.r.log.onDisk
		if c.probing || c.inflightBytes > window/2 || c.sent >= disk.last || h.now < c.readAt {
			continue
		}
		disk.runs = slices.Clone(disk.runs)
		q.ranges = append(q.ranges, &entryRange{
			catchUp: c, group: c.r.group, terms: disk, next: c.sent + 1, bytesLeft: window - c.inflightBytes,
		})
	}
	if len(q.ranges) > 0 && q.maxBytes > 0 {
		h.reading = true
		fx.Read = q
	}
}

// LogWasRead completes a LogRead after its Run. Call Work next.
func (h *Host) LogWasRead(q *LogRead) {
	h.reading = false
	for _, e := range q.ranges {
		c := e.catchUp
		switch from := e.next - uint64(len(e.entries)); {
		case !c.running():
			c.end()
		case c.probing || from != c.sent+1:
			// The follower's position has changed during the read.
		case vfs.OutOfDescriptors(e.err):
			c.readAt = h.now + h.electionMs()
		case e.err != nil:
			c.fallBack(e.err)
		case c.sent < c.r.log.onDisk.first():
			c.fallBack(fs.ErrNotExist)
		default:
			c.sendEntries(e.entries)
		}
	}
}

// sendEntries divides entries into appends.
func (c *catchUp) sendEntries(entries []*raftpb.Entry) {
	h := c.r.host
	for len(entries) > 0 {
		part, bytes := limitSize(entries, maxMessageBytes)
		entries = entries[len(part):]
		c.sendAppend(part)
		c.sent += uint64(len(part))
		c.sentAt = h.now
		c.inflight.Push(sentAppend{c.sent, bytes})
		c.inflightBytes += bytes
		h.counters.CatchUpBytes += uint64(bytes) - uint64(len(part))*entryOverhead
	}
}

// catchUpOf returns the catch-up of a follower, or nil.
func (r *replica) catchUpOf(id uint64) *catchUp {
	if p := r.paces[id]; p != nil {
		return p.catchUp
	}
	return nil
}

// Every replica keeps its log for the member that is furthest behind, because any replica may be the leader when that
// member returns. Only the leader knows how far the members are, so it passes the index on in its heartbeats.

// lowestNeeded returns the index after which some member of this leader's group needs the log, or zero if that is
// unknown. Members that are out of contact count only if withAbsent is set, and while the disk has their entries.
func (r *replica) lowestNeeded(withAbsent bool) uint64 {
	lowest := r.commit
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		// A new leader relies on its predecessor until the follower has replied.
		index := cmp.Or(pr.Match, r.needed)
		if p := r.paces[id]; p != nil {
			index = max(index, p.snapshotFrom)
		}
		tooFarBehind := index != 0 && index < r.log.onDisk.first()
		if r.active(id, &pr) || (withAbsent && !tooFarBehind) {
			lowest = min(lowest, index)
		}
	})
	return lowest
}

// LogNeeded returns the index after which other replicas may need a group's log on disk, or zero if that is unknown.
// It returns false if they need none of it. Without withAbsent, it considers only the followers that are in contact
// with this replica.
func (h *Host) LogNeeded(group uint32, withAbsent bool) (after uint64, needed bool) {
	r := h.replicas[group]
	switch {
	case r == nil || len(r.conf.nodes) < 2:
		return 0, false
	case r.role == raft.StateLeader:
		after = r.lowestNeeded(withAbsent)
	case withAbsent:
		after = r.needed
	default:
		return 0, false
	}
	if after != 0 {
		after = max(after, r.log.onDisk.first())
	}
	return after, after < r.log.last()
}

// LogTruncated reports that a group's entries up to index are no longer kept for other replicas.
func (h *Host) LogTruncated(group uint32, index uint64) {
	if r := h.replicas[group]; r != nil {
		r.compact(index)
		r.log.onDisk.dropBefore(index)
	}
}
