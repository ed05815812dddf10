package lincheck

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"
)

// This file tests Workload, which runs random operations against a Store, and Recorder, which
// collects those operations into a History.

// mapStore is a correct in-memory Store. If loseEvery is positive, then every loseEvery-th call, if
// it is a write, is applied but reported as having an unknown outcome.
type mapStore struct {
	mu        sync.Mutex
	entries   map[string]State
	index     uint64
	loseEvery int
	calls     int
}

func (m *mapStore) Do(ctx context.Context, op Op) Reply {
	if _, ok := ctx.Deadline(); !ok {
		return Reply{Outcome: Failed, Error: "no deadline"}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls++
	reply := m.apply(op)
	if m.loseEvery > 0 && m.calls%m.loseEvery == 0 && op.Kind.Writes() {
		return Reply{Outcome: Unknown, Error: "the reply is lost"}
	}
	return reply
}

func (m *mapStore) apply(op Op) Reply {
	e := m.entries[op.Key]
	r := Reply{Outcome: OK, Found: e.Present, Version: e.Version}
	switch op.Kind {
	case Get:
		r.Got = e.Value
		return r
	case Delete:
		if !e.Present {
			return Reply{Outcome: OK}
		}
	case CompareAndPut:
		if r.Found = e.Version == op.Expect; !r.Found {
			return r
		}
	case Increment:
		sum, ok := e.plus(op.Delta)
		if !ok {
			return Reply{Outcome: Failed}
		}
		r.Sum = sum
		op.Value = strconv.FormatInt(sum, 10)
	}
	m.index++
	m.entries[op.Key] = State{Present: true, Value: op.Value, Version: m.index}
	if op.Kind == Delete {
		m.entries[op.Key] = State{}
	}
	r.Version = m.index
	return r
}

func TestWorkload_IsLegalAndCoversEveryOperation(t *testing.T) {
	rec := NewRecorder(Monotonic())
	store := &mapStore{entries: map[string]State{}, loseEvery: 50}
	w := Workload{Seed: 3, MaxOps: 6000, OpsPerKey: 100, ValueSize: 40, Levels: []Level{Linearizable, Session, Bounded, Local, Lease}}
	w.Run(t.Context(), rec, func(int) Store { return store })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if n := ReadAll(ctx, rec, store); n > 0 {
		t.Errorf("ReadAll() left %d keys unread, want 0", n)
	}
	h := rec.History()
	r := Check(h, Options{})
	// The store loses some replies, so there must be unknown outcomes. By default, 8 registers and
	// 8 counters are in use at once.
	if r.Verdict != Legal || r.Unknown == 0 || r.Keys < 16 {
		t.Fatalf("Check() = %s, want a legal history with at least 16 keys and some unknown outcomes", r)
	}
	counts := map[string]int{}
	for _, op := range h {
		counts[string(op.Kind)+string(op.Level)]++
		if op.Kind == CompareAndPut && op.Found {
			counts["stored by compare-and-put"]++
		}
		if op.Kind == Put && len(op.Value) != 40 {
			t.Fatalf("put value is %d bytes long, want 40: %s", len(op.Value), op.Value)
		}
	}
	// Each label is an operation kind, followed by the consistency level for a read that is not
	// linearizable.
	for _, what := range []string{"get", "getsession", "getbounded", "getlocal", "getlease", "put", "delete", "increment",
		"compare-and-put", "stored by compare-and-put"} {
		if counts[what] < 20 {
			t.Errorf("history contains %q %d times, want at least 20", what, counts[what])
		}
	}
}

func TestWorkload_FinishesCallsInFlightWhenCanceled(t *testing.T) {
	rec := NewRecorder(Monotonic())
	ctx, cancel := context.WithCancelCause(t.Context())
	store := &mapStore{entries: map[string]State{}}
	Workload{Pause: time.Microsecond}.Run(ctx, rec, func(int) Store { return stopAfter{store, 500, cancel} })
	n := rec.Len()
	for _, op := range rec.History() {
		if op.Return == Open {
			t.Errorf("an operation is still in flight after Run: %s", op)
		}
	}
	// The other clients may each start a call before they notice the cancellation, so allow a
	// margin.
	if n < 500 || n > 600 || rec.Len() != n {
		t.Errorf("recorded %d operations, want between 500 and 600, and none after Run returns", n)
	}
}

// stopAfter is a Store that cancels the workload after n calls.
type stopAfter struct {
	*mapStore
	n      int
	cancel context.CancelCauseFunc
}

func (s stopAfter) Do(ctx context.Context, op Op) Reply {
	r := s.mapStore.Do(ctx, op)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls == s.n {
		s.cancel(errors.New("enough"))
	}
	return r
}

// TestWorkload_HistoryIncludesOperationsInFlight takes a snapshot of the history while a put is
// still running. The put must appear with an unknown outcome, because a concurrent read has already
// returned its value. The fake clock advances by one on every reading.
func TestWorkload_HistoryIncludesOperationsInFlight(t *testing.T) {
	var now time.Duration
	rec := NewRecorder(func() time.Duration { now++; return now })
	inFlight := rec.Begin(Op{Client: 1, Kind: Put, Key: "k", Value: "a"})
	read := rec.Begin(Op{Client: 2, Kind: Get, Key: "k"})
	read.End(Reply{Outcome: OK, Found: true, Got: "a", Version: 7})
	h := rec.History()
	if h[0].Outcome != Unknown || h[0].Return != Open || h[1].Call != 2 || h[1].Return != 3 {
		t.Errorf("History() = %+v, want an open operation, and one from time 2 to 3", h)
	}
	if r := Check(h, Options{}); r.Verdict != Legal {
		t.Errorf("Check() = %s, want a legal history", r)
	}
	// Completing the put must not alter the snapshot taken earlier.
	inFlight.End(Reply{Outcome: OK, Version: 7})
	if h[0].Outcome != Unknown || rec.History()[0].Outcome != OK {
		t.Error("End() must update the recorder, but not a history that was captured earlier")
	}
	// A put that ends with an unknown outcome may still take effect, so it gets no return time.
	lost := rec.Begin(Op{Kind: Put, Key: "k", Value: "b"})
	lost.End(Reply{Outcome: Unknown})
	if op := rec.History()[2]; op.Return != Open {
		t.Errorf("operation with an unknown outcome = %+v, want Return == Open", op)
	}
}
