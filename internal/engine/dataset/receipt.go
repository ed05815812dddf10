package dataset

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Receipt describes how a native request was executed. A client asks for that with Options.WantsReceipt,
// WantsIndex and WantsTiming.
type Receipt struct {
	Partition  *partition.Partition // is nil if there are several
	Level      wire.Consistency
	LeaderOnly bool          // only the leader has acknowledged the write
	Began      time.Time     // the start of the execution
	Waited     time.Duration // for a read barrier, the disk or the quorum
}

// TimingStart returns the current time if the client wants to know how long its request takes.
func TimingStart(r *request.Request) time.Time {
	if !r.WantsTiming {
		return time.Time{}
	}
	return time.Now()
}

// AddReceipt completes the header of a native reply, and does nothing for RESP. It also converts the version in
// the header from a log index to the number that clients see. Call it once, after the execution and without
// locks, so that the index in the receipt includes everything that was read.
func (d *Dataset) AddReceipt(o *request.Options, out *request.Reply, r Receipt) {
	if !o.Native {
		return
	}
	head := &out.Head
	offset := d.Versions.VersionOffset()
	head.Version = offset.Version(head.Version)
	if out.Err != nil {
		return
	}
	if o.WantsTiming {
		head.Flags |= wire.ReplyTiming
		head.SyncNs = uint64(r.Waited)
		if !r.Began.IsZero() {
			head.ApplyNs = uint64(time.Since(r.Began))
		}
	}
	if o.WantsReceipt {
		head.Flags |= wire.ReplyReceipt
		head.Consistency = cmp.Or(r.Level, wire.Linearizable)
		head.Acks = wire.AcksQuorum
		if r.LeaderOnly {
			head.Acks = wire.AcksLeader
		}
		head.Durability = d.durability
		if o.DeclaresWrite && d.WantsSync(o) {
			head.Durability = wire.DurabilityAlways
		}
	}
	if !o.WantsIndex {
		return
	}
	head.Flags |= wire.ReplyIndex
	if p := r.Partition; p != nil {
		head.Term = d.Set.Reader.Term(p)
		head.Index = max(offset.Version(d.Set.Reader.Applied(p)), head.Version)
		// The reply waits until that index is durable. After a power cut, it could otherwise name another write.
		out.Position = max(out.Position, p.Latest())
	}
}

// WantsSync reports whether a native write needs a stricter durability than the node's fsync policy.
func (d *Dataset) WantsSync(o *request.Options) bool {
	return o.Durability != wire.DurabilityDefault && o.Durability < d.durability
}

// AwaitsSync reports whether the reply to a native write is built only after the log is durable. Either the
// client has asked for that, or it wants to know how long the sync has taken.
func (d *Dataset) AwaitsSync(o *request.Options) bool {
	return d.WantsSync(o) || (o.WantsTiming && d.durability == wire.DurabilityAlways)
}

// durabilityOf converts the name of an fsync policy.
func durabilityOf(name string) wire.Durability {
	switch name {
	case "always":
		return wire.DurabilityAlways
	case "everysec":
		return wire.DurabilityEverySec
	}
	return wire.DurabilityNever
}
