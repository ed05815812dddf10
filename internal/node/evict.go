package node

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// evictor deletes entries when memory is short and the setting eviction allows it. A deletion is a write
// like any other, so all replicas delete the same entries. The leader of a partition chooses them.
//
// It works in rounds: it computes the shortage in bytes, chooses entries of that size from a sample of all
// partitions (evict_choose.go), and waits until they are deleted. Decision 0047 has the reasons.
type evictor struct {
	n       *Node
	policy  atomic.Pointer[evictionPolicy]
	wake    chan struct{}
	evicted atomic.Uint64

	// exhausted is set if eviction cannot free memory. Then writes are refused.
	exhausted atomic.Bool

	mu      sync.Mutex                 // held during a round; guards the fields below
	sample  sample                     // kept for its buffers
	targets map[ring.NodeID]peerTarget // of the peers that are above their limit
	// surplus is how many bytes were evicted for peers beyond their steps, because keys are evicted
	// whole. Without it, a leader of few keys would lose as many as the others.
	surplus int64
	idle    int // rounds in a row that have left the eviction to other leaders
}

// evictionPolicy is the setting eviction.
type evictionPolicy struct {
	volatile bool   // only keys that expire
	order    string // lru, lfu, ttl or random
}

const (
	evictPause = 10 * time.Millisecond // after a round without a deletion
	// evictRounds bounds how long one write may have to wait.
	evictRounds = 64
	// lfuNewAge ranks a key that was used only once before the reused keys, by about the size of
	// the cache.
	lfuNewAge = 12
	// giveUpAfter is the number of idle rounds after which writes are refused instead of delayed.
	giveUpAfter = 300
)

func (e *evictor) init(n *Node) {
	e.n = n
	e.wake = make(chan struct{}, 1)
	e.targets = map[ring.NodeID]peerTarget{}
}

// SetEviction sets which entries may be deleted when the memory limit is reached, by the name that
// Redis has for the policy, such as allkeys-lru.
func (n *Node) SetEviction(name string) {
	var policy *evictionPolicy // noeviction
	keys, order, ok := strings.Cut(name, "-")
	if ok {
		policy = &evictionPolicy{volatile: keys == "volatile", order: order}
	}
	n.evictor.policy.Store(policy)
	n.evictor.exhausted.Store(false)
	if order == "lfu" {
		n.memory.CountUses(true, lfuNewAge)
	} else {
		n.memory.CountUses(order == "lru", 0)
	}
	n.evictor.notify() // the limit may be lower, too
}

// enabled is false on a standby, which deletes only what its source deletes.
func (e *evictor) enabled() bool { return e.policy.Load() != nil && !e.n.standby.On() }

// canEvict reports whether a write can expect eviction to free memory.
func (e *evictor) canEvict() bool { return e.enabled() && !e.exhausted.Load() }

func (e *evictor) notify() {
	timeutil.Signal(e.wake)
}

// makesRoom reports whether eviction frees memory for a write, so that the write may continue at
// the memory limit. On a single node, the caller evicts by itself if the evictor lags behind.
func (e *evictor) makesRoom() bool {
	if !e.enabled() {
		return false
	}
	e.notify()
	for range evictRounds {
		if e.n.Clustered() || !e.n.limit.farOver() || !e.round() {
			break
		}
	}
	return !e.exhausted.Load()
}

// evictable estimates the bytes that the policy allows to evict.
func (e *evictor) evictable() (bytes int64) {
	policy := e.policy.Load()
	if policy == nil {
		return 0
	}
	for _, p := range e.n.unstalled() {
		if st := p.Table.Stats(); st.Entries > 0 {
			bytes += st.Data / int64(st.Entries) * int64(policy.eligible(&st))
		}
	}
	return bytes
}

// eligible returns the number of entries of a table that may be evicted.
func (p *evictionPolicy) eligible(st *store.Stats) int {
	if p.volatile {
		return st.Expiring
	}
	return st.Entries
}

func (e *evictor) run() {
	for {
		select {
		case <-e.n.stop:
			return
		case <-e.wake:
		}
		for e.needed() {
			if e.round() {
				continue
			}
			select {
			case <-e.n.stop:
				return
			case <-time.After(evictPause):
			}
		}
		e.reset()
	}
}

// reset clears the state of a shortage that has ended.
func (e *evictor) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.idle = 0
	e.exhausted.Store(false)
	clear(e.targets)
}

// needed reports whether this node, or another one, has too little memory.
func (e *evictor) needed() bool {
	return e.enabled() && (e.ownShortage() > 0 || e.n.cluster != nil && e.n.cluster.peers.anyHasFlag(leadersOverMemory))
}

// ownShortage returns the bytes to evict for this node. It includes a margin, so that one round serves
// many writes.
func (e *evictor) ownShortage() int64 {
	m := e.n.memory
	limit, data := m.Limit(), m.Data()
	if limit == 0 || data <= limit {
		return 0
	}
	return data - limit + min(limit/128, 1<<20)
}

// round evicts some entries. It returns false if it has evicted none.
func (e *evictor) round() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	policy := e.policy.Load()
	if policy == nil {
		return false
	}
	from, need := e.n.unstalled(), e.ownShortage()
	own := need > 0
	if !own {
		from, need = e.peerShortage()
	}
	if need <= 0 {
		return false
	}
	if !e.sample.refill(e.n, policy, from, need) {
		e.exhausted.Store(!slices.ContainsFunc(e.n.present(), (*Partition).Stalled))
		return false
	}
	if own { // other deletions may have happened meanwhile
		need = min(need, e.ownShortage())
	}
	victims := e.sample.choose(need, e.n.memory.Limit(), e.idle)
	if len(victims) == 0 {
		e.idle++
		e.exhausted.Store(e.idle > giveUpAfter && e.n.limit.farOver())
		return false
	}
	if !own {
		for i := range victims {
			need -= victims[i].bytes
		}
		e.surplus += max(-need, 0)
	}
	e.idle = 0
	e.exhausted.Store(false)
	return e.delete(victims)
}

// peerTarget is the data that the partitions of a peer above its limit may have.
type peerTarget struct {
	bytes int64
	setAt int64 // steadyMs
}

// lowerTargetAfterMs is how long a peer has to apply evictions and to report that they were enough.
const lowerTargetAfterMs = 200

// peerShortage returns the bytes to evict for another node, and the partitions of which it has a replica.
//
// A peer's flag lags behind, so evicting until it clears could empty the cache. Instead, the leader keeps
// these partitions one step below the size that they had when the flag appeared. It takes another step
// only after a while, and only if it has heard from the peer since. A dead node needs no room.
func (e *evictor) peerShortage() (from []*Partition, need int64) {
	// During a split, sizes count some keys twice. The size of a stalled partition cannot be read.
	unknown := func(p *Partition) bool { return p.splitting.Load() > 0 || p.Stalled() }
	if e.n.cluster == nil || slices.ContainsFunc(e.n.present(), unknown) {
		clear(e.targets)
		return nil, 0
	}
	peers, view := &e.n.cluster.peers, e.n.meta.view.Load()
	for i := 0; view != nil && i < len(view.Members); i++ {
		id := view.Members[i].ID
		if !peers.hasFlag(id, leadersOverMemory) || peers.silent(id) {
			delete(e.targets, id)
			continue
		}
		shared, data := e.sharedWith(id)
		now := peers.steadyMs()
		t, known := e.targets[id]
		if !known || data <= t.bytes && peers.lastHeard(id) > t.setAt+lowerTargetAfterMs {
			step := peers.evictionStep(id, data)
			paid := min(step, e.surplus)
			e.surplus -= paid
			t = peerTarget{data - step + paid, now}
			e.targets[id] = t
		}
		if len(shared) > 0 && data-t.bytes > need {
			from, need = shared, data-t.bytes
		}
	}
	return from, need
}

// sharedWith returns the partitions that have a replica here and on a peer, and the size of their data.
func (e *evictor) sharedWith(peer ring.NodeID) (shared []*Partition, data int64) {
	for _, p := range e.n.present() {
		p.mu.Lock()
		has := p.group.Configuration().ReplicaOn(peer) != 0
		p.mu.Unlock()
		if has {
			shared = append(shared, p)
			data += p.Table.Stats().Data
		}
	}
	return shared, data
}

// delete deletes entries, and waits until that is committed in a cluster. It reports whether any of
// its writes was applied.
func (e *evictor) delete(victims []candidate) (applied bool) {
	n := e.n
	flags := command.IfVersion | command.Evicted
	maxEntryBytes := 256 << 10 // bytes of an entry, before its last key
	if n.opts.MaxRecordBytes > 0 {
		maxEntryBytes = min(maxEntryBytes, int(n.opts.MaxRecordBytes/4))
	}
	slices.SortStableFunc(victims, func(a, b candidate) int { return a.p.Number - b.p.Number })
	var outcomes []*evictOutcome
	var until uint64
	for len(victims) > 0 {
		p := victims[0].p
		entry := command.Begin(nil)
		count := 0
		for ; count < len(victims) && victims[count].p == p && len(entry) < maxEntryBytes; count++ {
			v := &victims[count]
			entry = command.AppendDelete(entry, v.key, command.DeleteOp{Flags: flags, IfVersion: v.version})
		}
		victims = victims[count:]
		command.SetCount(entry, count)
		o := &evictOutcome{p: p, done: make(chan struct{})}
		if pos, err := n.SubmitAll(n.Now(), []Part{{Partition: p, Entry: entry, Sink: o, own: true}}); err == nil {
			outcomes, until = append(outcomes, o), max(until, pos)
		}
	}
	if n.FlushLog(until) != nil {
		return false
	}
	for _, o := range outcomes {
		if o.later.Load() {
			o.await()
		}
		e.evicted.Add(uint64(o.evicted.Load()))
		applied = applied || o.applied.Load()
	}
	return applied
}

// evictOutcome collects the results of one entry. It implements Waiter.
type evictOutcome struct {
	p       *Partition
	done    chan struct{}
	evicted atomic.Int64
	applied atomic.Bool
	later   atomic.Bool // the node has called Later, so it will call Done or Failed
}

// await waits until the entry is applied or has failed, but not behind a long entry or a lock:
// the other partitions need the evictor meanwhile.
func (o *evictOutcome) await() {
	for {
		select {
		case <-o.done:
			return
		case <-time.After(evictPause):
			if o.p.Stalled() || o.p.batch.overdue() {
				return
			}
		}
	}
}

func (o *evictOutcome) Result(_ int, r *command.Result) {
	o.evicted.Add(r.Int)
	o.applied.Store(true)
}

func (o *evictOutcome) Later() bool {
	o.later.Store(true)
	return true
}

func (o *evictOutcome) Done()        { close(o.done) }
func (o *evictOutcome) Failed(error) { close(o.done) }

// SetMemoryLimit changes the memory limit, in bytes; 0: none.
func (n *Node) SetMemoryLimit(bytes int64) {
	before := n.Memory().Limit()
	n.Memory().SetLimit(bytes)
	if n.cluster != nil {
		if before > 0 && (bytes == 0 || bytes > before) {
			n.cluster.peers.limitRaised()
		} else if bytes != before {
			n.cluster.peers.outdatedUntil.Store(0) // flags that say "full" also hold for a lower limit
		}
		n.loop.Wake() // the leaders must learn it at once: see broadcastOwnState
	}
}
