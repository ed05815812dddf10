package raftgroup

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// distance finds out whether the other nodes are too far away for commit pacing (see pacing.go).
// The writes that they forward take a round trip longer to return than those of local clients, and
// pacing would slow all writers down to their speed.
//
// While there are writes to pace, the host sends a follower one ping per tick. A ping is a read
// round without entries, whose sequence number is the complement of the time in nanoseconds. The
// follower echoes that number like any other.
type distance struct {
	to       ring.NodeID // recipient of a ping that the current Work should send, or zero
	nextPing int64       // in ms
	// credit is the number of slow responses after which the followers count as far. It is zero until
	// a fast response has shown that they are near. One such response outweighs many slow ones,
	// because busy nodes respond slowly most of the time.
	credit int
}

const (
	nearRoundTrip  = 500 * time.Microsecond
	fastPingCredit = 2000
)

func (d *distance) isFar() bool { return d.credit == 0 }

// measure schedules a ping to the fastest follower of the leader r, if one is due.
func (d *distance) measure(r *replica) {
	if h := r.host; h.now >= d.nextPing {
		d.nextPing = h.now + h.o.TickMs
		d.to, _ = r.conf.Node(r.spare.first.replica)
	}
}

// sendPing adds the scheduled ping, if any, to fx.
func (d *distance) sendPing(now time.Duration, fx *Effects) {
	if !d.to.IsZero() {
		fx.Out[d.to] = appendRound(fx.Out[d.to], ^uint64(now), false, nil)
		d.to = ring.NodeID{}
	}
}

// receiveEcho processes the response to the ping with the sequence number seq.
func (d *distance) receiveEcho(now time.Duration, seq uint64) {
	if roundTrip := now - time.Duration(^seq); roundTrip >= 0 && roundTrip < nearRoundTrip {
		d.credit = fastPingCredit
	} else {
		d.credit = max(d.credit-1, 0)
	}
}
