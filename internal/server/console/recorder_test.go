package console

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// fakeSource is a fake node whose statistics and clock are set by the test. Tests poll it by
// calling takeSample directly instead of running the recorder's goroutine.
type fakeSource struct {
	facts stats.Facts
	now   time.Time
}

func (s *fakeSource) Facts() stats.Facts { return s.facts }
func (s *fakeSource) State() stats.State { return s.facts.State }
func (s *fakeSource) clock() time.Time   { return s.now }

// latency returns a histogram with the given counts for the buckets up to 1, 4 and 16 µs, followed
// by the overflow bucket.
func latency(counts ...uint64) stats.Histogram {
	return stats.Histogram{BoundsSeconds: []float64{1e-6, 4e-6, 16e-6}, Counts: counts}
}

func TestRecorder_SamplesAreRatesSinceThePreviousPoll(t *testing.T) {
	s := &fakeSource{now: time.UnixMilli(1_000_000)}
	r := newRecorder(s, s.clock)
	s.facts.Commands = []stats.Command{{Name: "get", Latency: latency(10, 0, 0, 0)}}
	r.takeSample()
	if all, _ := r.since(0); len(all) != 0 {
		t.Errorf("samples after the first poll = %+v, want none, because a rate requires two polls", all)
	}
	// Two seconds pass, so each expected rate is half of its counter's increase. For example, 100
	// more GETs give a rate of 50.
	s.now = s.now.Add(2 * time.Second)
	s.facts.Node.Evicted, s.facts.Node.Expired, s.facts.Memory.UsedBytes = 6, 8, 77
	s.facts.Cluster = &stats.Cluster{Raft: stats.Raft{MaxLag: 5, ApplyLag: 6}}
	s.facts.Commands = []stats.Command{{Name: "get", Latency: latency(10, 100, 0, 0)}, {Name: "set", Errors: 2, Latency: latency(0, 0, 4, 0)}}
	r.takeSample()
	all, commands := r.since(0)
	if len(all) != 1 {
		t.Fatalf("got %d samples after two polls, want 1", len(all))
	}
	got := all[0]
	if got.At != s.now.UnixMilli() || got.Operations["get"] != 50 || got.Operations["set"] != 2 || got.Evicted != 3 || got.Expired != 4 || got.Memory != 77 || got.Lag != [2]uint64{5, 6} {
		t.Errorf("sample = %+v, want 50 gets, 2 sets, 3 evictions and 4 expirations per second, memory "+
			"77 and lag [5 6]", got)
	}
	if p50 := got.Latency[0]; p50 < 1e-6 || p50 > 4e-6 {
		t.Errorf("p50 latency = %g s, want between 1 and 4 µs", p50)
	}
	if len(commands) != 2 || commands[0].Calls != 110 || commands[1].Errors != 1 || commands[1].Failed != 2 ||
		len(got.Errors) != 1 || got.Errors["set"] != 1 {
		t.Errorf("commands = %+v and error rates = %v, want 110 calls of get and one set error per second",
			commands, got.Errors)
	}
	if newer, _ := r.since(got.At); len(newer) != 0 {
		t.Errorf("since(time of the latest sample) returned %d samples, want none", len(newer))
	}
}

func TestRecorder_CounterResetDoesNotProduceNegativeRates(t *testing.T) {
	s := &fakeSource{now: time.UnixMilli(1_000_000)}
	r := newRecorder(s, s.clock)
	s.facts.Commands = []stats.Command{{Name: "get", Latency: latency(10, 0, 0, 0)}}
	s.facts.Node.Expired = 9
	r.takeSample()
	s.now = s.now.Add(time.Second)
	// The counters drop, as they would after CONFIG RESETSTAT.
	s.facts = stats.Facts{Commands: []stats.Command{{Name: "get", Latency: latency(3, 0, 0, 0)}}}
	r.takeSample()
	all, _ := r.since(0)
	if len(all) != 1 || all[0].Expired != 0 || all[0].Operations["get"] != 0 {
		t.Errorf("since(0) = %+v, want one sample whose expiration and get rates are zero", all)
	}
}

func TestRecorder_HistoryIsLimitedAndInOrder(t *testing.T) {
	s := &fakeSource{now: time.UnixMilli(1_000_000)}
	r := newRecorder(s, s.clock)
	for range maxSamples + 50 {
		s.now = s.now.Add(time.Second)
		r.takeSample()
	}
	all, _ := r.since(0)
	if len(all) != maxSamples || all[len(all)-1].At != s.now.UnixMilli() {
		t.Fatalf("got %d samples ending at %d, want %d ending at %d",
			len(all), all[len(all)-1].At, maxSamples, s.now.UnixMilli())
	}
	for i := 1; i < len(all); i++ {
		if all[i].At != all[i-1].At+1000 {
			t.Fatalf("sample %d has time %d, want 1000 ms after the previous sample's time %d",
				i, all[i].At, all[i-1].At)
		}
	}
}

func TestRecorder_PollsMoreOftenWhileAPageIsOpen(t *testing.T) {
	s := &fakeSource{now: time.UnixMilli(1_000_000)}
	r := newRecorder(s, s.clock)
	if got := r.interval(); got != idleInterval {
		t.Errorf("with no page open, the polling interval = %s, want %s", got, idleInterval)
	}
	r.watch()
	if got := r.interval(); got != watchedInterval || len(r.wake) != 1 {
		t.Errorf("with a page open, the polling interval = %s with %d pending wakeups, want %s with 1",
			got, len(r.wake), watchedInterval)
	}
	s.now = s.now.Add(watchTimeout)
	if got := r.interval(); got != idleInterval {
		t.Errorf("after the page was closed, the polling interval = %s, want %s", got, idleInterval)
	}
}

func TestRecorder_QuantilesFallWithinTheirBucket(t *testing.T) {
	for _, c := range []struct {
		h         stats.Histogram
		q         float64
		low, high float64
	}{
		// Each row holds a histogram, a quantile, and the range in seconds in which the estimate
		// must fall.
		{latency(0, 0, 0, 0), .5, 0, 0},
		{latency(100, 0, 0, 0), .5, .25e-6, 1e-6},
		{latency(1, 98, 1, 0), .5, 1e-6, 4e-6},
		{latency(0, 90, 10, 0), .99, 4e-6, 16e-6},
		// The overflow bucket has no upper bound, so the estimate is the highest finite bound.
		{latency(0, 0, 0, 5), .5, 16e-6, 16e-6},
	} {
		if got := c.h.Quantile(c.q); got < c.low || got > c.high || math.IsNaN(got) {
			t.Errorf("histogram %v: Quantile(%g) = %g, want between %g and %g", c.h.Counts, c.q, got, c.low, c.high)
		}
	}
}

// Command "c0" is called once, "c1" twice, and so on. The three least frequent commands do not fit
// in the sample, so their rates (1+2+3) are summed under Others.
func TestRecorder_RareCommandsShareAnEntry(t *testing.T) {
	s := &fakeSource{now: time.UnixMilli(1_000_000)}
	r := newRecorder(s, s.clock)
	r.takeSample()
	s.now = s.now.Add(time.Second)
	for i := range uint64(maxOperations + 3) {
		s.facts.Commands = append(s.facts.Commands, stats.Command{Name: fmt.Sprint("c", i), Latency: latency(i+1, 0, 0, 0)})
	}
	r.takeSample()
	all, _ := r.since(0)
	if got := all[0].Operations; len(got) != maxOperations+1 || got[Others] != 1+2+3 || got["c14"] != 15 {
		t.Errorf("Operations = %v, want the %d most frequent commands and one entry that sums up the rest",
			got, maxOperations)
	}
}

// The recorder derives events by comparing successive polls. Each step changes the cluster's state
// and checks the resulting event, if there is one. Finally, the test checks that the event history
// is bounded.
func TestRecorder_ClusterChangesBecomeEvents(t *testing.T) {
	s := &fakeSource{now: time.UnixMilli(1_000_000)}
	c := &stats.Cluster{Member: true, Members: []stats.Member{{ID: nodeA, Self: true, State: "active"}}}
	s.facts = stats.Facts{State: stats.State{Ready: true}, Node: stats.Node{Partitions: 4}, Cluster: c}
	r := newRecorder(s, s.clock)
	const b = "node db2 "
	for i, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, ""},
		{func() { c.Members = append(c.Members, stats.Member{ID: nodeB, Name: "db2", State: "active"}) }, b + "has joined"},
		{func() { c.Raft.ElectionsWon = 3 }, "won 3 elections"},
		{func() { s.facts.Node.Partitions = 5 }, "the cluster has 5 partitions, after 1 split"},
		{func() { c.Members[1].LastHeard = s.now.Add(-time.Minute) }, b + "is down"},
		// The node was already reported as down because it was silent, so there is no second event.
		{func() { c.Members[1].State = "down" }, ""},
		{func() { c.Members[1].State, c.Members[1].LastHeard = "active", s.now }, b + "is back"},
		{func() { c.Members[1].State = "removed" }, b + "was removed"},
		{func() { c.Members[1] = stats.Member{ID: nodeGone, Name: "db3", State: "draining"} }, "node db3 has joined"},
		{func() { c.Members = c.Members[:1] }, "node db3 was removed"},
	} {
		s.now = s.now.Add(time.Second)
		step.change()
		r.takeSample()
		got := ""
		for _, e := range r.events.Since(s.now.UnixMilli() - 1) {
			got += e.Text
		}
		if got != step.want {
			t.Errorf("step %d: event text = %q, want %q", i, got, step.want)
		}
	}
	for range 500 {
		s.now = s.now.Add(time.Second)
		c.Raft.ElectionsWon++
		r.takeSample()
	}
	if all := r.events.Since(0); len(all) != 200 || all[199].At != s.now.UnixMilli() {
		t.Errorf("got %d events, want the most recent 200", len(all))
	}
}

func TestCompare_UntimedCallsCountButHaveNoLatency(t *testing.T) {
	bounds := []float64{1e-6, 4e-6}
	now := stats.Facts{Commands: []stats.Command{
		{Name: "get", Untimed: 10, Latency: stats.Histogram{BoundsSeconds: bounds, Counts: []uint64{10, 0, 0}}},
	}}
	_, commands := compare(&stats.Facts{}, &now, 1)
	if c := commands[0]; c.Rate != 10 || c.P50 != 0 {
		t.Errorf("after 10 untimed calls, the rate is %g and p50 is %g, want 10 and 0", c.Rate, c.P50)
	}
}
