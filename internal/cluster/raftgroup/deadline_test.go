package raftgroup

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// These tests check that requests fail instead of waiting forever when the disk hangs (see
// deadline.go). They run a Loop one iteration at a time against a fakeEnv, whose records become
// durable only when the test sets its durable field.
//
// A Loop is the event loop that runs a node's Raft groups, and the fakeEnv (see loop_test.go) is
// its log, network and millisecond clock. newTestLoop(t, w, 1, options) creates a group with one
// voter, and returns a state machine that records the applied indexes. A waiter records a request's
// outcome, where ErrUnknown means that a write may or may not take effect. Under wal.Always the
// loop syncs in the background, whereas under wal.EverySec it blocks in Flush. It calls Prepare to
// reserve log space before it accepts a write.

// A write whose fsync hangs must fail with ErrUnknown after RequestTimeout. When the fsync finally
// completes, the entry is applied, but its waiter must not be notified again.
func TestDeadline_WriteOnSoleVoterTimesOutIfFsyncHangs(t *testing.T) {
	w := &fakeEnv{}
	loop, machine := newTestLoop(t, w, 1, Options{Policy: wal.Always, RequestTimeout: time.Second})
	iterateUntilLeader(t, w, loop)
	var write waiter
	loop.Propose(Proposal{Group: 1, Entry: anEntry(), Waiter: &write})
	start := w.now
	for ; write.err == nil && w.now < start+2000; w.now += TickMs {
		w.iterate(t, loop)
	}
	if took := w.now - start; !errors.Is(write.err, ErrUnknown) || took < 1000 {
		t.Fatalf("after %d ms, the write's error is %v; want ErrUnknown after one second", took, write.err)
	}
	// Let the fsync complete.
	w.durable = w.pos
	w.iterate(t, loop)
	if len(machine.applied) != 1 || write.done {
		t.Errorf("applied entries = %v, Done called = %v; want one entry and no second notification",
			machine.applied, write.done)
	}
}

// hangingLog is a Log in which the named method blocks until release is closed.
type hangingLog struct {
	Log
	method  string
	release chan struct{}
}

func (l hangingLog) Flush(uint64) error       { return l.waitIn("Flush") }
func (l hangingLog) Prepare(_, _ int64) error { return l.waitIn("Prepare") }

func (l hangingLog) waitIn(method string) error {
	if method == l.method {
		<-l.release
	}
	return nil
}

// While the loop is blocked on the log, both pending and new requests must fail. A write that
// already reached the log (Flush hangs) has an unknown outcome, whereas a write that did not
// (Prepare hangs) is rejected.
func TestDeadline_RequestsFailWhileTheLoopWaitsForTheLog(t *testing.T) {
	for method, inLog := range map[string]bool{"Flush": true, "Prepare": false} {
		synctest.Test(t, func(t *testing.T) {
			w := &fakeEnv{quietLog: true}
			loop, machine := newTestLoop(t, w, 1, Options{Policy: wal.EverySec})
			iterateUntilLeader(t, w, loop)
			release := make(chan struct{})
			loop.log = hangingLog{w, method, release}
			var first, later, read waiter
			loop.Propose(Proposal{Group: 1, Entry: anEntry(), Waiter: &first})
			go func() {
				defer close(release)
				time.Sleep(StallTimeout + time.Second)
				loop.Propose(Proposal{Group: 1, Entry: anEntry(), Waiter: &later})
				loop.Read(Read{Group: 1, Waiter: &read})
				// Inspect returns only after the two requests above have been handled. The log is
				// then released.
				loop.Inspect(func() {})
			}()
			w.iterate(t, loop)
			w.iterate(t, loop)

			for name, request := range map[string]waiter{"first write": first, "later write": later, "read": read} {
				if request.err == nil || request.done {
					t.Errorf("%s hangs: the %s has outcome %+v, want only a failure", method, name, request)
				}
			}
			if errors.Is(first.err, ErrUnknown) != inLog || (len(machine.applied) == 1) != inLog {
				t.Errorf("%s hangs: the first write failed with %q and %v was applied; want ErrUnknown and "+
					"an applied entry: %v",
					method, first.err, machine.applied, inLog)
			}
		})
	}
}

// callCounter is a Waiter that counts how often it is notified.
type callCounter int

func (c *callCounter) Done()        { *c++ }
func (c *callCounter) Failed(error) { *c++ }

// A function passed to Loop.Do blocks on the log after the same iteration has processed two reads,
// one still pending and one already complete. Each read must be notified exactly once.
func TestDeadline_ReadCompletesOnceIfACallBlocksOnTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeEnv{quietLog: true}
		loop, _ := newTestLoop(t, w, 1, Options{Policy: wal.EverySec})
		iterateUntilLeader(t, w, loop)
		release := make(chan struct{})
		loop.log = hangingLog{w, "Prepare", release}
		time.AfterFunc(StallTimeout+time.Second, func() { close(release) })

		var waiting, completed callCounter
		loop.Read(Read{Group: 1, Waiter: &waiting})
		loop.Read(Read{Group: 1, At: 1, Waiter: &completed})
		loop.Do(func() { _ = loop.prepare(1, 1) }) // as a meta group proposal would
		w.iterate(t, loop)
		if waiting != 1 || completed != 1 {
			t.Errorf("the reads were notified %d and %d times, want once each", waiting, completed)
		}
	})
}
