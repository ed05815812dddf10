package wal

import (
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests crash recovery against a model. A crashRun applies random operations to a log on
// an in-memory disk and records every Append in the model. Before each disk modification, it clones
// the disk as a power failure would leave it, recovers the clone, and compares the replayed records
// with the model.
//
// Several Raft groups share the log, and rec(group, index, size) builds a record for one of them. A
// group's low watermark is the index up to which a snapshot covers its records, so that truncation
// may remove them. smallOptions limits the log's files (segments) to 16 KiB, so that even a short
// run creates and removes files.

// A model records the Append calls made on a log, in order, so that the test can work out what must
// survive a crash.
type model struct {
	mu            sync.Mutex // held across Append, so that a crash never sees an unrecorded call
	calls         []call
	base          int // number of calls made before the most recent Open
	lowWatermarks map[uint32]uint64
}

// A call holds the records of one Append call.
type call struct{ recs []Record }

// An expectation describes what the log must contain if it crashes at a particular moment.
type expectation struct {
	durable       int               // number of calls that must survive
	calls         []call            // all calls that may survive, in order
	lowWatermarks map[uint32]uint64 // indexes up to which truncation may remove records
}

// expect returns the expectation for a crash at which the open log is durable up to durablePos.
func (m *model) expect(durablePos uint64) expectation {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Positions count Append calls and restart at every Open, so add the calls from earlier runs.
	p := expectation{durable: m.base + int(durablePos), calls: m.calls[:len(m.calls):len(m.calls)],
		lowWatermarks: map[uint32]uint64{}}
	for g, i := range m.lowWatermarks {
		p.lowWatermarks[g] = i
	}
	return p
}

// check compares the records replayed after a crash with the expectation. It returns the number of
// calls up to and including the last one replayed.
func (p expectation) check(got []Record) (int, error) {
	// The replayed records must be a contiguous run of whole calls. Find the first call, then
	// compare record by record.
	first := 0
	for first < len(p.calls) && (len(got) == 0 || !sameRecord(p.calls[first].recs[0], got[0])) {
		first++
	}
	last := first
	rest := got
	for len(rest) > 0 {
		if last == len(p.calls) {
			return 0, fmt.Errorf("replayed %d more records than were appended", len(rest))
		}
		for _, r := range p.calls[last].recs {
			if len(rest) == 0 || !sameRecord(rest[0], r) {
				return 0, fmt.Errorf("the records of call %d were replayed incompletely or incorrectly", last)
			}
			rest = rest[1:]
		}
		last++
	}
	if len(got) == 0 {
		last = 0
	}
	// Durable calls may be missing, at either end of the replay, only if snapshots cover them.
	if last < p.durable && p.needed(last, p.durable) {
		return 0, fmt.Errorf("the replay ends after %d calls, but %d were durable", last, p.durable)
	}
	if p.needed(0, min(first, p.durable)) {
		return 0, fmt.Errorf("the replay begins with call %d, but snapshots do not cover all earlier calls", first)
	}
	return last, nil
}

// needed reports whether p.calls[from:to] contains a record that no snapshot covers.
func (p expectation) needed(from, to int) bool {
	for _, c := range p.calls[from:to] {
		for _, r := range c.recs {
			if r.Index > p.lowWatermarks[r.Group] {
				return true
			}
		}
	}
	return false
}

// A crashRun runs one random workload. Before every operation that modifies the disk, it clones the
// disk as a power failure would leave it and verifies the clone.
type crashRun struct {
	t         *testing.T
	policy    SyncPolicy
	rng       *rand.Rand
	model     model
	disk      *vfs.Mem
	log       *Log
	lastIndex map[uint32]uint64

	mu         sync.Mutex // guards the fields below
	crashRNG   *rand.Rand
	live       bool // whether crashes are being simulated
	clones     int
	durablePos func() uint64 // returns the durable position of the current log
}

// beforeDiskOp is called before each disk operation. If the operation modifies the disk, it
// simulates a power failure and checks the result of recovery. It tries one clone that loses all
// unsynced data and one that loses a random part.
func (r *crashRun) beforeDiskOp(op vfs.Op) error {
	if !op.Kind.Changes() {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.live {
		return nil
	}
	// Read the durable position before cloning, so that the clone can only contain more than is
	// expected, never less.
	durable := r.durablePos()
	syncedOnly := r.disk.CrashClone(nil)
	partlySynced := r.disk.CrashClone(r.crashRNG)
	p := r.model.expect(durable)
	r.verify(syncedOnly, p, op)
	r.verify(partlySynced, p, op)
	return nil
}

// verify recovers the log on a crashed disk and checks it against p. It then appends a record,
// crashes again, and checks the second recovery too.
func (r *crashRun) verify(disk *vfs.Mem, p expectation, op vfs.Op) {
	r.clones++
	fail := func(err error) { r.t.Errorf("crash before %v of %s at offset %d: %v", op.Kind, op.Name, op.Off, err) }
	o := smallOptions(disk, r.policy)
	var got []Record
	l, err := Open(o, func(rec Record) error { got = append(got, copyOf(rec)); return nil })
	if err != nil {
		fail(err)
		return
	}
	last, err := p.check(got)
	if err != nil {
		fail(err)
	}
	// Records that recovery has replayed must survive even if another crash follows immediately.
	p = expectation{durable: last, calls: p.calls[:last:last], lowWatermarks: p.lowWatermarks}
	// Append a record for a group that the workload does not use. It is not synced, so it may or
	// may not survive.
	extra := rec(77, 1, 100)
	if _, err := l.Append(extra); err == nil {
		p.calls = append(p.calls, call{[]Record{*extra}})
	} else if !errors.Is(err, ErrBusy) {
		fail(err)
	}
	secondCrash := disk.CrashClone(r.crashRNG)
	if err := l.Close(); err != nil {
		fail(err)
	}
	got = nil
	l, err = Open(smallOptions(secondCrash, r.policy), func(rec Record) error {
		got = append(got, copyOf(rec))
		return nil
	})
	if err != nil {
		fail(fmt.Errorf("second open: %w", err))
		return
	}
	if _, err := p.check(got); err != nil {
		fail(fmt.Errorf("second open: %w", err))
	}
	if err := l.Close(); err != nil {
		fail(err)
	}
}

// open opens or reopens the log, with crash simulation enabled.
func (r *crashRun) open() {
	o := smallOptions(vfs.Inject(r.disk, r.beforeDiskOp), r.policy)
	o.OnFatal = func(err error) { r.t.Errorf("unexpected call to OnFatal: %v", err) }
	o.OnDurable = func(pos uint64) {
		// Everything that is reported as durable must already be on disk.
		p := r.model.expect(pos)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.verify(r.disk.CrashClone(nil), p, vfs.Op{Name: "OnDurable"})
	}
	var got []Record
	// Simulate crashes during recovery too. Everything appended before the log was closed must
	// survive them.
	r.mu.Lock()
	r.durablePos = func() uint64 { return 0 }
	r.model.base = len(r.model.calls)
	r.live = true
	r.mu.Unlock()
	l, err := Open(o, func(rec Record) error { got = append(got, copyOf(rec)); return nil })
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := r.model.expect(0).check(got); err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	r.durablePos = l.DurablePos
	r.mu.Unlock()
	r.log = l
}

// append appends a few small records or, if large is set, a single record that may exceed the
// normal segment size.
func (r *crashRun) append(large bool) uint64 {
	count := 1 + r.rng.Intn(3)
	size := 1200
	appendFunc := r.log.Append
	if large {
		count = 1
		size = 40 << 10
		appendFunc = r.log.AppendReserved
	}
	var recs []*Record
	var c call
	for range count {
		g := uint32(r.rng.Intn(3))
		rec := rec(g, r.lastIndex[g]+1, r.rng.Intn(size))
		r.lastIndex[g]++
		recs = append(recs, rec)
		c.recs = append(c.recs, *rec)
	}
	for {
		r.model.mu.Lock()
		pos, err := appendFunc(recs...)
		if err == nil {
			r.model.calls = append(r.model.calls, c)
		}
		r.model.mu.Unlock()
		if err == nil {
			return pos
		}
		if !errors.Is(err, ErrBusy) {
			r.t.Fatal(err)
		}
		mustSync(r.t, r.log)
	}
}

// step performs one random operation: an append, a kick, a flush, a sync, a snapshot or a restart.
// pos is the position of the latest append, and step returns its new value.
func (r *crashRun) step(pos uint64) uint64 {
	switch n := r.rng.Intn(20); {
	case n < 12:
		// One in twelve appends is large.
		return r.append(n == 0)
	case n < 14:
		r.log.Kick()
	case n < 16:
		if err := r.log.Flush(pos); err != nil {
			r.t.Fatal(err)
		}
	case n < 17:
		mustSync(r.t, r.log)
	case n < 19:
		r.snapshot()
	default:
		mustClose(r.t, r.log)
		r.open()
		return 0
	}
	return pos
}

// snapshot simulates publishing snapshots. It syncs the log, raises the low watermarks of randomly
// chosen groups, and truncates.
func (r *crashRun) snapshot() {
	mustSync(r.t, r.log)
	r.model.mu.Lock()
	for g, index := range r.lastIndex {
		if r.rng.Intn(3) > 0 {
			r.model.lowWatermarks[g] = index
			r.log.SetLowWatermark(g, index)
		}
	}
	r.model.mu.Unlock()
	if _, err := r.log.Truncate(); err != nil {
		r.t.Fatal(err)
	}
}

// This test simulates a power failure before every write, sync and rename of a random workload.
// Recovery must always yield a run of whole Append calls that includes every durable record not
// covered by a snapshot.
func TestCrash_DurableRecordsSurviveCrashAtAnyPoint(t *testing.T) {
	seeds := suite.Size(1, 4)
	steps := 80
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			clones := 0
			for seed := range int64(seeds) {
				r := &crashRun{
					t: t, policy: p, rng: rand.New(rand.NewSource(seed)),
					crashRNG: rand.New(rand.NewSource(seed + 1000)),
					disk:     vfs.NewMem(), lastIndex: map[uint32]uint64{},
					model: model{lowWatermarks: map[uint32]uint64{}},
				}
				r.open()
				pos := uint64(0)
				for range steps {
					pos = r.step(pos)
				}
				mustClose(t, r.log)
				clones += r.clones
				if t.Failed() {
					t.Fatalf("failed with seed %d", seed)
				}
			}
			t.Logf("simulated %d crashes", clones)
			if clones < 100 {
				t.Errorf("simulated %d crashes, want at least 100", clones)
			}
		})
	}
}
