//go:build integration || long

package app_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the ordering of pipelined commands in a router, the proxy in front of a cluster.
// A router forwards a connection's commands to different partitions (shards) concurrently, but the
// replies must be the same as if the commands had run one at a time.
//
// startRouter(t, f) starts a router in front of f, an in-memory fake cluster with 16 partitions.
// The fake calls its before hook ahead of each request, and the shuffler and blocker below use that
// hook to control when the request executes. It counts requests in f.attempts, records their peak
// concurrency in f.maxRunning, and logs commands in f.executed. f.keyIn(p, i) returns the i-th test
// key in partition p.
//
// On a connection from dial, c.Send and c.SendAll send commands without waiting, and c.Next returns
// the next reply as text, such as "OK", "(nil)" or "[a b]". c.Receive returns it as raw RESP.

// shuffler delays the requests that reach a fake cluster and releases them in random order.
type shuffler struct {
	mu           sync.Mutex
	rand         *rand.Rand      // guarded by mu
	parked       []chan struct{} // guarded by mu
	parkedSignal chan struct{}   // capacity 1; signaled when a request is parked
	stop         func()
	done         sync.WaitGroup
}

func newShuffler(seed uint64) *shuffler {
	s := &shuffler{rand: rand.New(rand.NewPCG(seed, 1)), parkedSignal: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = func() { cancel(); s.done.Wait() }
	s.done.Go(func() {
		ticker := time.NewTicker(time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case <-s.parkedSignal:
				// Let a few requests accumulate, so that there is an order to randomize.
				for s.release(4) {
				}
			case <-ticker.C:
				// The router may not send anything more until a parked request completes.
				s.release(1)
			case <-ctx.Done():
				return
			}
		}
	})
	return s
}

// release unblocks one randomly chosen request if at least minParked requests are parked. It
// reports whether it did.
func (s *shuffler) release(minParked int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.parked) < minParked {
		return false
	}
	i := s.rand.IntN(len(s.parked))
	close(s.parked[i])
	s.parked = append(s.parked[:i], s.parked[i+1:]...)
	return true
}

// hold parks a request until it is released. It is used as a fakeProxyClient's before hook.
func (s *shuffler) hold(ctx context.Context, _ int, _ *wire.Request, _ *wire.Response) (bool, error) {
	ch := make(chan struct{})
	s.mu.Lock()
	s.parked = append(s.parked, ch)
	s.mu.Unlock()
	select {
	case s.parkedSignal <- struct{}{}:
	default:
	}
	select {
	case <-ch:
	case <-ctx.Done():
	}
	return false, ctx.Err()
}

// randomCommand returns a random command on a small set of keys, so that many commands share a key.
func randomCommand(r *rand.Rand) []string {
	key := func() string { return fmt.Sprintf("key%d", r.IntN(8)) }
	keys := func() (out []string) {
		for range 1 + r.IntN(4) {
			out = append(out, key())
		}
		return out
	}
	switch r.IntN(12) {
	case 0, 1:
		return []string{"SET", key(), fmt.Sprint(r.IntN(1000))}
	case 2, 3, 4:
		return []string{"GET", key()}
	case 5:
		return []string{"INCR", key()}
	case 6:
		return []string{"APPEND", key(), fmt.Sprint(r.IntN(10))}
	case 7:
		return append([]string{"MGET"}, keys()...)
	case 8:
		var args []string
		for _, k := range keys() {
			args = append(args, k, fmt.Sprint(r.IntN(1000)))
		}
		return append([]string{"MSET"}, args...)
	case 9:
		return append([]string{"DEL"}, keys()...)
	case 10:
		return append([]string{"EXISTS"}, keys()...)
	}
	return [][]string{{"DBSIZE"}, {"PING"}, {"STRLEN", key()}, {"ECHO", "x"}}[r.IntN(4)]
}

// Even if the cluster reorders the forwarded requests, a pipeline must receive the same replies as
// it would from a single node that executes the commands in order. A second, single-partition fake
// computes the expected replies.
func TestPipeline_RepliesAsIfExecutedInOrder(t *testing.T) {
	t.Parallel()
	overlapped := false
	// Use three seeds normally, and eight in the long suite.
	for seed := range suite.Size[uint64](3, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newShuffler(seed)
			defer s.stop()
			f := newFakeProxyClient(t)
			f.before = s.hold
			c := startRouter(t, f).dial()

			model := newFakeProxyClient(t)
			model.slots = ring.Even(1)
			r := rand.New(rand.NewPCG(seed, 2))
			var sent bytes.Buffer
			var commands [][]string
			var want []string
			for range 400 {
				args := randomCommand(r)
				commands = append(commands, args)
				raw := make([][]byte, len(args))
				sent.WriteString(resptest.Command(args))
				for i, arg := range args {
					raw[i] = []byte(arg)
				}
				switch args[0] {
				case "PING":
					want = append(want, "+PONG\r\n")
				case "ECHO":
					want = append(want, "$1\r\nx\r\n")
				case "DBSIZE":
					want = append(want, fmt.Sprintf(":%d\r\n", len(model.data)))
				default:
					req := wire.Request{Op: wire.OpCommand, Body: appendCommand(nil, 2, raw)}
					if strings.Contains("GET MGET EXISTS STRLEN", args[0]) {
						req.OpFlags = wire.CommandReads
					}
					want = append(want, string(model.command(0, &req)))
				}
			}
			go c.Write(sent.Bytes())
			for i, reply := range want {
				if got := c.Receive(); got != reply {
					t.Fatalf("reply %d to %q = %q, want %q", i, commands[i], got, reply)
				}
			}
			overlapped = overlapped || f.maxRunning.Load() > 1
		})
	}
	if !overlapped {
		t.Error("requests for different partitions never ran concurrently, want some overlap")
	}
}

// blocker holds up selected requests in a fake cluster until its release channel is closed. The
// waiting channel receives a value for each blocked command.
type blocker struct {
	release chan struct{}
	waiting chan struct{}
}

func newBlocker() *blocker {
	return &blocker{release: make(chan struct{}), waiting: make(chan struct{}, 10_000)}
}

// install sets b as f's before hook. It blocks every request that contains a command for which
// shouldBlock returns true.
func (b *blocker) install(f *fakeProxyClient, shouldBlock func(args []string) bool) {
	f.before = func(ctx context.Context, _ int, req *wire.Request, _ *wire.Response) (bool, error) {
		commands := [][]string{{req.Op.Name()}}
		if req.Op.HasCommands() {
			commands, _, _ = decodeCommands(f.t, req)
		}
		if !slices.ContainsFunc(commands, shouldBlock) {
			return false, nil
		}
		for range commands {
			b.waiting <- struct{}{}
		}
		select {
		case <-b.release:
			return false, nil
		case <-ctx.Done():
			return true, ctx.Err()
		}
	}
}

// wait waits until one more command has been blocked.
func (b *blocker) wait(t testing.TB) {
	t.Helper()
	select {
	case <-b.waiting:
	case <-time.After(waitLimit):
		t.Fatal("the request did not reach the cluster")
	}
}

func TestPipeline_SlowPartitionDoesNotBlockOthers(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[1] == "slow" && args[0] == "SET" })
	r := startRouter(t, f)
	c := r.dial()
	c.SendAll("SET slow 1", "SET quick 2", "GET slow", "INCR quick")
	b.wait(t)
	r.eventually("the commands on the other key have been executed",
		func() bool { return len(f.history("quick")) == 2 })
	if h := f.history("slow"); len(h) != 0 {
		t.Errorf("%q ran before the blocked SET on the same key, want it to wait", h)
	}
	// Another connection already sees both writes to "quick", although their replies are still
	// queued behind the blocked SET.
	other := r.dial()
	other.Want("3", "GET quick")
	close(b.release)
	for _, want := range []string{"OK", "OK", "1", "3"} {
		if got := c.Next(); got != want {
			t.Errorf("reply = %q, want %q", got, want)
		}
	}
}

// Commands for the same partition must be executed in pipeline order, even though the cluster
// reorders requests and loses replies. Each command uses a different key, so that it can be
// identified in the execution log.
func TestPipeline_KeepsItsOrderWithinAPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShuffler(suite.Seed(t))
		defer s.stop()
		f := newFakeProxyClient(t)
		f.before = s.hold
		var replies atomic.Int64
		f.dropReply = func() bool { return replies.Add(1)%5 == 0 }
		c := startRouter(t, f).dial()
		r := rand.New(rand.NewPCG(suite.Seed(t), 2))
		var sent []string
		for i := range 300 {
			format := []string{"SET %s 1", "GET %s", "GETSET %s 1", "LRANGE %s 0 1", "MGET %s", "DEL %s"}[r.IntN(6)]
			number := i + 1000*r.IntN(2) // neighboring keys differ in length too
			sent = append(sent, fmt.Sprintf(format, f.keyIn(r.IntN(2), number)))
		}
		c.SendAll(sent...)
		for range sent {
			c.Next()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		// A read may be retried, in which case only its last execution counts.
		lastRun := map[string]int{}
		for pos, line := range f.executed {
			lastRun[line] = pos
		}
		// newest maps each partition to the log position of its latest command so far, which must
		// never decrease.
		newest := map[int]int{}
		for _, line := range sent {
			partition := f.slots.Of([]byte(strings.Fields(line)[1]))
			pos, executed := lastRun[line]
			if !executed || pos < newest[partition] {
				t.Fatalf("%s was skipped or ran before an earlier command for the same partition", line)
			}
			newest[partition] = pos
		}
	})
}

// SORT with a pattern, like a script, can access keys that it does not declare. It must therefore
// neither overtake nor be overtaken by a write to any other partition.
func TestPipeline_CommandWithUnnamedKeysIsOrderedWithAllPartitions(t *testing.T) {
	t.Parallel()
	for _, sort := range []string{"SORT l BY w*", "SORT_RO l GET w*", "SORT l BY w* STORE l", "EVAL return(1) 1 l"} {
		for _, pipeline := range [][]string{{"SET w1 9", sort}, {sort, "SET w1 9"}} {
			bubble.Test(t, func(t *testing.T) {
				f := newFakeProxyClient(t)
				b := newBlocker()
				b.install(f, func([]string) bool { return true })
				c := startRouter(t, f).dial()
				c.SendAll(pipeline...)
				b.wait(t)
				synctest.Wait()
				if n := f.attempts.Load(); n != 1 {
					t.Errorf("pipeline %q: %d requests were sent before the first reply, want 1", pipeline, n)
				}
				close(b.release)
				c.Next()
				c.Next()
			})
		}
	}
}

func TestPipeline_ReadsThatWaitAreSentAsOneRequest(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[0] == "SET" })
	r := startRouter(t, f)
	c := r.dial()
	c.Send("SET k 1")
	b.wait(t)
	for i := range 5 {
		c.Send("GET k")
		r.eventually("the router has accepted the read", func() bool {
			// The blocked SET and i+1 reads are in flight.
			return r.Server().Stats.Snapshot().InFlight == int64(2+i)
		})
	}
	close(b.release)
	for _, want := range []string{"OK", "1", "1", "1", "1", "1"} {
		if got := c.Next(); got != want {
			t.Errorf("reply = %q, want %q", got, want)
		}
	}
	if n := f.attempts.Load(); n != 2 {
		t.Errorf("the commands took %d requests, want 2: one for the SET and one for all five reads", n)
	}
}

func TestPipeline_CommandOnAllKeysWaitsForEarlierCommands(t *testing.T) {
	for _, line := range []string{"DBSIZE", "SCAN 0 COUNT 100", "KEYS *"} {
		f := newFakeProxyClient(t)
		b := newBlocker()
		b.install(f, func(args []string) bool { return args[0] == "SET" })
		c := startRouter(t, f).dial()
		c.SendAll("SET k 1", line, "SET k2 1")
		b.wait(t)
		close(b.release)
		c.Next()
		// These are the replies of DBSIZE, KEYS and SCAN when k exists and k2 does not.
		if got := c.Next(); got != "1" && got != "[k]" && got != "[0 [k]]" {
			t.Errorf("%s = %q, want it to see only the key written before it", line, got)
		}
		if got := c.Next(); got != "OK" {
			t.Errorf("second SET = %q, want OK", got)
		}
	}
}

func TestPipeline_LongPipelineIsProcessedInParts(t *testing.T) {
	const n = 20_000
	f := newFakeProxyClient(t)
	r := startRouter(t, f)
	c := r.dial()
	var sent bytes.Buffer
	for i := range n {
		fmt.Fprintf(&sent, "SET k%d v\r\n", i)
	}
	go c.Write(sent.Bytes())
	for i := range n {
		if got := c.Next(); got != "OK" {
			t.Fatalf("reply %d = %q, want OK", i, got)
		}
	}
	if peak := f.maxRunning.Load(); peak > 1024 {
		t.Errorf("one connection had %d requests in flight, want at most %d", peak, 1024)
	}
}

func TestPipeline_CommandMayArriveByteByByte(t *testing.T) {
	c := startRouter(t, newFakeProxyClient(t)).dial()
	for _, b := range []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\na\r\n\x00b\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n") {
		if _, err := c.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.Next(); got != "OK" {
		t.Errorf("SET = %q, want OK", got)
	}
	if got := c.Next(); got != "a\r\n\x00b" {
		t.Errorf("GET = %q, want the binary value unchanged", got)
	}
}
