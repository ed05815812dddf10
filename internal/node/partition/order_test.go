package partition

import (
	"bytes"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests hold one run inside its first entry, and check what the others may do meanwhile.

// A task is a function that runs on its own goroutine.
type task struct {
	header []byte // the start of the goroutine's stack trace
	done   atomic.Bool
}

// startTask returns once f has either finished or blocked.
func startTask(t *testing.T, f func()) *task {
	t.Helper()
	k := new(task)
	started := make(chan struct{})
	go func() {
		trace := make([]byte, 64)
		runtime.Stack(trace, false)
		k.header = trace[:bytes.IndexByte(trace, '[')+1]
		close(started)
		f()
		k.done.Store(true)
	}()
	<-started
	suite.Eventually(t, "the goroutine has finished or gone to sleep", func() bool { return k.done.Load() || k.sleeps() })
	return k
}

// sleeps reports whether the task is waiting without spinning. Package synctest cannot tell, because it
// does not count a wait for a mutex.
func (k *task) sleeps() bool {
	traces := make([]byte, 1<<20)
	_, state, _ := bytes.Cut(traces[:runtime.Stack(traces, true)], k.header)
	return bytes.HasPrefix(state, []byte("sync.")) || bytes.HasPrefix(state, []byte("chan "))
}

func (k *task) await(t *testing.T) {
	t.Helper()
	suite.Eventually(t, "the goroutine has finished", k.done.Load)
}

// A runFixture is a partition whose first four keys are in different stripes.
type runFixture struct {
	*testing.T
	set        *Set
	p          *Partition
	now        int64
	a, b, c, d string
}

func newRunFixture(t *testing.T, adjust ...func(*Config)) *runFixture {
	s := newSet(t, adjust...)
	f := &runFixture{T: t, set: s, p: s.all[0], now: s.Now() - 100}
	keys := []*string{&f.a, &f.b, &f.c, &f.d}
	var used uint64
	for key := []byte("k"); len(keys) > 0; key = append(key, 'k') {
		if stripe := uint64(1) << f.p.Table.StripeIndex(f.p.Table.Hash(key)); used&stripe == 0 {
			used |= stripe
			*keys[0] = string(key)
			keys = keys[1:]
		}
	}
	f.start(f.now, nil, incr("first")).await(t) // brings the table's time to f.now
	return f
}

// A testRun is a run in progress. Its results are valid once it is done.
type testRun struct {
	*task
	Waiter
	results []command.Result
	began   atomic.Bool // whether there is a result
	first   func()      // called while the first entry is being applied, unless nil
}

func (r *testRun) Result(_ int, result *command.Result) {
	if !r.began.Swap(true) && r.first != nil {
		r.first()
	}
	r.results = append(r.results, *result)
}

// start submits entries as a run that arrives at now.
func (f *runFixture) start(now int64, first func(), entries ...[]byte) *testRun {
	f.Helper()
	r := &testRun{first: first}
	run := &Run{Partition: f.p, Sink: r}
	for _, entry := range entries {
		_ = f.set.Commands.EachKey(entry, func(key []byte) {
			run.Keys = append(run.Keys, key)
			run.Hashes = append(run.Hashes, f.p.Table.Hash(key))
		})
		source := command.Source{Hash: run.Hashes[len(run.Hashes)-1]}
		if ops := f.set.Commands.Summarize(entry); strings.EqualFold(ops[0].Command, "rpush") {
			source.Spec = f.set.Commands.Lookup([]byte("rpush"))
			source.Args = resp.Args("rpush", ops[0].Keys[0], "element")
		}
		run.Entries = append(run.Entries, RunEntry{Bytes: entry, KeysEnd: len(run.Keys), Source: source})
	}
	r.task = startTask(f.T, func() {
		if n, _ := f.set.Writer.SubmitRun(now, run); n != len(entries) {
			f.Errorf("SubmitRun executed %d entries, want %d", n, len(entries))
		}
	})
	return r
}

// hold starts a run that increments f.a and then applies entries. It stops within the increment.
func (f *runFixture) hold(entries ...[]byte) (r *testRun, release func()) {
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	f.Cleanup(release)
	return f.start(f.now, func() { <-released }, slices.Insert(entries, 0, incr(f.a))...), release
}

func (f *runFixture) expire(key string, at int64) []byte {
	return command.AppendExpire(command.Begin(nil), []byte(key), at, 0)
}

func TestRun_WaitsOnlyForEarlierRunsThatUseItsKeys(t *testing.T) {
	f := newRunFixture(t)
	held, release := f.hold(incr(f.b))
	sameKey := f.start(f.now, nil, incr(f.c), incr(f.b))
	f.start(f.now, nil, incr(f.d)).await(t)
	if sameKey.done.Load() {
		t.Error("a run has overtaken an earlier write to its key")
	}
	release()
	held.await(t)
	sameKey.await(t)
	if first, second := held.results[1].Int, sameKey.results[1].Int; first != 1 || second != 2 {
		t.Errorf("the increments returned %d and %d in log order, want 1 and 2", first, second)
	}
}

// Readers, and writers of other keys, use a stripe while a run waits, so its collection must be stored.
func TestRun_StoresItsOpenCollectionBeforeItWaits(t *testing.T) {
	f := newRunFixture(t)
	args := resp.Args("rpush", f.c, "element")
	push, err := f.set.Commands.Lookup(args[0]).Encode(command.Begin(nil), args, f.now)
	if err != nil {
		t.Fatal(err)
	}
	_, release := f.hold(incr(f.b))
	waiting := f.start(f.now, nil, push, incr(f.b))
	suite.Eventually(t, "the push has been applied", waiting.began.Load)
	stripe, hash := f.p.Table.LockKey([]byte(f.c))
	found := stripe.Find(hash, []byte(f.c), new(store.Entry))
	stripe.Unlock()
	if !found {
		t.Error("the list is missing although its stripe has been unlocked")
	}
	release()
	waiting.await(t)
}

func TestLocked_WaitsForTheRunsInFlight(t *testing.T) {
	f := newRunFixture(t)
	_, release := f.hold(incr(f.b))
	f.start(f.now, nil, incr(f.c)).await(t)
	if _, ok := f.set.Writer.LockStandalone(f.p, f.now, false); ok {
		f.p.UnlockStandalone()
		t.Error("LockStandalone succeeded while a run was in flight")
	}
	var index, changed uint64
	locker := startTask(t, func() {
		f.p.Locked(func(g *statemachine.Group) {
			index = g.State().Index
			changed = g.Changed()
		})
	})
	if locker.done.Load() {
		t.Error("Locked returned while a run was in flight")
	}
	release()
	locker.await(t)
	if index != 4 || changed != 4 {
		t.Errorf("Locked saw index %d and the last change at %d, want 4 and 4", index, changed)
	}
}

// The held run extends a key. A later run has a time at which that key would have expired.
func TestRun_KeyDoesNotExpireWhileAnEarlierRunMayExtendIt(t *testing.T) {
	f := newRunFixture(t)
	f.start(f.now, nil, incr(f.b), f.expire(f.b, f.now+3)).await(t)
	held, release := f.hold(f.expire(f.b, f.now+5000))
	later := f.start(f.now+4, nil, incr(f.c))

	stripe, hash := f.p.Table.LockKey([]byte(f.b))
	var e store.Entry
	inDoubt := stripe.Find(hash, []byte(f.b), &e) && f.p.ExpiryInDoubt(&e, f.now+4)
	stripe.Unlock()
	if !inDoubt || f.p.TrySealExpiry(f.now+4) {
		t.Error("a reader may report that the key has expired")
	}
	// Its replies could reveal that some other key has expired, which the table would still show.
	if later.done.Load() {
		t.Error("the later run has finished before the table has reached its time")
	}
	release()
	later.await(t)
	if got := f.p.Table.Time(); got != f.now+4 {
		t.Errorf("the table's time is %d after the later run, want %d", got, f.now+4)
	}
	held.await(t)
	if status := held.results[1].Status; status != wire.OK {
		t.Errorf("extending the key returned %v, want OK", status)
	}
}

func TestRun_DoesNotReviveAKeyThatWasSeenToExpire(t *testing.T) {
	for name, seeExpiry := range map[string]func(f *runFixture){
		"by a reader": func(f *runFixture) { f.p.TrySealExpiry(f.now + 4) },
		"by a run":    func(f *runFixture) { f.start(f.now+4, nil, incr(f.c)).await(f.T) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newRunFixture(t)
			f.start(f.now, nil, incr(f.b), f.expire(f.b, f.now+3)).await(t)
			seeExpiry(f)
			delayed := f.start(f.now, nil, f.expire(f.b, f.now+5000))
			delayed.await(t)
			if status := delayed.results[0].Status; status != wire.NotFound {
				t.Errorf("extending the expired key returned %v, want NOT_FOUND", status)
			}
		})
	}
}

// The runs before the one that panics are in flight too, and no later one may be acknowledged.
func TestRun_PanicStopsAllAcknowledgments(t *testing.T) {
	reported := make(chan uint64)
	resume := make(chan struct{})
	f := newRunFixture(t, func(c *Config) {
		c.Panicked = func(_ uint32, index uint64, _ []string, _ error) {
			reported <- index
			<-resume
		}
	})
	earlier, release := f.hold()
	f.start(f.now, func() { panic("bug") }, incr(f.b))
	select {
	case index := <-reported:
		if index != 3 {
			t.Errorf("the panic was reported for index %d, want 3", index)
		}
	case <-time.After(time.Minute):
		t.Fatal("the panic was not reported")
	}
	later := f.start(f.now, nil, incr(f.c))
	release()
	suite.Eventually(t, "the earlier run has been applied", func() bool { return earlier.done.Load() || earlier.sleeps() })
	locker := startTask(t, func() { f.p.State() })
	if earlier.done.Load() || later.done.Load() || locker.done.Load() {
		t.Errorf("after the panic, an earlier run has finished: %v, a later run: %v, a snapshot: %v; want none",
			earlier.done.Load(), later.done.Load(), locker.done.Load())
	}
	f.set.all = nil // the partition stays locked, so its table cannot be closed
}
