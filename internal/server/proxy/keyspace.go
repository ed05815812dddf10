package proxy

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements the commands that apply to the whole keyspace, such as DBSIZE, FLUSHALL and
// SCAN. The keys are spread over many partitions, so the proxy cannot forward such a command to a
// single leader. Instead, it queries the leaders itself and combines their replies. That blocks, so
// each command runs on a worker goroutine, after the connection's earlier writes have completed
// (order.go).

// forwardKeyspace executes a keyspace-wide command for a RESP client.
func (c *ConnBackend) forwardKeyspace(r *request.Request, to route, slots *ring.Table) (pending bool, err error) {
	spec := r.FirstSpec()
	args := request.CloneArgs(r.Commands[0].Args)
	caller := r.Caller
	switch spec.Tag {
	case command.TagSwapDB:
		if _, _, invalid := request.ParseSwap(args); invalid != nil {
			return false, invalid
		}
		c.forwardCommands(r, to, slots)
	case command.TagDBSize:
		c.inBackground(r, c.cluster.RequestTimeout(), func(ctx context.Context, w *resp.Writer) error {
			// Smaller consistency levels are stronger, so min selects at least wire.Lease, at which
			// the leaders do the counting.
			n, err := c.cluster.connected().Count(ctx, caller.Database, min(caller.Level, wire.Lease))
			w.Int(n)
			return err
		})
	case command.TagFlushDB, command.TagFlushAll:
		db, invalid := request.FlushedDatabase(spec, args, r.Database)
		if invalid != nil {
			return false, invalid
		}
		c.inBackground(r, c.cluster.RequestTimeout(), func(ctx context.Context, w *resp.Writer) error {
			w.OK()
			return c.cluster.connected().Flush(ctx, db)
		})
	default:
		// These are KEYS, SCAN and RANDOMKEY. They have no overall timeout, because Walk applies
		// request-timeout to each page.
		c.inBackground(r, 0, func(ctx context.Context, w *resp.Writer) error {
			lister := &request.Lister{
				Remote: true, Caller: caller, Account: c.client, Slots: func() *ring.Table { return slots },
				Commands: c.proxy.Commands, OutputLimit: c.proxy.Live.Current().OutputLimit,
				PageMayGrow: func(bytes int) bool { return request.ListingFits(c.client, bytes) },
			}
			lister.Source = &clusterKeys{ctx: ctx, cluster: c.cluster, lister: lister, level: caller.Level}
			return lister.Execute(w, request.Command{Spec: spec, Args: args})
		})
	}
	return true, nil
}

// background is a cluster-wide request that runs on a worker instead of going through a queue. It
// implements Task and request.Step.
type background struct {
	// replyAllowance limits the size of the reply. A result that exceeds it is discarded, and
	// computed again when the client has read all earlier replies (see backpressure.go).
	replyAllowance
	discarded bool // the result was discarded; see Resume

	conn    *ConnBackend
	reply   *request.Reply
	forRESP bool
	isScan  bool
	atRisk  [][]byte      // keys whose blocked clients must be served first
	timeout time.Duration // 0 means no timeout
	work    func(ctx context.Context, w *resp.Writer) error
}

// inBackground defers the reply to r and runs work on a worker to produce it. If work returns an
// error, the client receives that error, and anything that work has written is discarded.
func (c *ConnBackend) inBackground(
	r *request.Request, timeout time.Duration, work func(context.Context, *resp.Writer) error,
) {
	b := &background{conn: c, reply: c.client.Defer(), forRESP: r.Ordered(), timeout: timeout, work: work}
	b.atRisk = c.atRisk
	b.isScan = r.IsScan()
	if b.forRESP && ReadsWholeCluster(r.FirstSpec()) {
		b.replyAllowance = c.newAllowance()
	}
	b.reply.Step = b
	c.cluster.Start(b)
}

// Run implements Task.
func (b *background) Run() {
	b.conn.awaitHandover(b.atRisk)
	ctx := b.conn.ctx
	if b.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, b.timeout)
		defer cancel()
	}
	err := b.work(ctx, b.reply.W)
	b.discarded = b.discards(len(b.reply.W.Buf), err != nil)
	if b.discarded {
		b.reply.W.Buf = nil
	} else if err != nil {
		b.reply.W.Buf = nil
		b.reply.Err = clientError(err, b.forRESP)
	}
	b.reply.ChargeListing(b.conn.client, b.isScan)
	b.reply.Done()
}

// Resume implements request.Step. It runs on the connection's goroutine after Run has finished. If
// the result was discarded, it schedules the work to run again on its turn, which comes when all
// earlier replies are in the output buffer. The size of the reply is not limited then.
func (b *background) Resume(*request.Reply, int64) (complete bool) {
	if b.discarded {
		b.conn.awaitTurn(b.reply, func() {
			b.hasTurn = true
			b.conn.cluster.Start(b)
		})
		return false
	}
	if b.share > 0 {
		b.conn.window.Record(len(b.reply.W.Buf))
	}
	b.conn.releasePending(1)
	return true
}

// clusterKeys implements request.KeySource for the keys of the whole cluster. A request.Lister
// contains the logic of KEYS, SCAN and RANDOMKEY, and calls Walk to fetch each page of keys. A
// cursor encodes both a partition and a position within it.
type clusterKeys struct {
	ctx     context.Context
	cluster *Cluster
	lister  *request.Lister
	level   wire.Consistency
	err     error
}

// Walk fetches one page of keys. It always queries the leader, regardless of the connection's
// consistency level, because each replica stores its keys in a different order and a cursor is
// valid only on the replica that issued it.
func (k *clusterKeys) Walk(_ *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	ctx, cancel := context.WithTimeout(k.ctx, k.cluster.RequestTimeout())
	defer cancel()
	p := partitionRequest{partition: request.CursorPartition(cursor)}
	p.req.Op = wire.OpScan
	p.req.OpFlags = wire.ScanKeysOnly | wire.ScanOneDatabase
	setLeaderLevel(&p.req, k.level)
	var entry store.Entry
	if t := k.lister.Commands.TypeNamed(k.lister.Args.Type); t != nil {
		p.req.OpFlags |= wire.ScanOfKind(t.Kind)
		entry.Kind = t.Kind
	}
	p.req.Body = wire.AppendScan(nil, cursor, uint32(limit), k.prefix())
	p.err = k.cluster.Forward(ctx, p.partition, &p.req, &p.reply)
	var page wire.ScanPage
	k.err = p.failure()
	if k.err == nil {
		k.err = page.Decode(wire.ScanKeysOnly, p.reply.Body)
	}
	for more := true; more && k.err == nil; {
		var e wire.ScanEntry
		more, k.err = page.Next(&e)
		if more {
			entry.Key = e.Key
			visit(&entry)
		}
	}
	return page.NextCursor
}

func (k *clusterKeys) Failure() error { return k.err }

// KeyCounts returns the number of keys in each partition, querying the leaders concurrently. In a
// large cluster, it queries only a random sample of the partitions. The count is 0 for a partition
// that was not queried or did not reply quickly.
func (k *clusterKeys) KeyCounts(db int) []int64 {
	const maxSampled, timeout = 64, 500 * time.Millisecond
	counts := make([]int64, k.lister.Slots().Len())
	if len(counts) == 1 {
		return counts
	}
	ctx, cancel := context.WithTimeout(k.ctx, timeout)
	defer cancel()
	var requests sync.WaitGroup
	for _, partition := range rand.Perm(len(counts))[:min(len(counts), maxSampled)] {
		requests.Go(func() {
			p := partitionRequest{partition: partition}
			p.req.Op = wire.OpCount
			p.req.OpFlags = wire.CountListed
			// The body lists the partitions to count, followed by the database number.
			p.req.Body = append(wire.AppendCountList(nil, []int{partition}), byte(db))
			p.err = k.cluster.Forward(ctx, partition, &p.req, &p.reply)
			if p.failure() == nil {
				counts[partition], _ = wire.DecodeInt(p.reply.Body) // an invalid reply counts as 0
			}
		})
	}
	requests.Wait()
	return counts
}

// prefix returns a prefix that is shared by all stored keys that match the pattern.
func (k *clusterKeys) prefix() []byte {
	db := k.lister.Database
	literal := glob.LiteralPrefix(k.lister.Args.Pattern)
	if db == 0 && len(literal) > 0 && literal[0] == 0 {
		return nil // some of these keys are stored with a database prefix, others not
	}
	return append(database.Prefix(db), literal...)
}
