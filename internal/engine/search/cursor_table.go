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

// cursorTable has the cursors that this node has opened. It is safe for concurrent use.
type cursorTable struct {
	buffers *budget.Budget

	mu   sync.Mutex
	byID map[uint64]*cursor // guarded by mu, like the cursors themselves
}

// cursor has the rows that follow the first page of an FT.AGGREGATE.
type cursor struct {
	rows.CursorOptions
	owner string // the database and the user
	query []byte // the definition of the index, and the arguments
	saved []string
	bytes int

	usedAt   time.Time
	next     int    // the first row that has not been read
	lastRead string // the idempotency key of the last read
	previous int    // next before that read
}

// The id of a cursor has 53 bits, so that JavaScript reads it exactly: a hash of its node, and a random number. That
// number keeps a restarted node from taking an old id for one of its new cursors.
const (
	nodeBits   = 16
	randomBits = 37
)

func hashOfNode(id ring.NodeID) uint64 { return uint64(crc32.ChecksumIEEE(id[:]) % (1 << nodeBits)) }

// errCursorMemory is shared, so never change it.
var errCursorMemory = resp.Err("there is no memory left for another cursor: narrow the query, " +
	"delete unused cursors with FT.CURSOR DEL, or raise buffer-limit or the server's memory")

// open adds a cursor, and returns its id.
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

// The operations of an exchange.Cursor. The answer is empty if the node has no such cursor for the owner.
const (
	cursorFetch   = iota // answers with start, count, the query, and the rows
	cursorAdvance        // answers whether the rows were still the next ones
	cursorDelete         // answers true
)

// cursorRequest is the body of an exchange.Cursor, after the operation.
type cursorRequest struct {
	id    uint64
	owner string
	key   string // a read that is repeated with the same key gets the same rows
	start int    // the position of the cursor that cursorFetch has returned
	skip  int    // rows from there on whose documents are gone
	count int    // rows after those; 0: as many as in the last read
}

func (r *cursorRequest) encode(operation int) (out exchange.Writer) {
	out.Int(operation)
	out.Number(r.id)
	out.String(r.owner)
	out.String(r.key)
	return varint.Append(out, uint64(r.start), uint64(r.skip), uint64(r.count))
}

// serve answers an exchange.Cursor.
func (t *cursorTable) serve(in *exchange.Reader) ([]byte, error) {
	operation := in.AtMost(cursorDelete)
	r := cursorRequest{in.Number(), string(in.Bytes()), string(in.Bytes()), in.Int(), in.Int(), in.Int()}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.byID[r.id]
	// A read that has started in time may finish, unless the cursor is freed already.
	if in.Failed || c == nil || c.owner != r.owner || (c.isExpired() && operation != cursorAdvance) {
		return nil, in.Err()
	}
	c.usedAt = time.Now()
	start := c.next
	if r.key == c.lastRead {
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
	case operation == cursorAdvance && r.start != start:
		out.Bool(false)
	case operation == cursorDelete || len(page) < count:
		t.deleteLocked(r.id)
		out.Bool(true)
	default:
		c.lastRead = r.key
		c.previous = start
		c.next = first + count
		c.Count = count
		out.Bool(true)
	}
	return out, nil
}
