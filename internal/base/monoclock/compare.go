package monoclock

import (
	"cmp"
	"slices"
	"time"
)

// MaxOffset is how far, in milliseconds, a wall clock may be from the clocks of a majority before
// it is ignored. It is trusted again once it is within half of that.
const MaxOffset = 1000

// A Comparison compares a Clock with the wall clocks of a panel of nodes, to which the Clock's own
// node belongs. The caller asks the other nodes for their time, and passes the replies to Add. A
// Comparison is not safe for concurrent use.
//
// The wall clock is wrong if a majority of the panel is more than MaxOffset behind it, or ahead of
// it. The Clock then follows the nearest clock of that majority, which is the panel's median. A
// minority can therefore never change the time of a node that agrees with the others. If the
// replies do not suffice for either verdict, the previous one stands.
type Comparison struct {
	clock    *Clock
	base     int64 // the wall time minus the monotonic time when the comparison began
	majority int
	readings []Reading
	decided  bool
}

// A Reading is one reply to a request for the time.
type Reading struct {
	// ahead is how far the local wall clock is ahead at least, or behind at least if it is negative.
	// It leaves out any difference that the round trip could explain.
	ahead int64
	base  int64 // the other node's wall time minus the local monotonic time
}

// Read interprets a reply that has just arrived. wall is the other node's time in Unix
// milliseconds, and sentAt is the monotonic time of the request (see [Clock.Raw]).
func (l *Clock) Read(wall, sentAt int64) Reading {
	own, mono := l.Raw()
	uncertainty := (mono - sentAt) / 2
	now := wall + uncertainty
	ahead := own - now
	return Reading{ahead: ahead - min(max(ahead, -uncertainty), uncertainty), base: now - mono}
}

// Differs reports whether the two clocks are more than MaxOffset apart.
func (r Reading) Differs() bool { return abs(r.ahead) > MaxOffset }

// Compare begins a comparison within a panel of the given size.
func (l *Clock) Compare(panel int) *Comparison {
	wall, mono := l.Raw()
	c := &Comparison{clock: l, base: wall - mono, majority: panel/2 + 1}
	c.Add(Reading{}) // the wall clock agrees with itself
	return c
}

// Add records the reply of one node, and applies the verdict if there is one.
func (c *Comparison) Add(r Reading) {
	c.readings = append(c.readings, r)
	if len(c.readings) < c.majority {
		return
	}
	slices.SortFunc(c.readings, func(a, b Reading) int { return cmp.Compare(a.ahead, b.ahead) })
	// A majority of the readings is at most upper, and a majority is at least lower.
	upper := c.readings[c.majority-1]
	lower := c.readings[len(c.readings)-c.majority]
	switch {
	case lower.ahead > MaxOffset:
		c.clock.adopt(lower.base)
	case upper.ahead < -MaxOffset:
		c.clock.adopt(upper.base)
	case upper.ahead <= MaxOffset/2 && lower.ahead >= -MaxOffset/2:
		c.clock.Accept(c.base)
		c.clock.adopted.Store(0)
	default:
		return
	}
	c.decided = true
}

// Decided reports whether the replies so far have led to a verdict.
func (c *Comparison) Decided() bool { return c.decided }

// End finishes the comparison. If the wall clock remains wrong for lack of a new verdict, the Clock
// is aligned with any node that roughly agrees with it, so that it does not drift on its own.
func (c *Comparison) End() {
	adopted := c.clock.adopted.Load()
	agrees := func(r Reading) bool { return abs(r.base-adopted) <= MaxOffset }
	if i := slices.IndexFunc(c.readings, agrees); i >= 0 && adopted != 0 && !c.decided {
		c.clock.adopt(c.readings[i].base)
	}
}

// Accept makes the Clock ignore any jump of more than MaxOffset away from base, which is a wall time
// minus a monotonic time from [Clock.Raw]. A comparison would come too late, because a single write
// with the wrong time expires keys for good. The Clock follows the jump once a Comparison confirms
// it, or Accept is called again. The caller must therefore keep calling Accept, in case no majority
// replies. A zero base, which is the initial one, lets the Clock follow every jump immediately.
func (l *Clock) Accept(base int64) { l.accepted.Store(base) }

// Offset returns how far the wall clock is ahead of the majority's time, and whether it is
// currently ignored for that reason. The offset of a trusted clock is zero.
func (l *Clock) Offset() (ahead time.Duration, ignored bool) {
	adopted := l.adopted.Load()
	if adopted == 0 {
		return 0, false
	}
	wall, mono := l.Raw()
	return time.Duration(wall-mono-adopted) * time.Millisecond, true
}

// adopt makes the clock follow the time base plus the monotonic time.
func (l *Clock) adopt(base int64) {
	if l.adopted.Swap(base) != 0 {
		return
	}
	// Do not approach the majority's time at half speed, because the node would use the remains of
	// its wrong time for seconds. Only the timestamps in the log still limit the step back.
	wall, mono := l.readTrusted()
	l.c.Store(2*wall - mono)
	l.Reached(l.reached.Load())
}

func abs(n int64) int64 { return max(n, -n) }
