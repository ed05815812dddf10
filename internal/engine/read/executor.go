package read

import (
	"bytes"
	"cmp"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// executor runs one read at a time on the tables. It implements command.Data and command.Checkpoint.
type executor struct {
	service *Service
	account request.Client
	call    *command.Call // is large, so it is nil until a command needs it
	entry   store.Entry

	// These fields belong to the current request.
	out     *request.Reply
	now     int64
	slots   *ring.Table
	pending *pendingRead // is nil if the read needs no barrier and has not been deferred
	// only is the location of the key if the request has only one. Otherwise locks has the stripes of all keys.
	only     dataset.KeyLocation
	locks    dataset.StripeLocks
	keyCount int // of the keys in locks
	// located remembers the locations of the locked keys. Commands usually look their keys up in the same order,
	// so Find first tries the one at the index next.
	located []locatedKey
	next    int
	// version is the version of the key that was looked up last. It is 0 if the key was absent.
	version uint64
	// counts is false for lookups that are not hits or misses of a client, such as those of WATCH.
	counts bool
	// touches is set while lookups reset the idle times of their keys.
	touches bool
	// missed has the keys for the event keymiss. They are reported only at the end, because the read may begin
	// again.
	missed     [][]byte
	replyStart int  // in the buffer of out
	shortReply bool // the reply is limited to shortReplyBytes instead of output-limit
	// stopped is set if the read has no reply because it takes too long.
	stopped bool
	long    *longRead // is nil unless the executor uses pinned entries instead of the tables
	memory  replyMemory
}

type locatedKey struct {
	key []byte
	dataset.KeyLocation
}

// maxLocated limits executor.located. The locations of further keys are computed twice.
const maxLocated = 128

// begin prepares for a request. pending may be nil.
func (x *executor) begin(r *request.Request, slots *ring.Table, pending *pendingRead, out *request.Reply) {
	x.out = out
	x.now = r.Now
	x.slots = slots
	x.pending = pending
	x.counts = true
	x.touches = false
	x.stopped = false
	x.keyCount = len(r.Checks)
}

// run reads the tables. It returns the partition of the keys, or nil if they are in several.
func (x *executor) run(r *request.Request, partition *partition.Partition) *partition.Partition {
	switch r.Form {
	case request.SingleOp:
		partition = x.get(r)
	case request.MultiOp:
		partition = x.getBatch(r)
	case request.NativeQuery:
		return x.scanPage(r, partition)
	default:
		partition = x.lock(r, partition)
		if x.keyCount > command.CheckpointSteps && !x.isWatch(r) {
			x.stopped = true // commands such as MGET count no work for their keys
		} else if x.pending == nil || !x.meetsLock(r) {
			x.runCommands(r)
		}
		x.unlock()
	}
	if x.missed != nil {
		x.reportMisses()
	}
	return partition
}

// lock locks the stripes of a command or transaction, and returns their partition, like run.
func (x *executor) lock(r *request.Request, partition *partition.Partition) *partition.Partition {
	if r.Form == request.Single && r.Commands[0].Spec.OneKey() {
		cmd := &r.Commands[0]
		x.only = x.service.LocateWithHint(x.slots, partition, cmd.Args[1], cmd.Hint)
		x.only.Stripe().Lock()
		return x.only.Partition
	}
	x.only = dataset.KeyLocation{}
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

// runCommands executes a command or transaction. If that sets stopped, it leaves no reply.
func (x *executor) runCommands(r *request.Request) {
	out := x.out
	call := x.commandCall()
	before := out.W.Buf
	x.replyStart = len(before)
	call.SetCheckpoint(x)
	call.Limits = x.service.ReadLimits()
	call.Limits.Reply = r.MaxReply(call.Limits.Reply)
	call.ClusterVersion = x.service.ClusterVersion.Current()
	call.VersionOffset = x.service.Versions.VersionOffset()
	// A GET may have a reply of any size. It copies only one value, and a long read would copy that value twice.
	isGet := r.Form == request.Single && r.Commands[0].Spec.ShortRead
	x.shortReply = x.long == nil && !isGet && call.Limits.Reply > shortReplyBytes
	if x.shortReply {
		call.Limits.Reply = shortReplyBytes
	}
	x.memory.begin(x.service, x.account, !isGet)
	if r.Form == request.Single {
		x.runSingle(r)
	} else {
		x.runTransaction(r)
	}
	mustWait := x.memory.end() && !x.stopped
	if mustWait {
		out.Err = request.ErrBuffersShort
	}
	if x.stopped || mustWait {
		out.W.Buf = before // drop a buffer that has grown since, because no account pays for it
		out.Hits = 0
		out.Misses = 0
		x.missed = nil
	}
}

// isWatch reports whether a request is the one by which WATCH gets the versions of its keys.
func (x *executor) isWatch(r *request.Request) bool {
	return r.IsWatch() && r.Form == request.Single && r.Commands[0].Spec.Tag == command.TagVegaVersion
}

func (x *executor) runSingle(r *request.Request) {
	cmd := &r.Commands[0]
	x.version = 0
	if x.isWatch(r) {
		x.counts = false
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
	var seed uint64
	if !spec.ShortRead {
		seed = rand.Uint64() | 1
	}
	if spec.Has(command.ReturnsPages) {
		const expansion = 4 // the buffer of a reply doubles when it grows
		x.call.PageLimits = x.service.PageLimits(len(x.out.W.Buf)-x.replyStart, expansion)
		x.call.PageLimits.Work = x.call.Limits.Work
	}
	x.counts = spec.Tag != command.TagVegaVersion && !spec.Uncounted
	x.touches = r.Touches(spec)
	if spec.Kind == command.KindWrite {
		x.probe(cmd)
		return
	}
	x.call.Read(spec, cmd.Args, x.out.W, x, x.now, seed)
	if x.shortReply && x.call.Refusal() == command.ErrReplyLimit {
		x.stopped = true
	}
}

// probe executes a blocking write that is expected to find nothing: see request.Request.MayProbe.
func (x *executor) probe(cmd *request.Command) {
	x.counts = false
	if !x.call.Probe(cmd.Spec, cmd.Args, x.out.W, x, x.now) {
		x.out.Err = request.ErrElementArrived
	}
	x.version = 0 // a version in the reply of a write means that it has changed the key
}

// runTransaction executes the commands of a transaction, which share the limits.
func (x *executor) runTransaction(r *request.Request) {
	w := x.out.W
	limits := &x.call.Limits
	x.counts = false
	for _, check := range r.Checks {
		x.Find(check.Key, &x.entry)
		if x.call.VersionOffset.Version(x.version) != check.Version {
			w.NullArray()
			return
		}
	}
	w.Array(len(r.Commands))
	var failures map[int][]byte // error replies, by the index of their command
	for i := range r.Commands {
		start := len(w.Buf)
		x.runCommand(r, &r.Commands[i])
		if x.long != nil {
			x.long.chargeReply()
		}
		if x.stopped {
			return
		}
		used := x.call.Used()
		limits.Reply = max(limits.Reply-used.Reply, dataset.MinReplyBytes)
		limits.Work = max(limits.Work-used.Work, 1)
		if request.CountError(w.Buf[start:]) > 0 {
			if failures == nil {
				failures = map[int][]byte{}
			}
			failures[i] = request.ErrorExcerpt(w.Buf[start:])
		}
	}
	for i := range r.Commands {
		x.account.CountCalls(r.Commands[i].Spec, 1, request.CountError(failures[i]), failures[i], false)
	}
}

// reportMisses sends the events keymiss of a read that has ended.
func (x *executor) reportMisses() {
	for _, key := range x.missed {
		x.service.Host.KeyMissed(key)
	}
	x.missed = nil
}

// addLocks adds the stripes that a command needs.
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

// prefetch loads the entries of several keys into the processor's cache together, so that the waits overlap.
// Their stripes are locked.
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

// Find implements command.Data. It locates keys with the table of slots by which the stripes were locked, even if
// a split has happened since.
func (x *executor) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	at := x.only
	switch {
	case at.Partition != nil:
	case x.long != nil:
		return nil, 0, x.count(key, e, x.long.find(key, e))
	case x.next < len(x.located) && bytes.Equal(key, x.located[x.next].key):
		at = x.located[x.next].KeyLocation
		x.next++
	default:
		at = x.service.Locate(x.slots, key)
	}
	return at.Stripe(), at.Hash, x.lookUp(at, key, e)
}

// lookUp finds the live entry of a key whose stripe is locked. The reply must not be sent before the write that
// it shows is durable. For an entry, even an expired one, that is the write that has set it. For an absent key,
// it is the last write that may have removed it.
func (x *executor) lookUp(at dataset.KeyLocation, key []byte, e *store.Entry) (found bool) {
	out := x.out
	e.ExpireAt = 0
	found = at.Stripe().Access(at.Hash, key, e, x.touches)
	if found || e.ExpireAt != 0 {
		out.Position = max(out.Position, at.Partition.Found(e.Version))
	} else {
		out.Position = max(out.Position, at.Partition.Missing())
	}
	return x.count(key, e, found && !command.Expired(e.ExpireAt, x.now))
}

// IdleSeconds implements command.IdleData.
func (x *executor) IdleSeconds(key []byte) (int64, *resp.Error) {
	data := x.service
	if x.long != nil {
		return data.Set.Idle.Access(data.Partition(key), key, false), data.IdleTimeRefusal()
	}
	at := data.Locate(x.slots, key)
	return data.Set.Idle.SecondsLocked(at.Partition, at.Hash, key), data.IdleTimeRefusal()
}

func asksIdleTime(c request.Command) bool { return c.Spec.Tag == command.TagIdleTime }

// count records a hit or a miss, and returns found.
func (x *executor) count(key []byte, e *store.Entry, found bool) bool {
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
	if x.only.Partition != nil {
		x.only.Stripe().Unlock()
		return
	}
	x.locks.Unlock()
	clear(x.located)
	x.located = x.located[:0]
	x.next = 0
}

// commandCall returns the executor's Call, and allocates it if necessary.
func (x *executor) commandCall() *command.Call {
	if x.call == nil {
		x.call = &command.Call{Account: &x.memory, Polls: x.service.Polls}
	}
	return x.call
}
