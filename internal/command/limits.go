package command

import (
	"cmp"
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Limits bound what a short request can cause. Example: SORT list GET # GET # … STORE k has a few
// bytes, and its result can have any size. A limit of 0 means none.
//
// The limits of a write are part of its log entry (AppendLimits), and hold for all commands of the
// entry together. What the commands use is computed from the elements alone, never from the memory
// or the time of a replica. So all replicas refuse the same commands. A refused command has changed
// nothing, and its reply is an error that names the setting.
type Limits struct {
	Reply   int64 // bytes of replies
	Scratch int64 // bytes that one command uses only while it runs
	Growth  int64 // bytes by which the data grows beyond the bytes of the request
	Work    int64 // steps. One step is about one element that is visited or looked up
}

// Usage is what commands have used of their Limits.
type Usage struct {
	Reply, Growth, Work int64
}

// The errors of refused commands. They are shared, so never change them.
var (
	// ErrReplyLimit is for a reply above Limits.Reply.
	ErrReplyLimit = resp.Err("the values exceed output-limit: request fewer keys at once")
	// ErrBufferLimit is for a command above Limits.Scratch, or whose Account is exhausted.
	ErrBufferLimit = resp.NewError("OOM",
		"the command needs more memory than buffer-limit or the container has left: use fewer elements at once")
	// ErrGrowthLimit is for a command above Limits.Growth.
	ErrGrowthLimit = resp.NewError("OOM",
		"command not allowed: its result does not fit into the memory that is left (memory-limit)")
	// ErrWorkLimit is for a command above Limits.Work, and for those that follow it in its entry.
	ErrWorkLimit = resp.Err(
		"the request visits more elements than work-limit allows: divide it into smaller ones")
)

// Conversions into the units of Limits. They decide about log entries, so a change of any of them
// needs a new version of the peer protocol.
const (
	BytesPerStep    = 64  // comparing or copying so many bytes is one step
	ElementOverhead = 32  // bytes of an element besides its content, in a reply or in the table
	MergedBytes     = 128 // scratch memory for a member of a union or an intersection
	openKeyBytes    = 2048
	openKeySteps    = 8
)

// freeScratch is the scratch memory that a command gets without a call of its Account.
const freeScratch = 64 << 10

// StepsOf returns the work of visiting or looking up one element with n bytes.
func StepsOf(n int) int { return 1 + n/BytesPerStep }

// ElementBytes returns the size of an element for Limits.Reply and Limits.Growth.
func ElementBytes(e store.Element) int { return len(e.Key) + len(e.Value) + ElementOverhead }

// AddWork counts steps that the command will take in any case. Their number must be bounded by the size
// of the data. They count against the commands that follow.
//
// Count work before it is done, or in small portions: this is how the engine learns that a command is
// slow. A read may not return from AddWork or from the methods that call it: see Checkpoint.
func (c *Call) AddWork(steps int) {
	c.used.Work += int64(steps)
	c.unchecked += steps
	if c.unchecked >= CheckpointSteps {
		c.check()
	}
}

// MayWork counts steps that the command wants to take. If MayWork returns false, the command is
// refused, and must return without a change. Only the collections of Replace may have changed; see
// also Abandon. The same is true for MayGrow, MayBorrow and MayReply.
func (c *Call) MayWork(steps int) bool {
	c.AddWork(steps)
	return c.within(c.used.Work, c.Limits.Work, ErrWorkLimit)
}

// MayGrow counts bytes that the command wants to add to the data.
func (c *Call) MayGrow(bytes int) bool {
	c.used.Growth += int64(bytes)
	return c.within(c.used.Growth, c.Limits.Growth, ErrGrowthLimit) && c.MayWork(StepsOf(bytes))
}

// MayExtend is MayGrow for a string that gets at least this length.
func (c *Call) MayExtend(value store.Blob, length int64) bool {
	return c.MayGrow(max(int(length)-value.Len(), 0))
}

// MayBorrow counts scratch memory that the command wants to allocate. A write may also use the
// unused part of Limits.Growth.
func (c *Call) MayBorrow(bytes int) bool {
	c.scratch += int64(bytes)
	if !c.within(c.scratch-c.spareGrowth(), c.Limits.Scratch, ErrBufferLimit) {
		return false
	}
	if c.Account == nil || c.scratch <= c.borrowed+freeScratch {
		return true
	}
	if !c.Account.Take(int(c.scratch - c.borrowed)) {
		c.refusal = ErrBufferLimit
		return false
	}
	c.borrowed = c.scratch
	return true
}

// spareGrowth returns the unused part of Limits.Growth.
func (c *Call) spareGrowth() int64 { return max(c.Limits.Growth-c.used.Growth, 0) }

// MayReply counts bytes of a write's reply. The write calls it before it removes or delivers
// elements, so that no element is lost in a reply that cannot be sent.
func (c *Call) MayReply(bytes int) bool {
	c.used.Reply += int64(bytes)
	return c.within(c.used.Reply, c.Limits.Reply, ErrReplyLimit) && c.MayWork(StepsOf(bytes))
}

// Page returns the bytes of reply and the steps of work at which a scan ends its page. They are half of
// what is left, so that the other commands of a transaction or script can still run.
func (c *Call) Page() (bytes, steps int64) {
	l := cmp.Or(c.PageLimits, c.Limits)
	return (orUnlimited(l.Reply) - c.used.Reply) / 2, (orUnlimited(l.Work) - c.used.Work) / 2
}

// MayCopy is MayGrow for a copy of an entry.
func (c *Call) MayCopy(e *store.Entry) bool {
	if c.Limits.Growth == 0 {
		return true
	}
	return EachSize(e, c.MayGrow)
}

// EachSize calls f with the size of a string, or of each element of a collection, until f returns false.
func EachSize(e *store.Entry, f func(bytes int) bool) bool {
	if store.IsBlob(e.Kind) {
		return f(int(e.Bytes()))
	}
	var all store.Collection
	all.View(e)
	for _, part := range [...]*store.Collection{&all, all.Side()} {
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

// Refused reports whether the command has exceeded a limit. It must then return without a change.
func (c *Call) Refused() bool { return c.refusal != nil }

// Refusal returns the error of the limit that the last command has exceeded; nil: none.
func (c *Call) Refusal() *resp.Error { return c.refusal }

// within refuses the command if used is above limit. It reports whether the command may continue.
func (c *Call) within(used, limit int64, refusal *resp.Error) bool {
	if limit != 0 && used > limit && c.refusal == nil {
		c.refusal = refusal
	}
	return c.refusal == nil
}

// run executes the command within c.Limits. If keepReply is false, the reply is not built.
func (c *Call) run(keepReply bool) {
	start := len(c.W.Buf)
	before := c.used
	limited := !keepReply || c.index == 0
	if limited {
		c.beginReply(keepReply)
	}
	if c.MayWork(0) { // earlier commands of the entry may have used up the limit
		c.do()
	}
	if limited {
		c.endReply(keepReply)
	}
	if c.borrowed > 0 {
		c.Account.Give(int(c.borrowed))
	}
	if c.refusal == nil {
		return
	}
	for _, k := range c.open[:c.opens] {
		k.deleted = k.deleted || k.replaces // end discards it
	}
	c.used.Reply = before.Reply
	c.used.Growth = before.Growth
	c.W.Buf = c.W.Buf[:start]
	c.W.Error(c.refusal)
}

// beginReply limits the reply while it is built. That is enough for a read, which can stop at any point.
func (c *Call) beginReply(keep bool) {
	c.replyLimit = resp.Limit{Account: c.Account}
	switch {
	case !keep:
	case c.Limits.Reply == 0:
		c.replyLimit.Bytes = math.MaxInt / 2
	default:
		c.replyLimit.Bytes = int(max(c.Limits.Reply-c.used.Reply, 0))
	}
	c.W.BeginLimit(&c.replyLimit)
}

// endReply refuses a read whose reply is not complete.
func (c *Call) endReply(keep bool) {
	size, complete := c.W.EndLimit()
	if !keep {
		return
	}
	c.used.Reply += int64(size)
	c.used.Work += int64(min(size, c.replyLimit.Bytes) / BytesPerStep)
	switch {
	case complete, c.refusal != nil:
	case size > c.replyLimit.Bytes:
		c.refusal = ErrReplyLimit
	default:
		c.refusal = ErrBufferLimit
	}
}

// NeedsLimits reports whether a request can cause much more work, reply or data than it has bytes.
// The entry of such a write needs AppendLimits. HSET needs none, and LPOP only with a count.
func (s *Spec) NeedsLimits(args [][]byte) bool {
	switch {
	case s.Do == nil, s.ShortRead:
		return false
	case s.Unbounded != nil:
		return s.Unbounded(args)
	}
	return s.Flags&FlagFast == 0 && s.Wait == nil
}

// NeedsOwnRecord reports whether a write with Do must not share a record of the change log with other requests.
// A standby replays a record as one transaction of limited size. These writes can need any amount of that:
//
//   - RENAME, LMOVE and SORT STORE take a value from one key to another.
//   - SPOP with a count and VEGA INSTALL are recorded by their results.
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

// IsLongRead reports whether a command is a read whose work can exceed that of its arguments and its
// reply, or whose reply can have any number of elements. LRANGE is one, and HMGET is not.
func (s *Spec) IsLongRead() bool {
	bounded := s.Flags&FlagFast != 0 && s.Unbounded == nil
	return s.Kind == KindRead && !s.ShortRead && !bounded
}

// AlwaysUnbounded is Spec.Unbounded for a fast command that always needs limits.
func AlwaysUnbounded([][]byte) bool { return true }

// UnboundedWithCount is Spec.Unbounded for a command such as LPOP, which needs limits with a count.

func UnboundedWithCount(args [][]byte) bool { return len(args) > 2 }

// limitsBytes is the size of the limits at the end of an entry: the four fields of Limits, packed.
const limitsBytes = 8

// AppendLimits appends limits to an entry that has all its ops. Each is rounded up by less than a
// thousandth.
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

// limitsOf returns the limits of an entry whose header is valid.
func limitsOf(entry []byte) Limits {
	if !HasLimits(entry) {
		return Limits{}
	}
	field := func(i int) int64 {
		return unpackLimit(le.Uint16(entry[len(entry)-limitsBytes+2*i:]))
	}
	return Limits{Reply: field(0), Scratch: field(1), Work: field(2), Growth: field(3)}
}

// MayTakeLong reports whether applying an entry can take much longer than an ordinary write: it has
// limits, is large, or is the commit of scripts, or has such a member. It does not decode the ops.
func MayTakeLong(entry []byte) bool {
	const large = 64 << 10
	if IsShared(entry) {
		for member := range Members(entry) {
			if MayTakeLong(member) {
				return true
			}
		}
		return false
	}
	if HasLimits(entry) || len(entry) > large {
		return true
	}
	if len(entry) <= HeaderBytes || entry[offFlags]&entryHasSession != 0 { // a commit has no session of its own
		return false
	}
	first := entry[HeaderBytes]
	return first == opCheck || first == opOnce || first == opTime || first == opTransaction
}

// Fields of hashes can expire. A field that has expired is absent immediately for all commands: reads
// skip it, and the next write to the hash removes it. If no client writes, package node does: see
// AppendRemoveExpired.

const (
	// ExpiredAtOnce is the number of expired fields that a write to a hash removes, whatever else
	// it does: it must not take long.
	ExpiredAtOnce = 256
	// MaxFieldExpiry is the first time, in unix ms, that a field cannot expire at, as in Redis.
	MaxFieldExpiry = 1 << 46
)

// AppendRemoveExpired appends an op that removes up to ExpiredAtOnce expired fields from the hash
// at key. It is a write without any other effect.
func AppendRemoveExpired(dst, key []byte) []byte {
	return AppendCall(dst, [][]byte{[]byte("hgetex"), key, []byte("fields"), []byte("1"), nil})
}
