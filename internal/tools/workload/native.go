package workload

import (
	"context"
	"errors"
	"iter"

	"github.com/prakashpandey/vegadb/client"
)

// Native is a Target that uses VegaDB's Go client. All callers share the client's connections, as
// the goroutines of an application would.
type Native struct{ Client *client.Client }

// Conn returns a Conn for one caller.
func (n Native) Conn(context.Context) (Conn, error) { return &nativeConn{client: n.Client}, nil }

// Close is a no-op, because the client is closed by its owner.
func (n Native) Close() error { return nil }

// nativeConn implements Conn on the shared client. It holds one caller's reusable buffers and scan
// position.
type nativeConn struct {
	client *client.Client
	batch  client.Batch
	keys   []string
	scan   *scanner
}

func (c *nativeConn) Close() error {
	c.endScan()
	return nil
}

// Do implements Conn. Unless batch is set, it sends the requests one at a time and relies on the
// client to pipeline the requests of concurrent callers.
func (c *nativeConn) Do(ctx context.Context, ops []Op, batch bool) {
	switch {
	case !batch:
		for i := range ops {
			c.doOne(ctx, &ops[i])
		}
	case ops[0].Kind == Read:
		c.readBatch(ctx, ops)
	default:
		c.writeBatch(ctx, ops)
	}
}

func (c *nativeConn) doOne(ctx context.Context, op *Op) {
	switch op.Kind {
	case Read:
		c.read(ctx, op)
	case Scan:
		c.continueScan(ctx, op)
	case Delete:
		_, op.Err = c.client.Delete(ctx, string(op.Key))
	default:
		op.Version, op.Err = c.client.Put(ctx, string(op.Key), op.Value)
	}
}

func (c *nativeConn) read(ctx context.Context, op *Op) {
	// Request the version only if there is an acknowledged write to verify it against.
	if op.minVersion == 0 {
		op.Got, op.Err = c.client.GetInto(ctx, string(op.Key), op.Got)
	} else {
		var receipt client.Receipt
		op.Got, op.Err = c.client.GetInto(ctx, string(op.Key), op.Got, client.WithReceipt(&receipt))
		op.Version = receipt.Version
	}
	op.Found, op.Err = found(op.Err)
}

// found reports whether a read found its key. It converts ErrNotFound to a nil error, because a
// missing key is a valid result.
func found(err error) (bool, error) {
	if errors.Is(err, client.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (c *nativeConn) readBatch(ctx context.Context, ops []Op) {
	c.keys = c.keys[:0]
	for i := range ops {
		c.keys = append(c.keys, string(ops[i].Key))
	}
	results, err := c.client.GetBatch(ctx, c.keys)
	if err != nil {
		failAll(ops, err)
		return
	}
	for i := range ops {
		r := &results[i]
		ops[i].Got = append(ops[i].Got[:0], r.Value...)
		ops[i].Version = r.Version
		ops[i].Found, ops[i].Err = found(r.Err())
	}
}

func (c *nativeConn) writeBatch(ctx context.Context, ops []Op) {
	c.batch.Reset()
	for i := range ops {
		if ops[i].Kind == Delete {
			c.batch.Delete(string(ops[i].Key))
		} else {
			c.batch.Put(string(ops[i].Key), ops[i].Value)
		}
	}
	results, err := c.client.Batch(ctx, &c.batch)
	if err != nil {
		failAll(ops, err)
		return
	}
	for i := range ops {
		ops[i].Version = results[i].Version
		ops[i].Err = results[i].Err()
	}
}

// scanner is an iterator over all records that stays open between scans, so that each scan can
// resume where the previous one stopped.
type scanner struct {
	ctx  context.Context // the context of the phase that started the iteration
	next func() (client.Entry, error, bool)
	stop func()
}

// continueScan reads up to op.Limit entries from the caller's iterator. Once the iterator is
// exhausted, the next scan starts from the beginning.
func (c *nativeConn) continueScan(ctx context.Context, op *Op) {
	// The iterator was opened by an earlier phase, whose context has ended, so start a new one.
	if c.scan != nil && c.scan.ctx.Err() != nil {
		c.endScan()
	}
	for op.Scanned < op.Limit {
		if c.scan == nil {
			entries := c.client.Scan(ctx, client.WithPrefix(string(op.Key)), client.WithPageSize(MaxScan/2))
			next, stop := iter.Pull2(entries)
			c.scan = &scanner{ctx, next, stop}
		}
		_, err, more := c.scan.next()
		if err != nil {
			op.Err = err
		}
		if err != nil || !more {
			c.endScan()
			return
		}
		op.Scanned++
	}
}

func (c *nativeConn) endScan() {
	if c.scan != nil {
		c.scan.stop()
		c.scan = nil
	}
}
