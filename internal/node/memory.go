package node

import (
	"errors"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// The memory limit applies to store.Memory.Data. A write that adds data meets these checks:
//
//	the data exceeds the limit, and no key can be evicted     refused: OverMemoryLimit
//	the write alone would take the data far above the limit   refused: fits
//	eviction, a snapshot or housekeeping lags behind          waits (wal.ErrBusy): strained
//	proposed writes will use up the room when applied         waits: reservations
//
// A follower must apply everything that its leader has logged, even above its own limit. So nodes
// broadcast their state (memoryFlags), and a leader refuses, delays or evicts on behalf of every replica.
//
// As in Redis, the first check does not apply to a script with the flag allow-oom, nor after the first
// write of a script. A cluster stops such scripts when a follower has 4/3 of its limit.

// ErrMemoryLimit refuses a write that would add data to a node at its memory limit. Nothing was executed.
var ErrMemoryLimit = errors.New(
	"a node with a copy of this partition has reached its memory limit; delete something or raise memory-limit there")

// memoryLimit decides whether this node has memory for more data.
type memoryLimit struct {
	memory  *store.Memory
	evictor *evictor
	full    atomic.Bool   // a table has used up its addresses; see store.Table.Full
	refused atomic.Uint64 // writes refused at the memory limit

	// Bytes that writes will add: proposed entries, their computed results, and running scripts.
	proposed, computed, scripts atomic.Int64
}

// minMemoryLimit is the smallest memory limit that allows any data. Programs set less, such as
// maxmemory 1, to refuse all writes.
const minMemoryLimit = 1 << 20

// slack returns by how much the data may exceed a limit before writes wait for the evictor.
func slack(limit int64) int64 { return limit / 32 }

// ceiling returns the most data that a single large write may lead to without eviction.
func ceiling(limit int64) int64 { return limit + limit/4 }

// over reports whether this node has reached its memory limit, or whether a table cannot grow any more.
func (l *memoryLimit) over() bool { return l.memory.Over() || l.full.Load() || l.belowMinimum() }

// belowMinimum reports whether the limit is below minMemoryLimit. Such a limit refuses all growth,
// whatever the size of the data.
func (l *memoryLimit) belowMinimum() bool {
	limit := l.memory.Limit()
	return limit > 0 && limit < minMemoryLimit
}

// farOver reports whether the data exceeds the limit by more than the slack.
func (l *memoryLimit) farOver() bool {
	limit := l.memory.Limit()
	return limit > 0 && l.memory.Data() > limit+slack(limit)
}

// OverMemoryLimit reports whether this node refuses writes that add data, and counts the refusal.
func (n *Node) OverMemoryLimit() bool {
	over := n.MemoryFull()
	if over {
		n.limit.refused.Add(1)
	}
	return over
}

// AboveMemoryCeiling is OverMemoryLimit for replayed writes, which may exceed the limit by a quarter.
func (n *Node) AboveMemoryCeiling() bool {
	l := &n.limit
	return (l.full.Load() || l.belowMinimum() || l.memory.Data() > ceiling(l.memory.Limit())) && n.OverMemoryLimit()
}

// MemoryFull is OverMemoryLimit for a caller that refuses nothing. Both may evict keys, so the caller
// must hold no lock.
func (n *Node) MemoryFull() bool {
	if n.memory.GenerationLate() && n.Ready() {
		n.memory.NextGeneration(n.tables())
	}
	return n.limit.over() && (n.limit.full.Load() || !n.evictor.makesRoom())
}

// strained reports whether writes that add data must wait for the evictor or for the tables' upkeep.
// Sessions evict by themselves (makesRoom), but only for a bounded time.
func (l *memoryLimit) strained() bool {
	limit := l.memory.Limit()
	return limit >= minMemoryLimit &&
		(l.memory.UnderPressure() || l.memory.Data() > ceiling(limit) && l.evictor.canEvict())
}

// fits reports whether writes may add so many bytes at once, and counts the refusal. With eviction, they
// must leave a quarter of the limit to the other keys.
func (l *memoryLimit) fits(bytes int64) bool {
	limit := l.memory.Limit()
	switch {
	case bytes <= slack(limit), l.memory.Data()+bytes <= ceiling(limit):
		return true
	case l.evictor.enabled() && bytes <= limit/4*3 && l.evictor.evictable() >= l.memory.Data()+bytes-limit:
		return true
	}
	l.refused.Add(1)
	return false
}

// MemoryClaim is the memory that a script or transaction will need when it commits. The zero value
// claims nothing.
type MemoryClaim struct{ bytes int64 }

// ClaimMemory sets a claim to a number of bytes; 0 ends it. It returns false if the claims of all
// scripts together do not fit in the memory limit. A small claim always succeeds, so that the limit does
// not stop an ordinary script halfway.
func (n *Node) ClaimMemory(c *MemoryClaim, bytes int64) bool {
	l := &n.limit
	if limit := l.memory.Limit(); limit < minMemoryLimit || bytes <= slack(limit) {
		bytes = 0
	}
	more := bytes - c.bytes
	if more == 0 {
		return true
	}
	if all := l.scripts.Add(more); more > 0 && !l.fits(all) {
		l.scripts.Add(-more)
		return false
	}
	c.bytes = bytes
	return true
}

// admitSolo returns an error if a write to partitions without peers must wait or is refused. The
// partitions are locked.
func (l *memoryLimit) admitSolo(parts ...Part) error {
	limit := l.memory.Limit()
	if limit < minMemoryLimit {
		return nil
	}
	strained := l.strained()
	if len(parts) == 1 && !strained && int64(len(parts[0].Entry)) <= slack(limit) &&
		parts[0].Partition.commands.Plain(parts[0].Entry) {
		return nil
	}
	var all command.Growth
	for i := range parts {
		p := parts[i].Partition
		g := p.estimator.Estimate(p.Table, parts[i].Entry, 0)
		all.Adds, all.Offered = all.Adds || g.Adds, all.Offered || g.Offered
		all.Least += g.Least
	}
	switch {
	case !all.Adds, all.Offered: // the offered value may itself cause the shortage, and only this write releases it
		return nil
	case strained:
		return wal.ErrBusy
	case !l.fits(all.Least):
		return ErrMemoryLimit
	}
	return nil
}

// smallEntry is the size up to which the estimate of a plain entry does not read the table.
const smallEntry = 16 << 10

// admitProposal is admitSolo for a Raft group. It returns what the entry must reserve.
func (l *memoryLimit) admitProposal(p *Partition, entry []byte) (r reservation, err error) {
	limit := l.memory.Limit()
	if limit < minMemoryLimit {
		return r, nil
	}
	// Behind a long entry, the estimate could block on a stripe, and reservations would delay other partitions.
	small := len(entry) <= smallEntry && p.reserved.bytes <= slack(limit)/4 && p.commands.Plain(entry)
	if !small && p.Stalled() {
		return r, wal.ErrBusy
	}
	g := p.estimator.Estimate(p.Table, entry, p.reserved.bytes)
	if !g.Adds {
		return reservation{active: true}, nil
	}
	// The bound of a computed result is often far too high, so it delays only other such commands.
	pending := l.proposed.Load()
	if g.Computed > 0 {
		pending += l.computed.Load()
	}
	switch {
	case l.memory.UnderPressure(), l.farOver() && l.evictor.canEvict():
		return r, wal.ErrBusy
	case pending > 0 && l.memory.Data()+pending > limit+slack(limit):
		return r, wal.ErrBusy
	case !l.fits(g.Least):
		return r, ErrMemoryLimit
	}
	return reservation{active: true, proposed: int64(len(entry)), computed: g.Computed}, nil
}

// maintainMemory is the goroutine for store.Memory.Maintain. It ends with the node.
func (n *Node) maintainMemory() {
	for {
		select {
		case <-n.stop:
			return
		case <-n.memory.Due():
			n.memory.Maintain(n.tables())
		}
	}
}

// tables returns the tables that can be locked without a long wait.
func (n *Node) tables() []*store.Table {
	var tables []*store.Table
	for _, p := range n.unstalled() {
		tables = append(tables, p.Table)
	}
	return tables
}
