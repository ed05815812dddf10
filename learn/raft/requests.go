package raft

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

const (
	// RequestTicks is how long a read or a write may take.
	RequestTicks = 60
	// retryTicks is the time between two attempts of a write.
	retryTicks = 8
)

// The reasons why a request fails.
var (
	ErrNoLeader  = errors.New("no leader is known")
	ErrNotLeader = errors.New("this node is not the leader")
	ErrTimeout   = errors.New("no majority has answered in time")
)

// session sends one write at a time, and repeats it with the same Seq until it has the reply or gives up.
type session struct {
	command Command
	started int                  // a tick
	done    func(protocol.Reply) // nil while the session is free
}

// reader is a read that waits for Reads.Ready.
type reader struct {
	id, started int
	done        func(error)
}

// Write replicates a write, through whichever node leads, and calls done with the reply of Config.Apply. The
// reply is Refused if no leader is known, and Unknown after RequestTicks. done must not call the node.
func (n *Node) Write(data []byte, done func(protocol.Reply)) {
	if n.Leader == 0 {
		done(protocol.Failure(protocol.Refused, ErrNoLeader))
		return
	}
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

func (n *Node) attempt(command Command) {
	if n.Role == Leader {
		n.replication.Propose(command)
	} else if n.Leader != 0 {
		n.Send(Message{Kind: Forward, To: n.Leader, Command: command})
	}
}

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

func (n *Node) stepClient(m Message) {
	if m.Kind == Forward && n.Role == Leader {
		n.replication.Propose(m.Command)
	}
	if m.Kind == Result {
		n.finishWrite(m.Command, m.Reply)
	}
}

// apply executes a committed command. The leader also sends the reply.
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
		answered := Command{Client: command.Client, Seq: command.Seq}
		n.Send(Message{Kind: Result, To: command.Origin, Command: answered, Reply: reply})
	}
}

func (n *Node) finishWrite(command Command, reply protocol.Reply) {
	for _, s := range n.writes {
		if s.done != nil && s.command.Client == command.Client && s.command.Seq == command.Seq {
			s.done(reply)
			s.done = nil
		}
	}
}

// Read calls done with nil at a moment when the table contains every acknowledged write, or with an error.
// Only the leader serves reads. done must not call the node.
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

func (n *Node) answerReads() {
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
