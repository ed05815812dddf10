package client

import (
	"context"
	"iter"
	"strings"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// defaultPageSize is the default number of entries that Scan fetches with each request.
const defaultPageSize = 1000

// maxRestarts is the maximum number of times that a scan restarts the same partition after losing
// its cursor.
const maxRestarts = 16

// Scan returns an iterator over all entries in [Options.Database], in no particular order:
//
//	for entry, err := range c.Scan(ctx, client.WithPrefix("user:")) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(entry.Key)
//	}
//
// An entry that exists for the entire duration of the scan is returned at least once. In rare cases
// it is returned twice, namely when the server's hash table grows or a node fails during the scan.
// An entry that is created or deleted during the scan may or may not be returned.
//
// The iterator stops after yielding an error. The context applies to the whole scan, whereas
// [Options.Timeout] applies separately to each page of results.
//
// Scan accepts [WithPrefix], [WithKeysOnly], [WithAllTypes], [WithoutLargeValues], [WithPageSize],
// [WithAllDatabases] and the read options (see [Option]).
func (c *Client) Scan(ctx context.Context, opts ...Option) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		pos := scanPosition{}
		prefix := c.prefix
		if hasOption(opts, optAllDatabases) {
			prefix = ""
		}
		for {
			page, err := c.scanPage(ctx, &pos, opts)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			var e wire.ScanEntry
			for {
				ok, err := page.Next(&e)
				if err != nil {
					yield(Entry{}, &Error{Op: wire.OpScan.Name(), Status: statusProtocolError, Cause: err})
					return
				}
				if !ok {
					break
				}
				entry := Entry{
					Key:       strings.TrimPrefix(string(e.Key), prefix),
					Value:     e.Value,
					Version:   e.Version,
					ExpiresAt: expiryTime(e.ExpireAt),
					Typed:     e.Typed,
				}
				if !yield(entry, nil) {
					return
				}
			}
			if page.NextCursor == 0 {
				return
			}
			pos.advance(page.NextCursor)
		}
	}
}

// scanPosition tracks the progress of a scan from one page to the next. The low cursorBits bits of
// the cursor are a position within a partition, and the high bits are the partition number.
type scanPosition struct {
	cursor   uint64
	via      *nodeclient.Conn // connection that returned cursor
	restarts int              // number of times the current partition has been restarted
}

// advance moves to the cursor for the next page.
func (p *scanPosition) advance(next uint64) {
	if next>>nodeclient.CursorBits != p.cursor>>nodeclient.CursorBits {
		p.restarts = 0
	}
	p.cursor = next
}

// midPartition reports whether the cursor points into the middle of a partition. Such a cursor is
// valid only on the node that returned it, and only until that node restarts, so the scan must stay
// on the same connection.
func (p *scanPosition) midPartition() bool { return p.cursor&(1<<nodeclient.CursorBits-1) != 0 }

// scanPage fetches the page at the given position. If the cursor is no longer valid, it restarts
// from the beginning of the current partition.
func (c *Client) scanPage(ctx context.Context, pos *scanPosition, opts []Option) (wire.ScanPage, error) {
	for {
		page, lost, err := c.scanPageOnce(ctx, pos, opts)
		if !lost || pos.restarts >= maxRestarts {
			return page, err
		}
		pos.restarts++
		// Clear the position within the partition, but keep the partition number.
		pos.cursor &^= 1<<nodeclient.CursorBits - 1
	}
}

// scanPageOnce fetches the page at the given position. The lost result reports whether the request
// failed because the cursor is no longer valid.
func (c *Client) scanPageOnce(
	ctx context.Context, pos *scanPosition, opts []Option,
) (page wire.ScanPage, lost bool, err error) {
	cl := c.begin(wire.OpScan, "")
	defer c.release(cl)
	cl.Cursor = pos.cursor
	cl.Limit = defaultPageSize
	const allowed = readOptions | optPrefix | optKeysOnly | optAllTypes | optNoLarge | optPageSize | optAllDatabases
	// A keys-only scan of one database is linearizable unless it names a level, if only the default.
	cl.Req.Flags |= wire.FlagConsistency
	cl.Req.Consistency = wire.ConsistencyDefault
	if err := cl.apply(opts, allowed); err != nil {
		return page, false, err
	}
	if !hasOption(opts, optAllDatabases) {
		cl.Key = c.storedKey(cl.Key)
		cl.Req.OpFlags |= wire.ScanOneDatabase
	}
	if pos.midPartition() {
		cl.Pin = pos.via
		cl.Partition = int(pos.cursor >> nodeclient.CursorBits)
	}
	if err := c.do(ctx, cl); err != nil {
		return page, cl.Pin != nil && !c.nodes.IsClosed() && cl.WrongNode(), err
	}
	pos.via = cl.Via
	if err := page.Decode(cl.Req.OpFlags, cl.Dst); err != nil {
		return page, false, c.malformed(cl, err)
	}
	return page, false, nil
}
