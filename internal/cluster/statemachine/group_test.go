package statemachine

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check how a standalone Group maintains its log time, the clock by which keys and
// sessions expire, when the system clock drifts or jumps. Each entry goes through Prepare, Accept
// and Apply, as it does on a standalone node.

// clockEntry returns an entry that does nothing except advance the log time.
func clockEntry() []byte { return command.AppendClock(command.Begin(nil)) }

func prepare(g *Group, now int64, entry []byte) (rec wal.Record) {
	g.Prepare(&rec, now, entry)
	return rec
}

func newTable(t testing.TB) *store.Table {
	table := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0)})
	t.Cleanup(table.Close)
	return table
}

func TestGroup_TimestampsNeverDecreaseWithSmallClockErrors(t *testing.T) {
	g := NewGroup(types.Table(), 1, State{Term: 3, Index: 9, Timestamp: 1000})
	tab := newTable(t)
	// The log time starts at 1000 ms. Each step gives the system clock and the expected timestamp,
	// which stays put whenever the clock is behind.
	for _, step := range []struct{ now, want int64 }{{900, 1000}, {1001, 1001}, {-5, 1001}, {5000, 5000}, {1400, 5000}} {
		e := clockEntry()
		rec := prepare(g, step.now, e)
		if got := command.Timestamp(e); got != step.want {
			t.Errorf("with the clock at %d, timestamp = %d, want %d", step.now, got, step.want)
		}
		g.Accept(e)
		if err := g.Apply(tab, rec.Index, rec.Term, e, nil); err != nil {
			t.Fatal(err)
		}
		if s := g.State(); s.Timestamp != step.want || s.Index != rec.Index || s.Term != 3 {
			t.Errorf("with the clock at %d, State() = %+v, want term 3, index %d and timestamp %d",
				step.now, s, rec.Index, step.want)
		}
	}
}

func TestGroup_RejectedRecordHasNoEffect(t *testing.T) {
	g := NewGroup(types.Table(), 1, State{})
	// Omitting Accept simulates a record that the log rejected. The next record must reuse index 1,
	// and must not be affected by the timestamp 10,000.
	first := prepare(g, 10_000, clockEntry())
	e := clockEntry()
	again := prepare(g, 10, e)
	if first.Index != 1 || again.Index != 1 || command.Timestamp(e) != 10 || g.Last() != 0 {
		t.Errorf("two calls to Prepare without Accept gave indexes %d and %d, timestamp %d and Last() = "+
			"%d; want 1, 1, 10 and 0", first.Index, again.Index, command.Timestamp(e), g.Last())
	}
}

// When a clock that was running ahead is corrected, the next entry moves the log time back. From
// then on, a replica that has swept its expired keys must match one that has not, and a retry of an
// earlier write must not be executed again.
func TestGroup_LogTimeStepsBackByAnEntry(t *testing.T) {
	const now, hour = int64(1_000_000_000), int64(3_600_000)
	var states []string
	for _, swept := range []bool{false, true} {
		g := NewGroup(types.Table(), 1, State{})
		tab := newTable(t)
		apply := func(at int64, e []byte) (r command.Result) {
			t.Helper()
			rec := prepare(g, at, e)
			g.Accept(e)
			if err := g.Apply(tab, rec.Index, rec.Term, e, resultFunc(func(got *command.Result) { r = *got })); err != nil {
				t.Fatal(err)
			}
			return r
		}
		set := func(key string, expireAt int64) []byte {
			return command.AppendPut(command.Begin(nil), []byte(key), nil, command.PutOp{ExpireAt: expireAt})
		}
		// The first 8 bytes of a session ID are its creation time, and the rest make it unique.
		session := command.Session{ID: [16]byte{8: 1}, Seq: 1}
		binary.BigEndian.PutUint64(session.ID[:], uint64(now))
		incr := func() []byte {
			return command.AppendIncr(command.BeginSession(nil, session), []byte("counter"), 1, 0)
		}
		apply(now, set("minute", now+60_000))
		apply(now, set("day", now+24*hour))
		apply(now, incr())
		// Run the clock an hour ahead, in steps too small to count as jumps, which would postpone
		// the purge of sessions.
		for at := now; at <= now+hour; at += clockJumpMs {
			apply(at, clockEntry())
		}
		other := session
		other.ID[9]++
		// This write is rejected, and the first session has been purged by now.
		apply(now+hour, command.AppendIncr(command.BeginSession(nil, other), []byte("other"), 1, 0))
		if swept {
			tab.Sweep(now+hour, 1000)
		}
		// Correct the clock.
		e := set("new", now+10*60_000)
		apply(now+1, e)
		if !command.StepsBack(e) || g.State().Timestamp != now+1 {
			t.Errorf("swept=%v: log time is %d ms ahead after the correction, want a step back to 1 ms",
				swept, g.State().Timestamp-now)
		}
		if r := apply(now+2, incr()); r.Status != wire.SessionExpired {
			t.Errorf("swept=%v: retry in a purged session returned %v, want SessionExpired", swept, r.Status)
		}
		var keys []string
		tab.Scan(0, 1000, func(e *store.Entry) { keys = append(keys, string(e.Key)) })
		slices.Sort(keys)
		states = append(states, fmt.Sprint(keys, tab.Len()))
	}
	// The state is the keys and their number. "minute" expired while the clock was ahead and must
	// not come back.
	if want := "[counter day new] 3"; states[0] != want || states[1] != want {
		t.Errorf("keys after the step back = %q, want %q on both replicas", states, want)
	}
}

// incrementAt applies the first write of a session that was created at the time "created", with the
// clock set to "at". Calls with the same creation time are retries of the same write.
func incrementAt(t *testing.T, g *Group, tab *store.Table, created, at int64) (r command.Result) {
	t.Helper()
	session := command.Session{Seq: 1}
	binary.BigEndian.PutUint64(session.ID[:], uint64(created))
	e := command.AppendIncr(command.BeginSession(nil, session), []byte("counter"), 1, 0)
	rec := prepare(g, at, e)
	g.Accept(e)
	if err := g.Apply(tab, rec.Index, rec.Term, e, resultFunc(func(got *command.Result) { r = *got })); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestGroup_RetryIsDeduplicatedAcrossClockJumps(t *testing.T) {
	const now, hour = int64(1_000_000_000), int64(3_600_000)
	g := NewGroup(types.Table(), 1, State{})
	tab := newTable(t)
	// Execute the write once, and retry it while the clock jumps forward and back. The counter must
	// stay at 1.
	for _, at := range []int64{now, now + hour, now + 2*hour, now - hour} {
		incrementAt(t, g, tab, now, at)
	}
	if r := incrementAt(t, g, tab, now, now+1); r.Status != wire.OK || r.Int != 1 {
		t.Errorf("the increment returned %+v, want OK and 1", r)
	}
}

// A clock jump postpones the purge of expired sessions. In a mostly idle group, every entry looks
// like a jump, but the number of sessions must still stay bounded.
func TestGroup_MostlyIdleGroupStillPurgesSessions(t *testing.T) {
	g := NewGroup(types.Table(), 1, State{})
	tab := newTable(t)
	for i := range int64(3 * clockJumpSessions) {
		at := 1_000_000_000 + i*2*clockJumpMs
		// The margin of 5 allows for the sessions that are created before the postponed purge is
		// due.
		if incrementAt(t, g, tab, at, at); g.Sessions() > clockJumpSessions+5 {
			t.Fatalf("Sessions() = %d, want at most %d", g.Sessions(), clockJumpSessions+5)
		}
	}
}

// resultFunc adapts a function to command.Sink.
type resultFunc func(*command.Result)

func (f resultFunc) Result(_ int, r *command.Result) { f(r) }
