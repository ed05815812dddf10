// Package reserve lets an optimistic job keep other writes away from its keys, or from whole partitions.
// So every job ends, however often its keys are written.
//
//	keys := &reserve.Keys{Names: names, Home: partition}
//	table.Add(keys)
//	<-keys.Turn()
//	defer keys.Release()
//
// Writers ask Table.OwnerOf before they write. A reservation of keys is for progress only: the checks in
// the log entry still decide. A reservation of partitions also protects a job that lists keys, because no
// version shows that a key was created.
//
// Reservations are in the memory of a partition's leader, and end after five seconds at the latest. One of
// partitions delays writes to other keys, so it ends within 200 ms of the first write that waits.
package reserve
