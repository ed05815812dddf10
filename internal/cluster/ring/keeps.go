package ring

// Keeps reports whether partition p may still answer a read. before is the table of slots from
// before the partition was chosen, and now that from after the value was read.
//
// A read barrier is for a partition, not for a slot. If the partition has given the key's slot
// away since, the new one may have newer values, and the parent may have deleted its entry.
func Keeps(before, now *Table, p int) bool {
	return before == now || (p < before.Len() && before.ranges[p] == now.ranges[p])
}
