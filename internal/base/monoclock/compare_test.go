package monoclock

import (
	"testing"
	"time"
)

// machine is a Clock whose wall clock is ahead of the true time by a number of milliseconds.
type machine struct {
	Clock
	mono, ahead int64
}

func newMachine(ahead int64) *machine {
	m := &machine{ahead: ahead}
	m.Wall = func() time.Time { return time.UnixMilli(m.trueTime() + m.ahead) }
	m.Elapsed = func() time.Duration { return time.Duration(m.mono) * time.Millisecond }
	return m
}

func (m *machine) trueTime() int64 { return 10*hour + m.mono }

// compare runs a comparison in which peers that are ahead by the given times reply immediately.
func (m *machine) compare(panel int, peers ...int64) {
	c := m.Compare(panel)
	for _, ahead := range peers {
		c.Add(m.Read(m.trueTime()+ahead, m.mono))
	}
	c.End()
}

func (m *machine) want(t *testing.T, when string, ahead int64) {
	t.Helper()
	if now, wall := m.Now()-m.trueTime(), m.Time().UnixMilli()-m.trueTime(); now != ahead || wall != ahead {
		t.Errorf("%s: Now is %d ms ahead and Time %d ms, want %d", when, now, wall, ahead)
	}
}

func TestComparison_OnlyAMajorityOverrulesTheWallClock(t *testing.T) {
	for _, c := range []struct {
		name  string
		own   int64
		panel int
		peers []int64
		want  int64
	}{
		{"ahead", 30 * second, 3, []int64{0, 200}, 200},
		{"ahead by less than Tolerance", 5 * second, 3, []int64{0, 0}, 0},
		{"behind", -hour, 3, []int64{200, 0}, 0},
		{"within MaxOffset", 900, 3, []int64{0, 0}, 900},
		{"the median of three", 2 * second, 3, []int64{0, hour}, 2 * second},
		{"one of two", hour, 2, []int64{0}, hour},
		{"a peer is down", hour, 3, []int64{0}, hour},
		{"only a wrong minority replies", 0, 5, []int64{hour, hour}, 0},
		{"a wrong minority", hour, 5, []int64{hour, 0, 0, 0}, 0},
	} {
		m := newMachine(c.own)
		m.Now()
		m.compare(c.panel, c.peers...)
		m.want(t, c.name, c.want)
	}
}

func TestComparison_VerdictStandsUntilAMajorityAgrees(t *testing.T) {
	m := newMachine(30 * second)
	m.compare(3, 0, 0)
	m.mono += second
	m.compare(3, 100)
	m.want(t, "with one peer left", 100)
	m.ahead = hour
	m.compare(3)
	m.want(t, "after another jump, without peers", 100)
	m.ahead = 200
	m.compare(3, 100)
	m.want(t, "after the correction", 200)
}

func TestComparison_AJumpWaitsForTheVerdict(t *testing.T) {
	for _, jump := range []int64{2 * second, 30 * second, -hour} {
		for _, peers := range []int64{0, jump} {
			m := newMachine(0)
			m.compare(3, 0, 0)
			m.ahead = jump
			m.want(t, "before the comparison", 0)
			m.compare(3)
			m.want(t, "without replies", 0)
			m.compare(3, peers, peers)
			m.want(t, "after the verdict", peers)
		}
	}
}

func TestComparison_ASlowReplyIsNoOffset(t *testing.T) {
	m := newMachine(0)
	m.mono = 10 * second
	// The peer read its clock just after the request was sent, or just before the reply arrived.
	for _, readAt := range []int64{m.trueTime() - 10*second, m.trueTime()} {
		if r := m.Read(readAt, 0); r.Differs() {
			t.Errorf("a round trip of 10 s appears as an offset of %d ms", r.ahead)
		}
	}
}

func TestComparison_NowStaysAtOrAfterTheLog(t *testing.T) {
	m := newMachine(5 * second)
	logged := m.trueTime() + 3*second
	m.Reached(logged)
	m.compare(3, 0, 0)
	if now := m.Now(); now != logged {
		t.Errorf("Now() = %d, want the timestamp in the log, %d", now, logged)
	}
}
