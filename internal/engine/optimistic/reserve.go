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
	longest time.Duration // longestReservation; tests change it

	active atomic.Int32 // len(keys) > 0, so that a write usually needs no lock
	mu     sync.Mutex
	keys   []*keyReservation // guarded by mu; at most one for each workspace

	// partitionTurn has an element while a job reserves partitions.
	partitionTurn chan struct{}
}

// keyReservation is a set of reserved keys.
type keyReservation struct {
	keys    map[string]struct{} // never changes
	timer   *time.Timer
	ended   atomic.Bool
	expired atomic.Bool
}

func (r *reservations) init(e *Runner) {
	r.runner = e
	r.longest = longestReservation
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

// ownerOf returns the reservation of a key, unless that is own; nil: there is none.
func (r *reservations) ownerOf(key []byte, own *keyReservation) *keyReservation {
	if r.active.Load() == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.keys {
		if _, reserved := other.keys[string(key)]; reserved && other != own {
			return other
		}
	}
	return nil
}

// reserveKeys reserves all keys or none, so there is no deadlock. If another reservation has one of
// them, that one is returned as other.
func (r *reservations) reserveKeys(keys map[string]struct{}) (own, other *keyReservation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.keys {
		for key := range keys {
			if _, reserved := other.keys[key]; reserved {
				return nil, other
			}
		}
	}
	own = &keyReservation{keys: keys}
	own.timer = time.AfterFunc(r.longest, func() {
		own.expired.Store(true)
		r.releaseKeys(own)
	})
	r.keys = append(r.keys, own)
	r.active.Add(1)
	return own, nil
}

// releaseKeys ends a reservation, and continues the jobs that wait for it. Only the first call counts.
func (r *reservations) releaseKeys(own *keyReservation) {
	if own.ended.Swap(true) {
		return
	}
	r.mu.Lock()
	own.timer.Stop()
	r.keys = slices.DeleteFunc(r.keys, func(other *keyReservation) bool { return other == own })
	r.active.Add(-1)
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
	p := &partitionReservation{Hold: hold, home: home, deadline: began.Add(r.longest)}
	p.end = sync.OnceFunc(func() {
		if !p.Release() {
			<-r.partitionTurn
			return
		}
		// The other writers get at least half of the time.
		time.AfterFunc(time.Since(began)+2*dataset.RetryDelay, func() { <-r.partitionTurn })
	})
	if mayWrite {
		p.checkAfter(r.longest)
	} else {
		p.checkAfter(min(longestReaderReservation, r.longest))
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
