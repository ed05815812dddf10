package memory

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Partitions gives a Limiter and its Evictor the data of a node.
type Partitions interface {
	// Ready reports whether recovery has ended, and the tables are not closed yet.
	Ready() bool
	// Tables returns the tables that can be locked without waiting for a long entry. It takes no lock of a partition.
	Tables() []*store.Table
	// Clustered reports whether deletions must be committed by Raft groups.
	Clustered() bool
	// IsStandby reports whether the node belongs to a standby, which deletes only what its source deletes.
	IsStandby() bool
	// Now returns the time with which expiry times are compared, in unix ms.
	Now() int64
	// EvictionSources describes all partitions that are not stalled, and reports whether any are.
	EvictionSources() (sources []Source, stalled bool)
	// Evict deletes the victims with ordinary writes, and waits for them. It returns the number of deleted
	// keys, and whether any write was applied. It may reorder victims.
	Evict(victims []Victim) (deleted int64, applied bool)
}

// Source is a partition from which keys can be evicted, as it is at the start of a round.
type Source struct {
	Number        int
	Table         *store.Table
	Index         uint64 // of the last applied entry, and so the newest version of any key
	Configuration *raftgroup.Configuration
	Leads         bool // only the leader evicts
	HasMovedKeys  bool // the table still has keys that have moved to another partition
	// Protects reports whether a key must not be evicted now, for example because a transaction has locked it.
	Protects func(key []byte) bool
}

// Evictor deletes keys when memory is short and the setting eviction allows it. A deletion is a write
// like any other, so all replicas delete the same keys. The leader of a partition chooses them.
//
// It works in rounds: it computes the shortage in bytes, chooses keys of that size from a sample of all
// partitions (sample.go), and waits until they are deleted.
type Evictor struct {
	Evicted    atomic.Uint64 // counts the keys that this node has evicted as a leader
	usage      *store.Memory
	expiry     *Expiry
	partitions Partitions
	peers      *peers.States
	view       func() *meta.State // the state of the meta group, or nil

	policy atomic.Pointer[evictionPolicy] // nil: noeviction
	wake   chan struct{}
	// exhausted is set if eviction cannot free memory. Then writes are refused.
	exhausted atomic.Bool
	// indexedBytes is the size that the tables had when a search index last caught up with them. The
	// current size of the indexes corresponds to that much data: see ownShortage.
	indexedBytes atomic.Int64

	mu      sync.Mutex                 // held during a round; guards the fields below
	sample  sample                     // kept for its buffers
	targets map[ring.NodeID]peerTarget // of the peers that are above their limit
	// surplus is how many bytes were evicted for peers beyond their targets, because only whole keys can be
	// evicted. It is deducted from the next step. Otherwise a leader of few keys would lose as many as the others.
	surplus int64
	idle    int // rounds in a row that have left the eviction to other leaders
}

// evictionPolicy is the setting eviction.
type evictionPolicy struct {
	volatile bool   // only keys that expire
	order    string // lru, lfu, ttl or random
}

const (
	// EvictionPause is the pause after a round without a deletion.
	EvictionPause = 10 * time.Millisecond
	// maxRoundsPerWrite bounds how long one write may have to help the evictor.
	maxRoundsPerWrite = 64
	// lfuNewAge is the age at which a new key starts under LFU, so that keys that were used only once are
	// evicted before keys that were used again. The head start is about the size of the cache.
	lfuNewAge = 12
	// giveUpAfter is the number of idle rounds after which writes are refused instead of delayed.
	giveUpAfter = 300
)

// SetEviction sets which keys may be deleted when the memory limit is reached, by the name that
// Redis has for the policy, such as allkeys-lru.
func (e *Evictor) SetEviction(name string) {
	var policy *evictionPolicy
	keys, order, ok := strings.Cut(name, "-")
	if ok {
		policy = &evictionPolicy{volatile: keys == "volatile", order: order}
	}
	e.policy.Store(policy)
	e.exhausted.Store(false)
	if order == "lfu" {
		e.usage.CountUses(true, lfuNewAge)
	} else {
		e.usage.CountUses(order == "lru", 0)
	}
	e.Wake() // the limit may be lower, too
}

// Wake makes Run check whether memory is short. It does not block.
func (e *Evictor) Wake() { timeutil.Signal(e.wake) }

// Needed reports whether keys should be evicted, because this node or another one has too little memory.
func (e *Evictor) Needed() bool {
	return e.enabled() && (e.ownShortage() > 0 || e.peers.AnyHasFlag(peers.OverMemory))
}

func (e *Evictor) enabled() bool { return e.policy.Load() != nil && !e.partitions.IsStandby() }

// CanEvict reports whether a write can expect eviction to free memory.
func (e *Evictor) CanEvict() bool { return e.enabled() && !e.exhausted.Load() }

// freesMemory reports whether eviction frees memory for a write, so that the write may continue at
// the memory limit. On a single node, the caller evicts keys itself if Run lags behind.
func (e *Evictor) freesMemory() bool {
	if !e.enabled() {
		return false
	}
	e.Wake()
	for range maxRoundsPerWrite {
		if e.partitions.Clustered() || !farOver(e.usage) || !e.round() {
			break
		}
	}
	return !e.exhausted.Load()
}

// Run evicts keys after each Wake for as long as that is Needed. It returns when ctx ends.
func (e *Evictor) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.wake:
		}
		for e.Needed() {
			// With search indexes, pause after each round, because the next one needs their new size.
			if e.round() && e.usage.IndexBytes() == 0 {
				continue
			}
			if !timeutil.Sleep(ctx, EvictionPause) {
				return
			}
		}
		e.reset()
	}
}

// IndexCaughtUp reports that a search index has dropped all documents that were gone when the tables had a certain
// size (store.Memory.TableBytes). The index may also have grown.
func (e *Evictor) IndexCaughtUp(tableBytes int64) {
	e.indexedBytes.Store(tableBytes)
	if e.usage.Over() {
		e.Wake()
	}
}

// reset clears the state of a shortage that has ended.
func (e *Evictor) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.idle = 0
	e.exhausted.Store(false)
	clear(e.targets)
}

// ownShortage returns the bytes to evict for this node. It includes a margin, so that one round serves
// many writes.
//
// A search index drops a document some time after its key is evicted: milliseconds later, or when a slow query has
// ended. Evicting more keys for these bytes could empty the cache. So the evictor assumes that the indexes will
// shrink in proportion to the tables.
func (e *Evictor) ownShortage() int64 {
	limit := e.usage.Limit()
	tables := e.usage.TableBytes()
	remainingShare := float64(tables) / float64(max(tables, e.indexedBytes.Load(), 1))
	data := tables + int64(float64(e.usage.IndexBytes())*remainingShare)
	if limit == 0 || data <= limit {
		return 0
	}
	shortage := data - limit + min(limit/128, 1<<20)
	tableShare := float64(tables) / float64(data)
	return int64(float64(shortage) * tableShare)
}

// round evicts one batch of keys, and returns false if it has evicted none. A shortage on this node comes
// before that of a peer. round also sets exhausted, which decides whether writes at the limit are refused.
func (e *Evictor) round() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	policy := e.policy.Load()
	if policy == nil {
		return false
	}
	from, stalled := e.partitions.EvictionSources()

	// Find the number of bytes to free. Evict nothing while deleting expired keys may be enough.
	need := e.ownShortage()
	forSelf := need > 0
	if !forSelf && !e.expiry.outdatesFlags() {
		from, need = e.peerShortage(from, stalled)
	}
	if need <= 0 || (forSelf && e.expiry.due()) {
		return false
	}

	// Choose the victims from a sample.
	if !e.sample.refill(policy, from, need, e.partitions.Now()) {
		e.exhausted.Store(!stalled) // a stalled partition may have keys for a later round
		return false
	}
	if forSelf { // other deletions may have happened meanwhile
		need = min(need, e.ownShortage())
	}
	victims := e.sample.choose(need, e.usage.Limit(), e.idle)
	if len(victims) == 0 { // leave this round to the other leaders
		e.idle++
		e.exhausted.Store(e.idle > giveUpAfter && farOver(e.usage))
		return false
	}

	// Delete the victims, and account for them.
	var freed int64
	for _, v := range victims {
		freed += v.bytes
	}
	if !forSelf {
		e.surplus += max(freed-need, 0)
	}
	e.idle = 0
	e.exhausted.Store(false)
	deleted, applied := e.partitions.Evict(victims)
	e.Evicted.Add(uint64(deleted))
	if deleted > 0 && e.sample.led > 0 {
		e.usage.CountEvicted(int64(float64(freed) / e.sample.led)) // the other leaders evict their shares
	}
	return applied
}

// peerTarget is the size to which this node shrinks the partitions that it shares with a peer above its limit.
type peerTarget struct {
	bytes     int64
	setAt     int64 // peers.States.NowMs
	reachedAt int64 // when the evictions for it were committed; 0: not yet
}

const (
	// lowerTargetAfterMs is how long a peer has to apply evictions and to report that they were enough.
	lowerTargetAfterMs = 200
	// maxLagForStepMs is the lag above which a peer's first report may be about keys that are long gone.
	maxLagForStepMs = 1000
)

// mayStep reports whether a peer that is above its limit has all earlier evictions. t is its target, or zero.
func (e *Evictor) mayStep(peer ring.NodeID, t peerTarget) bool {
	syncedAt := e.peers.SyncedAt(peer)
	if t.setAt == 0 {
		return e.peers.NowMs()-syncedAt <= maxLagForStepMs
	}
	hasEvictions := t.reachedAt != 0 && syncedAt > t.reachedAt
	return hasEvictions && e.peers.LastHeard(peer) > t.setAt+lowerTargetAfterMs
}

// peerShortage returns the bytes to evict for another node, and the partitions of which it has a replica.
//
// A peer's flag lags behind, so evicting until it clears could empty the cache. Instead, the leader keeps
// these partitions one step below the size that they had when the flag appeared. It takes another step
// only when the peer has the evictions of the last one, and is still above its limit.
func (e *Evictor) peerShortage(all []Source, stalled bool) (from []Source, need int64) {
	// During a split, sizes count some keys twice. The size of a stalled partition cannot be read.
	if stalled || slices.ContainsFunc(all, func(s Source) bool { return s.HasMovedKeys }) {
		clear(e.targets)
		return nil, 0
	}
	view := e.view()
	for i := 0; view != nil && i < len(view.Members); i++ {
		id := view.Members[i].ID
		flags := e.peers.Flags(id)
		if flags&peers.OverMemory == 0 {
			delete(e.targets, id)
			continue
		}
		shared, data := sharedWith(id, all)
		t, known := e.targets[id]
		reached := known && data <= t.bytes
		if reached && t.reachedAt == 0 {
			t.reachedAt = e.peers.NowMs()
		}
		if (!known || reached) && e.mayStep(id, t) {
			step := data << stepOf(flags) / stepsPerData
			credit := min(step, e.surplus)
			e.surplus -= credit
			t = peerTarget{bytes: data - step + credit, setAt: e.peers.NowMs()}
		} else if !known {
			t = peerTarget{bytes: data, setAt: e.peers.NowMs()}
		}
		e.targets[id] = t
		if len(shared) > 0 && data-t.bytes > need {
			from = shared
			need = data - t.bytes
		}
	}
	return from, need
}

// sharedWith returns the partitions that have a replica here and on a peer, and the size of their data.
func sharedWith(peer ring.NodeID, all []Source) (shared []Source, data int64) {
	for _, s := range all {
		if s.Configuration.ReplicaOn(peer) != 0 {
			shared = append(shared, s)
			data += s.Table.Stats().Data
		}
	}
	return shared, data
}
