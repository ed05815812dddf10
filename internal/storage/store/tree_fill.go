package store

// filler builds a B+tree bottom-up from elements that are supplied in order. It produces full nodes
// and copies each element into a node only once. Call add for each element, which emits leaves as
// they fill up, and then call end to build the levels above them.
//
// For example, with at most 256 children per node, 600 leaves are divided among three parents of
// 200 children each, and a root is then placed above those three.
type filler struct {
	*tree
	row []child // the nodes of the level under construction
	// These fields buffer the leaf under construction. data holds the concatenated elements, and
	// starts holds their offsets. tags holds one byte per element: the low byte of its sort number,
	// which speeds up lookups in trees that are sorted by hash, or its length in a list. The leaves
	// of a list (order byPosition) omit the starts, since the lengths imply them.
	data   []byte
	starts []int
	tags   []uint8
	key    uint64 // sort number of the leaf's first element
}

// add appends the next element. number is the 64-bit value by which the tree sorts it (see
// order.numberOf).
func (f *filler) add(e []byte, number uint64) {
	if l := len(f.starts); l > 0 && f.order.leafSize(l+1, len(f.data)+f.order.sizeOf(e)) > maxLeafSize {
		f.endLeaf()
	}
	if len(f.starts) == 0 {
		f.key = number
	}
	f.starts = append(f.starts, len(f.data))
	tag := uint8(number)
	if f.order == byPosition {
		f.data, tag = appendListElement(f.data, e)
	} else {
		f.data = append(f.data, e...)
	}
	f.tags = append(f.tags, tag)
}

// endLeaf allocates a leaf for the buffered elements, appends it to f.row, and empties the buffers.
func (f *filler) endLeaf() {
	l := len(f.starts)
	o := f.order
	ref, n := f.newNode(o.leafSize(l, len(f.data)))
	n.setLen(l)
	n.setUsed(len(f.data))
	copy(n.at(leafHead, o.tags()*l), f.tags)
	for i := 0; i < l && o != byPosition; i++ {
		n.setStart(o, l, i, f.starts[i])
	}
	copy(n.at(o.dataAt(l), len(f.data)), f.data)
	if o.storesNumber(len(f.data)) {
		le.PutUint64(n.storedNumber(o), f.key)
	}
	f.row = append(f.row, child{f.key, ref, uint32(l)})
	f.count += uint32(l)
	f.data = f.data[:0]
	f.starts = f.starts[:0]
	f.tags = f.tags[:0]
}

// end writes the last leaf and builds the inner nodes. The tree must have been empty before the
// first call to add.
func (f *filler) end() {
	if len(f.starts) > 0 {
		f.endLeaf()
	}
	for level := 1; len(f.row) > 1; level++ {
		children := f.row
		parents := (len(children) + maxChildren - 1) / maxChildren
		// Reuse the slice. Each parent overwrites a child that has already been copied into a
		// parent.
		f.row = f.row[:0]
		for i := range parents {
			// Divide the children evenly, so that the last parent is not left nearly empty.
			group := children[i*len(children)/parents : (i+1)*len(children)/parents]
			ref, _ := f.newInner(group, len(group)+1, level)
			f.row = append(f.row, child{group[0].key, ref, uint32(sumOf(group))})
		}
	}
	if len(f.row) > 0 {
		f.root = f.row[0].ref
	}
}
