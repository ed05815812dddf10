package proxy

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
)

// The queues of different partitions are independent, with one exception. A push (command.Spec.Pushes) can hand
// work to another client, which then expects the connection's earlier writes. So a request with a push depends on
// the pending writes of other kinds, and is sent only when they have their replies:
//
//	SET job:1 a; LPUSH q 1; SET job:2 b; LPUSH q 2
//
//	partition 1: SET job:1 ──┬─▶ partition 3: LPUSH q 1, LPUSH q 2
//	partition 2: SET job:2 ──┘
//
// The connection keeps reading meanwhile, and the pushes still form bundles. So this pipeline takes two round
// trips, however many pairs it has. If a write fails, the requests that depend on it are skipped (failures.go).
//
// A bundle can depend on a request that has arrived after its first command. mayJoin keeps that from causing a
// deadlock.

// dependencies has the fields of a forwardedRequest that order it with requests of other partitions.
type dependencies struct {
	awaited    int                 // the number of pending requests that it depends on
	dependents []*forwardedRequest // those that depend on it
	wave       int                 // greater than the wave of each request that it depends on
	writes     kindSet             // the kinds of its writes
	// onlyShortWrites is set if its replies are short, so that it never waits for its turn (backpressure.go).
	onlyShortWrites bool
	longReplies     int // pendingWrites.longReplies at its arrival
}

// kindSet has a bit for each command.PushKind.
type kindSet uint8

// hasOther reports whether a write of this kind is a push that must follow a write of the set.
func (s kindSet) hasOther(kind command.PushKind) bool {
	return kind != command.NoPush && s&^(1<<kind) != 0
}

// pendingWrites has what a connection needs to find the dependencies of a push.
type pendingWrites struct {
	// last has, for each kind of write, the last request with such a write in each partition.
	last [command.PushKinds][]*forwardedRequest
	// longReplies counts the commands so far that may have to wait for their turn.
	longReplies int
	// newestWave and finishedWave are the highest waves of all requests, and of those with a reply. The difference
	// estimates the round trips that the pending requests still need.
	newestWave, finishedWave int
}

// awaitedBy yields the requests that a command in the scope s must wait for.
func (w *pendingWrites) awaitedBy(spec *command.Spec, s scope, yield func(*forwardedRequest)) {
	if spec.Pushes == command.NoPush {
		return
	}
	for kind := range command.PushKinds {
		if kind == spec.Pushes {
			continue
		}
		for _, earlier := range w.last[kind] {
			if earlier.scope != s {
				yield(earlier)
			}
		}
	}
}

// mayJoin reports whether a command may join the bundle f without closing a cycle of waiting requests. A bundle
// with dependents must not begin to wait: neither for another partition, nor for its turn, as a read may. And a
// bundle must not wait for a request behind a later read, because that read may wait for the bundle's replies.
func (w *pendingWrites) mayJoin(f *forwardedRequest, spec *command.Spec) bool {
	if spec.Kind != command.KindWrite {
		return len(f.dependents) == 0
	}
	if len(f.dependents) == 0 && f.longReplies == w.longReplies {
		return true
	}
	waits := false
	w.awaitedBy(spec, f.scope, func(*forwardedRequest) { waits = true })
	return !waits
}

// add records a command of f, which is the last request of a partition's queue.
func (w *pendingWrites) add(f *forwardedRequest, spec *command.Spec, isShortWrite bool) {
	if !isShortWrite {
		w.longReplies++
	}
	if len(f.members) == 0 {
		f.onlyShortWrites = true
		f.longReplies = w.longReplies
		f.wave = w.finishedWave
		if f.prev != nil {
			f.wave = max(f.wave, f.prev.wave)
		}
	}
	f.onlyShortWrites = f.onlyShortWrites && isShortWrite

	w.awaitedBy(spec, f.scope, func(earlier *forwardedRequest) {
		if n := len(earlier.dependents); n == 0 || earlier.dependents[n-1] != f {
			earlier.dependents = append(earlier.dependents, f)
			f.awaited++
		}
		f.wave = max(f.wave, earlier.wave+1)
	})
	w.newestWave = max(w.newestWave, f.wave)

	if kind := spec.Pushes; spec.Kind == command.KindWrite && f.writes&(1<<kind) == 0 {
		f.writes |= 1 << kind
		sameScope := func(other *forwardedRequest) bool { return other.scope == f.scope }
		w.last[kind] = append(slices.DeleteFunc(w.last[kind], sameScope), f)
	}
}

// replace lets the last piece of a refused bundle take its place.
func (w *pendingWrites) replace(bundle, piece *forwardedRequest) {
	piece.dependents = bundle.dependents
	for _, last := range w.last {
		if i := slices.Index(last, bundle); i >= 0 {
			last[i] = piece
		}
	}
}

// finish forgets a request that has its result, and sends the requests that have waited only for it.
func (w *pendingWrites) finish(f *forwardedRequest) {
	w.finishedWave = max(w.finishedWave, f.wave)
	for kind, last := range w.last {
		if i := slices.Index(last, f); i >= 0 {
			w.last[kind] = slices.Delete(last, i, i+1)
		}
	}
	for _, later := range f.dependents {
		later.awaited--
		if later.awaited == 0 {
			later.arrived = time.Now() // the wait does not count for request-timeout
			later.sendIfAllowed()
		}
	}
}
