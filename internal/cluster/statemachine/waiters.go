package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// WriteWaiter is notified of the outcome of a proposed write. It receives the results of the
// write's ops before Done is called.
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

// AckEarly implements raftgroup.Proposal.Early for an unconditional put, whose result is known
// before it is applied. w must be an EarlyWaiter.
func AckEarly(w raftgroup.Waiter, index uint64) {
	early := w.(EarlyWaiter)
	early.AckedByLeader()
	early.Result(0, &command.Result{Status: wire.OK, Version: index})
	early.Done()
}

// StreamWaiter is a WriteWaiter whose entry belongs to an ordered stream, and must not overtake
// earlier entries in that stream.
type StreamWaiter interface {
	WriteWaiter
	// Stream returns a comparable value that identifies the stream, such as the client's
	// connection. It returns nil if the entry has no ordering requirement.
	Stream() any
	// MayShare reports whether the entry may be a member of a shared entry (see shared.go), and
	// whether it may share a key's version with other writes in its pipeline. An entry can be a
	// member only if all of its ops name their keys.
	MayShare() (entry, version bool)
}
