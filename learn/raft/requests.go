package raft

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// This file implements a node's client requests. It relies on two parts, which are pieces of Raft
// that the student writes.
//
// A write is forwarded to the leader and retried until its reply arrives, so it may be committed
// more than once. Every attempt carries the same session ID (Command.Client) and sequence number
// (Command.Seq), which lets the Sessions part execute only the first one on the key-value table.
//
// A read waits on the leader until the Reads part declares it safe, because a leader may have been
// replaced without knowing it.

const (
	// RequestTicks is the timeout for a read or a write.
	RequestTicks = 60
	// retryTicks is the interval between attempts to replicate a write.
	retryTicks = 8
)

// Errors that can cause a read or a write to fail.
var (
	ErrNoLeader  = errors.New("no leader is known")
	ErrNotLeader = errors.New("this node is not the leader")
	ErrTimeout   = errors.New("timed out waiting for a majority")
)

// session sends one write at a time. It retries the write with the same Seq until it receives the
// reply or times out.
type session struct {
	command Command
	started int                  // the tick in which the write began
	done    func(protocol.Reply) // nil while the session is idle
}

// reader is a read that is waiting for Reads.Ready to return its ID.
type reader struct {
	id, started int
	done        func(error)
}

// Write replicates a write, forwarding it to the leader if necessary, and calls done with the reply
// from Config.Apply. The reply's status is Refused if no leader is known, and Unknown if the write
// does not complete within RequestTicks. done must not call the node's methods.
func (n *Node) Write(data []byte, done func(protocol.Reply)) {
	if n.Leader == 0 {
		done(protocol.Failure(protocol.Refused, ErrNoLeader))
		return
	}
	// Reuse an idle session, or create one if all of them are busy.
	free := slices.IndexFunc(n.writes, func(s *session) bool { return s.done == nil })
	if free < 0 {
		free = len(n.writes)
		n.writes = append(n.writes, &session{command: Command{Origin: n.ID, Client: n.Rand.Uint64()}})
	}
	s := n.writes[free]
	s.command.Seq++
	s.command.Data = string(data)
	s.started = n.ticks
	s.done = done
	n.attempt(s.command)
	n.flush()
}

// attempt proposes command if this node is the leader. Otherwise it forwards command to the leader,
// if one is known.
func (n *Node) attempt(command Command) {
	if n.Role == Leader {
		n.replication.Propose(command)
	} else if n.Leader != 0 {
		n.Send(Message{Kind: Forward, To: n.Leader, Command: command})
	}
}

// retryWrites retries each pending write every retryTicks, and fails those that have timed out.
func (n *Node) retryWrites() {
	for _, s := range n.writes {
		switch age := n.ticks - s.started; {
		case s.done == nil:
		case age >= RequestTicks:
			n.finishWrite(s.command, protocol.Failure(protocol.Unknown, ErrTimeout))
		case age%retryTicks == 0:
			n.attempt(s.command)
		}
	}
}

// stepClient handles the messages that carry forwarded writes and their results.
func (n *Node) stepClient(m Message) {
	if m.Kind == Forward && n.Role == Leader {
		n.replication.Propose(m.Command)
	}
	if m.Kind == Result {
		n.finishWrite(m.Command, m.Reply)
	}
}

// apply executes a committed command. On the leader, it also sends the reply to the node where the
// write originated.
func (n *Node) apply(command Command) {
	if command == (Command{}) || command.Config != (Configuration{}) {
		return
	}
	reply := n.sessions.Apply(command, func() protocol.Reply { return n.config.Apply([]byte(command.Data)) })
	if n.Role != Leader {
		return
	}
	if command.Origin == n.ID {
		n.finishWrite(command, reply)
	} else {
		completed := Command{Client: command.Client, Seq: command.Seq}
		n.Send(Message{Kind: Result, To: command.Origin, Command: completed, Reply: reply})
	}
}

// finishWrite passes reply to the session that is waiting for command, if there is one, and marks
// that session as idle.
func (n *Node) finishWrite(command Command, reply protocol.Reply) {
	for _, s := range n.writes {
		if s.done != nil && s.command.Client == command.Client && s.command.Seq == command.Seq {
			s.done(reply)
			s.done = nil
		}
	}
}

// Read waits until the table is known to contain every acknowledged write, and then calls done with
// nil, at which point it is safe to read the table. Only the leader serves reads, so done receives
// ErrNotLeader if the node is not the leader or loses its leadership, and ErrTimeout after
// RequestTicks. done must not call the node's methods.
func (n *Node) Read(done func(error)) {
	if n.Role != Leader {
		done(ErrNotLeader)
		return
	}
	n.lastRead++
	n.readers = append(n.readers, reader{n.lastRead, n.ticks, done})
	n.reads.Start(n.lastRead)
	n.flush()
}

// completeReads calls done for each waiting read that is ready or has failed.
func (n *Node) completeReads() {
	var ready []int
	if n.Role == Leader {
		ready = n.reads.Ready()
	}
	var waiting []reader
	for _, r := range n.readers {
		switch {
		case n.Role != Leader:
			r.done(ErrNotLeader)
		case slices.Contains(ready, r.id):
			r.done(nil)
		case n.ticks-r.started >= RequestTicks:
			r.done(ErrTimeout)
		default:
			waiting = append(waiting, r)
		}
	}
	n.readers = waiting
}
