package transport

import (
	"cmp"
	"time"
)

// Limits bounds the memory that a node uses for its peers and the time that it waits for them. A
// zero field selects the default value.
//
// The limits cover three kinds of traffic. A frame is a one-way message, such as a Raft message,
// which waits in a per-peer queue and is dropped if the queue is full. A call is a request followed
// by a reply, and a snapshot is a stream of any length. A non-member is a node that has not joined
// the cluster yet, and may only make calls. Every connection begins with a handshake, in which the
// nodes identify themselves with hello messages.
type Limits struct {
	FrameBytes         int // maximum frame size; default 65 MiB
	QueueBytes         int // maximum data queued or in flight per connected peer; default 64 MiB
	OfflineBytes       int // maximum data queued per disconnected peer; default 4 MiB
	CallBytes          int // maximum size of a call request, call reply or snapshot header; default 8 MiB
	NonMemberCallBytes int // maximum size of a call request from a non-member; default 64 KiB

	Connections int // maximum number of established incoming connections; default 1024

	// Handshakes is the maximum number of incoming connections with an unfinished handshake. When a
	// new connection would exceed it, the oldest is closed. The default is 128.
	Handshakes int

	Snapshots      int // maximum number of concurrent incoming snapshots; default 64
	NonMemberCalls int // maximum number of concurrent calls from non-members; default 8
	Peers          int // maximum number of nodes with a queue or a connection; default 1024

	Dial      time.Duration // timeout for establishing a TCP connection; default 2 s
	Handshake time.Duration // timeout for TLS and the hellos, and for reading a call request; default 5 s
	Frame     time.Duration // timeout for receiving a frame once it has begun, plus 1 s per MB; default 30 s
	Write     time.Duration // timeout for writing each piece of up to 512 KiB; default 10 s
	Keepalive time.Duration // a keepalive is sent after this long without a write; default 1 s
	Idle      time.Duration // a connection is closed after this long without incoming data; default 5 s
	Unused    time.Duration // a peer is disconnected after this long with no frames to send; default 15 s
	Call      time.Duration // maximum duration of an incoming call; default 60 s
	PauseMin  time.Duration // initial backoff between connection attempts; default 50 ms
	PauseMax  time.Duration // maximum backoff between connection attempts; default 1 s
}

func (l *Limits) setDefaults() {
	setDefault(&l.FrameBytes, 65<<20)
	setDefault(&l.QueueBytes, 64<<20)
	setDefault(&l.OfflineBytes, 4<<20)
	setDefault(&l.CallBytes, 8<<20)
	setDefault(&l.NonMemberCallBytes, 64<<10)

	setDefault(&l.Connections, 1024)
	setDefault(&l.Handshakes, 128)
	setDefault(&l.Snapshots, 64)
	setDefault(&l.NonMemberCalls, 8)
	setDefault(&l.Peers, 1024)

	setDefault(&l.Dial, 2*time.Second)
	setDefault(&l.Handshake, 5*time.Second)
	setDefault(&l.Frame, 30*time.Second)
	setDefault(&l.Write, 10*time.Second)
	setDefault(&l.Keepalive, time.Second)
	setDefault(&l.Idle, 5*time.Second)
	setDefault(&l.Unused, 15*time.Second)
	setDefault(&l.Call, time.Minute)
	setDefault(&l.PauseMin, 50*time.Millisecond)
	setDefault(&l.PauseMax, time.Second)
}

// setDefault sets *field to value if *field is zero.
func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }
