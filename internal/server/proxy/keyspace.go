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

// This file has the commands about all keys of the cluster, such as DBSIZE, FLUSHALL and SCAN. Each runs on a
// worker, after the connection's earlier writes have their replies (order.go).

// forwardKeyspace executes a command without keys for a RESP client.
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
		c.inBackground(r, 0, func(ctx context.Context, w *resp.Writer) error {
			lister := &request.Lister{
				Remote: true, Caller: caller, Account: c.client, Slots: func() *ring.Table { return slots },
				Commands: c.proxy.Commands, OutputLimit: c.proxy.Live.Current().OutputLimit,
				ClusterVersion: c.cluster.Version().Current(),
				PageMayGrow:    func(bytes int) bool { return request.ListingFits(c.client, bytes) },
			}
			lister.Source = &clusterKeys{ctx: ctx, cluster: c.cluster, lister: lister, level: caller.Level}
			return lister.Execute(w, request.Command{Spec: spec, Args: args})
		})
	}
	return true, nil
}

// background is work about the whole cluster. It implements Task and request.Step.
type background struct {
	replyAllowance      // set only for the scope unordered
	discarded      bool // the work must be done again when it has its turn

	conn    *ConnBackend
	later   *request.Reply
	forRESP bool
	isScan  bool
	atRisk  [][]byte      // see awaitHandover
	timeout time.Duration // 0: none
	work    func(ctx context.Context, w *resp.Writer) error
}

// inBackground defers the reply, and lets a worker write it. If work fails, the client gets its error instead
// of what it has written.
func (c *ConnBackend) inBackground(
	r *request.Request, timeout time.Duration, work func(context.Context, *resp.Writer) error,
) {
	b := &background{conn: c, later: c.client.Defer(), forRESP: r.Ordered(), timeout: timeout, work: work}
	b.atRisk = c.atRisk
	b.isScan = r.IsScan()
	if b.forRESP && ReadsWholeCluster(r.FirstSpec()) {
		b.replyAllowance = c.newAllowance()
	}
	b.later.Step = b
	c.cluster.Start(b)
}

func (b *background) Run() {
	b.conn.awaitHandover(b.atRisk)
	ctx := b.conn.ctx
	if b.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, b.timeout)
		defer cancel()
	}
	err := b.work(ctx, b.later.W)
	b.discarded = b.discards(len(b.later.W.Buf), err != nil)
	if b.discarded {
		b.later.W.Buf = nil
	} else if err != nil {
		b.later.W.Buf = nil
		b.later.Err = clientError(err, b.forRESP)
	}
	b.later.ChargeListing(b.conn.client, b.isScan)
	b.later.Done()
}

func (b *background) Resume(*request.Reply, int64) (complete bool) {
	if b.discarded {
		b.conn.awaitTurn(b.later, func() {
			b.hasTurn = true
			b.conn.cluster.Start(b)
		})
		return false
	}
	if b.share > 0 {
		b.conn.window.Note(len(b.later.W.Buf))
	}
	b.conn.releasePending(1)
	return true
}

// clusterKeys is the request.KeySource of a whole cluster.
type clusterKeys struct {
	ctx     context.Context
	cluster *Cluster
	lister  *request.Lister
	level   wire.Consistency
	err     error
}

// Walk asks the leader whatever the connection's consistency level is, because each replica stores its keys in
// another order. A cursor from one replica means nothing to another.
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

// KeyCounts asks the leaders concurrently. In a large cluster it asks only a random sample of the partitions,
// and it does not wait long for a partition that is unavailable.
func (k *clusterKeys) KeyCounts(db int) []int64 {
	const maxAsked, timeout = 64, 500 * time.Millisecond
	counts := make([]int64, k.lister.Slots().Len())
	if len(counts) == 1 {
		return counts
	}
	ctx, cancel := context.WithTimeout(k.ctx, timeout)
	defer cancel()
	var requests sync.WaitGroup
	for _, partition := range rand.Perm(len(counts))[:min(len(counts), maxAsked)] {
		requests.Go(func() {
			p := partitionRequest{partition: partition}
			p.req.Op = wire.OpCount
			p.req.OpFlags = wire.CountListed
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

// prefix returns the bytes that begin all stored keys which match the pattern.
func (k *clusterKeys) prefix() []byte {
	db := k.lister.Database
	literal := glob.LiteralPrefix(k.lister.Args.Pattern)
	if db == 0 && len(literal) > 0 && literal[0] == 0 {
		return nil // some of these keys are stored with a prefix, and others without
	}
	return append(database.Prefix(db), literal...)
}
