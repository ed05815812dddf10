package raftgroup

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Options configure a Host and its Loop. Every field has a default.
type Options struct {
	TickMs         int64 // time between two ticks; default TickMs
	ElectionTicks  int   // ticks without a message from the leader until an election; default ElectionTicks
	HeartbeatTicks int   // default 2
	// KeepBytes is how much of its applied log each group keeps in memory; default 256 KiB.
	KeepBytes int64
	// CatchUpBytes limits the entries that all groups together read from disk and have in flight to lagging
	// followers. It also limits the entries that wait in memory for a follower, or for a snapshot to load.
	// Default 16 MiB.
	CatchUpBytes int64
	// SpareDelayMs is the time between two frames to a follower that no commit waits for: see spare.go.
	// By default, no frame is delayed.
	SpareDelayMs int64
	// RequestTimeout is how long proposals wait for a group that makes no progress, but at least an election
	// timeout: see deadline.go. By default, they wait for as long as their replica leads.
	RequestTimeout time.Duration
	// Classify returns the traits of a proposed entry. By default, no entry has any.
	Classify func(entry []byte) Traits
	// Leases reports whether leaders may take leases (lease.go). It must not return true before all nodes keep
	// the promises that a lease relies on. By default, there are no leases.
	Leases func() bool
	// Seed is the first number for the contexts of reads, so that they differ from those of an earlier
	// process. It must be far below the highest uint64.
	Seed   uint64
	Logger *slog.Logger // default: nothing is logged

	// Only a Loop uses the other fields.

	// Clock returns the time of a monotonic clock. Ticks fall on its multiples of TickMs, so that they share
	// a wake-up with other periodic work on the same clock. Default: the time since NewLoop.
	Clock func() time.Duration
	// Wall is the wall clock. It reveals that the machine was suspended: see Instant. Default: time.Now.
	Wall func() time.Time
	// InboxBytes limits the received frames that wait for the loop; default 4 MiB.
	InboxBytes int
	// Policy and SegmentBytes are those of the log. Partitions is the argument of LogReserve.
	Policy       wal.SyncPolicy
	SegmentBytes int64
	Partitions   int
	// GroupCommitFrom is the number of proposals per fsync from which they wait for its end: see
	// group_commit.go. Default 16.
	GroupCommitFrom int
	// Fatal is called with the error that ends the loop, before any waiter learns of it. Default: the error
	// is logged.
	Fatal func(error)
}

// Defaults of Options. With them, an election begins after 600 ms to 1.2 s without a message from the leader.
const (
	TickMs        = 50
	ElectionTicks = 12
)

func (o *Options) setDefaults() {
	o.TickMs = cmp.Or(o.TickMs, TickMs)
	o.ElectionTicks = cmp.Or(o.ElectionTicks, ElectionTicks)
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 2)
	if o.RequestTimeout > 0 {
		electionMs := int64(o.ElectionTicks) * o.TickMs
		o.RequestTimeout = max(o.RequestTimeout, time.Duration(electionMs)*time.Millisecond)
	}
	if o.Leases == nil {
		o.Leases = func() bool { return false }
	}
	if o.Wall == nil {
		o.Wall = time.Now
	}
	o.KeepBytes = cmp.Or(o.KeepBytes, 256<<10)
	o.CatchUpBytes = cmp.Or(o.CatchUpBytes, 16<<20)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.InboxBytes = cmp.Or(o.InboxBytes, 4<<20)
	o.GroupCommitFrom = cmp.Or(o.GroupCommitFrom, 16)
}
