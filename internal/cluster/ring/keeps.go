package ring

// Keeps reports whether partition p owns the same slots in both tables, in which case a value read
// from it may be returned to the client. before must be the table that was loaded before the
// partition was chosen, and now the table that was loaded after the value was read.
//
// The check is needed because a read barrier covers a partition rather than a slot. If a split has
// moved the key's slot in the meantime, the new partition may hold a newer value, and the parent
// may have deleted its entry.
func Keeps(before, now *Table, p int) bool {
	// Tables are immutable, so equal pointers mean that nothing has changed. A partition beyond
	// before.Len() was created in the meantime.
	return before == now || (p < before.Len() && before.ranges[p] == now.ranges[p])
}
