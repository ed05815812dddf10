package fitness

import (
	"encoding/binary"
	"slices"
	"time"
)

// Two nodes measure the link between them as in the symmetric mode of NTP (RFC 5905, section 8).
// Each sends pings at its own pace, and no ping has a reply. Instead, a ping echoes the timestamp of
// the last ping from the other side, advanced by the time that has passed since it arrived. Both ends
// thus see the delays of both directions, which matters because a throttled process sends only while
// it runs, but receives while it is suspended too.

// Ping is the message that Judges exchange. It is encoded as:
//
//	flags u8 | Sent i64 | Echo i64 | Uptime i64 | Sync i64 | Cost i64 | Millicores i64
//
// All times are in nanoseconds. A decoder ignores any further bytes.
type Ping struct {
	Sent   time.Duration // the sender's Input.Now
	Echo   time.Duration // on the receiver's clock; zero if there is nothing to echo
	Uptime time.Duration // how long the sender's process has been running
	Sync   time.Duration // how long a write waits for the sender's disk
	Cost   time.Duration // the sender's commit cost, or zero if it is unknown

	Millicores int64 // see Input.Millicores

	Asks       bool // the sender compares itself with the receiver, and so needs its pings
	Busy       bool // see Input.Busy
	DoubtsDisk bool // the sender needs a recent Sync to compare its own with
	Pauses     bool // the sender may have paused more than once recently
}

const pingBytes = 49

// The flags of an encoded Ping.
const (
	flagAsks = 1 << iota
	flagBusy
	flagDoubtsDisk
	flagPauses
)

// Append appends the encoded ping to b.
func (p *Ping) Append(b []byte) []byte {
	b = append(b, bit(p.Asks, flagAsks)|bit(p.Busy, flagBusy)|bit(p.DoubtsDisk, flagDoubtsDisk)|
		bit(p.Pauses, flagPauses))
	for _, d := range []time.Duration{p.Sent, p.Echo, p.Uptime, p.Sync, p.Cost} {
		b = binary.LittleEndian.AppendUint64(b, uint64(d))
	}
	return binary.LittleEndian.AppendUint64(b, uint64(p.Millicores))
}

// DecodePing is the inverse of Append. It returns false if b is too short.
func DecodePing(b []byte) (Ping, bool) {
	if len(b) < pingBytes {
		return Ping{}, false
	}
	field := func(i int) time.Duration { return time.Duration(binary.LittleEndian.Uint64(b[1+8*i:])) }
	return Ping{
		Sent: field(0), Echo: field(1), Uptime: field(2), Sync: field(3), Cost: field(4),
		Millicores: int64(field(5)),
		Asks:       b[0]&flagAsks != 0, Busy: b[0]&flagBusy != 0, DoubtsDisk: b[0]&flagDoubtsDisk != 0,
		Pauses: b[0]&flagPauses != 0,
	}, true
}

// window is how long a sample or a peer's ping remains relevant.
const window = 2 * time.Second

// link holds the recent measurements of the link to one peer.
type link struct {
	last      Ping
	arrivedAt time.Duration // of last
	samples   []sample      // oldest first
}

type sample struct{ at, trip time.Duration }

// echo returns the Echo for a ping that is sent now.
func (l *link) echo(now time.Duration) time.Duration {
	return l.last.Sent + now - l.arrivedAt
}

// expire discards the samples that have left the window.
func (l *link) expire(now time.Duration) {
	l.samples = slices.DeleteFunc(l.samples, func(s sample) bool { return now-s.at > window })
}

// trips returns the shortest round trip and a typical one, which is the mean of the slowest quarter. A
// plain mean would understate packet loss, because each slow round trip holds up all writes behind it.
// There must be at least one sample.
func (l *link) trips() (shortest, typical time.Duration) {
	sorted := make([]time.Duration, len(l.samples))
	for i, s := range l.samples {
		sorted[i] = s.trip
	}
	slices.Sort(sorted)
	slowest := sorted[len(sorted)*3/4:]
	for _, trip := range slowest {
		typical += trip / time.Duration(len(slowest))
	}
	return sorted[0], typical
}

// isUnsteady reports whether the round trips vary so much that a few samples would misjudge them.
func (l *link) isUnsteady() bool {
	if len(l.samples) == 0 {
		return false
	}
	shortest, _ := l.trips()
	return slices.ContainsFunc(l.samples, func(s sample) bool { return s.trip > shortest+margin })
}
