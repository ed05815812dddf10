package optimistic

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
)

// useUpMemory makes the budget refuse memory for the given time.
func (f *fixture) useUpMemory(d time.Duration) {
	account := new(budget.Account)
	account.Open(f.Buffers)
	lease := account.Lease()
	lease.Force(int(f.Buffers.Limit()))
	time.AfterFunc(d, account.Close)
}

// newClient returns a fixture for another connection to the same Runner.
func (f *fixture) newClient() *fixture {
	other := &fixture{Runner: f.Runner, client: enginetest.NewClient(f.Dataset)}
	other.conn = f.Connect(other.client, other.client.Finish)
	return other
}

// A lineCounter counts the lines that a logger writes.
type lineCounter struct {
	mu    sync.Mutex
	lines int
}

func (c *lineCounter) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines++
	return len(line), nil
}

// memoryUses are the ways in which a script can need memory. None of them may be affected by pcall.
var memoryUses = []string{
	`assert(#redis.pcall('GET', '{k}large') == 200000)`,
	`assert(#select(2, pcall(string.rep, 'x', 300000)) == 300000)`,
	`assert(redis.pcall('SETRANGE', '{k}scratch', 200000, 'x') == 200001) redis.call('DEL', '{k}scratch')`,
	`redis.call('COPY', '{k}large', '{k}copy') assert(#redis.pcall('GETDEL', '{k}copy') == 200000)`,
	`assert(#redis.pcall('MGET', '{k}large', '{k}large') == 2)`,
}

// randomJob returns a script or transaction that increments the given counter and a shared one, and
// replies with the counter's new value first. A script fails unless that value is want. Its PINGs may
// use up the memory.
func (f *fixture) randomJob(
	rng *rand.Rand, counter string, want int, mayBeTransaction bool,
) (r *request.Request, logs int) {
	if mayBeTransaction && rng.IntN(2) == 0 {
		return f.client.Request("INCR "+counter, "PING", "GET {k}large", "INCR {k}total", "PING", "GET {k}large"), 0
	}
	steps := []string{`n = redis.call('INCR', KEYS[1])`, `redis.call('INCR', '{k}total')`, `redis.call('PING')`,
		`redis.log(redis.LOG_WARNING, 'once')`}
	// Half of the scripts need no memory, and could therefore overtake the others.
	padding := 0
	if rng.IntN(2) == 0 {
		steps = append(steps, memoryUses[rng.IntN(len(memoryUses))])
		padding = rng.IntN(2) * 40_000
	}
	rng.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	source := fmt.Sprintf("local n %s assert(n == %d) return {n, ('x'):rep(%d)}",
		strings.Join(steps, " "), want, padding)
	return f.eval(source, counter), 1
}

const incrementAndRead = `local n = redis.call('INCR', KEYS[1]); redis.call('PING')
	return n + #redis.call('GET', '{k}large') - 200000`

// The job has reserved its key after two conflicts when it is refused memory.
func TestJob_HoldsNothingWhileItWaitsForMemory(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		enginetest.Write(t, f.Dataset, "SETRANGE {k}large 199999 x")
		rival := f.client.Request("INCR k")
		f.onPing = func() {
			if !f.Reserves(rival) {
				enginetest.Write(t, f.Dataset, "INCR k")
				return
			}
			f.onPing = func() {}
			f.useUpMemory(4 * scriptTimeout)
		}
		f.start(t, f.eval(incrementAndRead, "k"))
		f.conn.Flush()
		time.Sleep(time.Second)
		if held := f.client.Account.Held(); held != 0 || f.Reserves(rival) || f.Buffers.Waiting() != 1 {
			t.Errorf("%d jobs wait and hold %d bytes, and the key is reserved: %v; want 1, 0 and false",
				f.Buffers.Waiting(), held, f.Reserves(rival))
		}
		other := f.newClient()
		other.start(t, other.eval(`return redis.call('INCR', KEYS[1])`, "k"))
		if got := other.next(); got != ":3" {
			t.Errorf("another connection's script returned %q, want 3", got)
		}
		if got := f.next(); got != ":4" {
			t.Errorf("the script that waited returned %q, want 4", got)
		}
	})
}

func TestJob_FailsWithoutEffectIfItsWaitForMemoryEnds(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		enginetest.Write(t, f.Dataset, "SETRANGE {k}large 199999 x")
		f.onPing = func() {}
		f.useUpMemory(2 * budget.MaxWait)
		for _, test := range []struct {
			native, closes bool
			want           time.Duration
		}{{want: budget.MaxWait}, {native: true, want: time.Second}, {closes: true}} {
			c := f.newClient()
			r := c.eval(incrementAndRead, "k")
			r.Native = test.native
			began := time.Now()
			c.start(t, r)
			c.conn.Flush()
			synctest.Wait()
			if test.closes {
				c.conn.Close()
				c.client.Account.Close()
			}
			out := c.client.Next()
			value, _ := enginetest.Lookup(f.Dataset, "k")
			if took := time.Since(began); !errors.Is(out.Err, budget.ErrWaited) || took != test.want || value != "" {
				t.Errorf("%+v: the job ended with %v after %v, and left the value %q", test, out.Err, took, value)
			}
		}
	})
}

func TestJob_WaitsForSlowReadersOnlyIfItsReplyIsLarge(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		enginetest.Write(t, f.Dataset, "SETRANGE {k}large 199999 x")
		slow := f.newClient().client
		slow.Account.SetFast(false)
		slow.Lease().Force(int(f.Buffers.RequestCapacity() / 16 * 10))
		time.AfterFunc(time.Second, slow.Account.Close)
		for _, test := range []struct {
			source string
			waits  bool
		}{{`return #redis.call('GET', KEYS[1])`, false}, {`return redis.call('GET', KEYS[1])`, true}} {
			began := time.Now()
			f.start(t, f.eval(test.source, "{k}large"))
			got := f.next()
			if took := time.Since(began); !strings.Contains(got, "200000") || (took > time.Second/2) != test.waits {
				t.Errorf("%s returned %.40q after %v, want a result and waits = %v", test.source, got, took, test.waits)
			}
		}
	})
}

// A proxy repeats a rejected job with the same idempotency key. Once it has been executed, every retry
// receives the stored reply, however small its lease is.
func TestJob_IsRejectedBeforeItsCommitIfTheSenderCannotHoldTheReply(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		r := f.eval(`return ('x'):rep(100000 * redis.call('INCR', KEYS[1]))`, "k")
		r.Native = true
		r.Retryable = true
		r.Session.Seq = 1
		binary.BigEndian.PutUint64(r.Session.ID[:], uint64(r.Now))
		const replyBytes = len("$100000\r\n\r\n") + 100_000
		for _, test := range []struct {
			lease, wantNeed, wantBytes int
			wantValue                  string
		}{
			{lease: replyBytes - 1, wantNeed: replyBytes},
			{lease: replyBytes, wantBytes: replyBytes, wantValue: "1"},
			{lease: 1, wantBytes: replyBytes, wantValue: "1"},
		} {
			r.ReplyLease = int64(test.lease)
			f.start(t, r)
			out := f.client.Next()
			need := 0
			if rejected, ok := errors.AsType[*request.LeaseError](out.Err); ok {
				need = rejected.Need
			}
			value, _ := enginetest.Lookup(f.Dataset, "k")
			if need != test.wantNeed || len(out.W.Buf) != test.wantBytes || value != test.wantValue {
				t.Errorf("%+v: got %d bytes, the error %v with the need %d, and the value %q",
					test, len(out.W.Buf), out.Err, need, value)
			}
		}
	})
}

func TestScript_IsAbortedIfOthersWaitTooLongForItsMemory(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		f.onPing = func() { time.Sleep(time.Second) }
		// The script holds more than an eighth of the capacity.
		defer f.Buffers.Within(smallProcess{}, f.Buffers.Limit)()
		f.start(t, f.eval(`local s = ('x'):rep(2e6) while true do redis.call('PING') for i = 1, 1000 do end end`, "k"))
		f.conn.Flush()
		time.Sleep(2 * scriptTimeout)
		if len(f.client.Delivered) > 0 {
			t.Fatalf("the script returned %q while nobody was waiting", f.next())
		}
		lease := enginetest.NewClient(f.Dataset).Lease()
		if err := lease.Wait(t.Context(), 6<<20); err != nil {
			t.Errorf("the wait for memory ended with %v, want nil", err)
			f.client.State().Closed.Store(true)
		}
		if got := f.next(); !strings.Contains(got, errTooSlow.Error()) {
			t.Errorf("the script returned %q, want %q", got, errTooSlow)
		}
	})
}

// smallProcess is a budget.Process that can spare 8 MiB for buffers.
type smallProcess struct{}

func (smallProcess) MaxData() int64                   { return 1 << 30 }
func (smallProcess) Headroom() int64                  { return 0 }
func (smallProcess) MinBufferCapacity() int64         { return 0 }
func (smallProcess) BufferCapacity(int64) int64       { return 8 << 20 }
func (smallProcess) TrackBuffers(func() int64) func() { return func() {} }
