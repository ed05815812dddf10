package keyqueue

import (
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// All is the number of elements of a key that does not lose them when they are read.
const All = math.MaxInt

// Queues has one queue for each key with waiting requests. The zero value is ready to use. It is
// safe for concurrent use.
type Queues struct {
	// filled counts the queues by the hash of their keys, so that most changes need no lock.
	filled [4096]atomic.Int32
	mu     sync.Mutex
	queues map[name]*queue // guarded by mu, with everything in it and in the tickets
	// targets counts the trying tickets by their Target. It is guarded by mu. anyTarget is set unless it is empty.
	targets   map[string]int
	anyTarget atomic.Bool
}

// name is the name of a queue. Requests for a list do not wait in the queue of those for a sorted set.
type name struct {
	kind uint8
	key  string
}

// queue exists while it has a place, or a ticket that tries.
type queue struct {
	name
	all         *Queues
	first, last *link
	trying      int // tickets that were woken for this key, and those that are removing elements
	// elements is the length of the key after its last change, as far as it is known.
	elements int
	// changes counts the changes of the key.
	changes uint64
	// wakeOrder has the woken tickets from the first with KeepsOrder on. Wake was called only for the first.
	wakeOrder []*Waiter
}

// link is the place of a ticket in a queue.
type link struct {
	waiter     *Waiter
	queue      *queue
	prev, next *link
}

// Waiter is a request that may have to wait.
type Waiter struct {
	// Wake is called once when the request should try again. It must not block, and must not use the Queues.
	Wake func()
	// KeepsOrder is set if later tickets are woken only when the request has its place in the log, because
	// they could overtake it. See Arrived and WakeNext.
	KeepsOrder bool
	// Target is the key to which the request moves its element, as BLMOVE does; nil: none.
	Target []byte

	links   []link
	waiting bool
	trying  *queue // nil: none
	// notBefore is the value of queue.changes from which on the ticket is woken: see Decline.
	notBefore uint64
}

var seed = maphash.MakeSeed()

func (q *Queues) slot(key string) *atomic.Int32 {
	return &q.filled[maphash.String(seed, key)%uint64(len(q.filled))]
}

// Wait lets a ticket wait for any of its keys. If it already has its places, it keeps them. The
// keys are locked, and have nothing for it.
func (q *Queues) Wait(t *Waiter, kind uint8, keys [][]byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.waiting = true
	t.stopTrying()
	if t.links != nil {
		return
	}
	t.links = make([]link, len(keys))
	for i, key := range keys {
		n := name{kind, string(key)}
		to := q.queues[n]
		if to == nil {
			if q.queues == nil {
				q.queues = map[name]*queue{}
			}
			to = &queue{name: n, all: q}
			q.queues[n] = to
			q.slot(n.key).Add(1)
		}
		t.links[i] = link{waiter: t, queue: to, prev: to.last}
		if to.last != nil {
			to.last.next = &t.links[i]
		} else {
			to.first = &t.links[i]
		}
		to.last = &t.links[i]
	}
}

// Decline follows Wait for a ticket with one key, whose n elements are too few for it. The next
// tickets are woken for them. The ticket keeps its place, and is woken after the next change of the key.
func (q *Queues) Decline(t *Waiter, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	of := t.links[0].queue
	t.notBefore = of.changes + 1
	of.wake(n)
}

// Keys returns for how many keys requests wait, and for how many of them as a value of this kind.
func (q *Queues) Keys(kind uint8) (all, ofKind int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	keys := make(map[string]struct{}, len(q.queues))
	for n, of := range q.queues {
		if of.first == nil {
			continue
		}
		keys[n.key] = struct{}{}
		if n.kind == kind {
			ofKind++
		}
	}
	return len(keys), ofKind
}

// Take must be called before a ticket's request removes an element of a key, which is locked and
// has n of them. It wakes others for the rest. It returns false if the ticket is new, and earlier
// ones need all n: then call Wait.
func (q *Queues) Take(t *Waiter, kind uint8, key []byte, n int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	of := q.queues[name{kind, string(key)}]
	if of != t.trying {
		if of != nil && t.links == nil && of.trying >= n {
			return false
		}
		if was := t.trying; was != nil { // it was woken for another key, which may have something for the next one
			t.stopTrying()
			was.wake(was.trying + 1)
		}
		if of != nil {
			t.startTrying(of)
		}
	}
	t.waiting = false
	if of != nil {
		of.wake(n)
	}
	return true
}

// Leave ends a ticket. If left is set, the key may still have the element for which the ticket was
// woken, and the next one is woken.
func (q *Queues) Leave(t *Waiter, left bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	was := t.trying
	t.waiting = false
	t.stopTrying()
	for i := range t.links {
		q.remove(&t.links[i])
	}
	t.links = nil
	if was == nil {
		return
	}
	// An element may have arrived after t has removed its own, while t still counted as trying.
	most := was.elements
	if left {
		most = max(most, was.trying+1)
	}
	was.wake(most)
}

// Keep takes a ticket out of the queues, but keeps its element from other tickets until Leave is
// called. It is for a client that must come back to fetch the element. It returns false if there
// are no others.
func (q *Queues) Keep(t *Waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range t.links {
		q.remove(&t.links[i])
	}
	t.links, t.waiting = nil, false
	return t.trying != nil
}

func (q *Queues) remove(p *link) {
	from := p.queue
	if p.prev != nil {
		p.prev.next = p.next
	} else {
		from.first = p.next
	}
	if p.next != nil {
		p.next.prev = p.prev
	} else {
		from.last = p.prev
	}
	from.dropIfUnused()
}

func (of *queue) dropIfUnused() {
	if of.first == nil && of.trying == 0 {
		delete(of.all.queues, of.name)
		of.all.slot(of.key).Add(-1)
	}
}

// IsTarget reports whether a woken request is about to move an element to a key. While there is no such
// request, it costs one atomic load.
func (q *Queues) IsTarget(key []byte) bool {
	if !q.anyTarget.Load() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.targets[string(key)] > 0
}

func (q *Queues) countTarget(key []byte, change int) {
	if key == nil {
		return
	}
	if q.targets == nil {
		q.targets = map[string]int{}
	}
	name := string(key)
	q.targets[name] += change
	if q.targets[name] == 0 {
		delete(q.targets, name)
	}
	q.anyTarget.Store(len(q.targets) > 0)
}

// Changed must be called after a key was changed, and before it is unlocked. kind is that of its
// value, which has n elements (0: unknown); gone says that it was removed.
func (q *Queues) Changed(kind uint8, key []byte, n int, gone bool) {
	if q.filled[maphash.Bytes(seed, key)%uint64(len(q.filled))].Load() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if of := q.queues[name{kind, string(key)}]; of != nil && kind != store.KindStream {
		if gone {
			n = 0
		} else if n == 0 {
			n = of.trying + 1 // the next ticket will find out
		}
		of.elements = n
		of.changes++
		of.wake(n)
	}
	if of := q.queues[name{store.KindStream, string(key)}]; of != nil { // readers also learn that their group is gone
		of.wake(All)
	}
}

// WakeIf wakes all tickets that wait for a key for which f is true.
func (q *Queues) WakeIf(f func(key string) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, of := range q.queues {
		if f(of.key) {
			of.changes++
			of.wake(All)
		}
	}
}

// wake wakes the first waiting tickets until most of them try. The Queues are locked.
func (of *queue) wake(most int) {
	for p := of.first; p != nil && of.trying < most; p = p.next {
		if t := p.waiter; t.waiting && t.notBefore <= of.changes {
			t.waiting = false
			t.startTrying(of)
			if t.KeepsOrder || len(of.wakeOrder) > 0 {
				of.wakeOrder = append(of.wakeOrder, t)
			}
			if len(of.wakeOrder) <= 1 {
				t.Wake()
			}
		}
	}
}

func (t *Waiter) startTrying(of *queue) {
	t.trying = of
	of.trying++
	of.all.countTarget(t.Target, 1)
}

func (t *Waiter) stopTrying() {
	of := t.trying
	if of == nil {
		return
	}
	t.trying = nil
	of.trying--
	of.all.countTarget(t.Target, -1)
	of.wakeNext(t)
	of.dropIfUnused()
}

// wakeNext removes a ticket from the turns. If it was the first, the next ones are woken.
func (of *queue) wakeNext(t *Waiter) {
	i := slices.Index(of.wakeOrder, t)
	if i != 0 {
		if i > 0 {
			of.wakeOrder = slices.Delete(of.wakeOrder, i, i+1)
		}
		return
	}
	of.wakeOrder = of.wakeOrder[1:]
	for len(of.wakeOrder) > 0 {
		next := of.wakeOrder[0]
		next.Wake()
		if next.KeepsOrder {
			return
		}
		of.wakeOrder = of.wakeOrder[1:]
	}
}

// WakeNext says that the request of a ticket has its place in the log. The next ticket is woken.
func (q *Queues) WakeNext(t *Waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.trying != nil {
		t.trying.wakeNext(t)
	}
}

// Arrived says that a remote request for a key has its place in the log. The next ticket is woken.
// Arrived returns the ticket that has kept an element for the request, or nil. Call Leave for it after
// the request has been executed.
func (q *Queues) Arrived(kind uint8, key []byte) *Waiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	of := q.queues[name{kind, string(key)}]
	if of == nil || len(of.wakeOrder) == 0 || of.wakeOrder[0].links != nil {
		return nil // no ticket has been answered yet: see Keep
	}
	t := of.wakeOrder[0]
	of.wakeNext(t)
	return t
}
