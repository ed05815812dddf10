package request

import "github.com/prakashpandey/vegadb/internal/base/clusterversion"

// A cursor of the native protocol has this layout. Package dataset explains the tag and the offset, which are
// both 0 at the start of a partition.
//
//	63     48 47 35  34 33     0
//	partition | tag | 1 | offset
//
// RESP clients convert cursors to numbers and back. JavaScript keeps 53 bits, but Lua's tostring keeps only 14
// digits. So they get a short cursor of 46 bits, which leaves out the last bits of the offset. Its 44 bits of
// content are:
//
//	                      43  42 30 29     26 25   18 17     0
//	partitions 0 to 15    0 | tag | partition | offset
//	other partitions      1 | tag | partition         | offset
//
// A 1 is inserted as bit 8 and a 0 as bit 34, which tells a short cursor from a wide one. Nodes return wide
// cursors before cluster version 4, and always accept them. See docs/decisions/0155.
//
//	                      52        48 47 35  34 33     9 8            0
//	partitions 0 to 31    partition   | tag | 1 | offset                  as in the native protocol
//	other partitions      partition%32| tag | 0 | offset | partition/32   at most 127
const (
	// CursorBits is the number of bits below the partition in a scan cursor: see docs/protocol.md.
	CursorBits = 48
	// OffsetBits is the number of bits of the offset in a scan cursor.
	OffsetBits = 34

	offsetMask = 1<<OffsetBits - 1
	begunBit   = 1 << OffsetBits
	tagShift   = OffsetBits + 1
	tagMask    = 1<<(CursorBits-tagShift) - 1

	shortBit      = 1 << 8
	highBit       = 1 << 43 // of the content of a short cursor
	placeBits     = 30      // for the partition and the offset in that content
	lowPartitions = 16
	lowSpare      = OffsetBits - (placeBits - 4)
	highSpare     = OffsetBits - (placeBits - 12)

	maxCursor      = 1<<53 - 1
	widePartitions = 32
	wideSpareMask  = 1<<9 - 1
)

// CursorPartition returns the partition of a scan cursor.
func CursorPartition(cursor uint64) int { return int(cursor >> CursorBits) }

// CursorSpare returns how many of the lowest bits must be 0 in a native cursor of a partition, so that a RESP
// client can get it.
func CursorSpare(partition int) int {
	if partition < lowPartitions {
		return lowSpare
	}
	return highSpare
}

// respCursor returns the cursor for a RESP client.
func respCursor(native uint64, v clusterversion.Version) uint64 {
	partition := CursorPartition(native)
	switch {
	case native == 0, v < clusterversion.V4 && partition < widePartitions:
		return native
	case v < clusterversion.V4:
		return native&maxCursor&^begunBit&^wideSpareMask | uint64(partition/widePartitions)
	}
	place := (uint64(partition)<<OffsetBits | native&offsetMask) >> CursorSpare(partition)
	content := (native>>tagShift&tagMask)<<placeBits | place
	if partition >= lowPartitions {
		content |= highBit
	}
	return insertBit(insertBit(content, shortBit), begunBit) | shortBit
}

// nativeCursor is the inverse of respCursor.
func nativeCursor(cursor uint64) (native uint64) {
	switch high := cursor & wideSpareMask; {
	case cursor&begunBit != 0 || high == 0:
		return cursor
	case cursor&shortBit == 0:
		native = cursor&^wideSpareMask | high*widePartitions<<CursorBits
	default:
		content := removeBit(removeBit(cursor, begunBit), shortBit)
		spare := lowSpare
		if content&highBit != 0 {
			spare = highSpare
		}
		place := content % (1 << placeBits) << spare
		native = place>>OffsetBits<<CursorBits | (content>>placeBits&tagMask)<<tagShift | place&offsetMask
	}
	if native&offsetMask != 0 {
		native |= begunBit
	}
	return native
}

// insertBit makes room for a bit, which is given as a mask, by shifting it and all higher bits to the left.
func insertBit(x, bit uint64) uint64 { return x&^(bit-1)<<1 | x&(bit-1) }

// removeBit is the inverse of insertBit.
func removeBit(x, bit uint64) uint64 { return x>>1&^(bit-1) | x&(bit-1) }
