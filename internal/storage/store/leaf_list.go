package store

// This file implements the B+tree leaves that hold the elements of a large list. Other leaves store
// an offset and a one-byte tag for each element (see leaf.go). A list leaf is never bisected, so it
// saves space by omitting the offsets. Instead, each element's tag is its length, and its offset is
// the sum of the preceding tags. An element that is too long for a one-byte length has the tag
// longElement and is prefixed with its length:
//
//	elements  "ab", 300 bytes, "c"
//	tags      2 │ 255 │ 1
//	data      ab │ 300 u16, the 300 bytes │ c
//
// The last element always extends to the end of the data, so its length prefix is never read. A
// 16-bit prefix is therefore enough even for an element longer than 64 KiB, which is always alone
// in its leaf.
const (
	longElement = 255
	longHead    = 2 // size of the length prefix, in bytes
)

// sizeOf returns the number of bytes that e occupies in a leaf's element data.
func (o order) sizeOf(e []byte) int {
	if o == byPosition && len(e) >= longElement {
		return longHead + len(e)
	}
	return len(e)
}

// appendListElement appends e to the element data of a list leaf. It returns the extended data and
// the element's tag.
func appendListElement(data, e []byte) (extended []byte, tag uint8) {
	if len(e) >= longElement {
		data = le.AppendUint16(data, uint16(len(e)))
	}
	return append(data, e...), uint8(min(len(e), longElement))
}

// listElem returns element i, which begins at offset start, and the offset of the next element. The
// element aliases the leaf.
func (n node) listElem(i, start int) (e []byte, next int) {
	data := n.at(byPosition.dataAt(n.len()), n.used())
	switch tag := n.at(leafHead+i, 1)[0]; {
	case tag != longElement:
		next = start + int(tag)
	case i == n.len()-1:
		start += longHead
		next = len(data)
	default:
		start, next = start+longHead, start+longHead+int(le.Uint16(data[start:]))
	}
	return data[start:next:next], next
}

// listStart returns the offset of element i, or the end of the data if i is the number of elements.
// It sums the tags from the nearer end of the leaf. If they include a long element, it walks the
// elements from the beginning instead.
func (n node) listStart(i int) (start int) {
	tags := n.at(leafHead, n.len())
	if i <= len(tags)/2 {
		if sum, ok := sumLengths(tags[:i]); ok {
			return sum
		}
	} else if sum, ok := sumLengths(tags[i:]); ok {
		return n.used() - sum
	}
	for j := range i {
		_, start = n.listElem(j, start)
	}
	return start
}

// sumLengths returns the sum of some of a leaf's tags, processing eight at a time. ok is false if
// any of them is longElement.
func sumLengths(tags []byte) (sum int, ok bool) {
	const even = 0x00ff_00ff_00ff_00ff
	var sums, long uint64 // sums holds four 16-bit partial sums
	for ; len(tags) >= 8; tags = tags[8:] {
		w := load8(tags)
		// Add each pair of adjacent tags into one 16-bit lane.
		sums += w&even + w>>8&even
		// Inverting w turns a longElement tag (255) into a zero byte.
		long |= zeros(^w)
	}
	for _, tag := range tags {
		sums += uint64(tag)
		// Only the tag 255 carries into the ninth bit.
		long |= (uint64(tag) + 1) >> 8
	}
	// The multiplication adds the four partial sums together in the top 16 bits.
	return int(sums * 0x0001_0001_0001_0001 >> 48), long == 0
}
