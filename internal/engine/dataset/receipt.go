package dataset

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A Receipt describes how a request was executed. It exists only in VegaDB's own binary protocol
// (the native protocol), whose replies have a header with optional fields. A client selects the
// fields with three request options:
//
//   - WantsReceipt reports the guarantees that applied: the consistency level, whether a quorum or
//     only the leader acknowledged the write, and the fsync policy.
//   - WantsIndex reports the partition's Raft term and the index of its last applied entry.
//   - WantsTiming reports how long the request spent executing and waiting.
//
// The code that executes a request fills in a Receipt, and AddReceipt copies it to the header.
type Receipt struct {
	Partition  *partition.Partition // nil if the request used several
	Level      wire.Consistency
	LeaderOnly bool          // only the leader acknowledged the write
	Start      time.Time     // when execution began
	Waited     time.Duration // time spent waiting for the leader, the disk or a quorum
}

// TimingStart returns the current time if the client requested timing information, and the zero
// time otherwise.
func TimingStart(r *request.Request) time.Time {
	if !r.WantsTiming {
		return time.Time{}
	}
	return time.Now()
}

// AddReceipt fills in the header of a native reply, and does nothing for a RESP reply. It also
// converts the version in the header from a log index to the number that clients see.
//
// It must be called exactly once, with no locks held. It must be called after the request has
// executed, so that the index in the receipt covers everything that the request read.
func (d *Dataset) AddReceipt(o *request.Options, out *request.Reply, r Receipt) {
	if !o.Native {
		return
	}
	head := &out.Head
	// A key's version is the log index of its last write plus an offset. The offset is 0 until the
	// cluster takes over another cluster's data, and then keeps versions from decreasing.
	offset := d.Versions.VersionOffset()
	head.Version = offset.Version(head.Version)
	if out.Err != nil {
		return
	}
	if o.WantsTiming {
		head.Flags |= wire.ReplyTiming
		head.SyncNs = uint64(r.Waited)
		if !r.Start.IsZero() {
			head.ApplyNs = uint64(time.Since(r.Start))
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
		// Hold the reply until the log is durable up to the partition's latest write. Otherwise a
		// power failure could cause the reported index to be reused for a different write.
		out.Position = max(out.Position, p.Latest())
	}
}

// WantsSync reports whether a native write requests stricter durability than the node's fsync
// policy provides.
func (d *Dataset) WantsSync(o *request.Options) bool {
	// Stricter policies have lower values.
	return o.Durability != wire.DurabilityDefault && o.Durability < d.durability
}

// AwaitsSync reports whether the reply to a native write can be built only once the write is
// durable. That is the case if the client requested a sync, or if it wants to know how long the
// sync took.
func (d *Dataset) AwaitsSync(o *request.Options) bool {
	return d.WantsSync(o) || (o.WantsTiming && d.durability == wire.DurabilityAlways)
}

// durabilityOf returns the wire.Durability for the name of an fsync policy.
func durabilityOf(name string) wire.Durability {
	switch name {
	case "always":
		return wire.DurabilityAlways
	case "everysec":
		return wire.DurabilityEverySec
	}
	return wire.DurabilityNever
}
