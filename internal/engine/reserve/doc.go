// Package reserve lets an optimistically executed job (see package optimistic) temporarily block
// other writes to its keys or to whole partitions. This guarantees that every job eventually
// completes, no matter how often other clients write to its keys.
//
//	keys := &reserve.Keys{Names: names, Partition: p}
//	table.Add(keys)
//	<-keys.Ready()
//	defer keys.Release()
//
// Writers call Table.OwnerOf before they write, and wait if the key is reserved. A key reservation
// only ensures progress: the version checks in the job's log entry still determine whether it
// commits. A partition reservation is also needed for the correctness of a job that lists keys,
// because a version check cannot detect that a new key was created.
//
// Eviction and the removal of expired hash fields skip reserved keys (see Table.IsReserved). A
// reservation does not keep a key from expiring; see "Expiry" in package optimistic.
//
// Reservations exist only in the memory of a partition's leader, and expire after five seconds plus
// Keys.Extra. Because a partition reservation also delays writes to unrelated keys, it expires
// within 200 ms once a write is waiting for it, unless its owner keeps renewing it.
package reserve
