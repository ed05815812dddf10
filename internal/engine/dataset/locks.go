package dataset

import (
	"runtime"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file maps keys to the locks that guard them. A key hashes to a slot, each slot belongs to a
// partition, and each partition's table is divided into stripes that have their own mutexes.

// A Route describes where the keys of a request are stored. The engine computes it once, when it
// validates the request.
type Route struct {
	// Partition is the partition that owns all of the request's keys in a cluster. It is nil on a
	// standalone node, for a request without keys, for native ops, and for a job that spans
	// partitions.
	Partition *partition.Partition
	// Slots is the slot table that was used to map keys to partitions.
	Slots *ring.Table
	Slot  uint16 // slot of the first key in a cluster, otherwise request.NoSlot
	// ForProxy marks a read that must not be deferred. If the read would have to wait, the proxy
	// forwards it instead.
	ForProxy bool
}

// A KeyLocation identifies where a key is stored: its partition, and its hash in that partition's
// table.
type KeyLocation struct {
	Partition *partition.Partition
	Hash      uint64
}

// Stripe returns the lock stripe that holds the key. A stripe is a part of a table with its own
// mutex.
func (at KeyLocation) Stripe() *store.Stripe { return at.Partition.Table.Stripe(at.Hash) }

// Hint converts the location to a request.Hint.
func (at KeyLocation) Hint() request.Hint {
	return request.Hint{Hash: at.Hash, Partition: int32(at.Partition.Number), Valid: true}
}

// Locate returns the location of key according to the given slot table.
func (d *Dataset) Locate(slots *ring.Table, key []byte) KeyLocation {
	p := d.Partitions[slots.Of(key)]
	return KeyLocation{p, p.Table.Hash(key)}
}

// LocateWithHint is like Locate, but reuses the hint that Prefetch computed, if it is valid. The
// caller passes the key's partition if that is already known, and nil otherwise.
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

// StripeLocks is a set of lock stripes that may span several partitions. To avoid deadlocks, it
// locks the stripes in the same order as every other writer: by partition number, and then by
// stripe index.
type StripeLocks struct {
	partitions []partitionLock // sorted by partition number
}

// A partitionLock is the part of a StripeLocks that belongs to one partition. Its stripes field has
// one bit per stripe.
type partitionLock struct {
	partition *partition.Partition
	stripes   uint64
}

// Add adds a key's stripe to the set. It does not lock the stripe.
func (l *StripeLocks) Add(loc KeyLocation) {
	p := loc.Partition
	i := 0
	for i < len(l.partitions) && l.partitions[i].partition.Number < p.Number {
		i++
	}
	if i == len(l.partitions) || l.partitions[i].partition != p {
		l.partitions = append(l.partitions, partitionLock{})
		for last := len(l.partitions) - 1; last > i; last-- { // faster than copy for so few elements
			l.partitions[last] = l.partitions[last-1]
		}
		l.partitions[i] = partitionLock{partition: p}
	}
	l.partitions[i].stripes |= 1 << p.Table.StripeIndex(loc.Hash)
}

// Only returns the partition that contains all stripes in the set, or nil if they span several
// partitions.
func (l *StripeLocks) Only() *partition.Partition {
	if len(l.partitions) != 1 {
		return nil
	}
	return l.partitions[0].partition
}

// Lock locks all stripes in the set.
func (l *StripeLocks) Lock() {
	for _, p := range l.partitions {
		p.partition.Table.LockMask(p.stripes)
	}
}

// Unlock unlocks all stripes and empties the set.
func (l *StripeLocks) Unlock() {
	l.unlock()
	l.partitions = l.partitions[:0]
}

func (l *StripeLocks) unlock() {
	for _, p := range l.partitions {
		p.partition.Table.UnlockMask(p.stripes)
	}
}

// Pause briefly releases the stripes so that waiting writers can proceed, and then locks them
// again.
func (l *StripeLocks) Pause() {
	l.unlock()
	runtime.Gosched()
	l.Lock()
}

// resets returns the sum of store.Table.Resets over the partitions in the set. The stripes must be
// locked.
func (l *StripeLocks) resets() (n uint64) {
	for _, p := range l.partitions {
		n += p.partition.Table.Resets()
	}
	return n
}

// LiveVersion looks up key, stores its entry in e, and returns its version. It returns 0 if the key
// does not exist or has expired at now. The caller must hold the lock of the key's stripe.
func LiveVersion(loc KeyLocation, key []byte, e *store.Entry, now int64) uint64 {
	if !loc.Stripe().Find(loc.Hash, key, e) || command.Expired(e.ExpireAt, now) {
		return 0
	}
	return e.Version
}

// VersionAt is like LiveVersion, but at may be earlier than the log time. That is meaningful only
// under a partition.ExpiryHold, without which the keys that have expired since may be gone.
func VersionAt(loc KeyLocation, key []byte, e *store.Entry, at int64) uint64 {
	e.ExpireAt = 0 // Find fills in e even if the key has expired in log time
	stored := loc.Stripe().Find(loc.Hash, key, e) || e.ExpireAt != 0
	if !stored || command.Expired(e.ExpireAt, at) {
		return 0
	}
	return e.Version
}
