package store

// roots is the decoded value of an entry that holds a large collection. It locates the collection's
// trees in a node heap. The encoding is as follows, with optional fields in brackets:
//
//	bytes u64 │ main root u32 │ count u32 │ [members root u32] │ [saved i64] │ [far heap number u16]
type roots struct {
	bytes int64 // total size of the nodes in both trees
	saved int64 // bytes saved by compressing the elements
	// These fields are grouped so that the compiler can keep roots in registers, as with Meta.
	treeRoots
	far uint16 // 0, or the number of another table's node heap; see far.go
}

// treeRoots holds the roots of a collection's two trees, and the number of elements in the main tree.
type treeRoots struct{ main, count, members uint32 }

const (
	maxRootsSize = 30
	rootsAt      = 8 // offset of the main root
	membersAt    = 16
	savedAt      = 20
)

// readRoots decodes v. The length of v determines which optional fields are present.
func readRoots(v []byte) (r roots) {
	required := v[:membersAt]
	r.bytes = rootsBytes(required)
	r.main = le.Uint32(required[rootsAt:])
	r.count = le.Uint32(required[rootsAt+4:])
	if len(v) >= savedAt {
		r.members = le.Uint32(v[membersAt:])
	}
	r.saved = rootsSaved(v)
	r.far = farOf(v)
	return r
}

// farOf returns readRoots(v).far.
func farOf(v []byte) uint16 {
	// All other fields are 4 or 8 bytes long, so two extra bytes must be the far heap number.
	if len(v)%4 == 0 {
		return 0
	}
	return le.Uint16(v[len(v)-2:])
}

// encode returns the encoding of r, which it builds in dst. It omits the optional fields that are not needed.
func (r *roots) encode(dst *[maxRootsSize]byte, kind uint8) []byte {
	le.PutUint64(dst[:], uint64(r.bytes))
	le.PutUint32(dst[rootsAt:], r.main)
	le.PutUint32(dst[rootsAt+4:], r.count)
	le.PutUint32(dst[membersAt:], r.members)
	le.PutUint64(dst[savedAt:], uint64(r.saved))
	size := membersAt
	switch {
	case r.saved != 0: // saved has a fixed offset, so the members root must be present too
		size = savedAt + 8
	case kind == KindSorted || r.members != 0:
		size = savedAt
	}
	if r.far != 0 {
		le.PutUint16(dst[size:], r.far)
		size += 2
	}
	return dst[:size]
}

// treeBytes returns the size of the trees that belong to a value about to be stored, or zero if the
// value is not a large collection.
func treeBytes(value []byte, m *Meta) int64 {
	if !m.tree {
		return 0
	}
	return rootsBytes(value)
}

// rootsBytes returns readRoots(v).bytes.
func rootsBytes(v []byte) int64 { return int64(le.Uint64(v)) }

// rootsSaved returns readRoots(v).saved.
func rootsSaved(v []byte) int64 {
	if len(v) < savedAt+8 {
		return 0
	}
	return int64(le.Uint64(v[savedAt:]))
}

// holdsNoTrees reports whether the encoded roots v refer neither to a tree nor to another table's
// node heap. That is their state after Collection.takeTrees, which clears all roots together.
func holdsNoTrees(v []byte) bool { return le.Uint32(v[rootsAt:]) == 0 && farOf(v) == 0 }

// each calls fn with the root of each non-empty tree.
func (r *roots) each(fn func(ref uint32)) {
	if r.main != 0 {
		fn(r.main)
	}
	if r.members != 0 {
		fn(r.members)
	}
}

// A collection is stored in one of two forms: as a packed value, which is a single byte string
// inside its entry, or as B+trees. It is converted to trees when it outgrows a packed value, and
// Close converts it back once it has become small enough.
//
// The form must depend only on the number and size of the elements and on packedLimit. This is
// because the form determines the order in which hashes, sets and scans return elements, and that
// order must be the same on all replicas.

// maxRepackCount is the maximum number of elements in a large collection that is converted back to
// a packed value. The packed value must also fit in half of packedLimit. Both bounds are well below
// those for growing, so that a collection does not keep switching between the two forms.
const maxRepackCount = 32

// grow converts the collection from a packed value to trees.
func (c *Collection) grow() {
	c.large = true
	c.owns = true
	for i := range c.packed.len() {
		c.insertNew(c.packed.elem(i))
	}
	c.packed = nil
}

// insertNew inserts an element that is not yet in the collection into the trees.
func (c *Collection) insertNew(e []byte) {
	switch o := c.main.order; o {
	case byPosition:
		c.main.seek(int(c.main.count), &c.p)
		c.main.insert(&c.p, c.stored(e), 0)
	case byScore:
		c.moveMember(e)
	default:
		x := target{o.numberOf(e), o.keyOf(e)}
		c.main.find(&x, &c.p, true)
		c.main.insert(&c.p, c.stored(e), uint8(x.key))
		c.addToIndex(e)
	}
}

// pack converts the collection from trees to a packed value if it is small enough. It must have at
// most maxRepackCount elements.
func (c *Collection) pack() {
	n := int(c.main.count)
	size := 0
	var w walk
	for i := range n {
		e := c.storedAt(i, &w)
		size += len(e) + c.savedBy(e)
	}
	if packedSize(n, size) > c.packedLimit()/2 {
		return
	}
	if n == 0 {
		c.drop()
		return
	}
	to := newPackedWriter(c.scratch(), n, size)
	for i := range n {
		to.add(c.raw(i, &w))
	}
	c.drop()
	c.setPacked(to.v)
}

// drop releases the trees, which c must own, and leaves the collection empty.
func (c *Collection) drop() {
	r := c.roots()
	c.main.log.dropRoots(c.main.nodes, &r)
	c.setRoots(roots{})
	c.release()
	c.large = false
	c.owns = false
	c.packed = nil
}
