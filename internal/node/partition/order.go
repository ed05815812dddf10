package partition

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/node/recorder"
)

// This file keeps the runs of a standalone partition in order. A run (see run.go) holds
// Partition.mu only while it receives its indexes and its place in the log. It is then in flight,
// and changes the table in parallel with other runs:
//
//	order    under mu: admission, indexes, timestamp, log and positions
//	apply    under the stripes' locks: each entry after the earlier runs that use one of its keys
//	retire   in log order: the table's time and the change log
//
// Suppose that run 1 sets a and b, run 2 sets c and then b, and run 3 sets d. All three begin
// immediately, but run 2 waits for run 1 before it sets b. If run 3 finishes first, its client
// receives the reply, and whichever run finishes last retires it.
//
// The entries that use one key are thus applied in log order, so a replay of the log gives the same
// data and the same results. Everything else that locks mu first waits until no run is in flight,
// and therefore sees exactly the entries up to the partition's index.
//
// A run waits only for earlier runs, and holds no lock while it does, so there is no deadlock. All
// waiting is done on mutexes, which put the goroutine to sleep.

// maxInFlight is the maximum number of runs that have been ordered but not retired.
const maxInFlight = 64

// An orderLock is a mutex whose Lock method also waits until all runs have been retired.
type orderLock struct {
	mutex   sync.Mutex
	ordered uint64 // number of runs so far; guarded by mutex
	// flights is indexed by a run's number, and is allocated for the first run. A run may still
	// examine an earlier one that has been retired, so an element is reused only much later.
	flights *[2 * maxInFlight]flight

	_        [64]byte // separates the cache lines of ordering and retiring
	retiring sync.Mutex
	retired  atomic.Uint64 // number of runs retired; written with retiring held
	_        [64]byte
}

// A flight is what others need to know about a run that has been ordered.
type flight struct {
	applying sync.Mutex // held until the run has been applied
	keys     []uint32   // the low bits of the hashes of its keys
	keySpace [RunKeys]uint32
	// outcome is set while the run has been applied but not retired. It is guarded by retiring.
	outcome runOutcome
}

// A runOutcome is what remains to be done when a run is retired.
type runOutcome struct {
	last    uint64 // index of the last entry
	changed uint64 // index of the last entry that changed data, or 0
	time    int64
	records *recorder.Run // nil without a change log
}

func (l *orderLock) flight(number uint64) *flight { return &l.flights[number%(2*maxInFlight)] }

// Lock locks l, and waits until the table and the change log reflect every entry that has an index.
func (l *orderLock) Lock() {
	l.mutex.Lock()
	l.awaitRetired(l.ordered)
}

// TryLock is like Lock, but fails instead of waiting.
func (l *orderLock) TryLock() bool {
	if !l.mutex.TryLock() {
		return false
	}
	if l.retired.Load() != l.ordered {
		l.mutex.Unlock()
		return false
	}
	return true
}

// Unlock unlocks l.
func (l *orderLock) Unlock() { l.mutex.Unlock() }

// lockForRun locks l without waiting for the runs in flight, unless there are too many.
func (l *orderLock) lockForRun() {
	l.mutex.Lock()
	if l.ordered >= maxInFlight {
		l.awaitRetired(l.ordered - maxInFlight + 1)
	}
}

// awaitRetired waits until the first n runs have been retired. The caller must have locked l, or must
// be applying a later run. Otherwise the flights could be reused in the meantime.
func (l *orderLock) awaitRetired(n uint64) {
	// A run whose predecessors have been retired retires itself before it ends its flight.
	for next := l.retired.Load(); next < n; next = l.retired.Load() {
		l.flight(next).await()
	}
}

// await waits until the run has been applied.
func (f *flight) await() {
	f.applying.Lock()
	defer f.applying.Unlock()
}

// takeOff adds a run with the given key hashes to those in flight, and returns its number. l must be
// locked.
func (l *orderLock) takeOff(hashes []uint64) (number uint64) {
	if l.flights == nil {
		l.flights = new([2 * maxInFlight]flight)
	}
	f := l.flight(l.ordered)
	f.applying.Lock()
	f.keys = f.keySpace[:len(hashes)]
	for i, hash := range hashes {
		f.keys[i] = uint32(hash)
	}
	l.ordered++
	return l.ordered - 1
}

// A conflict means that a run must wait for an earlier one before it uses one of its keys.
type conflict struct {
	key     int // index in Run.Hashes
	earlier *flight
}

// appendConflicts appends the first conflict of the given run with each earlier run in flight, and
// sorts the result by key. Keys whose hashes collide only cause an unnecessary wait.
func (l *orderLock) appendConflicts(conflicts []conflict, number uint64) []conflict {
	oldest := l.retired.Load()
	if oldest == number {
		return conflicts
	}
	own := l.flight(number).keys
	const filterWords = 32
	var filter [filterWords]uint64 // one bit for each own key, which saves nearly all searches
	for _, key := range own {
		filter[key/64%filterWords] |= 1 << (key % 64)
	}
	for earlier := oldest; earlier < number; earlier++ {
		f := l.flight(earlier)
		first := len(own)
		for _, key := range f.keys {
			if filter[key/64%filterWords]&(1<<(key%64)) == 0 {
				continue
			}
			if i := slices.Index(own[:first], key); i >= 0 {
				first = i
			}
		}
		if first < len(own) {
			conflicts = append(conflicts, conflict{first, f})
		}
	}
	slices.SortFunc(conflicts, func(a, b conflict) int { return a.key - b.key })
	return conflicts
}

// land ends the flight of a run that has been applied. If all earlier runs have been retired, it
// retires this run, and the later ones that have landed before it.
func (p *Partition) land(number uint64, outcome runOutcome) {
	l := &p.mu
	// The replies may reveal that a key has expired as of the run's time, so the table must not lag
	// behind that time once they are sent. It cannot be advanced while an earlier run still has to
	// see the key. This wait occurs only for the first runs of each millisecond.
	if p.Table.Time() < outcome.time {
		l.awaitRetired(number)
	}
	f := l.flight(number)
	l.retiring.Lock()
	f.outcome = outcome
	next := l.retired.Load()
	for ; l.flight(next).outcome.last != 0; next++ {
		p.retire(&l.flight(next).outcome)
	}
	l.retired.Store(next)
	l.retiring.Unlock()
	f.applying.Unlock()
}

// retire does the part of applying a run that must happen in log order, and clears o.
func (p *Partition) retire(o *runOutcome) {
	p.Track().AddRun(p.group, o.records)
	p.group.EndRun(o.changed)
	p.Table.SetTime(o.time)
	p.raft.endLongRun(o.last)
	*o = runOutcome{}
}
