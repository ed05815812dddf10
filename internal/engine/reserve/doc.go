// Package reserve lets an optimistic job keep other writes away from its keys, or from whole partitions. So every
// job ends, however often other clients write its keys.
//
//	keys := &reserve.Keys{Names: names, Partition: p}
//	table.Add(keys)
//	<-keys.Ready()
//	defer keys.Release()
//
// Writers ask Table.OwnerOf before they write. A reservation of keys only ensures progress: the checks in the log
// entry still decide whether the job commits. A reservation of partitions also protects a job that lists keys,
// because no version shows that a key was created.
//
// Reservations are in the memory of a partition's leader, and end after five seconds plus Keys.Extra. A reservation
// of partitions also delays writes to unrelated keys, so it ends within 200 ms of the first write that waits.
package reserve
