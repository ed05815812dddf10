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
	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

// This file lets a lagging follower catch up from the leader's on-disk log instead of from a
// snapshot.
//
// The Raft library reads its log synchronously, so it is only given the entries that are in memory.
// When a follower needs an older entry, Raft requests a snapshot and pauses replication to that
// follower. The leader intercepts this request and sends the older entries itself, as ordinary
// appends. Raft processes the follower's acknowledgements as usual, and resumes replication as soon
// as an acknowledgement reaches the in-memory log. A real snapshot is sent only if the entries
// cannot be read from disk.
//
//	replica.startCatchUp    intercepts Raft's snapshot request
//	catchUp.probe           sends empty appends to find the last entry that both logs share
//	Host.requestRead        requests the next entries for all lagging followers (see logread.go)
//	Host.LogWasRead         sends these entries as appends
//	catchUp.receive         opens the window after an acknowledgement, or probes again after a rejection
//
// All of these entries are committed, and the follower applies the usual consistency check to each
// append, so safety does not depend on when or how often they are sent. Entries are not retained
// after they are sent. If an append is lost, its entries are read from disk again.

// catchUp tracks one follower that is being sent entries from the on-disk log.
type catchUp struct {
	r        *replica
	to, term uint64

	match   uint64 // highest index acknowledged by the follower
	sent    uint64 // the next append starts after this index
	probing bool   // set until the follower is known to have the entry at sent

	inflight      fifo.Queue[sentAppend]
	inflightBytes int64
	sentAt        int64 // when the last non-empty append was sent
	// window limits inflightBytes. As in TCP slow start, it grows with each acknowledgement and is
	// reset after a loss, so little work is wasted on a follower that has no memory or disk space
	// for more entries.
	window int64
	readAt int64 // earliest time for the next disk read
}

// sentAppend describes an in-flight append.
type sentAppend struct {
	last  uint64 // index of its last entry
	bytes int64
}

// minWindow is the initial value of catchUp.window.
const minWindow = 32 << 10

// startCatchUp handles Raft's request to send a snapshot, by starting a catch-up from disk instead.
func (r *replica) startCatchUp(to, term uint64) {
	p := r.stateOf(to)
	p.probeNext = 0
	p.catchUp = &catchUp{r: r, to: to, term: term, sent: r.log.offset, probing: true, window: minWindow}
	r.host.catchUps = append(r.host.catchUps, p.catchUp)
	p.catchUp.probe()
}

// running reports whether Raft is still waiting for this catch-up.
func (c *catchUp) running() bool {
	r := c.r
	if p := r.followers[c.to]; p == nil || p.catchUp != c || r.host.replicas[r.group] != r {
		return false
	}
	raftIsWaiting := false
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		raftIsWaiting = raftIsWaiting || (id == c.to && pr.State == tracker.StateSnapshot)
	})
	return raftIsWaiting && r.rn.BasicStatus().GetTerm() == c.term
}

// stop cancels the catch-up by detaching it from its follower.
func (c *catchUp) stop() {
	if p := c.r.followers[c.to]; p != nil && p.catchUp == c {
		p.catchUp = nil
	}
}

// pruneCatchUps discards the catch-ups that Raft is no longer waiting for, for example after a
// leader change.
func (h *Host) pruneCatchUps() {
	h.catchUps = slices.DeleteFunc(h.catchUps, func(c *catchUp) bool {
		if c.running() {
			return false
		}
		c.stop()
		return true
	})
}

// sendAppend queues an append for entries, which must directly follow index c.sent.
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

// fallBack abandons the catch-up and sends the snapshot that Raft originally requested.
func (c *catchUp) fallBack(cause error) {
	r := c.r
	c.stop()
	p := r.stateOf(c.to)
	p.snapshotFrom = r.log.offset
	r.outgoing = append(r.outgoing, &raftpb.Message{Type: raftpb.MsgSnap.Enum(), To: &c.to, From: &r.id, Term: &c.term})
	r.markDirty()

	node, _ := r.nodeOf(c.to)
	logger := r.host.o.Logger.With("group", r.group, "to", node, "index", c.sent+1)
	switch {
	case !errors.Is(cause, fs.ErrNotExist):
		logger.Error("cannot read the log from disk, so a replica needs a snapshot", "err", cause,
			"do", "check this node's disk, and run BGREWRITEAOF here to replace the log before the next restart")
		r.log.onDisk.dropBefore(c.sent + 1)
	case c.sent > 0 && !p.reasonLogged:
		// Skip the message for new replicas, which always need a snapshot, and for retries of a
		// failed snapshot.
		logger.Info("a replica needs a snapshot, because the log on disk no longer has the entries that it needs")
		p.reasonLogged = true
	}
}

// receive processes the follower's reply to an append or a heartbeat.
func (c *catchUp) receive(m *raftpb.Message) {
	index := m.GetIndex()
	switch {
	case m.GetType() == raftpb.MsgHeartbeatResp:
		// The probe is sent behind the in-flight appends, so it detects a lost append or reply
		// without the need for a timeout.
		c.probe()
	case !m.GetReject():
		// The follower's log matches up to index. Each acknowledged append frees its share of the
		// window and enlarges the window by the same amount.
		c.match = max(c.match, index)
		c.probing = c.probing && index < c.sent
		c.sent = max(c.sent, min(index, c.r.log.offset))
		for c.inflight.Len() > 0 && c.inflight.Items()[0].last <= index {
			bytes := c.inflight.Pop().bytes
			c.inflightBytes -= bytes
			c.window += bytes
		}
	case index <= c.match, c.probing && index != c.sent:
		// Ignore a stale rejection.
	default:
		// If the follower has accepted nothing since the window was last reset, delay the next
		// read, because it may keep rejecting a large entry.
		if c.window == minWindow {
			c.readAt = c.r.host.now + c.inflightBytes/slowDiskBytesPerMs
		}
		// Rewind to the last entry that the two logs might share, and probe from there.
		disk := &c.r.log.onDisk
		hint := min(m.GetRejectHint(), index-1)
		if applied := m.GetCommit(); applied >= hint {
			// After a restart, the on-disk log may start exactly at the first entry that the
			// follower needs, in which case the term of the preceding entry is unknown. That entry
			// is committed, so the term that the follower reports for it can be trusted.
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

// requestRead adds a LogRead to fx that covers every lagging follower with free space in its
// window. It does nothing while another read is in progress.
func (h *Host) requestRead(fx *Effects) {
	if len(h.catchUps) == 0 || h.reading {
		return
	}
	q := &LogRead{maxBytes: h.o.CatchUpBytes}
	for _, c := range h.catchUps {
		if c.r.catchUpOf(c.to) != c {
			continue
		}
		// Bytes in flight to a stuck follower are not counted, so that a large entry cannot block
		// other followers.
		if h.now-c.sentAt < StuckMs {
			q.maxBytes -= c.inflightBytes
		}
		// Each follower is limited to an equal share of Options.CatchUpBytes, and is served again
		// once at least half of its window is free.
		window := max(min(c.window, h.o.CatchUpBytes/int64(len(h.catchUps))), 1)
		disk := c.r.log.onDisk
		if c.probing || c.inflightBytes > window/2 || c.sent >= disk.last || h.now < c.readAt {
			continue
		}
		// The read runs on another goroutine, so it needs a private copy of the term table.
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

// LogWasRead processes the results of a LogRead after its Run method has returned. The caller must
// call Work next.
func (h *Host) LogWasRead(q *LogRead) {
	h.reading = false
	for _, e := range q.ranges {
		c := e.catchUp
		switch from := e.next - uint64(len(e.entries)); {
		case !c.running():
			c.stop()
		case c.probing || from != c.sent+1:
			// The follower's position changed during the read, so the result is discarded.
		case syserr.Is(e.err, syserr.OutOfDescriptors):
			// Running out of file descriptors is temporary, so retry later instead of sending a
			// snapshot.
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

// sendEntries splits entries into appends of limited size and queues them.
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

// catchUpOf returns the catch-up in progress for follower id, or nil if there is none.
func (r *replica) catchUpOf(id uint64) *catchUp {
	if p := r.followers[id]; p != nil {
		return p.catchUp
	}
	return nil
}

// Every replica retains its log for the member that is furthest behind, because any replica may be
// the leader by the time that member returns. Only the leader tracks the members' progress, so it
// includes the index in its heartbeats.

// lowestNeeded returns the index after which some member of the group still needs the log, or zero
// if that index is unknown. It must be called on the leader. Inactive members are considered only
// if withAbsent is set and the entries that they need are still on disk.
func (r *replica) lowestNeeded(withAbsent bool) uint64 {
	lowest := r.commit
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		// Until the follower replies, a new leader uses the index that the previous leader
		// reported.
		index := cmp.Or(pr.Match, r.needed)
		if p := r.followers[id]; p != nil {
			index = max(index, p.snapshotFrom)
		}
		tooFarBehind := index != 0 && index < r.log.onDisk.first()
		if r.active(id, &pr) || (withAbsent && !tooFarBehind) {
			lowest = min(lowest, index)
		}
	})
	return lowest
}

// LogNeeded returns the index after which other replicas may need the group's on-disk log, or zero
// if that index is unknown. needed is false if they do not need any part of the log. Unless
// withAbsent is set, only followers that are in contact with this replica are considered.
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

// LogTruncated tells the host that the group's entries up to index are no longer retained for other
// replicas.
func (h *Host) LogTruncated(group uint32, index uint64) {
	if r := h.replicas[group]; r != nil {
		r.compact(index)
		r.log.onDisk.dropBefore(index)
	}
}
