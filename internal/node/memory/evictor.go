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

// Partitions gives a Limiter and its Evictor access to the node's data.
type Partitions interface {
	// Ready reports whether recovery has finished and the tables have not been closed.
	Ready() bool
	// Tables returns the tables that can be locked without waiting for a long-running entry. It
	// does not acquire any partition's lock.
	Tables() []*store.Table
	// Clustered reports whether deletions must be committed by Raft groups.
	Clustered() bool
	// IsStandby reports whether the node belongs to a standby cluster. A standby never evicts, and
	// deletes only the keys that its source deletes.
	IsStandby() bool
	// Now returns the time against which expiry times are compared, in Unix milliseconds.
	Now() int64
	// EvictionSources returns the partitions that are not stalled (see Group.Stalled), and reports
	// whether any were omitted because they are. If sparesReserved is set, the sources protect the
	// keys that a script or transaction has reserved.
	EvictionSources(sparesReserved bool) (sources []Source, stalled bool)
	// Evict deletes the victims by submitting ordinary writes, and waits for the results. It
	// returns the number of keys that were deleted and whether any write was applied. It may
	// reorder victims.
	Evict(victims []Victim) (deleted int64, applied bool)
}

// A Source describes a partition from which keys can be evicted, as of the start of an eviction
// round.
type Source struct {
	Number        int
	Table         *store.Table
	Index         uint64 // last applied index, which bounds the version of any key
	Configuration *raftgroup.Configuration
	Leads         bool // whether this node is the leader; only leaders evict
	HasMovedKeys  bool // the table still contains keys that a split has moved
	// Protects reports whether a key must not be evicted now, for example because a transaction has locked it.
	Protects func(key []byte) bool
}

// Evictor deletes keys when memory is short and the eviction setting allows it. Each partition's
// leader chooses the keys and deletes them with ordinary writes, so all replicas evict the same
// keys.
//
// Eviction proceeds in rounds. Each round computes the shortage in bytes, samples the keys of all
// partitions (see sample.go), chooses enough victims to cover the shortage, and waits until they
// have been deleted. The shortage is either this node's own (see ownShortage) or one that a peer
// has reported (see peerShortage). When several nodes lead partitions, each one evicts a share in
// proportion to the data that it leads.
type Evictor struct {
	Evicted    atomic.Uint64 // number of keys that this node has evicted as a leader
	usage      *store.Memory
	expiry     *Expiry
	partitions Partitions
	peers      *peers.States
	view       func() *meta.State // returns the meta group's state, or nil

	policy atomic.Pointer[evictionPolicy] // nil means noeviction
	wake   chan struct{}
	// pending is the request for evictions below the limit. See Limiter.EvictsFor.
	pending pendingEviction
	// exhausted is set when eviction is unable to free memory. Writes at the limit are then
	// rejected instead of delayed.
	exhausted atomic.Bool
	// indexedBytes is the size of the tables at the time when a search index last caught up with
	// them. The current size of the indexes reflects that amount of data. See ownShortage.
	indexedBytes atomic.Int64

	mu      sync.Mutex                 // held during a round; guards the fields below
	sample  sample                     // reused across rounds to avoid allocations
	targets map[ring.NodeID]peerTarget // one for each peer that is above its limit
	// surplus is the number of bytes that were evicted for peers in excess of their targets, which
	// happens because keys can only be evicted whole. It is deducted from the next step (see
	// peerShortage). Otherwise, a node that leads very little data would evict as many keys as the
	// other leaders.
	surplus    int64
	idleRounds int // consecutive rounds that left eviction to other leaders
}

// evictionPolicy is the parsed form of the eviction setting.
type evictionPolicy struct {
	volatile bool   // evict only keys that have an expiry time
	order    string // "lru", "lfu", "ttl" or "random"
}

const (
	// EvictionPause is how long the evictor sleeps after a round that did not delete anything.
	EvictionPause = 10 * time.Millisecond
	// maxRoundsPerWrite is the maximum number of rounds that a single write runs on the evictor's
	// behalf.
	maxRoundsPerWrite = 64
	// lfuNewAge is the initial age of a new key under LFU, in generations (the unit in which the
	// store tracks the time since a key's last use). Because new keys start out old, keys that were
	// used only once are evicted before keys that were used again. The value corresponds to roughly
	// one turnover of the cache.
	lfuNewAge = 12
	// maxIdleRounds is the number of idle rounds after which writes are rejected instead of
	// delayed.
	maxIdleRounds = 300
	// maxSparingRounds is the number of idle rounds after which reserved keys are evicted too. It is
	// better to make one script start over than to reject all writes.
	maxSparingRounds = 200
)

// SetEviction sets the policy that determines which keys are evicted at the memory limit. It
// accepts Redis's policy names, such as "allkeys-lru".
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
	e.Wake() // the limit may have been lowered as well
}

// Wake makes Run check whether memory is short. It does not block.
func (e *Evictor) Wake() { timeutil.Signal(e.wake) }

// Needed reports whether keys should be evicted because this node or one of its peers is above its
// limit.
func (e *Evictor) Needed() bool {
	return e.Enabled() && (e.ownShortage() > 0 || e.peers.AnyHasFlag(peers.OverMemory))
}

// Enabled reports whether the node has an eviction policy, and may apply it.
func (e *Evictor) Enabled() bool { return e.policy.Load() != nil && !e.partitions.IsStandby() }

// Covers reports whether the eviction policy allows entry to be evicted.
func (e *Evictor) Covers(entry *store.Entry) bool {
	policy := e.policy.Load()
	return policy != nil && (!policy.volatile || entry.ExpireAt != 0)
}

// Victims returns keys whose deletion frees up to about need bytes, for a node that is still
// importing its tables and deletes the keys itself. It returns none if the policy covers no key.
func (e *Evictor) Victims(tables []*store.Table, need, now int64) []Victim {
	e.mu.Lock()
	defer e.mu.Unlock()
	sources := make([]Source, len(tables))
	for p, t := range tables {
		sources[p] = Source{Number: p, Table: t, Leads: true, Protects: func([]byte) bool { return false }}
	}
	policy := e.policy.Load()
	// Earlier evictions may have emptied the part of the hash space that a sample covers. The caller
	// gives up if it receives no victims, so move on to the following parts.
	const maxSamples = 64
	for range maxSamples {
		if policy == nil || !e.sample.refill(policy, sources, need, now) {
			break
		}
		if victims := e.sample.choose(need, e.usage.Limit(), 0); len(victims) > 0 {
			return victims
		}
	}
	return nil
}

// CanEvict reports whether a write can expect eviction to free memory.
func (e *Evictor) CanEvict() bool { return e.Enabled() && !e.exhausted.Load() }

// tryEvict wakes the evictor and reports whether eviction can be expected to free memory, in which
// case a write may proceed at the memory limit. On a single node, if the data exceeds the limit by
// more than Slack because Run has fallen behind, tryEvict also runs eviction rounds on the calling
// goroutine.
func (e *Evictor) tryEvict() bool {
	if !e.Enabled() {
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

// Run is the evictor's main loop. After each call to Wake, it evicts keys for as long as Needed
// returns true. It returns when ctx is canceled.
func (e *Evictor) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.wake:
		}
		for e.Needed() {
			// If there are search indexes, pause even after a successful round. The indexes shrink
			// asynchronously, and the next round needs their new size.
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

// IndexCaughtUp tells the evictor that a search index has caught up with the tables as they were
// when store.Memory.TableBytes returned tableBytes. The index no longer contains the documents that
// had been deleted by then. It may also have grown, so the evictor is woken if necessary.
func (e *Evictor) IndexCaughtUp(tableBytes int64) {
	e.indexedBytes.Store(tableBytes)
	if e.usage.Over() {
		e.Wake()
	}
}

// reset clears the evictor's state once a shortage is over.
func (e *Evictor) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.idleRounds = 0
	e.exhausted.Store(false)
	clear(e.targets)
}

// ownShortage returns the number of bytes to evict from the tables to bring this node below its
// limit, which Limiter.EvictsFor can lower temporarily. It includes a margin, so that one round
// makes space for many writes.
//
// A search index removes a document only some time after its key is evicted, usually within
// milliseconds, but later if a slow query is running. Evicting more keys to make up for these bytes
// could empty the cache, so the calculation assumes that the indexes will shrink in proportion to
// the tables.
func (e *Evictor) ownShortage() int64 {
	limit := e.pending.lowered(e.usage.Limit())
	tables := e.usage.TableBytes()
	// remainingShare is the fraction of the indexed data that has not been deleted since.
	remainingShare := float64(tables) / float64(max(tables, e.indexedBytes.Load(), 1))
	data := tables + int64(float64(e.usage.IndexBytes())*remainingShare)
	if limit == 0 || data <= limit {
		return 0
	}
	shortage := data - limit + min(limit/128, 1<<20)
	// Only the tables' part of the shortage has to be evicted, because the indexes shrink with
	// them.
	tableShare := float64(tables) / float64(data)
	return int64(float64(shortage) * tableShare)
}

// round runs one round of eviction and reports whether any deletions were applied. This node's own
// shortage takes priority over a peer's. round also updates exhausted, which determines whether
// writes at the limit are rejected.
func (e *Evictor) round() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	policy := e.policy.Load()
	if policy == nil {
		return false
	}
	sources, stalled := e.partitions.EvictionSources(e.idleRounds < maxSparingRounds)

	// Determine how many bytes to free. Do not evict anything while deleting expired keys might be
	// enough.
	need := e.ownShortage()
	forSelf := need > 0
	if !forSelf && !e.expiry.peerFlagsMayBeStale() {
		sources, need = e.peerShortage(sources, stalled)
	}
	if need <= 0 || (forSelf && e.expiry.due()) {
		return false
	}

	// Choose the victims from a sample.
	if !e.sample.refill(policy, sources, need, e.partitions.Now()) {
		e.exhausted.Store(!stalled) // a stalled partition may offer keys in a later round
		return false
	}
	if forSelf { // keys may have been deleted during the sampling
		need = min(need, e.ownShortage())
	}
	victims := e.sample.choose(need, e.usage.Limit(), e.idleRounds)
	if len(victims) == 0 { // leave this round to the other leaders
		e.idleRounds++
		e.exhausted.Store(e.idleRounds > maxIdleRounds && farOver(e.usage))
		return false
	}

	// Delete the victims and update the counters.
	var freed int64
	for _, v := range victims {
		freed += v.bytes
	}
	if !forSelf {
		e.surplus += max(freed-need, 0)
	}
	e.idleRounds = 0
	e.exhausted.Store(false)
	deleted, applied := e.partitions.Evict(victims)
	e.Evicted.Add(uint64(deleted))
	if deleted > 0 && e.sample.ledFraction > 0 {
		e.usage.CountEvicted(int64(float64(freed) / e.sample.ledFraction)) // include the shares of the other leaders
	}
	return applied
}

// A peerTarget is the size to which this node shrinks the partitions that it shares with a peer
// that is above its limit.
type peerTarget struct {
	bytes     int64
	setAt     int64 // from peers.States.NowMs
	reachedAt int64 // when the evictions were committed, or zero until then
}

const (
	// lowerTargetAfterMs is the time that a peer is given to apply evictions and report whether
	// they were enough.
	lowerTargetAfterMs = 200
	// maxLagForStepMs is the maximum lag at which a peer's first report is trusted. A peer that
	// lags further may be counting keys that were deleted long ago.
	maxLagForStepMs = 1000
)

// mayStep reports whether another step may be evicted for a peer that is above its limit. That
// requires the peer's report to reflect all earlier evictions. t is the peer's current target, or
// the zero value if it has none.
func (e *Evictor) mayStep(peer ring.NodeID, t peerTarget) bool {
	syncedAt := e.peers.SyncedAt(peer)
	if t.setAt == 0 {
		return e.peers.NowMs()-syncedAt <= maxLagForStepMs
	}
	hasEvictions := t.reachedAt != 0 && syncedAt > t.reachedAt
	return hasEvictions && e.peers.LastHeard(peer) > t.setAt+lowerTargetAfterMs
}

// peerShortage returns the number of bytes to evict on behalf of another node, and the partitions
// to evict them from, which are the ones that it shares with this node. If several peers are above
// their limits, it picks the one with the greatest need.
//
// A peer's OverMemory flag arrives with a delay, so evicting until the flag clears could empty the
// cache. Instead, the leader evicts in steps whose size the peer requests (see stepOf). When the
// flag appears, the leader sets a target one step below the current size of the shared partitions,
// and holds them at that size. It lowers the target by another step only if the peer has received
// the previous evictions and is still above its limit.
func (e *Evictor) peerShortage(all []Source, stalled bool) (sources []Source, need int64) {
	// The sizes are unreliable during a split, which counts some keys twice, and cannot be read
	// from a stalled partition.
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
			// The step is the fraction 2^n/stepsPerData of the data, where n is stepOf(flags).
			step := data << stepOf(flags) / stepsPerData
			credit := min(step, e.surplus)
			e.surplus -= credit
			t = peerTarget{bytes: data - step + credit, setAt: e.peers.NowMs()}
		} else if !known {
			// The peer lags too far for its report to be trusted, so only stop further growth.
			t = peerTarget{bytes: data, setAt: e.peers.NowMs()}
		}
		e.targets[id] = t
		if len(shared) > 0 && data-t.bytes > need {
			sources = shared
			need = data - t.bytes
		}
	}
	return sources, need
}

// sharedWith returns the partitions that have replicas on both this node and peer, and the total
// size of their data.
func sharedWith(peer ring.NodeID, all []Source) (shared []Source, data int64) {
	for _, s := range all {
		// ReplicaOn returns a replica ID, or zero if peer has no replica.
		if s.Configuration.ReplicaOn(peer) != 0 {
			shared = append(shared, s)
			data += s.Table.Stats().Data
		}
	}
	return shared, data
}
