package engine

import (
	"bytes"
	"cmp"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The strategy "read": lock the stripes of all keys, and run the commands on the tables. Nothing is written to
// the log. In a cluster, a read first passes a read barrier (read_barrier.go). A read that takes long is stopped,
// and begins again without locks (read_long.go).

// reader runs the reads of one connection. It implements command.Data and command.Checkpoint.
type reader struct {
	engine  *Engine
	account request.Client
	call    *command.Call // is large, so it is nil until a command needs it
	entry   store.Entry
	unused  request.Reply // takes the statistics of lookups that belong to no request

	// These fields belong to the current request.
	out     *request.Reply
	now     int64
	slots   *ring.Table
	pending *pendingRead // has the read barriers; nil on a single node
	// only is the location of the key if the request has only one. Otherwise locks has the stripes of all keys.
	only  dataset.KeyLocation
	locks dataset.StripeLocks
	// located remembers the locations of the locked keys. Commands usually look their keys up in the same order,
	// so Find first tries the one at the index next.
	located []locatedKey
	next    int
	// version is the version of the key that was looked up last. It is 0 if the key was absent.
	version uint64
	// counts is false for lookups that are not hits or misses of a client, such as those of WATCH.
	counts bool
	// missed has the keys for the event keymiss. They are reported only at the end, because the read may begin
	// again.
	missed     [][]byte
	shortReply bool // the reply is limited to shortReplyBytes instead of output-limit
	// stopped is set if the read has no reply because it takes too long.
	stopped bool
	long    *longRead // is nil unless the reader uses pinned entries instead of the tables
}

type locatedKey struct {
	key []byte
	dataset.KeyLocation
}

// maxLocated limits reader.located. The locations of further keys are computed twice.
const maxLocated = 128

// read executes a request that changes nothing.
func (c *Conn) read(r *request.Request, out *request.Reply) (pending bool) {
	if r.Clustered && (c.plan.Partition != nil || len(r.Ops) > 0 || r.Form == request.NativeQuery) {
		return c.readAfterBarrier(r, out)
	}
	began := timingStart(r)
	c.reader.begin(r, &c.plan, nil, out)
	p := c.runRead(r, c.plan.Partition)
	if c.reader.stopped {
		rd := c.newPendingRead(r)
		rd.isLong = true
		rd.postpone(r)
		return true
	}
	c.engine.addReceipt(&r.Options, out, receipt{partition: p, began: began})
	return false
}

// begin prepares for a request. pending is nil on a single node.
func (rd *reader) begin(r *request.Request, p *plan, pending *pendingRead, out *request.Reply) {
	rd.out = out
	rd.now = r.Now
	rd.slots = p.Slots
	rd.pending = pending
	rd.counts = true
	rd.stopped = false
}

// runRead reads the tables. It returns the partition of the keys, or nil if they are in several.
func (c *Conn) runRead(r *request.Request, partition *partition.Partition) *partition.Partition {
	rd := &c.reader
	switch r.Form {
	case request.SingleOp:
		partition = rd.get(r, c.client)
	case request.MultiOp:
		partition = rd.getBatch(r, c.client)
	case request.NativeQuery:
		return c.scanPage(r, rd.out)
	default:
		partition = rd.lock(r, partition)
		if rd.pending == nil || !rd.meetsLock(r) {
			rd.runCommands(r)
		}
		rd.unlock()
	}
	if rd.missed != nil {
		rd.reportMisses()
	}
	return partition
}

// lock locks the stripes of a command or transaction, and returns their partition, like runRead.
func (rd *reader) lock(r *request.Request, partition *partition.Partition) *partition.Partition {
	if r.Form == request.Single && r.Commands[0].Spec.OneKey() {
		cmd := &r.Commands[0]
		rd.only = rd.engine.LocateWithHint(rd.slots, partition, cmd.Args[1], cmd.Hint)
		rd.only.Stripe().Lock()
		return rd.only.Partition
	}
	rd.only = dataset.KeyLocation{}
	for _, check := range r.Checks {
		rd.locks.Add(rd.engine.Locate(rd.slots, check.Key))
	}
	for i := range r.Commands {
		rd.addLocks(&r.Commands[i])
	}
	rd.locks.Lock()
	rd.prefetch()
	return cmp.Or(rd.locks.Only(), partition)
}

// runCommands executes a command or transaction. If that sets stopped, it leaves no reply.
func (rd *reader) runCommands(r *request.Request) {
	out, call := rd.out, rd.commandCall()
	before := out.W.Buf
	call.SetCheckpoint(rd)
	call.Limits = rd.engine.ReadLimits()
	call.VersionOffset = rd.engine.Versions.VersionOffset()
	// A GET may have a reply of any size. It copies only one value, and a long read would copy that value twice.
	isGet := r.Form == request.Single && r.Commands[0].Spec.ShortRead
	rd.shortReply = rd.long == nil && !isGet && call.Limits.Reply > shortReplyBytes
	if rd.shortReply {
		call.Limits.Reply = shortReplyBytes
	}
	if r.Form == request.Single {
		rd.runSingle(r)
	} else {
		rd.runTransaction(r)
	}
	if rd.stopped {
		out.W.Buf = before // drop a buffer that has grown since, because no account pays for it
		out.Hits, out.Misses = 0, 0
		rd.missed = nil
	}
}

func (rd *reader) runSingle(r *request.Request) {
	cmd := &r.Commands[0]
	rd.version = 0
	if cmd.Spec == rd.engine.specs.version && isWatch(r) {
		rd.counts = false
		rd.watch(cmd.Args[2:])
	} else {
		rd.runCommand(cmd)
	}
	if r.Native {
		if keys := cmd.KeyList(); keys.Len() == 1 {
			rd.out.Head.Version = rd.version
		}
	}
}

func (rd *reader) runCommand(cmd *request.Command) {
	spec := cmd.Spec
	var seed uint64
	if !spec.ShortRead {
		seed = rand.Uint64() | 1
	}
	rd.counts = spec != rd.engine.specs.version && !spec.Uncounted
	rd.call.Read(spec, cmd.Args, rd.out.W, rd, rd.now, seed)
	if rd.shortReply && rd.call.Refusal() == command.ErrReplyLimit {
		rd.stopped = true
	}
}

// runTransaction executes the commands of a transaction, which share the limits.
func (rd *reader) runTransaction(r *request.Request) {
	w, limits := rd.out.W, &rd.call.Limits
	rd.counts = false
	for _, check := range r.Checks {
		rd.Find(check.Key, &rd.entry)
		if rd.call.VersionOffset.Version(rd.version) != check.Version {
			w.NullArray()
			return
		}
	}
	w.Array(len(r.Commands))
	failed := make([]uint8, 0, 128) // 1 for each error
	for i := range r.Commands {
		start := len(w.Buf)
		rd.runCommand(&r.Commands[i])
		if rd.long != nil {
			rd.long.chargeReply()
		}
		if rd.stopped {
			return
		}
		used := rd.call.Used()
		limits.Reply = max(limits.Reply-used.Reply, minReplyBytes)
		limits.Work = max(limits.Work-used.Work, 1)
		failed = append(failed, uint8(request.CountError(w.Buf[start:])))
	}
	for i, n := range failed {
		rd.account.CountCalls(r.Commands[i].Spec, 1, uint64(n), false)
	}
}

// reportMisses sends the events keymiss of a read that has ended.
func (rd *reader) reportMisses() {
	for _, key := range rd.missed {
		rd.engine.Host.KeyMissed(key)
	}
	rd.missed = nil
}

// minReplyBytes is the size up to which a reply in a transaction is never refused, in bytes.
const minReplyBytes = 128

// addLocks adds the stripes that a command needs.
func (rd *reader) addLocks(cmd *request.Command) {
	keys := cmd.KeyList()
	for i := range keys.Len() {
		at := rd.engine.Locate(rd.slots, keys.At(i))
		rd.locks.Add(at)
		if len(rd.located) < maxLocated {
			rd.located = append(rd.located, locatedKey{keys.At(i), at})
		}
	}
}

// prefetch loads the entries of several keys into the processor's cache together, so that the waits overlap.
// Their stripes are locked.
func (rd *reader) prefetch() {
	if len(rd.located) < prefetchKeys || rd.engine.Memory.Used() <= prefetchFrom {
		return
	}
	loads := store.Prefetcher{Locked: true}
	for i := range rd.located {
		loads.Add(rd.located[i].Partition.Table, rd.located[i].Hash)
	}
	loads.Flush()
}

// Find implements command.Data. It locates keys with the table of slots by which the stripes were locked, even if
// a split has happened since.
func (rd *reader) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	at := rd.only
	switch {
	case at.Partition != nil:
	case rd.long != nil:
		return nil, 0, rd.count(key, e, rd.long.find(key, e))
	case rd.next < len(rd.located) && bytes.Equal(key, rd.located[rd.next].key):
		at = rd.located[rd.next].KeyLocation
		rd.next++
	default:
		at = rd.engine.Locate(rd.slots, key)
	}
	return at.Stripe(), at.Hash, rd.lookUp(at, key, e)
}

// lookUp finds the live entry of a key whose stripe is locked. The reply must not be sent before the write that
// it shows is durable. For an entry, even an expired one, that is the write that has set it. For an absent key,
// it is the last write that may have removed it.
func (rd *reader) lookUp(at dataset.KeyLocation, key []byte, e *store.Entry) (found bool) {
	out := rd.out
	e.ExpireAt = 0
	found = at.Stripe().Find(at.Hash, key, e)
	if found || e.ExpireAt != 0 {
		out.Position = max(out.Position, at.Partition.Found(e.Version))
	} else {
		out.Position = max(out.Position, at.Partition.Missing())
	}
	return rd.count(key, e, found && !command.Expired(e.ExpireAt, rd.now))
}

// count records a hit or a miss, and returns found.
func (rd *reader) count(key []byte, e *store.Entry, found bool) bool {
	rd.version = 0
	if found {
		rd.version = e.Version
	}
	switch {
	case !rd.counts:
	case found:
		rd.out.Hits++
	default:
		rd.out.Misses++
		if rd.engine.Host.ReportsMisses() {
			rd.missed = append(rd.missed, key)
		}
	}
	return found
}

func (rd *reader) unlock() {
	if rd.only.Partition != nil {
		rd.only.Stripe().Unlock()
		return
	}
	rd.locks.Unlock()
	clear(rd.located)
	rd.located = rd.located[:0]
	rd.next = 0
}

// commandCall returns the reader's Call, and allocates it if necessary.
func (rd *reader) commandCall() *command.Call {
	if rd.call == nil {
		rd.call = &command.Call{Account: rd.account}
	}
	return rd.call
}
