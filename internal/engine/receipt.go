package engine

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// receipt describes how a native request was executed. A client asks for that with Options.WantsReceipt,
// WantsIndex and WantsTiming.
type receipt struct {
	partition  *partition.Partition // is nil if there are several
	level      wire.Consistency
	leaderOnly bool          // only the leader has acknowledged the write
	began      time.Time     // the start of the execution
	waited     time.Duration // for a read barrier, the disk or the quorum
}

// timingStart returns the present time if the client wants to know how long its request takes.
func timingStart(r *request.Request) time.Time {
	if !r.WantsTiming {
		return time.Time{}
	}
	return time.Now()
}

// addReceipt completes the header of a native reply, and does nothing for RESP. It also converts the version in
// the header from a log index to the number that clients see. Call it once, after the execution and without
// locks, so that the index in the receipt includes everything that was read.
func (e *Engine) addReceipt(o *request.Options, out *request.Reply, r receipt) {
	if !o.Native {
		return
	}
	head, offset := &out.Head, e.Versions.VersionOffset()
	head.Version = offset.Version(head.Version)
	if out.Err != nil {
		return
	}
	if o.WantsTiming {
		head.Flags |= wire.ReplyTiming
		head.SyncNs = uint64(r.waited)
		if !r.began.IsZero() {
			head.ApplyNs = uint64(time.Since(r.began))
		}
	}
	if o.WantsReceipt {
		head.Flags |= wire.ReplyReceipt
		head.Consistency = cmp.Or(r.level, wire.Linearizable)
		head.Acks = wire.AcksQuorum
		if r.leaderOnly {
			head.Acks = wire.AcksLeader
		}
		head.Durability = e.durability
		if o.DeclaresWrite && e.wantsSync(o) {
			head.Durability = wire.DurabilityAlways
		}
	}
	if !o.WantsIndex {
		return
	}
	head.Flags |= wire.ReplyIndex
	if p := r.partition; p != nil {
		head.Term = e.Set.Reader.Term(p)
		head.Index = max(offset.Version(e.Set.Reader.Applied(p)), head.Version)
		// The reply waits until that index is durable. After a power cut, it could otherwise name another write.
		out.Position = max(out.Position, p.Latest())
	}
}

// wantsSync reports whether a native write needs a stricter durability than the node's fsync policy.
func (e *Engine) wantsSync(o *request.Options) bool {
	return o.Durability != wire.DurabilityDefault && o.Durability < e.durability
}

// awaitsSync reports whether the reply to a native write is built only after the log is durable. Either the
// client has asked for that, or it wants to know how long the sync has taken.
func (e *Engine) awaitsSync(o *request.Options) bool {
	return e.wantsSync(o) || o.WantsTiming && e.durability == wire.DurabilityAlways
}
