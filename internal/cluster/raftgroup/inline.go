package raftgroup

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file runs read rounds on the goroutines that bring their input. A round involves neither the
// Raft library nor the disk, and takes less time than it would take to wake the loop's goroutine.
// While the loop is waiting for events, another goroutine may therefore borrow its state:
//
//	leader      Loop.StartReads    the client's goroutine starts the round and sends the request
//	follower    Loop.Receive       the transport's goroutine sends the response
//	leader      Loop.Receive       the transport's goroutine completes the reads
//
// If the loop is busy, the input goes through the inbox as usual. A round that is processed here may
// overtake frames in the inbox, which is safe because the network may reorder frames too.

// StartReads starts the reads that were queued with QueueReads. It may call the waiters of these and
// other reads before it returns, so the caller must not hold any lock that a waiter needs.
func (l *Loop) StartReads() {
	switch {
	case !l.mustWakeForReads():
	case l.borrow():
		l.finishBorrowing()
	default:
		l.Wake()
	}
}

// Receive is like Inbox.Receive, but copies the frame, or processes it before it returns.
func (l *Loop) Receive(from ring.NodeID, frame []byte) {
	if !onlyRounds(frame) || !l.borrow() {
		l.Inbox.Receive(from, slices.Clone(frame))
		return
	}
	l.receive(Frame{from, frame})
	l.publishRounds(l.host)
	l.finishBorrowing()
}

// borrow takes the loop's state if the loop is waiting and has no unfinished work. If it returns
// true, the caller must call finishBorrowing.
func (l *Loop) borrow() bool {
	if !l.stateMu.TryLock() {
		return false
	}
	if !l.host.isSettled() {
		l.stateMu.Unlock()
		return false
	}
	l.readClocks()
	return true
}

// finishBorrowing starts a round for the queued reads, sends the pending round messages, and gives
// the state back. It leaves all other work to the loop.
func (l *Loop) finishBorrowing() {
	defer l.stateMu.Unlock()
	l.takeReads(&l.taken)
	l.startTakenReads()
	l.host.workOnRounds(&l.fx)
	l.send()
	l.fx.Reset()
	if !l.host.isSettled() || len(l.lost) > 0 {
		l.Wake()
	}
	l.endRounds(l.host)
	l.scheduleWakeUp()
}

// isSettled reports whether Work has processed all events that the host has received.
func (h *Host) isSettled() bool { return len(h.dirty) == 0 && h.failed == nil }
