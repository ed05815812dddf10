package proxy

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Commands about all keys of the cluster. Each runs on a goroutine of its own, after the connection's
// earlier requests.

const (
	// walkPage is how many keys a walk through all keys asks for at once.
	walkPage = 1000
	// maxScanPages is how many pages one SCAN asks for while it has found less than COUNT: partitions
	// may be empty, and matches rare.
	maxScanPages = 16
)

// forwardKeyspace executes a command without keys for a RESP client.
func (c *Conn) forwardKeyspace(r *request.Request, slots *ring.Table) (pending bool, err error) {
	spec, args := r.Commands[0].Spec, request.CloneArgs(r.Commands[0].Args)
	walk := &walk{conn: c, user: r.Rights(), db: r.Database, slots: slots}
	switch spec.Name {
	case "swapdb":
		if _, _, invalid := request.ParseSwap(args); invalid != nil {
			return false, invalid
		}
		c.forwardCommands(r, slots)
	case "dbsize":
		c.inBackground(r, c.cluster.RequestTimeout(), func(ctx context.Context, w *resp.Writer) error {
			n, err := c.cluster.Count(ctx, walk.db)
			w.Int(n)
			return err
		})
	case "flushdb", "flushall":
		db, invalid := request.FlushedDatabase(spec, args, r.Database)
		if invalid != nil {
			return false, invalid
		}
		c.inBackground(r, c.cluster.RequestTimeout(), func(ctx context.Context, w *resp.Writer) error {
			w.OK()
			return c.cluster.Flush(ctx, db)
		})
	default:
		list := walk.slot
		switch spec.Name {
		case "keys":
			list = walk.keys
		case "scan":
			list = walk.scan
		case "clusterscan":
			list = walk.clusterScan
		case "randomkey":
			list = walk.randomKey
		}
		c.inBackground(r, 0, func(ctx context.Context, w *resp.Writer) error { return list(ctx, w, args) })
	}
	return true, nil
}

// background is work about the whole cluster. It implements Job and request.Step.
type background struct {
	conn    *Conn
	later   *request.Reply
	forRESP bool
	timeout time.Duration // 0: none
	work    func(ctx context.Context, w *resp.Writer) error
}

// inBackground defers the reply, and lets a worker write it. After an error, the reply is dropped.
func (c *Conn) inBackground(r *request.Request, timeout time.Duration, work func(context.Context, *resp.Writer) error) {
	b := &background{conn: c, later: c.client.Defer(), forRESP: r.Ordered(), timeout: timeout, work: work}
	b.later.Step = b
	c.cluster.Start(b)
}

func (b *background) Run() {
	ctx := b.conn.ctx
	if b.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, b.timeout)
		defer cancel()
	}
	if err := b.work(ctx, b.later.W); err != nil {
		b.later.W.Buf = nil
		b.later.Err = clientError(err, b.forRESP)
	}
	b.later.Charge(b.conn.client)
	b.later.Done()
}

func (b *background) Resume(*request.Reply, int64) (complete bool) {
	b.conn.finish(1)
	return true
}

// walk visits the keys of a cluster that a user may see, page by page.
type walk struct {
	conn    *Conn
	slots   *ring.Table
	user    *auth.User
	db      int
	pattern []byte // nil: all keys
	glob    *glob.Pattern
	flags   uint8 // of the native SCAN
}

// page visits about limit keys from a cursor on, and returns the next cursor; 0 at the end. It asks the
// leader whatever the connection's consistency level is, because each replica has an order of its own.
func (k *walk) page(ctx context.Context, cursor uint64, limit int, visit func(key []byte)) (next uint64, err error) {
	cluster := k.conn.cluster
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout())
	defer cancel()
	p := part{partition: request.CursorPartition(cursor)}
	p.req.Op = wire.OpScan
	p.req.OpFlags = wire.ScanKeysOnly | wire.ScanOneDatabase | k.flags
	p.req.Body = wire.AppendScan(nil, cursor, uint32(min(limit, math.MaxUint32)), k.prefix())
	p.err = cluster.Forward(ctx, p.partition, &p.req, &p.reply)
	if p.err == nil && p.reply.Status == wire.Unsupported { // a node of an older version
		p.req.OpFlags &^= wire.ScanOneDatabase
		p.err = cluster.Forward(ctx, p.partition, &p.req, &p.reply)
	}
	if err := p.failure(); err != nil {
		return 0, err
	}
	var page wire.ScanPage
	if err := page.Decode(wire.ScanKeysOnly, p.reply.Body); err != nil {
		return 0, err
	}
	for {
		var e wire.ScanEntry
		ok, err := page.Next(&e)
		if err != nil || !ok {
			return page.NextCursor, err
		}
		if db, key := database.Split(e.Key); db == k.db && k.user.SeesKey(e.Key) && k.glob.Match(key) {
			visit(key)
		}
	}
}

// prefix returns the bytes that begin all stored keys which match the pattern.
func (k *walk) prefix() []byte {
	literal := glob.LiteralPrefix(k.pattern)
	if k.db == 0 && len(literal) > 0 && literal[0] == 0 {
		return nil // some of these keys are stored with a prefix, and others without
	}
	return append(database.Prefix(k.db), literal...)
}

// scan executes SCAN.
func (k *walk) scan(ctx context.Context, w *resp.Writer, args [][]byte) (err error) {
	scan, invalid := request.ParseScan(args)
	if invalid != nil {
		return invalid
	}
	var list request.KeyList
	add := k.narrow(&scan, list.Add)
	cursor := scan.Cursor
	for range maxScanPages {
		cursor, err = k.page(ctx, cursor, scan.Count, add)
		if err != nil {
			return err
		}
		if cursor == 0 || list.N >= scan.Count || list.Size() > request.ScanPageBytes {
			break
		}
	}
	list.WriteScan(w, cursor)
	return nil
}

// narrow restricts the walk to the pattern and the type of a scan. It returns the function to visit keys with.
func (k *walk) narrow(scan *request.Scan, visit func(key []byte)) func(key []byte) {
	k.pattern, k.glob = scan.Pattern, scan.Glob
	if scan.Type == nil {
		return visit
	}
	t := k.conn.proxy.Commands.TypeNamed(scan.Type)
	if t == nil {
		return func([]byte) {}
	}
	k.flags = wire.ScanOfKind(t.Kind)
	return visit
}

// clusterScan executes CLUSTERSCAN in a router, which is the only node to its clients.
func (k *walk) clusterScan(ctx context.Context, w *resp.Writer, args [][]byte) error {
	scan, invalid := request.ParseClusterScan(args, k.slots)
	if invalid != nil {
		return invalid
	}
	var list request.KeyList
	add := k.narrow(&scan.Scan, func(key []byte) {
		if scan.Includes(key) {
			list.Add(key)
		}
	})
	next := scan.Cursor
	if !scan.Begins {
		var err error
		next, err = k.page(ctx, next, scan.Count, add)
		if err != nil {
			return err
		}
	}
	scan.WriteReply(w, &list, next, k.slots)
	return nil
}

// keys executes KEYS.
func (k *walk) keys(ctx context.Context, w *resp.Writer, args [][]byte) error {
	glob, invalid := glob.Compile(args[1])
	if invalid != nil {
		return invalid
	}
	k.pattern, k.glob = args[1], glob
	var list request.KeyList
	defer list.Release(k.conn.client)
	if err := k.collect(ctx, &list, 0, list.Add, func(uint64) bool { return true }); err != nil {
		return err
	}
	if err := list.RemoveRepeats(k.conn.client); err != nil {
		return err
	}
	list.Write(w)
	return nil
}

// collect walks from a cursor on while more returns true for the next cursor. It charges list.
func (k *walk) collect(ctx context.Context, list *request.KeyList, cursor uint64, visit func(key []byte),
	more func(next uint64) bool,
) (err error) {
	client, limit := k.conn.client, k.conn.proxy.Live.Current().OutputLimit
	for {
		if err := list.Charge(client, request.ScanPageBytes, limit); err != nil { // with the next page
			return err
		}
		cursor, err = k.page(ctx, cursor, walkPage, visit)
		if err != nil {
			return err
		}
		if cursor == 0 || !more(cursor) {
			return list.Charge(client, 0, limit)
		}
	}
}

// slot executes CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT.
func (k *walk) slot(ctx context.Context, w *resp.Writer, args [][]byte) error {
	slot, limit, invalid := request.ParseSlotListing(args)
	if invalid != nil {
		return invalid
	}
	partition := k.slots.OfSlot(slot)
	var list request.KeyList
	defer list.Release(k.conn.client)
	visit := func(key []byte) {
		if list.N < limit && request.SlotOfKey(key) == slot {
			list.Add(key)
		}
	}
	more := func(next uint64) bool { return list.N < limit && request.CursorPartition(next) == partition }
	if err := k.collect(ctx, &list, uint64(partition)<<request.CursorBits, visit, more); err != nil {
		return err
	}
	if len(args) == 3 {
		w.Int(int64(list.N))
	} else {
		list.Write(w)
	}
	return nil
}

// randomKey executes RANDOMKEY. It returns one of the first keys of a random partition that has any.
func (k *walk) randomKey(ctx context.Context, w *resp.Writer, _ [][]byte) (err error) {
	var keys [][]byte
	visit := func(key []byte) { keys = append(keys, bytes.Clone(key)) }
	for _, partition := range rand.Perm(k.slots.Len()) {
		cursor := uint64(partition) << request.CursorBits
		for more := true; more; more = cursor != 0 && request.CursorPartition(cursor) == partition {
			cursor, err = k.page(ctx, cursor, walkPage, visit)
			if err != nil {
				return err
			}
			if len(keys) > 0 {
				w.Bulk(keys[rand.IntN(len(keys))])
				return nil
			}
		}
	}
	w.Null()
	return nil
}
