package client

import (
	"context"
	"iter"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// defaultPageSize is the number of entries that Scan fetches per request.
const defaultPageSize = 1000

// maxRestarts is how often a scan may start the same partition again.
const maxRestarts = 16

// Scan iterates over all entries, in no particular order:
//
//	for entry, err := range c.Scan(ctx, client.WithPrefix("user:")) {
//		if err != nil { return err }
//		…
//	}
//
// An entry that exists during the whole scan is returned at least once. It can be returned twice in rare
// cases: when the table grows, or when a node fails during the scan. An entry that is created or deleted
// during the scan may or may not be returned. The scan ends after an error. Options: WithPrefix,
// WithKeysOnly, WithAllTypes, WithoutLargeValues, WithPageSize, and the options of every read.
//
// The context limits the whole scan, and the client's Timeout limits each page.
func (c *Client) Scan(ctx context.Context, opts ...Option) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		at := scanPosition{}
		for {
			page, err := c.scanPage(ctx, &at, opts)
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
					Key:       c.shown(string(e.Key)),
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
			at.advance(page.NextCursor)
		}
	}
}

// scanPosition is the position of a scan.
type scanPosition struct {
	cursor   uint64
	via      *conn // the connection on which cursor is valid, inside a partition
	restarts int   // restarts of the current partition
}

// advance moves to the next page.
func (p *scanPosition) advance(next uint64) {
	if next>>cursorBits != p.cursor>>cursorBits {
		p.restarts = 0
	}
	p.cursor = next
}

// inside reports whether the cursor is inside a partition. Only the node that returned such a cursor
// understands it, and only until it restarts. So the scan must stay on the same connection.
func (p *scanPosition) inside() bool { return p.cursor&(1<<cursorBits-1) != 0 }

// scanPage fetches the page at a position. If the position is lost, it goes back to the start of the
// partition.
func (c *Client) scanPage(ctx context.Context, at *scanPosition, opts []Option) (wire.ScanPage, error) {
	for {
		page, lost, err := c.scanPageOnce(ctx, at, opts)
		if !lost || at.restarts >= maxRestarts {
			return page, err
		}
		at.restarts++
		at.cursor &^= 1<<cursorBits - 1
	}
}

func (c *Client) scanPageOnce(
	ctx context.Context, at *scanPosition, opts []Option,
) (page wire.ScanPage, lost bool, err error) {
	cl := c.begin(wire.OpScan, "")
	defer c.release(cl)
	cl.cursor = at.cursor
	cl.limit = defaultPageSize
	if err := cl.apply(opts, readOptions|optPrefix|optKeysOnly|optAllTypes|optNoLarge|optPageSize); err != nil {
		return page, false, err
	}
	cl.key = c.stored(cl.key)
	if at.inside() {
		cl.pin = at.via
		cl.partition = int(at.cursor >> cursorBits)
	}
	if err := c.do(ctx, cl); err != nil {
		return page, cl.pin != nil && !c.isClosed() && cl.wrongNode(), err
	}
	at.via = cl.via
	if err := page.Decode(cl.req.OpFlags, cl.dst); err != nil {
		return page, false, c.malformed(cl, err)
	}
	return page, false, nil
}

// wrongNode reports whether the call failed because it went to the wrong node or connection.
func (cl *call) wrongNode() bool {
	return cl.try.Outcome.Lost() || cl.repliedWith(wire.NotLeader) || cl.repliedWith(wire.WrongEpoch)
}
