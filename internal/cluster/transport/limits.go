package transport

import (
	"cmp"
	"time"
)

// Limits protect a node against its peers: they limit its memory and its waiting time. A zero field means
// the default.
type Limits struct {
	FrameBytes         int // largest frame; default 65 MiB
	QueueBytes         int // frames that wait or are being sent to one connected peer; default 64 MiB
	OfflineBytes       int // the same for a peer without a connection; default 4 MiB
	CallBytes          int // request or reply of a call, header of a snapshot; default 8 MiB
	NonMemberCallBytes int // request of a node outside the cluster; default 64 KiB

	Connections int // established incoming connections; default 1024

	// incoming connections before the end of the handshake; if there are more, the oldest is
	// closed; default 128
	Handshakes int

	Snapshots      int // incoming snapshots at the same time; default 64
	NonMemberCalls int // calls from nodes outside the cluster at the same time; default 8
	Peers          int // nodes with a queue or a connection; default 1024

	Dial      time.Duration // TCP connect; default 2 s
	Handshake time.Duration // TLS and both hellos; also the time until the request of a call is complete; default 5 s
	Frame     time.Duration // from the first to the last byte of a frame, and 1 s more for each MB; default 30 s
	Write     time.Duration // for each piece of at most 512 KiB; default 10 s
	Keepalive time.Duration // time without data after which a keepalive is sent; default 1 s
	Idle      time.Duration // time without data after which a connection is closed; default 5 s
	Unused    time.Duration // time without frames for a peer after which its connections are closed; default 15 s
	Call      time.Duration // maximum duration of an incoming call; default 60 s
	PauseMin  time.Duration // pause between the first attempts to connect; default 50 ms
	PauseMax  time.Duration // pause between later attempts; default 1 s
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

// setDefault sets a field that is zero.
func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }
