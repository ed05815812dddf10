package raftgroup

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Options configures a Host and its Loop. Every field has a default.
type Options struct {
	TickMs         int64 // tick interval; defaults to TickMs
	ElectionTicks  int   // election timeout in ticks; defaults to ElectionTicks
	HeartbeatTicks int   // heartbeat interval in ticks; defaults to 2
	// KeepBytes is how much of the applied log each group keeps in memory. The default is 256 KiB.
	KeepBytes int64
	// CatchUpBytes limits the total size, across all groups, of the entries that are being read
	// from disk or are in flight to lagging followers. It also limits the entries that are held in
	// memory for a follower or while a snapshot loads. The default is 16 MiB.
	CatchUpBytes int64
	// SpareDelayMs is the minimum interval between frames to a follower that is not needed for the
	// commit quorum (see spare.go). Zero means that frames are never delayed.
	SpareDelayMs int64
	// PaceFrom is the number of concurrent writes to a group at which its leader makes them share
	// commits (see pacing.go). Zero disables pacing.
	PaceFrom int
	// RequestTimeout is how long proposals wait when their group is making no progress (see
	// deadline.go). It is raised to at least one election timeout. Zero means that proposals wait
	// for as long as their replica remains the leader.
	RequestTimeout time.Duration
	// Classify returns the traits of a proposed entry. If it is nil, entries have no traits.
	Classify func(entry []byte) Traits
	// Seed is the initial sequence number for read rounds and ReadIndex contexts. It keeps them
	// distinct from the numbers used before a restart. It must be far below math.MaxUint64.
	Seed   uint64
	Logger *slog.Logger // if nil, nothing is logged

	// The remaining fields are used only by Loop.

	// Clock returns the monotonic time. Ticks are aligned to multiples of TickMs on this clock, so
	// that they share wake-ups with other periodic work. The default is the time since NewLoop was
	// called.
	Clock func() time.Duration
	// Schedule times the ticks, and must be aligned to Clock. It may rest only if no group has
	// another member. If it is nil, the loop uses a Schedule of its own.
	Schedule *timeutil.Schedule
	// Wall returns the wall clock time, which is used to detect that the machine was suspended (see
	// Instant). The default is time.Now.
	Wall func() time.Time
	// InboxBytes limits the total size of the received frames that are queued for the loop. The
	// default is 4 MiB.
	InboxBytes int
	// Policy and SegmentBytes must match the log's options. Partitions is passed to LogReserve.
	Policy       wal.SyncPolicy
	SegmentBytes int64
	Partitions   int
	// GroupCommitFrom is the number of proposals per fsync at which group commit takes effect (see
	// group_commit.go). The default is 16.
	GroupCommitFrom int
	// Fatal is called with the error that stops the loop, before any waiter is notified. If it is
	// nil, the error is logged.
	Fatal func(error)
}

// Default values for Options. With these values, a follower starts an election after 600 ms to 1.2
// s without a message from the leader.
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
	if o.Wall == nil {
		o.Wall = time.Now
	}
	o.KeepBytes = cmp.Or(o.KeepBytes, 256<<10)
	o.CatchUpBytes = cmp.Or(o.CatchUpBytes, 16<<20)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.InboxBytes = cmp.Or(o.InboxBytes, 4<<20)
	o.GroupCommitFrom = cmp.Or(o.GroupCommitFrom, 16)
}
