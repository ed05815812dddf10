package engine

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// place is the location of a key: its partition, and its hash in the partition's table.
type place struct {
	partition *node.Partition
	hash      uint64
}

func (at place) stripe() *store.Stripe { return at.partition.Table.Stripe(at.hash) }

func (at place) hint() request.Hint {
	return request.Hint{Hash: at.hash, Partition: int32(at.partition.Number), Valid: true}
}

// placeIn returns the location that a key has by a table of slots.
func (e *Engine) placeIn(slots *ring.Table, key []byte) place {
	p := e.partitions[slots.Of(key)]
	return place{p, p.Table.Hash(key)}
}

// placeOf is placeIn for a key that Prefetch may have located. home is its partition, if that is known.
func (e *Engine) placeOf(slots *ring.Table, home *node.Partition, key []byte, hint request.Hint) place {
	switch {
	case hint.Valid && (home == nil || home.Number == int(hint.Partition)):
		return place{e.partitions[hint.Partition], hint.Hash}
	case home != nil:
		return place{home, home.Table.Hash(key)}
	}
	return e.placeIn(slots, key)
}

// stripeLocks is a set of stripes in several partitions. All are locked in the order in which
// node.SubmitAll locks them, so there is no deadlock.
type stripeLocks struct {
	partitions []partitionLock // ascending
}

type partitionLock struct {
	partition *node.Partition
	stripes   uint64
}

// add adds the stripe of a key.
func (l *stripeLocks) add(at place) {
	l.addStripes(at.partition, 1<<at.partition.Table.StripeIndex(at.hash))
}

func (l *stripeLocks) addStripes(p *node.Partition, stripes uint64) {
	i := 0
	for i < len(l.partitions) && l.partitions[i].partition.Number < p.Number {
		i++
	}
	if i == len(l.partitions) || l.partitions[i].partition != p {
		l.partitions = slices.Insert(l.partitions, i, partitionLock{partition: p})
	}
	l.partitions[i].stripes |= stripes
}

func (l *stripeLocks) lock() {
	for _, p := range l.partitions {
		p.partition.Table.LockMask(p.stripes)
	}
}

// unlock unlocks all stripes, and empties the set.
func (l *stripeLocks) unlock() {
	for _, p := range l.partitions {
		p.partition.Table.UnlockMask(p.stripes)
	}
	l.partitions = l.partitions[:0]
}

// liveVersion returns the version of a key, or 0 if it is absent or expired at now. The caller has
// locked its stripe. e receives the entry.
func liveVersion(at place, key []byte, e *store.Entry, now int64) uint64 {
	if !at.stripe().Find(at.hash, key, e) || command.Expired(e.ExpireAt, now) {
		return 0
	}
	return e.Version
}
