package dataset

import (
	"runtime"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Route says where the keys of a request are. The engine computes it once, when it admits the request.
type Route struct {
	// Partition has all keys of a request in a cluster. It is nil on a single node, for a request without keys,
	// for native ops, and for a job across partitions.
	Partition *partition.Partition
	// Slots is the table by which the partitions were chosen.
	Slots *ring.Table
	Slot  uint16 // of the first key, in a cluster; otherwise request.NoSlot
	// ForProxy marks a read that must not be deferred. If it would have to wait, the proxy forwards it.
	ForProxy bool
}

// KeyLocation is the location of a key: its partition, and its hash in the partition's table.
type KeyLocation struct {
	Partition *partition.Partition
	Hash      uint64
}

// Stripe returns the part of the table that has the key.
func (at KeyLocation) Stripe() *store.Stripe { return at.Partition.Table.Stripe(at.Hash) }

// Hint returns the location in the form of package request.
func (at KeyLocation) Hint() request.Hint {
	return request.Hint{Hash: at.Hash, Partition: int32(at.Partition.Number), Valid: true}
}

// Locate returns the location that a key has according to a table of slots.
func (d *Dataset) Locate(slots *ring.Table, key []byte) KeyLocation {
	p := d.Partitions[slots.Of(key)]
	return KeyLocation{p, p.Table.Hash(key)}
}

// LocateWithHint works like Locate, but uses the result of Prefetch if there is one. The caller passes the key's
// partition if it knows it, and nil otherwise.
func (d *Dataset) LocateWithHint(
	slots *ring.Table, partition *partition.Partition, key []byte, hint request.Hint,
) KeyLocation {
	switch {
	case hint.Valid && (partition == nil || partition.Number == int(hint.Partition)):
		return KeyLocation{d.Partitions[hint.Partition], hint.Hash}
	case partition != nil:
		return KeyLocation{partition, partition.Table.Hash(key)}
	}
	return d.Locate(slots, key)
}

// StripeLocks is a set of stripes in several partitions. All are locked in the order in which
// node.SubmitAll locks them, so there is no deadlock.
type StripeLocks struct {
	partitions []partitionLock // ascending
}

type partitionLock struct {
	partition *partition.Partition
	stripes   uint64
}

// Add adds the stripe of a key.
func (l *StripeLocks) Add(at KeyLocation) {
	p := at.Partition
	i := 0
	for i < len(l.partitions) && l.partitions[i].partition.Number < p.Number {
		i++
	}
	if i == len(l.partitions) || l.partitions[i].partition != p {
		l.partitions = append(l.partitions, partitionLock{})
		for last := len(l.partitions) - 1; last > i; last-- { // there are few, so the loop is faster than copy
			l.partitions[last] = l.partitions[last-1]
		}
		l.partitions[i] = partitionLock{partition: p}
	}
	l.partitions[i].stripes |= 1 << p.Table.StripeIndex(at.Hash)
}

// Only returns the partition of all stripes, or nil if they are in several.
func (l *StripeLocks) Only() *partition.Partition {
	if len(l.partitions) != 1 {
		return nil
	}
	return l.partitions[0].partition
}

// Lock locks all stripes.
func (l *StripeLocks) Lock() {
	for _, p := range l.partitions {
		p.partition.Table.LockMask(p.stripes)
	}
}

// Unlock unlocks all stripes, and empties the set.
func (l *StripeLocks) Unlock() {
	l.unlock()
	l.partitions = l.partitions[:0]
}

func (l *StripeLocks) unlock() {
	for _, p := range l.partitions {
		p.partition.Table.UnlockMask(p.stripes)
	}
}

// Pause unlocks the stripes for a moment, so that waiting writers can pass.
func (l *StripeLocks) Pause() {
	l.unlock()
	runtime.Gosched()
	l.Lock()
}

// resets returns the sum of store.Table.Resets. The stripes are locked.
func (l *StripeLocks) resets() (n uint64) {
	for _, p := range l.partitions {
		n += p.partition.Table.Resets()
	}
	return n
}

// LiveVersion returns the version of a key, or 0 if it is absent or expired at now. The caller has
// locked its stripe. e receives the entry.
func LiveVersion(at KeyLocation, key []byte, e *store.Entry, now int64) uint64 {
	if !at.Stripe().Find(at.Hash, key, e) || command.Expired(e.ExpireAt, now) {
		return 0
	}
	return e.Version
}
