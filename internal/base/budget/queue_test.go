package budget

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testLimit = 16 << 20

func newTestBudget() *Budget { return New(func() int64 { return testLimit }) }

func openAccount(b *Budget) *Account {
	a := new(Account)
	a.Open(b)
	return a
}

// A testRequest is a lease in a model. It runs, waits, or is finished and waits for the earlier
// requests of its connection.
type testRequest struct {
	lease    Lease
	arrival  int    // the order in which requests first waited, or 0
	cancel   func() // not nil while it waits
	canceled bool
	finished bool
}

// A testConn sends its replies in the order of its requests.
type testConn struct {
	account  *Account
	fast     bool
	requests []*testRequest
}

// A model drives the real queue one step at a time. The fake clock never advances, so the queue
// cannot rely on a timer to make progress.
type model struct {
	t        *testing.T
	rng      *rand.Rand
	budget   *Budget
	conns    []*testConn
	arrivals int
	results  chan func() // the callbacks of the queue, to be handled by the test's goroutine
}

func (m *model) connect() *testConn {
	c := &testConn{account: openAccount(m.budget), fast: m.rng.IntN(2) == 0}
	c.account.SetFast(c.fast)
	return c
}

// earlierWaiter returns a request that has to be served before r.
func (m *model) earlierWaiter(c *testConn, r *testRequest) *testRequest {
	for _, other := range m.conns {
		for _, w := range other.requests {
			isEarlier := r.arrival == 0 || w.arrival < r.arrival
			if other.fast == c.fast && w.cancel != nil && isEarlier && !c.fast {
				return w
			}
			// A fast request may be overtaken while slow readers hold the memory that it needs.
			if other.fast && c.fast && w.cancel != nil && isEarlier && w.lease.asked <= testLimit/8 &&
				m.budget.queue.usage().unproven <= testLimit/2 {
				return w
			}
		}
	}
	return nil
}

// grow lets r ask for more memory. If it is refused, it frees what it has and waits.
func (m *model) grow(c *testConn, r *testRequest) {
	n := 1 + m.rng.IntN(testLimit>>(3+m.rng.IntN(9)))
	if r.lease.Used()+n > testLimit/2 {
		return
	}
	isNew := !r.lease.admitted && r.lease.Used()+n > max(Prompt, r.lease.Held())
	mustFit := r.lease.Used()+n <= max(Prompt, r.lease.Held())
	if r.lease.Grow(n) {
		if isNew && m.earlierWaiter(c, r) != nil {
			m.t.Fatalf("a new request took %d bytes ahead of a waiting request", n)
		}
		return
	}
	if mustFit {
		m.t.Fatalf("Grow(%d) failed within Prompt or within the grant", n)
	}
	need := r.lease.Err().(Short).Need
	r.lease.Shrink(r.lease.Used())
	if r.arrival == 0 {
		m.arrivals++
		r.arrival = m.arrivals
	}
	r.cancel = r.lease.Await(need, MaxWait, func(err error) { m.results <- func() { m.woken(c, r, need, err) } })
}

func (m *model) woken(c *testConn, r *testRequest, need int, err error) {
	if r.cancel == nil {
		m.t.Fatal("a request was woken twice")
	}
	r.cancel = nil
	switch blocksReplies := c.account.parkedBehind.Load() == &r.lease; {
	case err != nil && (err != context.Canceled || !r.canceled):
		m.t.Fatalf("the wait for %d bytes failed: %v", need, err)
	case err != nil:
		r.finished = true
	case r.lease.Spare() < need:
		m.t.Fatalf("a request was woken with %d bytes, want %d", r.lease.Spare(), need)
	case !blocksReplies && m.earlierWaiter(c, r) != nil:
		m.t.Fatalf("request %d was served before request %d", r.arrival, m.earlierWaiter(c, r).arrival)
	}
}

// send closes the finished requests at the front of the connection, and parks the others.
func (c *testConn) send() {
	for len(c.requests) > 0 && c.requests[0].finished {
		c.requests[0].lease.Close()
		c.requests = c.requests[1:]
	}
	parked := 0
	var first *Lease
	for _, r := range c.requests {
		first = &c.requests[0].lease
		if r.finished {
			parked += r.lease.Held()
		}
	}
	if parked > 0 || c.account.parked > 0 { // Park wakes the queue, which could hide a lost wakeup
		c.account.Park(parked, first)
	}
}

// settle handles the results of all waits that are over, and checks the balance.
func (m *model) settle() {
	synctest.Wait()
	for len(m.results) > 0 {
		(<-m.results)()
	}
	m.budget.CapacityChanged()
	synctest.Wait()
	if len(m.results) > 0 {
		m.t.Fatal("a request could have been served, but nothing woke the queue")
	}
	held, waiting := 0, 0
	for _, c := range m.conns {
		for _, r := range c.requests {
			if r.cancel != nil {
				waiting++
			} else {
				held += r.lease.Held()
			}
		}
	}
	if b := m.budget; b.Used() != int64(held) || b.Leased() != int64(held) || b.Waiting() != waiting {
		m.t.Fatalf("Used, Leased and Waiting are %d, %d and %d, want %d, %d and %d",
			b.Used(), b.Leased(), b.Waiting(), held, held, waiting)
	}
}

func (m *model) step() {
	i := m.rng.IntN(len(m.conns))
	c := m.conns[i]
	if len(c.requests) == 0 || (len(c.requests) < 6 && m.rng.IntN(4) == 0) {
		c.requests = append(c.requests, &testRequest{lease: c.account.Lease()})
	}
	r := c.requests[m.rng.IntN(len(c.requests))]
	switch choice := m.rng.IntN(100); {
	case choice == 0:
		for _, r := range c.requests {
			r.canceled = true
		}
		m.conns[i] = m.connect()
		c.account.Close()
	case choice < 15:
		c.send()
	case r.cancel != nil && choice < 20:
		r.canceled = true
		r.cancel()
	case r.cancel != nil || r.finished:
	case choice < 35:
		r.lease.Trim()
		r.finished = true
	case choice < 40:
		r.lease.Shrink(r.lease.Used() / 2)
	default:
		m.grow(c, r)
	}
	m.settle()
}

// drain finishes every request that is not waiting, until none is left.
func (m *model) drain() {
	for slices.ContainsFunc(m.conns, func(c *testConn) bool { return len(c.requests) > 0 }) {
		waiting := m.budget.Waiting()
		moved := false
		for _, c := range m.conns {
			before := len(c.requests)
			for _, r := range c.requests {
				moved = moved || (r.cancel == nil && !r.finished)
				r.finished = r.cancel == nil
			}
			c.send()
			moved = moved || len(c.requests) < before
			m.settle()
		}
		if !moved && m.budget.Waiting() == waiting {
			m.t.Fatalf("deadlock: %d requests wait while %d bytes are leased", waiting, m.budget.Leased())
		}
	}
}

func TestQueue_KeepsOrderMakesProgressAndBalances(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 1)), budget: newTestBudget()}
				m.results = make(chan func(), 1000)
				defer m.budget.Stop()
				for range 2 + m.rng.IntN(20) {
					m.conns = append(m.conns, m.connect())
				}
				for range 1000 {
					m.step()
				}
				m.drain()
				q := &m.budget.queue
				if parked := q.parked[paceFast].Load() + q.parked[paceSlow].Load(); parked != 0 || m.budget.Used() != 0 {
					t.Errorf("%d bytes are parked and %d in use at the end, want none", parked, m.budget.Used())
				}
			})
		})
	}
}

func TestQueue_ConcurrentRequestsStayWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget()
		var wg sync.WaitGroup
		for seed := range uint64(50) {
			wg.Go(func() {
				rng := rand.New(rand.NewPCG(seed, 2))
				a := openAccount(b)
				for range 20 {
					a.SetFast(rng.IntN(2) == 0)
					l := a.Lease()
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rng.IntN(100))*time.Millisecond)
					if err := l.Obtain(ctx, rng.IntN(testLimit/4)); err != nil && err != ctx.Err() {
						t.Errorf("Obtain failed: %v", err)
					}
					cancel()
					if b.Used() > testLimit {
						t.Errorf("%d bytes are in use, want at most %d", b.Used(), testLimit)
					}
					time.Sleep(time.Millisecond)
					l.Close()
				}
			})
		}
		wg.Wait()
		if b.Used() != 0 || b.Waiting() != 0 {
			t.Errorf("%d bytes are in use and %d requests wait, want none", b.Used(), b.Waiting())
		}
	})
}

// fill lets new clients take 1 MiB each until one is refused, and returns their accounts.
func fill(b *Budget, prepare func(*Account)) (accounts []*Account) {
	for {
		a := openAccount(b)
		prepare(a)
		if l := a.Lease(); !l.Grow(1 << 20) {
			return accounts
		}
		accounts = append(accounts, a)
	}
}

func TestQueue_SlowReadersLeaveMemoryForFastNewAndDiagnosticRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget()
		defer b.Stop()
		fill(b, func(a *Account) { a.SetFast(false) })
		slow := openAccount(b)
		slow.SetFast(false)
		waiting := slow.Lease()
		waiting.Await(1<<20, MaxWait, func(error) {})
		start := time.Now()
		newcomer := openAccount(b).Lease()
		if err := newcomer.Obtain(t.Context(), 2<<20); err != nil || time.Since(start) > 0 {
			t.Errorf("a new client waited for %v, with error %v; want no wait", time.Since(start), err)
		}
		if fast := fill(b, func(a *Account) { a.SetFast(true) }); len(fast) != 4 {
			t.Errorf("fast clients received %d MiB, want the remaining 4", len(fast))
		}
		operators := 0
		for ; operators < 100; operators++ {
			l := openAccount(b).Lease()
			l.UseReserve()
			if !l.Grow(1 << 20) {
				break
			}
		}
		if operators != 4 || b.Waiting() != 1 {
			t.Errorf("operators received %d MiB and %d requests wait, want 4 and 1", operators, b.Waiting())
		}
	})
}

// Two fast clients arrive behind a crowd whose first members have not been recognized as slow yet.
func TestQueue_TriesClientsThatArrivedBeforeTheReadersCountedAsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget()
		defer b.Stop()
		readers := fill(b, func(*Account) {})
		const crowd = 20
		for range crowd {
			l := openAccount(b).Lease()
			l.Await(1<<20, MaxWait, func(error) {})
		}
		served := make(chan error, 2)
		for range cap(served) {
			l := openAccount(b).Lease()
			l.Await(1<<20, MaxWait, func(err error) {
				l.Close()
				served <- err
			})
		}
		synctest.Wait()
		if len(served) > 0 {
			t.Fatal("a client overtook the crowd although no reader was slow")
		}
		for _, a := range readers {
			a.SetFast(false)
		}
		synctest.Wait()
		if len(served) != 2 || b.Waiting() != crowd-1 {
			t.Fatalf("%d fast clients were served and %d requests wait, want 2 and %d",
				len(served), b.Waiting(), crowd-1)
		}
		start := time.Now()
		newcomer := openAccount(b).Lease()
		if err := newcomer.Obtain(t.Context(), 2<<20); err != nil || time.Since(start) > 0 {
			t.Errorf("a later client waited for %v, with error %v; want no wait", time.Since(start), err)
		}
	})
}

// Slow clients keep arriving, faster than they can be tried. The test closes failed trials as a server does.
func TestQueue_SlowNewcomersDoNotStarveAnEstablishedClient(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 3))
			b := newTestBudget()
			defer b.Stop()
			established := openAccount(b).Lease()
			arrival := 20 + rng.IntN(40)
			served := make(chan error, 1)
			var readers []*Account
			for step := range arrival + int(2*MaxTrial/(400*time.Millisecond)) {
				if step == arrival {
					established.Await(1<<20, MaxWait, func(err error) { served <- err })
				}
				a := openAccount(b)
				readers = append(readers, a)
				l := a.Lease()
				l.Await(1<<19+rng.IntN(1<<19), MaxWait, func(error) { a.SetFast(false) })
				time.Sleep(400 * time.Millisecond)
				shortfall := b.TrialShortfall()
				for _, a := range readers {
					if shortfall > 0 && a.HasFailedTrial() {
						shortfall -= a.Leased()
						a.Close()
					}
				}
			}
			if len(served) == 0 || <-served != nil {
				t.Errorf("seed %d: the client was not served within %v", seed, 2*MaxTrial)
			}
			if readers[0].Leased() == 0 {
				t.Errorf("seed %d: a reader within the share of slow readers was closed", seed)
			}
		})
	}
}

func TestQueue_EndsEveryWait(t *testing.T) {
	for name, test := range map[string]struct {
		event func(b *Budget, limit *int64)
		want  error
		after time.Duration
	}{
		"timeout":       {func(*Budget, *int64) {}, ErrWaited, MaxWait},
		"shutdown":      {func(b *Budget, _ *int64) { b.Stop() }, context.Canceled, 0},
		"lowered limit": {func(_ *Budget, limit *int64) { *limit = 1 << 20 }, ErrTooLarge, 0},
		"raised limit":  {func(_ *Budget, limit *int64) { *limit *= 2 }, nil, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			limit := int64(testLimit)
			b := New(func() int64 {
				mu.Lock()
				defer mu.Unlock()
				return limit
			})
			fill(b, func(*Account) {})
			start := time.Now()
			result := make(chan error, 1)
			l := openAccount(b).Lease()
			l.Await(2<<20, MaxWait, func(err error) { result <- err })
			synctest.Wait()
			mu.Lock()
			test.event(b, &limit)
			mu.Unlock()
			b.CapacityChanged()
			if err := <-result; err != test.want || time.Since(start) != test.after {
				t.Errorf("%s: the wait ended after %v with %v, want %v and %v",
					name, time.Since(start), err, test.after, test.want)
			}
		})
	}
}

// Garbage and stored replies reduce the free memory for a moment. Only a lasting reduction may make a
// request too large.
func TestQueue_PassingShortageDoesNotMakeARequestTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const need, other = testLimit / 4 * 3, testLimit / 4
		b := newTestBudget()
		lease := openAccount(b).Lease()
		b.CapacityChanged()
		b.Add(other)
		time.AfterFunc(5*time.Second, func() { b.Give(other) })
		if err := lease.Wait(t.Context(), need); err != nil {
			t.Errorf("during a passing shortage, Wait = %v, want nil", err)
		}
		lease.Close()
		b.Add(other)
		time.Sleep(2 * peakPeriod)
		if err := lease.Wait(t.Context(), need); err != ErrTooLarge {
			t.Errorf("during a lasting shortage, Wait = %v, want ErrTooLarge", err)
		}
	})
}

// spareProcess is a process that can spare a changing amount of memory for buffers.
type spareProcess struct {
	unlimited
	spare atomic.Int64
}

func (p *spareProcess) MinBufferCapacity() int64   { return 0 }
func (p *spareProcess) BufferCapacity(int64) int64 { return p.spare.Load() }

// A forwarded script waits briefly, and is then sent again. Enough memory seems to be free while it
// runs, but never while it waits. No other client is to blame, so its sender must be told to stop.
func TestQueue_RequestThatNeverFitsAloneIsTooLarge(t *testing.T) {
	const need = testLimit / 16 * 13
	tests := map[string]struct {
		pause time.Duration // between the waits
		want  error
	}{
		"a lasting shortage":      {time.Second, ErrTooLarge},
		"several short shortages": {peakPeriod * 3 / 4, ErrWaited},
	}
	for name, test := range tests {
		synctest.Test(t, func(t *testing.T) {
			process := new(spareProcess)
			b := newTestBudget()
			b.Within(process, func() int64 { return testLimit / 4 })
			start := time.Now()
			err := ErrWaited
			for err == ErrWaited && time.Since(start) < MaxWait {
				process.spare.Store(testLimit)
				b.CapacityChanged()
				time.Sleep(test.pause)
				process.spare.Store(testLimit / 8 * 7)
				result := make(chan error, 1)
				lease := openAccount(b).Lease()
				lease.Await(need, time.Second, func(err error) { result <- err })
				err = <-result
			}
			if took := time.Since(start); err != test.want || took < peakPeriod {
				t.Errorf("%s: the last wait ended after %v with %v, want %v", name, took, err, test.want)
			}
		})
	}
}

// The beginnings of the waiting requests have filled the budget. They must be served anyway, but not
// all together.
func TestQueue_WaitingInputDoesNotWaitForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, need = 14, testLimit / 3
		b := newTestBudget()
		granted := make(chan *Account, clients)
		var accounts []*Account
		for range clients {
			a := openAccount(b)
			a.Add(testLimit / 16)
			accounts = append(accounts, a)
		}
		for _, a := range accounts {
			a.AwaitInput(need, func(err error) {
				if err != nil {
					t.Errorf("the wait ended with %v, want the memory", err)
				}
				granted <- a
			})
		}
		for range clients {
			synctest.Wait()
			if used := b.Used(); used > testLimit+need {
				t.Errorf("%d bytes are in use, want an overdraft of at most one request", used)
			}
			(<-granted).Close()
		}
		if used := b.Used(); used != 0 {
			t.Errorf("%d bytes are still in use, want 0", used)
		}
	})
}

// Connections can overdraw the Pool. A request must then run or fail, and not wait in vain.
func TestQueue_ServesRequestsWhenThePoolHasTakenEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget()
		b.Pool.Add(testLimit)
		for need, want := range map[int]error{testLimit / 8: nil, testLimit / 3: ErrTooLarge} {
			lease := openAccount(b).Lease()
			if err := lease.Wait(t.Context(), need); err != want {
				t.Errorf("Wait(%d) = %v, want %v", need, err, want)
			}
			lease.Close()
		}
		if !openAccount(b).Take(Small) {
			t.Error("a small request's input was rejected")
		}
	})
}

// A request that waits again is granted more than it needs, but only as far as that is possible.
func TestQueue_DoubledGrantFollowsAShrinkingCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const need = testLimit / 4
		b := newTestBudget()
		lease := openAccount(b).Lease()
		if err := lease.Wait(t.Context(), need); err != nil {
			t.Fatal(err)
		}
		other := openAccount(b).Lease()
		other.Force(testLimit / 2)
		time.AfterFunc(time.Second, func() {
			b.Pool.Add(testLimit / 4)
			b.Add(testLimit / 4)
			other.Close()
		})
		if err := lease.Wait(t.Context(), need); err != nil {
			t.Errorf("Wait = %v, want the memory", err)
		}
	})
}
