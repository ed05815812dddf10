package command

import (
	"cmp"
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Limits bounds the resources that a request can consume, which may be far out of proportion to its
// size. For example, SORT list GET # GET # … STORE k is only a few bytes long, but can produce a
// result of any size. A zero field means no limit.
//
// A write's limits are stored in its log entry (see AppendLimits) and apply to all of the entry's
// commands together. Usage is computed only from the elements involved, never from a replica's
// actual memory use or running time, so all replicas reject the same commands. A rejected command
// changes nothing, and replies with an error that names the relevant setting.
//
// Work is counted in steps. A step is roughly one element visited or looked up, and cheaper
// operations count as a fraction of a step. See docs/design/engine.md for how weights are chosen.
type Limits struct {
	Reply   int64 // total size of the replies, in bytes
	Scratch int64 // temporary memory of a single command, in bytes
	Growth  int64 // data added beyond the size of the request itself, in bytes
	Work    int64 // in steps; a negative value rejects every command (see WorkLeft)

	// local is set if the limits are not in the log, so that usage may depend on how this node stores a
	// value. See Applier.ApplyWithin.
	local bool
}

// WorkLeft returns the Limits.Work for the next command of a request that has already used the given
// number of steps. Once the request has exceeded its limit, the result is negative. That also stops
// the commands that only call AddWork, which would otherwise never be rejected.
func WorkLeft(limit, used int64) int64 {
	return cmp.Or(limit-used, 1) // zero would mean no limit
}

// Usage records how much of their Limits commands have consumed.
type Usage struct {
	Reply, Growth, Work int64
}

// These errors are returned for commands that exceed a limit. They are shared and must not be
// modified.
var (
	// ErrReplyLimit is returned for a reply that exceeds Limits.Reply.
	ErrReplyLimit = resp.Err("the values exceed output-limit: request fewer keys at once")
	// ErrBufferLimit is returned for a command that exceeds Limits.Scratch.
	ErrBufferLimit = resp.NewError("OOM",
		"the command needs more memory than buffer-limit or the container has left: use fewer elements at once")
	// ErrGrowthLimit is returned for a command that exceeds Limits.Growth.
	ErrGrowthLimit = resp.NewError("OOM",
		"command not allowed: its result does not fit into the memory that is left (memory-limit)")
	// ErrWorkLimit is returned for a command that exceeds Limits.Work, and for all later commands
	// in the same entry.
	ErrWorkLimit = resp.Err(
		"the request visits more elements than work-limit allows: divide it into smaller ones")
)

// ErrMemoryShort rejects a read whose Call.Lease has been refused memory. Unlike the errors above, it
// describes a passing state of one node, so it cannot occur while a log entry is applied. The caller
// discards the reply, waits for the memory, and runs the request again.
var ErrMemoryShort = resp.NewError("TRYAGAIN", "the command was not executed because memory is short")

// These constants convert bytes and elements into the units of Limits. They affect the outcome of
// log entries, so changing any of them requires a new version of the peer protocol.
const (
	BytesPerStep    = 64  // comparing or copying this many bytes counts as one step
	ElementOverhead = 32  // per-element overhead in bytes, in a reply or in the table
	MergedBytes     = 128 // scratch bytes per member of a union or intersection
	openKeyBytes    = 2048
	openKeySteps    = 8

	scannedBytesPerStep = 1 << 10 // see ScanSteps
)

// freeScratch is the amount of scratch memory that a command may use before its Lease is charged.
const freeScratch = 64 << 10

// StepsOf returns the number of steps needed to visit or look up an element of n bytes.
func StepsOf(n int) int { return 1 + n/BytesPerStep }

// ScanSteps returns the number of steps needed for a pass over n bytes of a string. That is far
// cheaper than a copy, which must first obtain new memory.
func (c *Call) ScanSteps(n int) int {
	if !c.Enforces(FixWorkWeights) {
		return StepsOf(n)
	}
	return 1 + n/scannedBytesPerStep
}

// ElementBytes returns the number of bytes that an element counts against Limits.Reply and
// Limits.Growth.
func ElementBytes(e store.Element) int { return len(e.Key) + len(e.Value) + ElementOverhead }

// AddWork counts steps that the command will perform regardless of the work limit. The number of
// steps must be bounded by the size of the data. They count against the limit for the commands that
// follow.
//
// Count work before doing it, or in small increments, because this is how the engine detects that a
// command is slow. In a read, AddWork and the methods that call it may abort the command instead of
// returning; see Checkpoint.
func (c *Call) AddWork(steps int) {
	c.used.Work += int64(steps)
	c.unchecked += steps
	if c.unchecked >= CheckpointSteps {
		c.check()
	}
}

// MayWork counts steps that the command is about to perform, and reports whether it may proceed. If
// MayWork returns false, the command has been rejected and must return without changing anything,
// except for collections obtained from Replace; see also Abandon. The same rule applies to MayGrow,
// MayBorrow and MayReply.
func (c *Call) MayWork(steps int) bool {
	c.AddWork(steps)
	return c.within(c.used.Work, c.Limits.Work, ErrWorkLimit)
}

// MayGrow counts bytes that the command is about to add to the data, and reports whether it may
// proceed.
func (c *Call) MayGrow(bytes int) bool {
	c.used.Growth += int64(bytes)
	return c.within(c.used.Growth, c.Limits.Growth, ErrGrowthLimit) && c.MayWork(StepsOf(bytes))
}

// countDeleted stops counting a string that the entry has deleted as growth, so that a transaction
// can create and delete a temporary bitmap any number of times.
func (a *Applier) countDeleted(e *store.Entry) {
	if a.counting && store.IsBlob(e.Kind) && FixWorkWeights.In(a.h.version) {
		a.call.used.Growth = max(a.call.used.Growth-e.Bytes(), 0)
	}
}

// MayExtend calls MayGrow for the bytes needed to extend value to the given length.
func (c *Call) MayExtend(value store.Blob, length int64) bool {
	return c.MayGrow(max(int(length)-value.Len(), 0))
}

// MayBorrow counts scratch memory that the command is about to allocate, and reports whether it may
// proceed. A write may also use the unused portion of Limits.Growth as scratch memory.
func (c *Call) MayBorrow(bytes int) bool {
	c.scratch += int64(bytes)
	if !c.within(c.scratch-c.spareGrowth(), c.Limits.Scratch, ErrBufferLimit) {
		return false
	}
	if c.Lease == nil || c.scratch <= c.borrowed+freeScratch {
		return true
	}
	if !c.Lease.Grow(int(c.scratch - c.borrowed)) {
		c.rejection = ErrMemoryShort
		return false
	}
	c.borrowed = c.scratch
	return true
}

// spareGrowth returns the unused portion of Limits.Growth.
func (c *Call) spareGrowth() int64 { return max(c.Limits.Growth-c.used.Growth, 0) }

// MayReply counts bytes that a write is about to add to its reply, and reports whether it may
// proceed. A write must call it before it removes or delivers elements, so that no element is lost
// in a reply that is too large to send.
func (c *Call) MayReply(bytes int) bool {
	c.used.Reply += int64(bytes)
	return c.within(c.used.Reply, c.Limits.Reply, ErrReplyLimit) && c.MayWork(StepsOf(bytes))
}

// Page returns the reply size and the number of steps at which a scan should end its current page.
// Both are half of the remaining allowance, so that the other commands in a transaction or script
// can still run.
func (c *Call) Page() (bytes, steps int64) {
	l := cmp.Or(c.PageLimits, c.Limits)
	return (orUnlimited(l.Reply) - c.used.Reply) / 2, (orUnlimited(l.Work) - c.used.Work) / 2
}

// MayCopy is like MayGrow, for a copy of the key from that replaces the key to. The key from must exist.
//
// A large collection is copied in constant time, but its size in memory differs between replicas. Under
// the limits of a log entry, it therefore has to be measured element by element.
func (c *Call) MayCopy(from, to []byte) bool {
	if c.Limits.Growth == 0 {
		return true
	}
	e := c.Peek(from)
	if !c.Limits.local {
		return EachSize(e, c.MayGrow)
	}
	bytes := e.Bytes()
	if !e.Large() && !c.MayWork(StepsOf(int(bytes))) {
		return false
	}
	if replaced := c.Peek(to); replaced != nil {
		bytes = max(bytes-replaced.Bytes(), 0)
	}
	c.used.Growth += bytes
	return c.within(c.used.Growth, c.Limits.Growth, ErrGrowthLimit)
}

// EachSize calls f with the size of a blob, or with the size of each element of a collection. It
// stops and returns false as soon as f returns false.
func EachSize(e *store.Entry, f func(bytes int) bool) bool {
	if store.IsBlob(e.Kind) {
		return f(int(e.Bytes()))
	}
	var collection store.Collection
	collection.View(e)
	for _, part := range [...]*store.Collection{&collection, collection.Side()} {
		if part == nil {
			continue
		}
		for _, element := range part.From(0) {
			if !f(ElementBytes(element)) {
				return false
			}
		}
	}
	return true
}

// Rejected reports whether the command has exceeded a limit, in which case it must return without
// changing anything.
func (c *Call) Rejected() bool { return c.rejection != nil }

// Rejection returns the error for the limit that the last command exceeded, or nil if it exceeded
// none.
func (c *Call) Rejection() *resp.Error { return c.rejection }

// within rejects the command with the given error if used exceeds limit, where a limit of 0 means
// no limit. It reports whether the command may continue.
func (c *Call) within(used, limit int64, err *resp.Error) bool {
	if limit != 0 && used > limit && c.rejection == nil {
		c.rejection = err
	}
	return c.rejection == nil
}

// run executes the command under c.Limits. If the command is rejected, run replaces any partial
// reply with the limit's error. If keepReply is false, no reply is built.
func (c *Call) run(keepReply bool) {
	start := len(c.W.Buf)
	before := c.used
	// Enforce the limit on the writer only for a read (index 0) or to discard the reply. A write
	// counts its reply in advance with MayReply.
	limited := !keepReply || c.index == 0
	if limited {
		c.beginReply(keepReply)
	}
	switch {
	case !c.within(c.used.Work, c.Limits.Work, ErrWorkLimit): // earlier commands have exhausted the limit
	case c.index == 0:
		c.doRead()
	default:
		c.spec.Do(c)
	}
	if limited {
		c.endReply(keepReply)
	}
	c.releaseScratch()
	if c.rejection == nil {
		return
	}
	for _, k := range c.open[:c.numOpen] {
		k.deleted = k.deleted || k.replaces // discarded by end
	}
	c.used.Reply = before.Reply
	c.used.Growth = before.Growth
	c.W.Buf = c.W.Buf[:start]
	c.W.Error(c.rejection)
}

// releaseScratch returns the command's scratch memory to its Lease. It must be called once, after
// the command or its Wait.Ready function has returned.
func (c *Call) releaseScratch() {
	if c.borrowed > 0 {
		c.Lease.Shrink(int(c.borrowed))
	}
}

// beginReply starts enforcing the reply limit as the reply is written. This is sufficient for a
// read, which can be abandoned at any point; a write uses MayReply instead. If keep is false, the
// limit is zero, so the reply is discarded.
func (c *Call) beginReply(keep bool) {
	c.replyLimit = resp.Limit{}
	switch {
	case !keep:
	case c.Limits.Reply == 0:
		c.replyLimit.Bytes = math.MaxInt / 2
	default:
		c.replyLimit.Bytes = int(max(c.Limits.Reply-c.used.Reply, 0))
	}
	c.W.BeginLimit(&c.replyLimit)
}

// endReply stops enforcing the reply limit, and rejects a read whose reply was truncated.
func (c *Call) endReply(keep bool) {
	size, complete := c.W.EndLimit()
	if !keep {
		return
	}
	c.used.Reply += int64(size)
	c.used.Work += int64(min(size, c.replyLimit.Bytes) / BytesPerStep)
	switch {
	case complete, c.rejection != nil:
	case size > c.replyLimit.Bytes:
		c.rejection = ErrReplyLimit
	default:
		c.rejection = ErrMemoryShort
	}
}

// NeedsLimits reports whether a request can cause work, a reply or growth far out of proportion to
// its own size. The entry for such a write must include limits; see AppendLimits. For example, HSET
// never needs limits, and LPOP needs them only when it is given a count.
func (s *Spec) NeedsLimits(args [][]byte) bool {
	switch {
	case s.Do == nil, s.ShortRead:
		return false
	case s.Unbounded != nil:
		return s.Unbounded(args)
	}
	return s.Flags&FlagFast == 0 && s.Wait == nil
}

// NeedsOwnRecord reports whether a write implemented by Spec.Do needs a change log record to
// itself. A standby replays each record as a single transaction of limited size, and the following
// writes can use up any amount of that size:
//
//   - RENAME, LMOVE and SORT STORE, which transfer a value from one key to another.
//   - SPOP with a count and VEGA INSTALL, which are recorded by their results.
func (s *Spec) NeedsOwnRecord(args [][]byte) bool {
	switch {
	case s.Kind != KindWrite:
		return false
	case s.Flags&FlagNoMulti != 0:
		return true
	case s.OneKey():
		return s.NeedsLimits(args) && s.randomOutput
	}
	keys := s.KeysOf(args)
	return keys.Len() > 1
}

// ReadsWhole reports whether the command is a long read whose cost is bounded by the size of its value.
func (s *Spec) ReadsWhole(args [][]byte) bool { return s.Reach != nil && s.Reach(args) == ReachWhole }

// IsLongRead reports whether the command is a read that can do more work than the size of its
// arguments and reply suggests, or that can return an unbounded number of elements. For example,
// LRANGE is a long read and HMGET is not.
func (s *Spec) IsLongRead() bool {
	bounded := s.Flags&FlagFast != 0 && s.Unbounded == nil
	return s.Kind == KindRead && !s.ShortRead && !bounded
}

// AlwaysUnbounded implements Spec.Unbounded for a command that has FlagFast but always needs
// limits.
func AlwaysUnbounded([][]byte) bool { return true }

// UnboundedWithCount implements Spec.Unbounded for commands such as LPOP, which need limits only
// when they are given a count.
func UnboundedWithCount(args [][]byte) bool { return len(args) > 2 }

// limitsBytes is the size of the limits at the end of an entry: the four fields of Limits, each
// encoded by packLimit.
const limitsBytes = 8

// AppendLimits appends limits to an entry. It must be called after the last op has been appended.
// Each limit is rounded up by less than 0.1%.
func AppendLimits(entry []byte, l Limits) []byte {
	entry[offFlags] |= entryLimits
	for _, limit := range [...]int64{l.Reply, l.Scratch, l.Work, l.Growth} {
		entry = le.AppendUint16(entry, packLimit(limit))
	}
	return entry
}

// HasLimits reports whether AppendLimits was called for the entry.
func HasLimits(entry []byte) bool {
	return len(entry) >= HeaderBytes+limitsBytes && entry[offFlags]&entryLimits != 0
}

// limitsOf returns the limits stored in an entry, whose header must be valid.
func limitsOf(entry []byte) Limits {
	if !HasLimits(entry) {
		return Limits{}
	}
	field := func(i int) int64 {
		return unpackLimit(le.Uint16(entry[len(entry)-limitsBytes+2*i:]))
	}
	return Limits{Reply: field(0), Scratch: field(1), Work: field(2), Growth: field(3)}
}

// MayTakeLong reports whether applying an entry could take much longer than an ordinary write. That
// is the case if the entry, or any member of a shared entry, has limits, is large, or commits
// scripts or transactions. MayTakeLong does not decode the ops.
func MayTakeLong(entry []byte) bool {
	const large = 64 << 10
	if IsShared(entry) {
		return anyMayTakeLong(entry)
	}
	if HasLimits(entry) || len(entry) > large {
		return true
	}
	// An entry with a session in its header cannot be a commit.
	if len(entry) <= HeaderBytes || entry[offFlags]&entryHasSession != 0 {
		return false
	}
	first := entry[HeaderBytes]
	return first == opCheck || first == opOnce || first == opTime || first == opTransaction
}

// anyMayTakeLong is MayTakeLong for a shared entry.
func anyMayTakeLong(shared []byte) bool {
	for member := range Members(shared) {
		if MayTakeLong(member) {
			return true
		}
	}
	return false
}

// Hash fields can expire. An expired field is immediately invisible to all commands: reads skip it,
// and the next write to the hash removes it. If no client writes to the hash, package node issues a
// write for that purpose; see AppendRemoveExpired.

const (
	// MaxExpiredPerWrite is the maximum number of expired fields that a write to a hash removes in
	// addition to its own work. The limit keeps the write fast.
	MaxExpiredPerWrite = 256
	// MaxFieldExpiry is the exclusive upper bound on a field's expiry time in Unix milliseconds, as
	// in Redis.
	MaxFieldExpiry = 1 << 46
)

// AppendRemoveExpired appends an op that removes up to MaxExpiredPerWrite expired fields from the
// hash at key, and has no other effect.
func AppendRemoveExpired(dst, key []byte) []byte {
	// HGETEX is a write, so it removes expired fields. Without an expiry option, it only reads the
	// one field, whose name is empty here.
	return AppendCall(dst, [][]byte{[]byte("hgetex"), key, []byte("fields"), []byte("1"), nil})
}
