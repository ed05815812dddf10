package proxy

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements the commands that apply to the whole keyspace, such as DBSIZE, FLUSHALL and
// SCAN. The keys are spread over many partitions, so the proxy cannot forward such a command to a
// single leader. Instead, it queries the leaders itself and combines their replies. That blocks, so
// each command runs on a worker goroutine, after the connection's earlier writes have completed.

// checkKeyspaceCommand returns an error if r is a flush or a SWAPDB with invalid arguments.
func checkKeyspaceCommand(r *request.Request) error {
	if r.Form != request.Single {
		return nil
	}
	var invalid *resp.Error
	switch cmd := &r.Commands[0]; cmd.Spec.Tag {
	case command.TagSwapDB:
		_, _, invalid = request.ParseSwap(cmd.Args, database.Max) // the node checks the range
	case command.TagFlushDB, command.TagFlushAll:
		invalid = request.CheckFlush(cmd.Args)
	}
	if invalid != nil {
		return invalid
	}
	return nil
}

// executeCommand executes the delegated call of a RESP client, and writes its reply to w.
func (f *call) executeCommand(ctx context.Context, w *resp.Writer) error {
	c := f.conn
	cmd := f.Commands[0]
	caller := f.Client
	if cmd.Spec.Has(command.Publishes) {
		return c.publish(ctx, w, cmd)
	}
	limited, cancel := context.WithTimeout(ctx, c.cluster.RequestTimeout())
	defer cancel()
	switch cmd.Spec.Tag {
	case command.TagDBSize:
		n, err := c.cluster.connected().Count(limited, caller.Database, caller.Level.AtLeader())
		w.Int(n)
		return err
	case command.TagFlushDB, command.TagFlushAll:
		db, _ := request.FlushedDatabase(cmd.Spec, cmd.Args, caller.Database) // see checkKeyspaceCommand
		w.OK()
		return c.cluster.connected().Flush(limited, db)
	}
	// The others are KEYS, SCAN and RANDOMKEY. They have no overall timeout, because Walk applies
	// request-timeout to each page.
	lister := &request.Lister{
		Remote: true, Caller: caller, Lease: w.Lease(), Slots: c.Slots,
		Commands: c.proxy.Commands, OutputLimit: c.proxy.Live.Current().OutputLimit,
	}
	lister.Source = &clusterKeys{
		ctx: ctx, cluster: c.cluster, lease: w.Lease(), lister: lister, level: caller.Level,
		usesViews: cmd.Spec.Tag == command.TagKeys,
	}
	w.Begin(w.Lease())
	return cmp.Or(lister.Execute(w, cmd), w.End())
}

// publish executes a PUBLISH or SPUBLISH without the log.
func (c *ConnBackend) publish(ctx context.Context, w *resp.Writer, cmd request.Command) error {
	message := wire.Message{Channel: cmd.Args[1], Payload: cmd.Args[2]}
	if cmd.Spec.Tag == command.TagSPublish {
		message.Kind = wire.KindSharded
	}
	receivers, err := c.proxy.Publish(ctx, message.Clone())
	w.Int(receivers)
	return err
}

// clusterKeys implements request.KeySource for the keys of the whole cluster. A request.Lister
// contains the logic of KEYS, SCAN and RANDOMKEY, and calls Walk to fetch each page of keys. A
// cursor encodes both a partition and a position within it.
type clusterKeys struct {
	ctx       context.Context
	cluster   *Cluster
	lease     *budget.Lease
	lister    *request.Lister
	level     wire.Consistency
	usesViews bool // whether each partition is read at one point in time
	err       error
	pageBytes int // what the lease has paid for the current page
}

// Walk fetches one page of keys. It always queries the leader, regardless of the connection's
// consistency level, because each replica stores its keys in a different order and a cursor is
// valid only on the replica that issued it.
func (k *clusterKeys) Walk(_ *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	ctx, cancel := context.WithTimeout(k.ctx, k.cluster.RequestTimeout())
	defer cancel()
	req := wire.Request{Op: wire.OpScan, OpFlags: wire.ScanKeysOnly | wire.ScanOneDatabase}
	setLeaderLevel(&req, k.level)
	var entry store.Entry
	if t := k.lister.Commands.TypeNamed(k.lister.Args.Type); t != nil {
		req.OpFlags |= wire.ScanOfKind(t.Kind)
		entry.Kind = t.Kind
	}
	if k.usesViews && request.StartsPartition(cursor) {
		cursor = request.NewViewCursor(request.CursorPartition(cursor))
	}
	req.Body = wire.AppendScan(nil, cursor, uint32(limit), k.prefix())
	body, err := k.cluster.read(nodeclient.WithReserver(ctx, k), request.CursorPartition(cursor), &req)
	k.err = cmp.Or(err, k.lease.Err())
	var page wire.ScanPage
	if k.err == nil {
		k.err = page.Decode(wire.ScanKeysOnly, body)
	}
	for more := true; more && k.err == nil; {
		var e wire.ScanEntry
		more, k.err = page.Next(&e)
		if more {
			entry.Key = e.Key
			visit(&entry)
		}
	}
	k.lease.Shrink(k.pageBytes)
	k.pageBytes = 0
	return page.NextCursor
}

// ReserveReply implements nodeclient.Reserver. A page that does not fit is discarded, and the whole
// command is repeated once there is memory.
func (k *clusterKeys) ReserveReply(size int) bool {
	missing := max(size-k.pageBytes, 0)
	if !k.lease.Grow(missing) {
		return false
	}
	k.pageBytes += missing
	return true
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
			req := wire.Request{Op: wire.OpCount, OpFlags: wire.CountListed}
			// The body lists the partitions to count, followed by the database number.
			req.Body = wire.AppendDatabase(wire.AppendCountList(nil, []int{partition}), db)
			if body, err := k.cluster.read(ctx, partition, &req); err == nil {
				counts[partition], _ = wire.DecodeInt(body) // an invalid reply counts as 0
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
