package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// WriteWaiter is notified of the outcome of a write that has been proposed to Raft. A write
// consists of one or more ops (operations such as a put). When its log entry is applied, the waiter
// receives one call to Result per op, followed by Done. If the write is rejected or its outcome is
// unknown, it receives Failed instead of Done.
type WriteWaiter interface {
	raftgroup.Waiter
	command.Sink
}

// EarlyWaiter is the waiter for a proposal that may be acknowledged before its entry has been
// committed. See AckEarly.
type EarlyWaiter interface {
	WriteWaiter
	// AckedByLeader is called before Result and Done if only the leader has stored the entry, which
	// means that the write can still be lost.
	AckedByLeader()
}

// AckEarly completes a write without waiting for a quorum, which trades durability for latency. It
// implements raftgroup.Proposal.Early for an unconditional put, whose result is known before it is
// applied: the put succeeds, and the key's new version is the entry's log index. w must be an
// EarlyWaiter.
func AckEarly(w raftgroup.Waiter, index uint64) {
	early := w.(EarlyWaiter)
	early.AckedByLeader()
	early.Result(0, &command.Result{Status: wire.OK, Version: index})
	early.Done()
}

// StreamWaiter is a WriteWaiter whose entry belongs to an ordered stream, such as the commands
// pipelined on one connection. If the leader delays an entry because a transaction has locked its
// key, later entries in the same stream must not overtake it.
type StreamWaiter interface {
	WriteWaiter
	// Stream returns a comparable value that identifies the stream, such as the client's
	// connection. It returns nil if the entry has no ordering requirement.
	Stream() any
	// MayShare reports whether the leader may pack the write into one log entry with other writes
	// (see shared.go), which requires that all of its ops name their keys. Packed writes have the
	// same log index and therefore give their keys the same version. The second result reports
	// whether that is acceptable when another write from the same client uses the same key.
	MayShare() (entry, version bool)
}
