package search

import (
	"cmp"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/rows"
)

// cursorTable holds the FT.AGGREGATE cursors that were opened on this node. Any node may execute
// FT.CURSOR, so a read arrives here as two requests. cursorFetch returns the next rows without
// consuming them, and cursorAdvance consumes them once the sender has built its reply (see
// cursor.go).
//
// A cursorTable is safe for concurrent use.
type cursorTable struct {
	buffers *budget.Budget

	mu   sync.Mutex
	byID map[uint64]*cursor // guarded by mu, as are the cursors themselves
}

// cursor holds the rows of an FT.AGGREGATE result that follow the first page.
type cursor struct {
	rows.CursorOptions
	owner string // database and user
	query []byte // encoded index definition and arguments
	saved []string
	bytes int

	usedAt      time.Time
	next        int    // index of the first unread row
	lastReadKey string // idempotency key of the last read
	previous    int    // value of next before the last read
}

// A cursor ID has 53 bits, so that JavaScript clients can represent it exactly. It consists of a
// hash of the node's ID and a random number. The random part prevents a restarted node from
// mistaking an old ID for one of its new cursors.
const (
	nodeBits   = 16
	randomBits = 37
)

func hashOfNode(id ring.NodeID) uint64 { return uint64(crc32.ChecksumIEEE(id[:]) % (1 << nodeBits)) }

// errCursorMemory is returned if a cursor does not fit in the buffer budget. It is shared and must
// not be modified.
var errCursorMemory = resp.Err("there is no memory left for another cursor: narrow the query, " +
	"delete unused cursors with FT.CURSOR DEL, or raise buffer-limit or the server's memory")

// open adds a cursor to the table and returns its ID.
func (t *cursorTable) open(c *cursor, self ring.NodeID) (id uint64, err error) {
	const cursorBytes, rowBytes = 512, 32
	c.usedAt = time.Now()
	c.bytes = cursorBytes + len(c.owner) + len(c.query)
	for _, row := range c.saved {
		c.bytes += rowBytes + len(row)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.buffers.Pool.Take(c.bytes) {
		return 0, errCursorMemory
	}
	for id == 0 || t.byID[id] != nil {
		id = hashOfNode(self)<<randomBits | rand.Uint64N(1<<randomBits)
	}
	t.byID[id] = c
	return id, nil
}

func (t *cursorTable) deleteLocked(id uint64) {
	t.buffers.Pool.Give(t.byID[id].bytes)
	delete(t.byID, id)
}

func (c *cursor) isExpired() bool { return time.Since(c.usedAt) > c.MaxIdle }

// expire frees the cursors that have been idle for too long.
func (t *cursorTable) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, c := range t.byID {
		if c.isExpired() {
			t.deleteLocked(id)
		}
	}
}

// These are the operations in an exchange.Cursor request. The reply is empty if the node does not
// have the cursor, or if the cursor belongs to a different owner.
const (
	cursorFetch   = iota // returns start, count, the query and the rows
	cursorAdvance        // returns whether the fetched rows were still the next ones
	cursorDelete         // returns true
)

// cursorRequest is the part of an exchange.Cursor request that follows the operation.
type cursorRequest struct {
	id    uint64
	owner string
	key   string // idempotency key; a retried read returns the same rows
	start int    // cursor position returned by cursorFetch
	skip  int    // rows after start to skip because their documents are gone
	count int    // rows to read; 0 means the same as in the last read
}

func (r *cursorRequest) encode(operation int) (out exchange.Writer) {
	out.Int(operation)
	out.Number(r.id)
	out.String(r.owner)
	out.String(r.key)
	return varint.Append(out, uint64(r.start), uint64(r.skip), uint64(r.count))
}

// serve handles an exchange.Cursor request.
func (t *cursorTable) serve(in *exchange.Reader) ([]byte, error) {
	operation := in.AtMost(cursorDelete)
	// The fields are id, owner, key, start, skip and count, as written by encode.
	r := cursorRequest{in.Number(), string(in.Bytes()), string(in.Bytes()), in.Int(), in.Int(), in.Int()}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.byID[r.id]
	// A read that started before the cursor expired may still advance it, unless the cursor has
	// already been freed.
	if in.Failed || c == nil || c.owner != r.owner || (c.isExpired() && operation != cursorAdvance) {
		return nil, in.Err()
	}
	c.usedAt = time.Now()
	start := c.next
	// A retry of the last read starts at the same position, so that it returns the same rows.
	if r.key == c.lastReadKey {
		start = c.previous
	}
	count := cmp.Or(r.count, c.Count)
	first := start + min(r.skip, len(c.saved)-start)
	page := c.saved[first:][:min(count, len(c.saved)-first)]

	var out exchange.Writer
	switch {
	case operation == cursorFetch:
		out.Int(start)
		out.Int(count)
		out = varint.AppendStrings(append(out, c.query...), page)
	// Another read has advanced the cursor since this one fetched its rows.
	case operation == cursorAdvance && r.start != start:
		out.Bool(false)
	// A page that is not full is the last one, so advancing past it also deletes the cursor.
	case operation == cursorDelete || len(page) < count:
		t.deleteLocked(r.id)
		out.Bool(true)
	default:
		c.lastReadKey = r.key
		c.previous = start
		c.next = first + count
		c.Count = count
		out.Bool(true)
	}
	return out, nil
}
