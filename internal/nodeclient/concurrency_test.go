package nodeclient_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file stresses the sharing of connections among goroutines. newFakeServer starts an
// in-process TCP server that keeps its data in a map, and open connects a client to it, applying
// any option changes that follow. Setting MaxInFlight below the number of goroutines forces calls
// to queue in the client.

// This test cancels calls at random moments, including just as their replies arrive, while the
// connections keep breaking. Every call that succeeds must still see its own result.
func TestConcurrency_CancelingDoesNotAffectOtherCalls(t *testing.T) {
	s := newFakeServer(t)
	c := open(t, s, func(o *Options) { o.MaxInFlight = 50 })
	stop := make(chan struct{})
	var wg, breaker sync.WaitGroup
	breaker.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
				s.DropConnections()
			}
		}
	})
	var succeeded, interrupted atomic.Int64
	for g := range 100 {
		wg.Go(func() {
			key := fmt.Sprint("key", g)
			rng := rand.New(rand.NewPCG(2, uint64(g)))
			dst := make([]byte, 0, 64)
			for i := range 100 {
				ctx, cancel := context.WithCancel(context.Background())
				// Cancel two out of three writes, after a random number of scheduler yields.
				yields := rng.IntN(20)
				go func() {
					for range yields {
						runtime.Gosched()
					}
					if i%3 != 0 {
						cancel()
					}
				}()
				want := fmt.Sprint(key, " ", i)
				_, err := c.Put(ctx, key, []byte(want))
				if err == nil {
					var got []byte
					got, err = c.GetInto(context.Background(), key, dst)
					if err == nil && string(got) != want {
						t.Errorf("GetInto(%s) = %q, want %q", key, got, want)
					}
					succeeded.Add(1)
				} else if errors.Is(err, ErrCanceled) || errors.Is(err, ErrUnknownOutcome) {
					interrupted.Add(1)
				} else {
					t.Error(err)
				}
				cancel()
				// A write with an unknown outcome may be executed late, so switch to a new key to
				// keep it from overwriting the next value.
				if err != nil {
					key = fmt.Sprint("key", g, "-", i)
				}
			}
		})
	}
	wg.Wait()
	close(stop)
	breaker.Wait()
	if succeeded.Load() == 0 || interrupted.Load() == 0 {
		t.Fatalf("%d calls succeeded and %d were interrupted, want some of each", succeeded.Load(), interrupted.Load())
	}
}

// Each request in flight occupies a slot on its connection. This test makes many calls with
// timeouts so short that they expire at various stages, and checks that every slot is eventually
// freed.
func TestConcurrency_NoSlotIsLeaked(t *testing.T) {
	s := newFakeServer(t)
	c := open(t, s)
	var wg sync.WaitGroup
	for g := range 64 {
		wg.Go(func() {
			for i := range 50 {
				ctx, cancel := context.WithTimeout(context.Background(), time.Duration(i)*10*time.Microsecond)
				c.Put(ctx, fmt.Sprint(g), make([]byte, i*1000))
				cancel()
			}
		})
	}
	wg.Wait()
	must(t, c.Ping(context.Background()))
	// Poll the client's only connection, because a call that timed out holds its slot until the
	// late reply arrives.
	for deadline := time.Now().Add(time.Minute); ; runtime.Gosched() {
		inFlight, bytes, slotsInUse, waiting := inner(c).Window()
		if inFlight == 0 && bytes == 0 && waiting == nil && slotsInUse == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d requests and %d bytes in flight, %d slots in use, first waiting call %v, want none",
				inFlight, bytes, slotsInUse, waiting)
		}
	}
}

// staticServer returns a fake server that replies to every request immediately, with value for a
// GET and the arbitrary version 7. It does not allocate, because AllocsPerRun would count the
// server's allocations along with the client's.
func staticServer(t testing.TB, value []byte) *fakeServer {
	s := newFakeServer(t)
	s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
		if r.Op == wire.OpGet {
			fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 7, value)
		} else {
			fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 7, nil)
		}
		return true
	})
	return s
}

func TestHotPath_AllocatesOnlyTheValue(t *testing.T) {
	value := make([]byte, 64)
	c := open(t, staticServer(t, value))
	ctx := context.Background()
	dst := make([]byte, 0, 64)
	var batch Batch
	for name, f := range map[string]struct {
		// want is the maximum number of allocations per call. Only Get has to allocate, for the
		// value that it returns.
		want float64
		call func()
	}{
		"GetInto": {0, func() { dst, _ = c.GetInto(ctx, "key", dst) }},
		"Get":     {1, func() { c.Get(ctx, "key") }},
		"Put":     {0, func() { c.Put(ctx, "key", value, WithTTL(time.Hour)) }},
		"Delete":  {0, func() { c.Delete(ctx, "key") }},
		"filling a Batch": {0, func() {
			batch.Reset()
			for range 100 {
				batch.Put("key", value)
				batch.Increment("n", 1)
			}
		}},
	} {
		f.call()
		if n := testing.AllocsPerRun(500, f.call); n > f.want {
			t.Errorf("%s made %v allocations, want at most %v", name, n, f.want)
		}
	}
}
