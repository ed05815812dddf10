package request

// A cursor of the native protocol has the partition above CursorBits. Package dataset defines the bits below, and
// sets bit 34 unless all of them are 0.
//
// JavaScript clients such as node-redis 4 convert cursors to numbers, which are exact only below 2^53. With
// larger cursors they would scan for ever. So RESP clients get the upper bits of the partition in the last bits
// of the offset, which are 0 in those partitions. A cursor keeps its meaning when the number of partitions grows.
//
//	                      52        48 47 35  34 33     9 8            0
//	partitions 0 to 31    partition   | tag | 1 | offset                  as in the native protocol
//	other partitions      partition%32| tag | 0 | offset | partition/32
const (
	// CursorBits is the number of bits below the partition in a scan cursor: see docs/protocol.md.
	CursorBits = 48

	maxCursor     = 1<<53 - 1
	lowPartitions = 32
	spareBits     = 9 // 32 << 9 is ring.Slots
	spareMask     = 1<<spareBits - 1
	begunBit      = 1 << 34
)

// CursorPartition returns the partition of a scan cursor.
func CursorPartition(cursor uint64) int { return int(cursor >> CursorBits) }

// CursorSpare returns how many of the lowest bits must be 0 in the native cursors of a partition.
func CursorSpare(partition int) int {
	if partition < lowPartitions {
		return 0
	}
	return spareBits
}

// respCursor returns the cursor for a RESP client. It is at most maxCursor.
func respCursor(native uint64) uint64 {
	high := uint64(CursorPartition(native) / lowPartitions)
	if high == 0 {
		return native
	}
	return native&maxCursor&^begunBit&^spareMask | high
}

// nativeCursor is the inverse of respCursor.
func nativeCursor(cursor uint64) uint64 {
	high := cursor & spareMask
	if cursor&begunBit != 0 || high == 0 {
		return cursor
	}
	native := cursor&^spareMask | high*lowPartitions<<CursorBits
	if native&(begunBit-1) != 0 {
		native |= begunBit
	}
	return native
}
