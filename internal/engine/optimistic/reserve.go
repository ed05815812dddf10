package optimistic

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Reservations guarantee that an optimistic request ends. After its second conflict it reserves the
// keys that it has used, and after the third their partitions. Other writes to those wait meanwhile.
//
// A reservation of keys is for progress only: the checks in the log entry still decide. A reservation
// of partitions also protects a job that lists keys, because no version shows that a key was created.

const (
	// longestReservation is how long a job may let other writes wait.
	longestReservation = 5 * time.Second
	// longestReaderReservation replaces it for a user who may only read, as soon as a write waits.
	longestReaderReservation = 200 * time.Millisecond
)

var errReservedTooLong = resp.Errorf("ERR",
	"nothing was written: other writes wait for a script or transaction that lists keys or that meets "+
		"conflicts, so it has to end within %v (%v for a user who may only read)",
	longestReservation, longestReaderReservation)

// reservations has all reservations of an engine. It is safe for concurrent use.
type reservations struct {
	runner  *Runner
	longest atomic.Int64 // longestReservation in nanoseconds; tests change it

	active atomic.Int32 // len(keys), so that a write usually needs no lock
	mu     sync.Mutex
	keys   []*keyReservation // guarded by mu; in the order of their arrival

	// partitionTurn has an element while a job reserves partitions.
	partitionTurn chan struct{}
}

// keyReservation is a set of keys. It is granted when no earlier reservation has one of them. So there
// is no deadlock, and no job is overtaken for ever.
type keyReservation struct {
	keys map[string]struct{} // never changes
	home *node.Partition     // of the keys; nil on a single node

	since time.Time   // when it was granted; guarded by reservations.mu
	timer *time.Timer // nil until then; guarded by reservations.mu

	granted atomic.Bool
	wanted  atomic.Bool // a write has had to wait
	ended   atomic.Bool
	expired atomic.Bool
}

func (k *keyReservation) overlaps(other *keyReservation) bool {
	few, many := k.keys, other.keys
	if len(few) > len(many) {
		few, many = many, few
	}
	for key := range few {
		if _, common := many[key]; common {
			return true
		}
	}
	return false
}

func (r *reservations) init(e *Runner) {
	r.runner = e
	r.longest.Store(int64(longestReservation))
	r.partitionTurn = make(chan struct{}, 1)
}

func (r *reservations) anyReserved(req *request.Request) bool {
	for key := range req.Keys() {
		if r.ownerOf(key, nil) != nil {
			return true
		}
	}
	return false
}

// ownerOf returns the reservation for which a write of a key must wait, unless that is own; nil: none.
func (r *reservations) ownerOf(key []byte, own *keyReservation) *keyReservation {
	if r.active.Load() == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.keys {
		if other == own || !other.granted.Load() || other.ended.Load() {
			continue
		}
		if _, reserved := other.keys[string(key)]; reserved {
			other.wanted.Store(true)
			return other
		}
	}
	return nil
}

// reserveKeys adds a reservation. It may be granted at once.
func (r *reservations) reserveKeys(own *keyReservation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys = append(r.keys, own)
	r.active.Add(1)
	r.tryToGrant(len(r.keys) - 1)
}

// tryToGrant grants the reservation at index i, if it is its turn. r.mu is held.
func (r *reservations) tryToGrant(i int) {
	k := r.keys[i]
	if k.granted.Load() || k.ended.Load() || slices.ContainsFunc(r.keys[:i], k.overlaps) {
		return
	}
	k.since = time.Now()
	k.timer = time.AfterFunc(time.Duration(r.longest.Load()), func() {
		k.expired.Store(true)
		r.releaseKeys(k)
	})
	k.granted.Store(true)
}

// releaseKeys ends a reservation, and continues the jobs that wait for it. Only the first call counts.
func (r *reservations) releaseKeys(own *keyReservation) {
	if own.ended.Swap(true) {
		return
	}
	if pause := r.pauseAfter(own); pause > 0 {
		time.AfterFunc(pause, func() { r.remove(own) })
		r.runner.lanes.wakeAll()
		return
	}
	r.remove(own)
}

// pauseAfter returns how long the next reservation of the same keys must wait. The writes that have
// waited get a fifth of the time, or a queue of slow jobs would keep them out for ever.
func (r *reservations) pauseAfter(ended *keyReservation) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ended.timer == nil {
		return 0
	}
	ended.timer.Stop()
	follows := func(k *keyReservation) bool { return !k.granted.Load() && k.overlaps(ended) }
	if !ended.wanted.Load() || !slices.ContainsFunc(r.keys, follows) {
		return 0
	}
	return time.Since(ended.since)/4 + dataset.RetryDelay
}

// remove takes an ended reservation out of the queue, and grants those behind it.
func (r *reservations) remove(ended *keyReservation) {
	r.mu.Lock()
	at := slices.Index(r.keys, ended)
	r.keys = slices.Delete(r.keys, at, at+1)
	r.active.Add(-1)
	for i := at; i < len(r.keys); i++ {
		r.tryToGrant(i)
	}
	r.mu.Unlock()
	r.runner.lanes.wakeAll()
}

// partitionReservation stops all other writes: on a single node to any partition, in a cluster to one.
type partitionReservation struct {
	*node.Hold
	home     *node.Partition // nil on a single node
	deadline time.Time
	timer    atomic.Pointer[time.Timer]
	expired  atomic.Bool
	end      func() // only its first call counts
}

// reservePartitions returns when the tables have all earlier writes.
func (r *reservations) reservePartitions(home *node.Partition, mayWrite bool) (*partitionReservation, error) {
	e := r.runner
	partitions := e.Present()
	if home != nil {
		partitions = []*node.Partition{home}
	}
	select {
	case r.partitionTurn <- struct{}{}:
	case <-e.Ctx.Done():
		return nil, request.ErrShutdown
	}
	began := time.Now()
	hold, err := e.Node.HoldWrites(e.Ctx, partitions)
	if err != nil {
		<-r.partitionTurn
		return nil, err
	}
	p := &partitionReservation{Hold: hold, home: home, deadline: began.Add(time.Duration(r.longest.Load()))}
	p.end = sync.OnceFunc(func() {
		if !p.Release() {
			<-r.partitionTurn
			return
		}
		// The other writers get at least half of the time.
		time.AfterFunc(time.Since(began)+2*dataset.RetryDelay, func() { <-r.partitionTurn })
	})
	if mayWrite {
		p.checkAfter(time.Duration(r.longest.Load()))
	} else {
		p.checkAfter(min(longestReaderReservation, time.Duration(r.longest.Load())))
	}
	return p, nil
}

// checkAfter ends the reservation after each interval if a write waits, or if the deadline has passed.
func (p *partitionReservation) checkAfter(interval time.Duration) {
	p.timer.Store(time.AfterFunc(interval, func() {
		if !p.Wanted() && time.Now().Before(p.deadline) {
			p.checkAfter(interval)
			return
		}
		p.expired.Store(true)
		p.end()
	}))
}

func (p *partitionReservation) release() {
	p.timer.Load().Stop()
	p.end()
}
