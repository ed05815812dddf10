package engine

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// receipt describes how a native request was executed. A client can ask for that with the flags
// wire.FlagReceipt and wire.FlagTiming.
type receipt struct {
	partition  *partition.Partition // nil: several
	level      wire.Consistency
	leaderOnly bool          // only the leader has acknowledged the write
	began      time.Time     // of the execution
	waited     time.Duration // for a permit, the disk or the quorum
}

// timingStart returns the present time if the client wants to know how long its request takes.
func timingStart(frame *wire.Request) time.Time {
	if frame == nil || frame.Flags&wire.FlagTiming == 0 {
		return time.Time{}
	}
	return time.Now()
}

// addReceipt completes the header of a native reply, whose version is a log index so far. Call it
// once, after the execution and without locks, so that the index includes everything that was read.
// A client uses it as the token of its session.
func (e *Engine) addReceipt(frame *wire.Request, out *request.Reply, r receipt) {
	const wishes = wire.FlagReceipt | wire.FlagTiming | wire.FlagConsistency
	head, offset := &out.Head, e.Node.VersionOffset()
	head.Version = offset.Version(head.Version)
	if frame.Flags&wishes == 0 || out.Err != nil {
		return
	}
	if frame.Flags&wire.FlagTiming != 0 {
		head.Flags |= wire.ReplyTiming
		head.SyncNs = uint64(r.waited)
		if !r.began.IsZero() {
			head.ApplyNs = uint64(time.Since(r.began))
		}
	}
	wantsReceipt := frame.Flags&wire.FlagReceipt != 0
	if wantsReceipt {
		head.Flags |= wire.ReplyReceipt
		head.Consistency = cmp.Or(r.level, wire.Linearizable)
		head.Acks = wire.AcksQuorum
		if r.leaderOnly {
			head.Acks = wire.AcksLeader
		}
		head.Durability = e.durability
		if frame.Writes() && e.wantsSync(frame) {
			head.Durability = wire.DurabilityAlways
		}
	}
	wantsIndex := frame.Flags&wire.FlagConsistency != 0 && frame.Consistency == wire.SessionReads
	if !wantsReceipt && !wantsIndex {
		return
	}
	head.Flags |= wire.ReplyIndex
	if p := r.partition; p != nil {
		head.Term = e.Node.Term(p)
		head.Index = max(offset.Version(e.Node.Applied(p)), head.Version)
		out.Position = max(out.Position, p.Latest()) // after a power cut, the index could name another write
	}
}

// wantsSync reports whether a native write needs a stricter durability than the node's fsync policy.
func (e *Engine) wantsSync(frame *wire.Request) bool {
	return frame.Flags&wire.FlagDurability != 0 && frame.Durability != wire.DurabilityDefault &&
		frame.Durability < e.durability
}

// awaitsSync reports whether the reply to a native write is made after the log is durable: because the
// client has asked for that, or to tell it how long the sync took.
func (e *Engine) awaitsSync(frame *wire.Request) bool {
	return e.wantsSync(frame) || frame.Flags&wire.FlagTiming != 0 && e.durability == wire.DurabilityAlways
}
