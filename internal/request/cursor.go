package request

// A scan cursor records where a SCAN continues. It has three parts:
//   - The partition is the shard of the keyspace that is being scanned.
//   - The offset is a position in that partition's hash table.
//   - The tag is a fingerprint of the table that produced the offset. Every replica iterates in its
//     own order, so if the scan continues on another node or after a restart, the tag does not
//     match and the partition is scanned again from its start.
//
// Cursors come in two formats, native and short. The server and its own binary protocol use
// the native format, in which everything below the partition is 0 at the start of a partition:
//
//	63     48 47 35  34 33     0
//	partition | tag | 1 | offset
//
// Redis (RESP) clients often convert a cursor to a floating-point number and back. JavaScript
// preserves 53 bits, but Lua's tostring preserves only 14 decimal digits. RESP clients therefore
// receive a short, 46-bit cursor that omits the low bits of the offset. Nothing is lost, because a
// page of results always ends at an offset in which those bits are 0. A short cursor has 44 bits of
// content:
//
//	                      43  42 30 29     26 25   18 17     0
//	partitions 0 to 15    0 | tag | partition | offset
//	other partitions      1 | tag | partition         | offset
//
// For example, partition 2 needs only 4 bits, which leaves 26 for the 34-bit offset. The low 8 bits
// are omitted, so offset 0x300 is stored as 3. Partition 100 needs the 12-bit field, so 16 bits are
// omitted.
//
// The other two bits mark a short cursor: a 1 is inserted as bit 8, and a 0 as bit 34. Any other
// number starts the scan from the beginning. See docs/design/table.md.
const (
	// CursorBits is the number of bits below the partition number in a native scan cursor. See
	// docs/protocol.md.
	CursorBits = 48
	// OffsetBits is the width of the offset in a native scan cursor.
	OffsetBits = 34

	// These constants describe the native format. startedBit (bit 34) is clear only at the start of
	// a partition.
	offsetMask = 1<<OffsetBits - 1
	startedBit = 1 << OffsetBits
	tagShift   = OffsetBits + 1
	tagMask    = 1<<(CursorBits-tagShift) - 1

	shortBit = 1 << 8
	// highBit is set in a short cursor's content for partitions 16 and up.
	highBit = 1 << 43
	// positionBits is the number of content bits shared by the partition and the offset.
	positionBits  = 30
	lowPartitions = 16
	// lowSpare and highSpare are the numbers of low offset bits that a short cursor omits when the
	// partition number takes 4 and 12 bits, respectively.
	lowSpare  = OffsetBits - (positionBits - 4)
	highSpare = OffsetBits - (positionBits - 12)

	shortBits = 46
	// maxCursor is the largest number that SCAN accepts as a cursor.
	maxCursor = 1<<53 - 1
)

// CursorPartition returns the partition number in a native scan cursor.
func CursorPartition(cursor uint64) int { return int(cursor >> CursorBits) }

// A proxy executes KEYS with keys-only scans whose cursors refer to a point-in-time view on the
// leader. Such a cursor has no tag, and its offset identifies the view:
//
//	63     48 47  34 33    0
//	partition |  0  |  view
//
// View 1 opens a new view. A node that no longer has the requested view returns that cursor too, so
// that the proxy starts the partition over. To a node of release 0.6.0, it is an ordinary cursor whose
// tag does not match.
const newView = 1

// IsViewCursor reports whether a native cursor refers to a view.
func IsViewCursor(cursor uint64) bool { return cursor&startedBit == 0 && cursor&offsetMask != 0 }

// ViewCursor returns a cursor for a view of the partition that is derived from the given hash.
func ViewCursor(partition int, hash uint64) uint64 {
	return uint64(partition)<<CursorBits | max(hash&offsetMask, newView+1)
}

// NewViewCursor returns the cursor that opens a view of the partition.
func NewViewCursor(partition int) uint64 { return uint64(partition)<<CursorBits | newView }

// StartsPartition reports whether a native cursor is at the start of its partition.
func StartsPartition(cursor uint64) bool { return cursor&(1<<CursorBits-1) == 0 }

// CursorSpare returns the number of low offset bits that a short cursor omits for the given
// partition. These bits must be 0 in any native cursor that is to be returned to a RESP client.
func CursorSpare(partition int) int {
	if partition < lowPartitions {
		return lowSpare
	}
	return highSpare
}

// respCursor converts a native cursor to the short format for RESP clients.
func respCursor(native uint64) uint64 {
	if native == 0 {
		return 0
	}
	partition := CursorPartition(native)
	// Concatenate the partition and the offset, and drop enough low bits to fit them in
	// positionBits.
	position := (uint64(partition)<<OffsetBits | native&offsetMask) >> CursorSpare(partition)
	content := (native>>tagShift&tagMask)<<positionBits | position
	if partition >= lowPartitions {
		content |= highBit
	}
	// Insert the two format bits: a 1 as bit 8, and a 0 as bit 34.
	return insertBit(insertBit(content, shortBit), startedBit) | shortBit
}

// nativeCursor is the inverse of respCursor.
func nativeCursor(cursor uint64) (native uint64) {
	if cursor>>shortBits != 0 || cursor&(startedBit|shortBit) != shortBit {
		return 0
	}
	// Remove the format bits, and restore the omitted offset bits as zeros.
	content := removeBit(removeBit(cursor, startedBit), shortBit)
	spare := lowSpare
	if content&highBit != 0 {
		spare = highSpare
	}
	position := content % (1 << positionBits) << spare
	native = position>>OffsetBits<<CursorBits | (content>>positionBits&tagMask)<<tagShift | position&offsetMask
	// A short cursor does not store startedBit, but a nonzero offset implies it.
	if native&offsetMask != 0 {
		native |= startedBit
	}
	return native
}

// insertBit inserts a zero bit into x at the position given by the mask bit, shifting the bits at
// and above that position to the left.
func insertBit(x, bit uint64) uint64 { return x&^(bit-1)<<1 | x&(bit-1) }

// removeBit is the inverse of insertBit.
func removeBit(x, bit uint64) uint64 { return x>>1&^(bit-1) | x&(bit-1) }
