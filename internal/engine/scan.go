package engine

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Layout of a scan cursor, see docs/protocol.md:
//
//	63     48 47 34 33            0
//	partition | tag | place in table
//
// The place is the upper part of the table's own cursor. It is rounded down, so some entries may be
// returned twice. Each table has its own order, and the tag says to which table a place belongs. If
// the tag does not match, the scan starts the partition again, so that no entry is missed. This happens
// after a restart, or if another node continues the scan. So clients can use a cursor on every node.
//
// At the start of a partition, tag and place are 0. Cursor 0 starts a scan, and as a result it means
// the end. With many partitions, the last bits of a place are 0: see request.CursorSpare.
const (
	placeBits = 34
	placeMask = 1<<placeBits - 1
	tagBits   = request.CursorBits - placeBits
	innerMask = 1<<request.CursorBits - 1
)

// tagOf returns the tag of a table. Two tables have the same tag with a probability of 1 in 8,192. It
// is never 0.
func tagOf(t *store.Table) uint64 { return t.Hash(nil)>>(64-tagBits) | 1 }

// scanPartition visits about limit entries of the cursor's partition, and returns the next cursor. At
// the end of the partition, that is the start of the next one, or 0. visit is called with a stripe
// locked, and also gets expired entries.
func (e *Engine) scanPartition(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	number := request.CursorPartition(cursor)
	table, spare := e.partitions[number].Table, request.CursorSpare(len(e.partitions))
	own := func(entry *store.Entry) {
		if e.belongs(entry, number) {
			visit(entry)
		}
	}
	from := uint64(0)
	if cursor&innerMask>>placeBits == tagOf(table) {
		from = cursor & placeMask
	}
	for at := from << tagBits; ; {
		at = table.ScanOnly(only, at, max(limit, 1), own)
		if at == 0 {
			return e.cursorAfter(number)
		}
		if next := at >> tagBits >> spare << spare; next > from { // otherwise the scan would make no progress
			return uint64(number)<<request.CursorBits | tagOf(table)<<placeBits | next
		}
	}
}

// cursorAfter returns the start of the partition after this one; 0 after the last.
func (e *Engine) cursorAfter(partition int) uint64 {
	if partition+1 >= len(e.present()) {
		return 0
	}
	return uint64(partition+1) << request.CursorBits
}

// scan is scanPartition for all partitions for which includes returns true. An entry that exists during
// the whole scan is visited at least once.
func (e *Engine) scan(only *store.Filter, cursor uint64, limit int, includes func(*node.Partition) bool,
	visit func(*store.Entry),
) uint64 {
	const mostPartitions = 256 // in one call, if they are empty
	visited, mostSkipped := 0, only.Skipped+store.MaxSkipped
	counted := func(entry *store.Entry) {
		visited++
		visit(entry)
	}
	for range mostPartitions {
		number := request.CursorPartition(cursor)
		switch {
		case number >= len(e.present()):
			return 0
		case includes(e.partitions[number]):
			cursor = e.scanPartition(only, cursor, limit-visited, counted)
		default:
			cursor = e.cursorAfter(number)
		}
		if cursor == 0 || cursor&innerMask != 0 || visited >= limit || only.Skipped >= mostSkipped {
			break
		}
	}
	return cursor
}

// belongs reports whether an entry in a partition's table is still its own. After a split, the table
// has copies of the moved entries until it has deleted them. A single node has no splits.
func (e *Engine) belongs(entry *store.Entry, partition int) bool {
	return !e.node.Clustered() || e.slots.Load().Of(entry.Key) == partition
}

// CountKeys returns the number of keys of one database, or of all (database.All), in the partitions for
// which includes returns true. It counts expired keys that are not deleted yet.
func (e *Engine) CountKeys(db int, includes func(*node.Partition) bool) (n int64) {
	if db != database.All {
		return int64(e.countDatabases(includes)[db].Entries)
	}
	for _, p := range e.present() {
		if includes(p) {
			n += int64(p.Table.Len())
		}
	}
	return n
}

// Databases returns the number of entries in each database, of all partitions that this node has.
func (e *Engine) Databases() [database.Count]store.Count { return e.countDatabases(allPartitions) }

// countDatabases counts again if SWAPDB has exchanged two databases meanwhile.
func (e *Engine) countDatabases(includes func(*node.Partition) bool) (all [database.Count]store.Count) {
	for {
		swaps := e.swaps.Load()
		for _, p := range e.present() {
			if !includes(p) {
				continue
			}
			for db, n := range p.Table.Databases() {
				all[db].Entries += n.Entries
				all[db].Expiring += n.Expiring
			}
		}
		if e.swaps.Load() == swaps {
			return all
		}
		clear(all[:])
	}
}

// The errors of a native SCAN. They are shared, so never change them.
var (
	errScanFrame = &wire.Error{
		Status: wire.TooLarge,
		Text: "the entries at this cursor exceed the maximum frame size: raise max-value-bytes and " +
			"output-limit of the server, or scan only the keys and get the values one by one",
	}
	// Without this error, a copy of the data would silently lack the entry.
	errScanType = &wire.Error{
		Status: wire.WrongType,
		Text: "a value at this cursor is not a byte string: set the flag AllTypes, or scan only the keys " +
			"and use the Redis commands of the value's type",
	}
)

// page is the reply to a native SCAN while it is built.
type page struct {
	table   *command.Table
	request *request.Request
	prefix  []byte
	buf     []byte
	end     int // buf must not grow beyond it
	entries int
	visited int

	full       bool
	unreadable bool // the client cannot take a value
}

// scanPage executes a native SCAN. In a cluster, it reads only the partition of its permit.
func (c *Conn) scanPage(r *request.Request, permits []permit, out *request.Reply) *node.Partition {
	const maxVisits = 4096 // if few entries match, the page ends early, so that it blocks no event loop
	e := c.engine
	var scan wire.ScanBody
	if err := scan.Decode(r.Frame.Body, e.limits); err != nil {
		out.Err = err
		return nil
	}
	only := store.Filter{Database: database.All}
	if r.Frame.OpFlags&wire.ScanOneDatabase != 0 {
		only.Database, _ = database.Split(scan.Prefix)
	}
	start, frameRoom := len(out.W.Buf), int(e.limits.MaxFrame)-wire.MaxReplyHeader
	p := page{table: e.table, request: r, prefix: scan.Prefix, buf: wire.BeginScanPage(out.W.Buf)}
	p.end = start + min(request.ScanPageBytes, frameRoom)

	// The scan takes small steps. A step that does not fit into the page is undone.
	cursor := scan.Cursor
	step := keyStep
	limit := int(scan.Limit)
	for done := false; !done; {
		size, entries := len(p.buf), p.entries
		var next uint64
		if permits != nil {
			next = e.scanPartition(&only, cursor, min(limit-entries, step), p.visit)
		} else {
			next = e.scan(&only, cursor, min(limit-entries, step), allPartitions, p.visit)
		}
		if p.unreadable {
			out.Err = errScanType
			return nil
		}
		if !p.full {
			leftPartition := permits != nil && request.CursorPartition(next) != request.CursorPartition(cursor)
			tooLong := p.visited >= max(limit, maxVisits) || only.Skipped > maxSkippedInPage
			large := len(p.buf)-start > request.ScanPageBytes
			done = next == 0 || leftPartition || tooLong || large || p.entries >= limit
			cursor = next
			continue
		}
		p.buf, p.entries = p.buf[:size], entries
		p.full = false
		switch {
		case entries > 0:
			done = true
		case step > 1:
			step = 1
		case p.end < start+frameRoom:
			p.end = start + frameRoom // the result of one step may fill a whole frame
		default:
			out.Err = errScanFrame
			return nil
		}
	}
	wire.FinishScanPage(p.buf, start, cursor, p.entries)
	out.W.Buf = p.buf
	out.Position = e.latestPosition()
	return nil
}

func allPartitions(*node.Partition) bool { return true }

// visit adds an entry to the page, if the client wants it.
func (p *page) visit(e *store.Entry) {
	const head = 24
	flags := p.request.Frame.OpFlags
	p.visited++
	if p.full || !bytes.HasPrefix(e.Key, p.prefix) || !wire.ScanWants(flags, e.Kind) ||
		command.Expired(e.ExpireAt, p.request.Now) || !p.request.MayUse(e.Key) {
		return
	}
	keysOnly, isString := flags&wire.ScanKeysOnly != 0, e.Kind == command.KindString
	var value []byte
	switch {
	case keysOnly:
	case isString:
		value = e.Value
	case flags&wire.ScanAllTypes == 0:
		p.unreadable = true
		return
	case flags&wire.ScanNoLarge == 0 || !isLarge(e):
		value = p.table.Dump(e)
	}
	if len(p.buf)+head+len(e.Key)+len(value) > p.end {
		p.full = true
		return
	}
	switch {
	case keysOnly:
		p.buf = wire.AppendScanKey(p.buf, e.Key)
	case isString:
		p.buf = wire.AppendScanEntry(p.buf, e.Key, value, e.Version, uint64(e.ExpireAt))
	default:
		p.buf = wire.AppendScanTyped(p.buf, e.Key, value, e.Version, uint64(e.ExpireAt))
	}
	p.entries++
}

// isLarge reports whether a collection has more than 64 MiB, with 64 bytes for the work on each element.
func isLarge(e *store.Entry) bool {
	var c store.Collection
	c.View(e)
	room := 64<<20 - 64*int64(c.Len())
	for _, element := range c.From(0) {
		room -= int64(len(element.Key) + len(element.Value))
		if room < 0 {
			return true
		}
	}
	return false
}
