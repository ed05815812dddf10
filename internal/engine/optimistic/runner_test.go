package optimistic

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run scripts as jobs. A job works on private copies of its keys, and runs again if
// another write changes one of them before it commits. After repeated conflicts it reserves its
// keys, which holds off other writers. Jobs whose keys have the same hash tag wait in the same
// queue, called a lane. The tests use a fake clock, and compare replies in RESP, where ":10" is the
// integer 10.

// fixture is a Runner with a single client. It also acts as the request.Host, so that a PING inside
// a script calls onPing. Tests use this hook to intervene in the middle of an attempt.
type fixture struct {
	request.Host
	*Runner
	client *enginetest.Client
	conn   *Conn
	onPing func()
}

func (f *fixture) RunCommand(w *resp.Writer, _ *request.Caller, _ request.Command, _ time.Time) bool {
	f.onPing()
	w.OK()
	return true
}

// inBothModes runs test with a new fixture, once on a standalone node and once on a replicated one.
func inBothModes(t *testing.T, test func(*testing.T, *fixture)) {
	for name, open := range map[string]func(testing.TB) *dataset.Dataset{
		"standalone": enginetest.Standalone, "replicated": enginetest.Replicated,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			data := open(t)
			f := &fixture{Host: data.Host, client: enginetest.NewClient(data)}
			data.Host = f
			f.Runner = New(data, nil)
			f.conn = f.Connect(f.client, f.client.Finish)
			t.Cleanup(func() {
				data.Background.Wait()
				f.Close()
			})
			test(t, f)
		})
	}
}

// eval returns an EVAL request for a script that declares one key.
func (f *fixture) eval(source, key string) *request.Request {
	r := f.client.Request("EVAL source 1 " + key)
	// Replace the placeholder "source" only now, because the script may contain spaces.
	r.Commands[0].Args[1] = []byte(source)
	return r
}

// start submits r as a job without waiting for its reply.
func (f *fixture) start(t *testing.T, r *request.Request) {
	t.Helper()
	at := Target{Route: *f.client.Route(r)}
	if !f.Clustered {
		f.conn.Start(r, at)
	} else if err := f.conn.Enqueue(r, at); err != nil {
		t.Fatal(err)
	}
}

// next waits for the next reply and returns it without the trailing line break.
func (f *fixture) next() string {
	f.conn.Flush()
	out := f.client.Next()
	if out.Err != nil {
		return "error: " + out.Err.Error()
	}
	return strings.TrimSpace(string(out.W.Buf))
}

// double is a script that doubles the value of a key. It calls PING between the read and the write,
// which gives the test a chance to cause a conflict.
const double = `local n = 2 * redis.call('GET', KEYS[1]); redis.call('PING'); redis.call('SET', KEYS[1], n); return n`

func TestBulkWait_CoversASlowEntryForABoundedTime(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		if f.Clustered {
			t.Skip("the Raft loop's own entries would end the simulated one")
		}
		limit := f.Live.Current().BulkTimeout
		wantAfter := func(d, want time.Duration) {
			t.Helper()
			time.Sleep(d) // simulated time
			if got := f.BulkWait(); got != want {
				t.Errorf("BulkWait() = %v after another %v, want %v", got, d, want)
			}
		}
		state := f.Partitions[0].Raft()
		state.BeginApply(1, true)
		wantAfter(minBulkTime/2, 0)
		wantAfter(minBulkTime, limit)
		state.EndApply(state.LogTime())
		wantAfter(0, 0)
		state.BeginApply(1, true)
		wantAfter(limit, 0)
		state.EndApply(state.LogTime())
	})
}

func TestJob_RunsAgainAfterAConflict(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		enginetest.Write(t, f.Dataset, "SET k 1")
		// Overwrite k after the first attempt has read 1. The second attempt must read 5 and double
		// it.
		attempts := 0
		f.onPing = func() {
			attempts++
			if attempts == 1 {
				enginetest.Write(t, f.Dataset, "SET k 5")
			}
		}
		f.start(t, f.eval(double, "k"))
		got := f.next()
		if value, _ := enginetest.Lookup(f.Dataset, "k"); got != ":10" || value != "10" || attempts != 2 {
			t.Errorf("script returned %q and stored %s after %d attempts, want 10 after 2 attempts",
				got, value, attempts)
		}
	})
}

// A node that was paused may accept a job from a user who has since been revoked. It finds out while
// the job is running, and must not commit the job once it can reach the other nodes again.
func TestJob_IsRejectedIfItsNodeHasMissedAChangeToTheUsers(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		if err := f.Users.Install("user ann on", 1); err != nil {
			t.Fatal(err)
		}
		enginetest.Write(t, f.Dataset, "SET k 1")
		f.onPing = func() {
			late := []wire.ReplacedUsers{{Revision: 1, AgoMs: time.Minute.Milliseconds()}}
			if err := f.Users.Learn(wire.UsersUpdate{Revision: 2, Document: "user bob on", Replaced: late}); err != nil {
				t.Error(err)
			}
		}
		f.start(t, f.eval(double, "k"))
		got := f.next()
		if value, _ := enginetest.Lookup(f.Dataset, "k"); !strings.Contains(got, "out of date") || value != "1" {
			t.Errorf("the script returned %q and left the value %s, want a rejection and 1", got, value)
		}
		f.start(t, f.eval(double, "k"))
		if got := f.next(); got != ":2" {
			t.Errorf("the retry returned %q, want 2", got)
		}
	})
}

// A script moves a key's value if the key has been idle for two seconds, and a rival command runs
// during its first attempt. A conflict on another key must not make the retry see the script's own
// access as activity. A rival that accesses the key itself does reset the idle time.
func TestJob_FindsAKeyIdleUnlessAnotherClientUsesIt(t *testing.T) {
	const takeIfIdle = `if redis.call('OBJECT', 'IDLETIME', KEYS[1]) < 2 then return 0 end
		redis.call('APPEND', '{k}inbox', redis.call('GETDEL', KEYS[1])); redis.call('PING'); return 1`
	inBothModes(t, func(t *testing.T, f *fixture) {
		// The script returns 1 if it moved the value, and 0 if k was not idle. SETNX leaves k
		// unchanged, but counts as an access.
		for rival, want := range map[string]string{"SET {k}inbox x": ":1", "SETNX k unchanged": ":0"} {
			enginetest.Write(t, f.Dataset, "SET k 1")
			time.Sleep(3 * time.Second)
			// The node may have begun to rest, which stops the clock for idle times. Wake it, as a
			// server does before each request.
			f.Node.(*node.Node).Schedule().Touch()
			f.onPing = func() {
				// Run the rival only during the first attempt.
				f.onPing = func() {}
				enginetest.Write(t, f.Dataset, rival)
			}
			f.start(t, f.eval(takeIfIdle, "k"))
			if got := f.next(); got != want {
				t.Errorf("with %s during its first attempt, the script returned %q, want %q", rival, got, want)
			}
		}
	})
}

func TestJob_ReservesItsKeysAfterTwoConflicts(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		enginetest.Write(t, f.Dataset, "SET k 1")
		rival := f.client.Request("INCR k")
		// The rival writes to the key during every attempt, unless the key is reserved.
		f.onPing = func() {
			if !f.Reserves(rival) {
				enginetest.Write(t, f.Dataset, "INCR k")
			}
		}
		f.start(t, f.eval(double, "k"))
		if got, want := f.next(), ":6"; got != want {
			t.Errorf("script returned %q, want %q (two increments, then the doubling)", got, want)
		}
		suite.Eventually(t, "the reservation is released", func() bool { return !f.Reserves(rival) })
	})
}

func TestJob_ChangesNothingIfItIsKilled(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		f.onPing = func() {
			// Kill the script after its SET, which must then be discarded.
			if err := f.Running.Kill(false); err != nil {
				t.Errorf("Kill: %v", err)
			}
		}
		f.start(t, f.eval(`redis.call('SET', KEYS[1], 1); redis.call('PING'); while true do end`, "k"))
		got := f.next()
		if _, version := enginetest.Lookup(f.Dataset, "k"); !strings.Contains(got, "killed") || version != 0 {
			t.Errorf("killed script returned %q and left the key at version %d, want an error and no key",
				got, version)
		}
	})
}

// A request that repeats a sequence number is a retry. It must return the original reply rather
// than increment the counter again, so each reply equals the request's sequence number.
func TestJob_TakesEffectOnceWhenRetried(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		r := f.eval(`return redis.call('INCR', KEYS[1])`, "k")
		r.Native = true
		r.Retryable = true
		// A session ID begins with the time at which the session was created.
		binary.BigEndian.PutUint64(r.Session.ID[:], uint64(r.Now))
		for _, seq := range []uint64{1, 1, 2, 1} {
			r.Session.Seq = seq
			f.start(t, r)
			if got, want := f.next(), fmt.Sprint(":", seq); got != want {
				t.Errorf("request %d: got %q, want %q", seq, got, want)
			}
		}
	})
}

// Each job increments a shared counter and stores the result in its own key, which reveals the
// order of execution. A key's version is the index of the log entry that wrote it, so equal
// versions show that the jobs shared an entry.
func TestLane_CommitsItsWaitingJobsInOrderAsOneEntry(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		release := make(chan struct{})
		f.onPing = func() { <-release }
		f.start(t, f.eval(`return redis.call('PING')`, "{lane}"))
		f.conn.Flush()
		// Once the first job is blocking the lane, the following jobs queue up and form one batch.
		synctest.Wait()

		const jobs = 10
		for i := range jobs {
			source := `return redis.call('SET', KEYS[1], redis.call('INCR', '{lane}count'))`
			f.start(t, f.eval(source, fmt.Sprint("{lane}", i)))
		}
		f.conn.Flush()
		close(release)
		for range jobs + 1 {
			f.next()
		}
		_, entry := enginetest.Lookup(f.Dataset, "{lane}count")
		for i := range jobs {
			value, version := enginetest.Lookup(f.Dataset, fmt.Sprint("{lane}", i))
			if value != strconv.Itoa(i+1) || version != entry {
				t.Errorf("job %d ran as number %s in entry %d, want number %d in entry %d", i, value, version, i+1, entry)
			}
		}
	})
}

func TestLane_DoesNotWaitForAScriptWithManyArguments(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		release := make(chan struct{})
		f.onPing = func() { <-release }
		large := f.eval(`redis.call('PING'); return #ARGV`, "{lane}large")
		large.Commands[0].Args = append(large.Commands[0].Args, make([][]byte, 100_000)...)
		f.start(t, large)
		f.conn.Flush()
		// The fake clock does not advance, so the lane can recognize the script as slow only by its
		// number of arguments.
		synctest.Wait()

		// While the large script is blocked in PING, a second client's script in the same lane must
		// still commit.
		other := f.newClient()
		other.start(t, other.eval(`return redis.call('SET', KEYS[1], 1)`, "{lane}small"))
		other.conn.Flush()
		synctest.Wait()
		if value, _ := enginetest.Lookup(f.Dataset, "{lane}small"); value != "1" {
			t.Errorf("while the large script is running, the key set by another client's script = %q, want 1", value)
		}
		close(release)
		if got, want := f.next(), ":100000"; got != want {
			t.Errorf("large script returned %q, want %q", got, want)
		}
		other.next()
	})
}

// Two scripts each take seven seconds and conflict until they reserve their keys. The script that
// reads a 4 MB value is granted a longer reservation and commits. The script that only reads the
// value's length outlives its reservation and fails.
func TestJob_GetsALongerReservationForLargeValues(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		enginetest.Write(t, f.Dataset, "SET k 1")
		enginetest.Write(t, f.Dataset, "SETRANGE backlog 4000000 x")
		rival := f.client.Request("INCR k")
		f.onPing = func() {
			time.Sleep(7 * time.Second)
			if !f.Reserves(rival) {
				enginetest.Write(t, f.Dataset, "INCR k")
			}
		}
		f.start(t, f.eval("redis.call('GET', 'backlog') "+double, "k"))
		if got := f.next(); got[0] != ':' {
			t.Errorf("the bulk job returned %q, want a number", got)
		}
		f.start(t, f.eval("redis.call('STRLEN', 'backlog') "+double, "k"))
		if got := f.next(); !strings.Contains(got, "nothing was written") {
			t.Errorf("slow job that reads little data returned %q, want an error about its expired reservation", got)
		}
	})
}
