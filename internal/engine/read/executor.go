package read

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// executor runs reads against the tables, one at a time. For each request, it locks the stripes
// (the independently locked sections of a table) that contain the keys, runs the commands, and
// unlocks the stripes.
//
// The locks must be held only briefly. A command counts its work in steps, and calls the executor
// back at a checkpoint after command.CheckpointSteps of them. If a read reaches a checkpoint or
// builds too large a reply, the executor discards the partial reply and sets stopped. The caller
// then restarts the request as a long read, which pins the current values of its keys and runs
// without locks (see long.go).
//
// executor implements command.Data, through which commands look up keys, and command.Checkpoint.
type executor struct {
	service *Service
	client  request.Client
	call    *command.Call // allocated on first use, because it is large
	entry   store.Entry

	// The remaining fields describe the current request.
	out     *request.Reply
	now     int64
	slots   *ring.Table
	pending *pendingRead // nil unless the read uses a barrier or was deferred
	// single is the location of the key in a single-key request. For other requests, locks holds
	// the stripes of all the keys.
	single   dataset.KeyLocation
	locks    dataset.StripeLocks
	keyCount int // number of keys in locks
	// located caches the locations of the locked keys. Commands usually look up their keys in the
	// order in which they were locked, so Find tries located[next] first.
	located []locatedKey
	next    int
	// version is the version of the most recently looked-up key, or 0 if that key was absent.
	version uint64
	// counts is true if lookups count as keyspace hits and misses. It is false for internal
	// lookups, such as those made for WATCH.
	counts bool
	// touches is true if lookups reset the idle time of their keys.
	touches bool
	// missed collects the keys that need a "keymiss" keyspace event. The events are sent only when
	// the read has finished, because the read may be restarted.
	missed     [][]byte
	replyStart int // offset of the reply in the buffer of out
	// shortReply is true if the reply is limited to shortReplyBytes rather than output-limit.
	shortReply bool
	// stopped is set if the read was interrupted without a reply, usually because it was taking too
	// long.
	stopped bool
	// inDoubt is set if the read was stopped by an expiry that it must seal first; see expiry.go.
	inDoubt bool
	long    *longRead // non-nil if reading pinned entries instead of the tables
}

type locatedKey struct {
	key []byte
	dataset.KeyLocation
}

// maxLocated is the maximum length of executor.located. The location of any additional key is
// computed twice.
const maxLocated = 128

// begin resets the executor for a new request. pending may be nil.
func (x *executor) begin(r *request.Request, slots *ring.Table, pending *pendingRead, out *request.Reply) {
	x.out = out
	x.now = r.Now
	x.slots = slots
	x.pending = pending
	x.counts = true
	x.touches = false
	x.stopped = false
	x.inDoubt = false
	x.keyCount = len(r.Checks)
}

// run executes a request against the tables. It returns the partition that contains the keys, or
// nil if they span several partitions.
//
// The first three forms are GET, GETBATCH and SCAN in the native (binary) protocol, which do their
// own locking. Any other request is a Redis command or a transaction, whose r.Checks list the keys
// that it watches. In a cluster, such a request does not run while an unfinished cross-partition
// transaction is writing one of its keys (see blockedByLock).
func (x *executor) run(r *request.Request, partition *partition.Partition) *partition.Partition {
	x.out.W.Begin(x.out.Lease)
	switch r.Form {
	case request.SingleOp:
		partition = x.get(r)
	case request.MultiOp:
		partition = x.getBatch(r)
	case request.NativeQuery:
		partition = x.scanPage(r, partition)
	default:
		partition = x.lock(r, partition)
		if x.keyCount > command.CheckpointSteps && !x.isWatch(r) {
			// Commands such as MGET do not count their keys as work, so they would never reach a
			// checkpoint.
			x.stopped = true
		} else if x.pending == nil || !x.blockedByLock(r) {
			x.runCommands(r)
		}
		x.unlock()
	}
	x.endAttempt()
	if x.missed != nil {
		x.reportMisses()
	}
	return partition
}

// endAttempt ends the attempt that was begun on the reply's Writer. It discards the reply if the read
// was stopped, or if it was refused memory. In the latter case, it sets x.out.Err to a budget.Short.
func (x *executor) endAttempt() {
	out := x.out
	if x.stopped && out.Lease.Err() == nil {
		out.W.Abandon()
		out.Err = nil
	} else if short := out.W.End(); short != nil {
		out.Err = short
		x.stopped = false
		x.inDoubt = false
	} else {
		return
	}
	out.Hits = 0
	out.Misses = 0
	out.Head.Status = wire.OK
	out.Head.Version = 0
	out.Head.Result.Reason = wire.NoReason
	x.missed = nil
}

// lock locks the stripes needed by a command or transaction. Like run, it returns the partition of
// the keys.
func (x *executor) lock(r *request.Request, partition *partition.Partition) *partition.Partition {
	if r.Form == request.Single && r.Commands[0].Spec.OneKey() {
		cmd := &r.Commands[0]
		x.single = x.service.LocateWithHint(x.slots, partition, cmd.Args[1], cmd.Hint)
		x.single.Stripe().Lock()
		return x.single.Partition
	}
	x.single = dataset.KeyLocation{}
	for _, check := range r.Checks {
		x.locks.Add(x.service.Locate(x.slots, check.Key))
	}
	for i := range r.Commands {
		x.addLocks(&r.Commands[i])
	}
	x.locks.Lock()
	x.prefetch()
	return cmp.Or(x.locks.Only(), partition)
}

// runCommands executes a command or transaction and writes its reply.
func (x *executor) runCommands(r *request.Request) {
	out := x.out
	call := x.commandCall()
	x.replyStart = len(out.W.Buf)
	call.Lease = out.Lease
	// A blocking command that finds nothing must time out instead of waiting for memory. Its scratch
	// memory is bounded by the first checkpoint, and is freed before the keys are unlocked.
	if x.long == nil && r.Form == request.Single && r.Commands[0].Spec.Wait != nil {
		call.Lease = nil
	}
	call.SetCheckpoint(x)
	call.Limits = x.service.ReadLimits()
	call.Limits.Reply = r.MaxReply(call.Limits.Reply)
	call.ClusterVersion = x.service.ClusterVersion.Current()
	call.VersionOffset = x.service.Versions.VersionOffset()
	// GET is exempt from shortReplyBytes. It copies only one value, and restarting it as a long
	// read would copy that value twice.
	isGet := r.Form == request.Single && r.Commands[0].Spec.ShortRead
	x.shortReply = x.long == nil && !isGet && call.Limits.Reply > shortReplyBytes
	if x.shortReply {
		call.Limits.Reply = shortReplyBytes
	}
	if r.Form == request.Single {
		x.runSingle(r)
	} else {
		x.runTransaction(r)
	}
}

// isWatch reports whether r is the VEGA VERSION request that WATCH uses to fetch the versions of
// its keys.
func (x *executor) isWatch(r *request.Request) bool {
	return r.IsWatch() && r.Form == request.Single && r.Commands[0].Spec.Tag == command.TagVegaVersion
}

func (x *executor) runSingle(r *request.Request) {
	cmd := &r.Commands[0]
	x.version = 0
	if x.isWatch(r) {
		x.counts = false
		// The keys follow the two words VEGA VERSION.
		x.watch(cmd.Args[2:])
	} else {
		x.runCommand(r, cmd)
	}
	if r.Native {
		if keys := cmd.KeyList(); keys.Len() == 1 {
			x.out.Head.Version = x.version
		}
	}
}

func (x *executor) runCommand(r *request.Request, cmd *request.Command) {
	spec := cmd.Spec
	// The seed is for commands that choose at random, such as SRANDMEMBER. GET, which is marked
	// ShortRead, skips the cost of generating it.
	var seed uint64
	if !spec.ShortRead {
		seed = rand.Uint64() | 1
	}
	if spec.Has(command.ReturnsPages) {
		const expansion = 4 // the reply buffer doubles as it grows
		x.call.PageLimits = x.service.PageLimits(len(x.out.W.Buf)-x.replyStart, expansion)
		x.call.PageLimits.Work = x.call.Limits.Work
	}
	x.counts = spec.Tag != command.TagVegaVersion && !spec.Uncounted
	x.touches = r.Touches(spec)
	if spec.Kind == command.KindWrite {
		x.probe(r, cmd)
		return
	}
	x.call.Read(spec, cmd.Args, x.out.W, x, x.now, seed)
	switch exceeded := x.call.Rejection(); {
	case exceeded == nil:
	case x.shortReply && exceeded == command.ErrReplyLimit:
		x.stopped = true
	case x.out.Head.Result.Reason == wire.NoReason:
		x.out.Head.Result.Reason = request.ReasonOf(exceeded)
	}
}

// probe executes a blocking write, such as BLPOP, as a read, in the expectation that it will find
// no element. If it does find one, a peek reports that, and any other request fails with
// request.ErrElementArrived. See request.Request.MayProbe and Peeks.
func (x *executor) probe(r *request.Request, cmd *request.Command) {
	x.counts = false
	switch replied := x.call.Probe(cmd.Spec, cmd.Args, x.out.W, x, x.now); {
	case replied:
	case r.Peeks():
		x.out.W.Int(1)
	default:
		x.out.Err = request.ErrElementArrived
	}
	// A version in the reply to a write would indicate that the key was modified.
	x.version = 0
}

// watch writes the reply to VEGA VERSION on behalf of WATCH, using absence tokens for the keys that
// do not exist. The caller must hold the keys' stripe locks. watch may release them briefly: the
// versions do not have to come from a single point in time, because EXEC compares each one again.
func (x *executor) watch(keys [][]byte) {
	w := x.out.W
	w.Array(len(keys))
	for i, key := range keys {
		if (i+1)%command.KeysPerLock == 0 {
			x.locks.Pause()
		}
		_, _, found := x.Find(key, &x.entry)
		version := x.call.VersionOffset.Version(x.version)
		if !found {
			version = x.service.Absences.Issue(key)
		}
		w.BulkString(strconv.FormatUint(version, 10))
	}
}

// transactionWorkFactor is how many times work-limit the commands of a read-only transaction may use
// together. They delay no other client, and Redis runs some of them faster than their steps suggest.
const transactionWorkFactor = 8

// runTransaction checks a transaction's watched keys and then executes its commands. The reply
// limit applies to the transaction as a whole.
func (x *executor) runTransaction(r *request.Request) {
	w := x.out.W
	limits := &x.call.Limits
	x.counts = false
	for _, check := range r.Checks {
		x.Find(check.Key, &x.entry)
		if x.call.VersionOffset.Version(x.version) != x.service.Absences.Expected(check) {
			// A watched key has changed, so EXEC aborts with a null reply.
			w.NullArray()
			return
		}
	}
	w.Array(len(r.Commands))
	var failures map[int][]byte // error replies by command index
	workLimit := limits.Work
	var work int64
	for i := range r.Commands {
		start := len(w.Buf)
		x.runCommand(r, &r.Commands[i])
		if x.stopped {
			return
		}
		used := x.call.Used()
		limits.Reply = max(limits.Reply-used.Reply, dataset.MinReplyBytes)
		work += used.Work
		limits.Work = min(workLimit, command.WorkLeft(transactionWorkFactor*workLimit, work))
		if request.CountError(w.Buf[start:]) > 0 {
			if failures == nil {
				failures = map[int][]byte{}
			}
			failures[i] = request.ErrorExcerpt(w.Buf[start:])
		}
	}
	// After a refusal, the remaining commands have run only to measure the reply.
	if w.Exceeded() || x.out.Lease.Err() != nil {
		return
	}
	for i := range r.Commands {
		x.client.CountCalls(r.Commands[i].Spec, 1, request.CountError(failures[i]), failures[i], false)
	}
}

// reportMisses sends the "keymiss" events for a read that has finished.
func (x *executor) reportMisses() {
	for _, key := range x.missed {
		x.service.Host.KeyMissed(key)
	}
	x.missed = nil
}

// addLocks adds the stripes of cmd's keys to x.locks.
func (x *executor) addLocks(cmd *request.Command) {
	keys := cmd.KeyList()
	x.keyCount += keys.Len()
	for key := range keys.All {
		at := x.service.Locate(x.slots, key)
		x.locks.Add(at)
		if len(x.located) < maxLocated {
			x.located = append(x.located, locatedKey{key, at})
		}
	}
}

// prefetch loads the entries of several keys into the CPU cache together, so that the cache misses
// overlap. The keys' stripes must be locked.
func (x *executor) prefetch() {
	if len(x.located) < dataset.PrefetchKeys || !x.service.PrefetchesReads() {
		return
	}
	loads := store.Prefetcher{Locked: true}
	for i := range x.located {
		loads.Add(x.located[i].Partition.Table, x.located[i].Hash)
	}
	loads.Flush()
}

// Find implements command.Data. It locates keys using the same slot table that was used to lock the
// stripes, even if a partition has split since then.
func (x *executor) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	at := x.single
	switch {
	// A single-key request has already located its key.
	case at.Partition != nil:
	case x.long != nil:
		return nil, 0, x.recordLookup(key, e, x.long.find(key, e))
	case x.next < len(x.located) && bytes.Equal(key, x.located[x.next].key):
		at = x.located[x.next].KeyLocation
		x.next++
	default:
		at = x.service.Locate(x.slots, key)
	}
	return at.Stripe(), at.Hash, x.lookUp(at, key, e)
}

// lookUp finds the unexpired entry for a key whose stripe is locked.
//
// It also advances the reply's log position, because a reply must not be sent until the write that
// it reflects is durable. If the table contains an entry, even an expired one, that is the write
// that created the entry. If the key is absent, it is the write that removed the key.
func (x *executor) lookUp(at dataset.KeyLocation, key []byte, e *store.Entry) (found bool) {
	out := x.out
	e.ExpireAt = 0
	found = at.Stripe().Access(at.Hash, key, e, x.touches)
	// For an expired entry, Access returns false but still fills in e. ExpireAt was cleared above
	// to detect this case.
	if found || e.ExpireAt != 0 {
		out.Position = max(out.Position, at.Partition.Found(e.Version))
	} else {
		out.Position = max(out.Position, at.Partition.Missing(at.Hash))
	}
	if found && at.Partition.ExpiryInDoubt(e, x.now) {
		x.sealOrStop(at.Partition)
	}
	return x.recordLookup(key, e, found && !command.Expired(e.ExpireAt, x.now))
}

// IdleSeconds implements command.IdleData.
func (x *executor) IdleSeconds(key []byte) (int64, *resp.Error) {
	data := x.service
	if x.long != nil {
		return data.Set.Idle.Access(data.Partition(key), key, false), data.IdleTimeError()
	}
	at := data.Locate(x.slots, key)
	return data.Set.Idle.SecondsLocked(at.Partition, at.Hash, key), data.IdleTimeError()
}

func queriesIdleTime(c request.Command) bool { return c.Spec.Tag == command.TagIdleTime }

// recordLookup records the result of a lookup, including the key's version and the hit or miss. It
// returns found.
func (x *executor) recordLookup(key []byte, e *store.Entry, found bool) bool {
	x.version = 0
	if found {
		x.version = e.Version
	}
	switch {
	case !x.counts:
	case found:
		x.out.Hits++
	default:
		x.out.Misses++
		if x.service.Host.ReportsMisses() {
			x.missed = append(x.missed, key)
		}
	}
	return found
}

func (x *executor) unlock() {
	if x.single.Partition != nil {
		x.single.Stripe().Unlock()
		return
	}
	x.locks.Unlock()
	clear(x.located)
	x.located = x.located[:0]
	x.next = 0
}

// commandCall returns the executor's Call, allocating it on first use.
func (x *executor) commandCall() *command.Call {
	if x.call == nil {
		x.call = &command.Call{Polls: x.service.Polls}
	}
	return x.call
}
