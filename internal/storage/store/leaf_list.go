package store

// The leaf of a list is never searched, so the leaf needs no starts. The tag of an element is its
// length, and its offset is the sum of the tags before it. A long element has the tag longElement,
// and begins with its length:
//
//	elements  "ab", 300 bytes, "c"
//	tags      2 │ 255 │ 1
//	data      ab │ 300 u16, the 300 bytes │ c
//
// The last element ends where the data ends. So the length of an element above 64 KiB, which is
// alone in its leaf, is never read.
const (
	longElement = 255
	longHead    = 2 // bytes
)

// sizeOf returns the bytes that an element takes in the data of a leaf.
func (o order) sizeOf(e []byte) int {
	if o == byPlace && len(e) >= longElement {
		return longHead + len(e)
	}
	return len(e)
}

// appendListElement appends an element to the data of a leaf, and returns its tag.
func appendListElement(data, e []byte) (longer []byte, tag uint8) {
	if len(e) >= longElement {
		data = le.AppendUint16(data, uint16(len(e)))
	}
	return append(data, e...), uint8(min(len(e), longElement))
}

// listElem returns a view of element i, whose offset is start, and the offset of the next element.
func (n node) listElem(i, start int) (e []byte, next int) {
	data := n.at(byPlace.dataAt(n.len()), n.used())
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
// It adds up the lengths from the nearer end, unless a long element is among them.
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

// sumLengths adds up tags of one leaf, eight at a time. ok is false if an element is long.
func sumLengths(tags []byte) (sum int, ok bool) {
	const even = 0x00ff_00ff_00ff_00ff
	var sums, long uint64 // sums has four sums of 16 bits
	for ; len(tags) >= 8; tags = tags[8:] {
		w := load8(tags)
		sums += w&even + w>>8&even
		long |= zeros(^w)
	}
	for _, tag := range tags {
		sums += uint64(tag)
		long |= (uint64(tag) + 1) >> 8
	}
	return int(sums * 0x0001_0001_0001_0001 >> 48), long == 0
}
