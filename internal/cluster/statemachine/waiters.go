package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// WriteWaiter gets the outcome of a proposed write, and the results of its ops before Done.
type WriteWaiter interface {
	raftgroup.Waiter
	command.Sink
}

// EarlyWaiter is the waiter of a proposal that may be answered before its entry is committed: see AnswerEarly.
type EarlyWaiter interface {
	WriteWaiter
	// AckedByLeader is called before Result and Done if only the leader has the entry. The entry can still
	// be lost.
	AckedByLeader()
}

// AnswerEarly is Proposal.Early for a put without conditions, whose result is known before it is applied.
// w must be an EarlyWaiter.
func AnswerEarly(w raftgroup.Waiter, index uint64) {
	early := w.(EarlyWaiter)
	early.AckedByLeader()
	early.Result(0, &command.Result{Status: wire.OK, Version: index})
	early.Done()
}

// StreamWaiter is a WriteWaiter whose entry must not overtake earlier ones of its stream.
type StreamWaiter interface {
	WriteWaiter
	// Stream returns a comparable value, such as the client's connection; nil: the entry has no order.
	Stream() any
	// MayShare reports whether the entry may be a member of a shared one (shared.go), and whether it may
	// share the version of a key with other writes of its pipeline. All ops of a member must name their keys.
	MayShare() (entry, version bool)
}
