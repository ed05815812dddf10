package ring

// Keeps reports whether partition p owns the same hash slots in both tables. A reader uses it to
// detect that the partition was split during a read. before must be the table that was loaded
// before the partition was chosen, and now the table that was loaded after the value was read. The
// value may be returned to the client only if the result is true.
//
// A read waits until its partition's replica is up to date, but that does not prove that the
// partition still owns the key. For example:
//
//   - A reader finds that key k belongs to partition 1.
//   - A split moves k's slot to the new partition 4, where a client overwrites k.
//   - The reader looks up k in partition 1, and finds the old value or none at all.
//
// Partition 1 now has fewer slots than before, so Keeps returns false.
func Keeps(before, now *Table, p int) bool {
	// Tables are immutable, so equal pointers mean that nothing has changed. A partition beyond
	// before.Len() was created in the meantime.
	return before == now || (p < before.Len() && before.ranges[p] == now.ranges[p])
}
