package server

import (
	"errors"
	"math/bits"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Layout of a scan cursor, see docs/protocol.md:
//
//	63     48 47 34 33            0
//	partition | tag | place in table
//
// The place is the upper part of the table's own cursor. It is rounded down, so some entries may be
// returned twice. Each table has its own order, and the tag says to which table a place belongs. If the tag
// does not match, the scan starts the partition again, so that no entry is missed. This happens after a
// restart, or if another node continues the scan. So clients can use a cursor on every node.
//
// At the start of a partition, tag and place are 0. Cursor 0 starts a scan, and as a result it means the
// end. With many partitions, the last bits of a place are 0, and RESP clients get the cursor without them:
// see cursorSpare.
const (
	cursorBits = 48
	placeBits  = 34
	placeMask  = 1<<placeBits - 1
	tagBits    = cursorBits - placeBits
)

// tagOf returns the tag of a table. Two tables have the same tag with a probability of 1 in 8,192. It is
// never 0.
func tagOf(t *store.Table) uint64 { return t.Hash(nil)>>(64-tagBits) | 1 }

// walk visits about limit entries of a table. inner holds the lower bits of the cursor; walk returns those
// of the next cursor, or 0 at the end. The last spare bits of the result are 0.
func walk(t *store.Table, only *store.Filter, inner uint64, spare, limit int, visit func(*store.Entry)) (next uint64) {
	place := uint64(0)
	if inner>>placeBits == tagOf(t) {
		place = inner & placeMask
	}
	at := place << tagBits
	for {
		if at = t.ScanOnly(only, at, limit, visit); at == 0 {
			return 0
		}
		if next = at >> tagBits >> spare << spare; next > place { // otherwise the scan would not make progress
			return tagOf(t)<<placeBits | next
		}
	}
}

// emptyPartitions is the maximum number of partitions without a visited entry in one call of scan.
const emptyPartitions = 256

// cursorAt splits a cursor into its partition and the other bits.
func cursorAt(cursor uint64) (partition int, inner uint64) {
	return int(cursor >> cursorBits), cursor & (1<<cursorBits - 1)
}

// cursorOf is the reverse of cursorAt. It returns 0 after the last partition.
func (s *Server) cursorOf(partition int, inner uint64) uint64 {
	if partition >= s.partitionCount() {
		return 0
	}
	return uint64(partition)<<cursorBits | inner
}

// scan visits about limit entries, starting at cursor, in the partitions for which shown returns true. It
// returns the next cursor, or 0 at the end. An entry that exists during the whole scan is visited at least
// once. visit is called with a stripe locked, and also gets expired entries.
func (s *Server) scan(only *store.Filter, cursor uint64, limit int,
	shown func(*node.Partition) bool, visit func(*store.Entry),
) (next uint64) {
	at, inner := cursorAt(cursor)
	visited, mostSkipped := 0, only.Skipped+store.MaxSkipped
	counted := func(e *store.Entry) {
		visited++
		if s.belongs(e, at) {
			visit(e)
		}
	}
	for range emptyPartitions {
		if at >= s.partitionCount() {
			return 0
		}
		if p := s.partitions[at]; shown(p) {
			inner = walk(p.Table, only, inner, s.cursorSpare, max(limit-visited, 1), counted)
		} else {
			inner = 0
		}
		if inner == 0 {
			at++
		}
		if visited >= limit || inner != 0 || only.Skipped >= mostSkipped {
			break
		}
	}
	return s.cursorOf(at, inner)
}

// belongs reports whether an entry in a partition's table is still its own. After a split, the table has copies of the moved entries until it has
// deleted them. A single node has no splits.
func (s *Server) belongs(e *store.Entry, partition int) bool {
	return !s.local.Clustered() || s.slots.Load().Of(e.Key) == partition
}

// scanWithin is scan within the cursor's partition. At its end, the next cursor is the start of the next
// partition.
func (s *Server) scanWithin(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	at, inner := cursorAt(cursor)
	own := func(e *store.Entry) {
		if s.belongs(e, at) {
			visit(e)
		}
	}
	if inner = walk(s.partitions[at].Table, only, inner, s.cursorSpare, max(limit, 1), own); inner == 0 {
		at++
	}
	return s.cursorOf(at, inner)
}

// keys returns the number of entries of one database, or of all (database.All), in the partitions for which shown
// returns true. It includes expired entries that are not deleted yet.
func (s *Server) keys(db int, shown func(*node.Partition) bool) (n int64) {
	if db != database.All {
		return int64(s.databases(shown)[db].Entries)
	}
	for _, p := range s.present() {
		if shown(p) {
			n += int64(p.Table.Len())
		}
	}
	return n
}

// databases returns the number of entries in each database. It counts again if SWAPDB has exchanged two of them meanwhile.
func (s *Server) databases(shown func(*node.Partition) bool) (all [database.Count]store.Count) {
	for {
		swaps := s.swaps.Load()
		for _, p := range s.present() {
			if !shown(p) {
				continue
			}
			for db, n := range p.Table.Databases() {
				all[db].Entries += n.Entries
				all[db].Expiring += n.Expiring
			}
		}
		if s.swaps.Load() == swaps {
			return all
		}
		clear(all[:])
	}
}

// randomKey returns a key from the shown partitions that belongs to the user and database of keys, or nil. Each partition is chosen by its size, and a
// place in it by chance. Behind a million entries of other databases or users it gives up.
func (s *Server) randomKey(shown func(*node.Partition) bool, keys *keyList) []byte {
	const atOnce, most = 16, 1 << 20 // entries
	n := s.keys(keys.db, shown)
	if n == 0 {
		return nil
	}
	first, partitions := 0, s.present()
	for at := rand.Int64N(n); first < len(partitions)-1; first++ {
		p := partitions[first]
		if at -= s.keys(keys.db, func(q *node.Partition) bool { return q == p && shown(p) }); at < 0 {
			break
		}
	}
	cursor := rand.Uint64N(1<<placeBits) << tagBits
	only := store.Filter{Database: keys.db}
	for i, looked := 0, 0; i <= len(partitions) && looked+only.Skipped < most; looked += atOnce { // the first partition comes again at the end
		if p := partitions[(first+i)%len(partitions)]; shown(p) {
			cursor = p.Table.ScanOnly(&only, cursor, atOnce, func(e *store.Entry) {
				if s.belongs(e, p.Number) {
					keys.visit(e)
				}
			})
		} else {
			cursor = 0
		}
		if found := len(keys.ends); found > 0 {
			return append([]byte{}, keys.key(rand.IntN(found))...) // the empty key is not nil
		}
		if cursor == 0 {
			i++
		}
	}
	return nil
}

// listing decides which partitions belong to a RESP client's listing or count, and whether any are missing.
// It is not safe for concurrent use.
type listing struct {
	node  Node
	shown func(*node.Partition) bool
	// strict: a partition without a known leader counts as missing. A node without connection to the others
	// leads nothing, and an empty result would be wrong.
	strict bool
	gap    bool // a partition is missing
}

// listing returns the listing for the session's present settings.
func (s *respSession) listing() *listing {
	return &listing{node: s.srv.node, shown: s.shown(), strict: s.clustered && !s.reads.fromReplicas}
}

// has reports whether the entries of p belong to the listing.
func (l *listing) has(p *node.Partition) bool {
	if l.shown(p) {
		return true
	}
	if l.strict && errors.Is(l.node.Leader(p), node.ErrNoLeader) {
		l.gap = true
	}
	return false
}

// errGap refuses a listing with missing partitions. Never change it.
var errGap = &resp.Error{Code: "CLUSTERDOWN", Text: "The leaders of some partitions are unknown, and their keys would be missing: try again in a moment, or read from replicas (READONLY)"}

// shown returns which partitions a client's scans and counts include. In a cluster, these are the
// partitions that this node leads, so that the results of all nodes add up to everything. For a client that
// reads from replicas, these are the partitions that this node has.
func (s *Session) shown() func(*node.Partition) bool {
	n := s.srv.node
	switch {
	case !s.clustered:
		return allPartitions
	case s.reads.fromReplicas:
		return n.Holds
	}
	return n.Leads
}

// maxCursor is the largest cursor for RESP clients: 2^53 - 1. JavaScript clients such as node-redis 4
// convert cursors to numbers, which are exact only up to there. With larger cursors they would scan
// forever.
const maxCursor = 1<<53 - 1

// cursorSpare returns how many of the lowest bits are always 0 in the cursors of a scan with this number of
// partitions. RESP clients get cursors without these bits, so that they do not exceed maxCursor.
func cursorSpare(partitions int) int {
	const others, exact = 48, 53
	return max(0, bits.Len(uint(partitions-1))+others-exact)
}

// allPartitions shows every partition.
func allPartitions(*node.Partition) bool { return true }
