package node

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Intervals and limits of the sweeper. It locks a stripe only for the time of sweepBatch entries (some tens
// of microseconds).
const (
	sweepEvery      = 100 * time.Millisecond
	sweepBatch      = 256
	clockEntryEvery = time.Second
	// reclaimEvery is the interval of the entries that let a group without memory for replies drop old ones.
	reclaimEvery = 250 * time.Millisecond
	// restAfter is the number of rounds in which a partition is still swept after its replica has left,
	// so that the table frees its memory. Later, it shares one sweep in each round with all others.
	restAfter = 600
)

// sweeper deletes expired entries in small steps, on a goroutine of its own.
type sweeper struct {
	n          *Node
	list       sweepList
	states     []sweepState  // index: partition
	expired    atomic.Uint64 // deleted entries
	clockJumps atomic.Uint64 // jumps of the system clock; see monoclock.Clock.Jumped
}

// sweepState is what the sweeper remembers of one partition.
type sweepState struct {
	sweepable
	clockEntryAt time.Time // of the last entry without effect
}

func (s *sweeper) init(n *Node) {
	s.n, s.states = n, make([]sweepState, len(n.partitions))
	s.list.until = make([]int, len(n.partitions))
}

func (s *sweeper) run() {
	n := s.n
	next, full := 0, false
	for round := 0; ; round++ {
		select {
		case <-n.stop:
			return
		case <-n.clock.Next(sweepEvery):
		}
		began := n.opts.Clock()
		if by := n.now.Jumped(); by != 0 {
			s.clockJumps.Add(1)
			n.logger.Warn("the system clock has jumped: keys expire by the new time",
				"by", time.Duration(by)*time.Millisecond)
		}
		n.backups.Expire(began)
		if n.limit.Evictor.Needed() { // no write may follow the one that has exceeded the limit
			n.limit.Evictor.Wake()
		}
		all := n.Present()
		list := s.list.update(all, round, n.TakeModeChange())
		n.limit.Clients.Tick(s.list.replicas, len(all))
		s.forwardAcks(list)
		// A very large table may still have memory to free after restAfter rounds.
		if p := all[round%len(all)]; s.list.until[p.Number] <= round && !p.Stalled() {
			s.sweep(p, &s.states[p.Number], began)
		}
		for range list {
			next %= len(list)                 // it may have become shorter
			if p := list[next]; p.Stalled() { // the other partitions must not wait for it
				full = full || n.limit.TableFull()
			} else {
				s.sweep(p, &s.states[p.Number], began)
				full = full || p.Table.Full()
			}
			next++
			if next == len(list) {
				n.limit.SetTableFull(full)
				next, full = 0, false
			}
			if n.opts.Clock().Sub(began) > n.opts.SweepBudget {
				break
			}
		}
	}
}

// sweepList has the partitions that the sweeper visits in each round: those with a replica on this node,
// and those whose replica has just left. In a large cluster, they are a small part of all.
type sweepList struct {
	until      []int // by partition: the round from which it is no longer listed
	partitions []*partition.Partition
	replicas   int // how many of them have a replica here
	total      int // the partitions of the cluster
}

// update returns the list for a round. It looks at all partitions only after a change, and once in
// restAfter rounds.
func (l *sweepList) update(all []*partition.Partition, round int, modeChanged bool) []*partition.Partition {
	if !modeChanged && l.total == len(all) && round%restAfter != 0 {
		return l.partitions
	}
	l.partitions, l.replicas = nil, 0
	l.total = len(all)
	for _, p := range all {
		l.until[p.Number] = min(l.until[p.Number], round+restAfter)
		if p.Mode() != partition.ModeAbsent {
			l.until[p.Number] = math.MaxInt
			l.replicas++
		}
		if l.until[p.Number] > round {
			l.partitions = append(l.partitions, p)
		}
	}
	return l.partitions
}

// sweep deletes expired entries of p and frees unused memory of its table. It deletes only entries that are
// expired by the log's time. Otherwise a later write with an earlier time stamp could find the entry on
// some replicas but not on others. If entries are expired only by the node's clock, and no write advances
// the log's time, sweep proposes an entry without effect. The same entry sets the log's time back after a
// wrong clock has moved it far ahead, and frees the replies of expired sessions, and
// old ones for which the node has no room.
func (s *sweeper) sweep(p *partition.Partition, state *sweepState, began time.Time) {
	n := s.n
	now := n.Now()
	due := n.standby.ExpiryTime(now)
	var limit store.SweepLimit
	var stale bool
	p.Locked(func(g *statemachine.Group) {
		limit = state.limit(n, p, g)
		stale = g.LogTime().Ahead(now) && p.Locks() == nil || g.NeedsPurge(due)
	})
	p.UpdateMemory()
	swept := p.SweepTable(limit, due, sweepBatch)
	s.expired.Add(uint64(swept.Removed))
	s.removeWatched(p, now, swept.Kept)
	s.sweepFields(p, now)
	since := began.Sub(state.clockEntryAt)
	reclaims := since >= reclaimEvery && p.Clients().MustReclaim()
	if !reclaims && (!swept.Due && !stale || since < clockEntryEvery) || !n.Leads(p) {
		return
	}
	state.clockEntryAt = began
	entry := command.AppendClock(command.Begin(nil))
	if reclaims {
		command.SetReplyBudget(entry, command.ReplyBudget{}) // Submit fills it in
	}
	pos, err := n.Submit(p, now, entry, nil)
	if err != nil {
		n.logger.Debug("log time not moved on", "partition", p.Number, "err", err)
		return
	}
	n.FlushLog(pos) // after an error, the process ends
}

// removeWatched removes expired keys that clients watch. The partition's leader does it with a
// write, so that all replicas record the change at the same index.
func (s *sweeper) removeWatched(p *partition.Partition, now int64, keys [][]byte) {
	n := s.n
	keys = withoutLocked(p, keys)
	if len(keys) == 0 || !n.Leads(p) {
		return
	}
	entry := command.Begin(nil)
	for _, key := range keys { // version 0: only if it has still expired
		entry = command.AppendDelete(entry, key, command.DeleteOp{Flags: command.IfVersion})
	}
	command.SetCount(entry, len(keys))
	pos, err := n.Submit(p, now, entry, nil)
	if err != nil {
		n.logger.Debug("watched keys that have expired are not removed yet", "partition", p.Number, "err", err)
		return
	}
	s.expired.Add(uint64(len(keys)))
	n.FlushLog(pos) // after an error, the process ends
}

// withoutLocked removes the keys that a pending batch has locked. Their writes would pile up.
func withoutLocked(p *partition.Partition, keys [][]byte) [][]byte {
	if l := p.Locks(); l != nil {
		return slices.DeleteFunc(keys, l.HasKey)
	}
	return keys
}

// fieldWrites is the maximum number of writes in one step that remove expired fields of a hash.
const fieldWrites = 16

// sweepFields removes expired fields of hashes, so that their memory is free even if no client
// writes to the hash any more. The partition's leader does it with writes, because the fields of a
// hash must be the same on all replicas.
func (s *sweeper) sweepFields(p *partition.Partition, now int64) {
	n := s.n
	keys := p.Table.SeenExpired() // one write for each
	if !n.Leads(p) {
		return
	}
	found, fields := p.Table.ExpiredFields(n.standby.ExpiryTime(now), sweepBatch)
	keys = slices.DeleteFunc(keys, func(key []byte) bool { return fields > 0 && bytes.Equal(key, found) })
	for range min((fields+command.ExpiredAtOnce-1)/command.ExpiredAtOnce, fieldWrites) {
		keys = append(keys, found)
	}
	var until uint64
	for _, key := range withoutLocked(p, keys) {
		pos, err := n.Submit(p, now, command.AppendRemoveExpired(command.Begin(nil), key), nil)
		if err != nil {
			n.logger.Debug("expired fields not removed", "partition", p.Number, "err", err)
			break
		}
		until = max(until, pos)
	}
	n.FlushLog(until) // after an error, the process ends
}

// sweepable tracks which entries of a partition the sweeper may remove: those that are safe in the
// log. So a read that does not find such an entry depends on nothing that a power cut could undo.
type sweepable struct {
	safe  store.SweepLimit
	later store.SweepLimit // for a later round: safe when the log is safe up to pos
	pos   uint64
}

// limit returns the limit for a round of the sweeper. While the newest entries are not safe, these
// are the entries before an earlier round. The partition is locked.
func (s *sweepable) limit(n *Node, p *partition.Partition, g *statemachine.Group) store.SweepLimit {
	limit := s.safeLimit(n, p, g)
	limit.Keep = g.Watched()
	// A watch that begins during the sweep must not miss a key that expires later.
	limit.Time = min(limit.Time, g.State().Stamp)
	return limit
}

func (s *sweepable) safeLimit(n *Node, p *partition.Partition, g *statemachine.Group) store.SweepLimit {
	if p.Mode() == partition.ModeRaft { // applied entries are committed
		return store.SweepLimit{Version: math.MaxUint64, Time: math.MaxInt64}
	}
	if n.Safe(s.pos) {
		s.safe = s.later
		state := g.State()
		s.later, s.pos = store.SweepLimit{Version: state.Index, Time: state.Stamp}, p.Latest()
		if n.Safe(s.pos) {
			s.safe = s.later
		}
	}
	return s.safe
}

// forwardAcks writes the recent acknowledgements to the partitions in which they free large replies.
func (s *sweeper) forwardAcks(all []*partition.Partition) {
	n := s.n
	acks := n.limit.Clients.TakeAcks()
	if len(acks) == 0 {
		return
	}
	var until uint64
	for _, p := range all {
		if !p.Clients().Keeps(statemachine.KeptLarge) || !n.Leads(p) || p.Stalled() {
			continue
		}
		var useful []command.Session
		p.Locked(func(g *statemachine.Group) { useful = g.Acknowledgements(acks) })
		for _, id := range useful {
			pos, err := n.Submit(p, n.Now(), command.AppendClock(command.BeginSession(nil, id)), nil)
			if err != nil {
				break // the replies are dropped later
			}
			until = max(until, pos)
		}
	}
	n.FlushLog(until) // after an error, the process ends
}

// Expired returns the number of deleted entries.
func (s *sweeper) Expired() uint64 { return s.expired.Load() }

// ClockJumps returns how often the system clock has jumped.
func (s *sweeper) ClockJumps() uint64 { return s.clockJumps.Load() }
