package store

// roots is the value of an entry whose collection has trees:
//
//	bytes u64 │ root u32 │ elements u32 │ [root of members u32] │ [saved i64] │ [number of another heap u16]
type roots struct {
	bytes                int64 // of the nodes of both trees
	saved                int64 // the bytes by which compression has shortened the elements
	main, count, members uint32
	far                  uint16 // see farHeap
}

const (
	rootsSize = 30
	rootsAt   = 8 // after bytes
	savedAt   = 20
)

func readRoots(v []byte) (r roots) {
	r.bytes = int64(le.Uint64(v))
	if len(v) >= savedAt+8 {
		r.saved = int64(le.Uint64(v[savedAt:]))
	}
	v = v[rootsAt:]
	r.main = le.Uint32(v)
	r.count = le.Uint32(v[4:])
	if len(v) >= 12 {
		r.members = le.Uint32(v[8:])
	}
	if len(v)%4 != 0 {
		r.far = le.Uint16(v[len(v)-2:])
	}
	return r
}

func (r *roots) append(dst []byte, kind uint8) []byte {
	dst = le.AppendUint64(dst, uint64(r.bytes))
	dst = le.AppendUint32(dst, r.main)
	dst = le.AppendUint32(dst, r.count)
	if kind == KindSorted || r.members != 0 || r.saved != 0 {
		dst = le.AppendUint32(dst, r.members)
	}
	if r.saved != 0 {
		dst = le.AppendUint64(dst, uint64(r.saved))
	}
	if r.far != 0 {
		dst = le.AppendUint16(dst, r.far)
	}
	return dst
}

// treeBytes returns the size of the trees of a value that is about to be stored.
func treeBytes(value []byte, m *Meta) int64 {
	if !m.tree {
		return 0
	}
	return readRoots(value).bytes
}

// each calls fn for the roots.
func (r *roots) each(fn func(ref uint32)) {
	if r.main != 0 {
		fn(r.main)
	}
	if r.members != 0 {
		fn(r.members)
	}
}

// A collection changes its form only by the number and size of its elements, because the order of
// hashes and sets depends on the form, and must be the same on all replicas. It becomes a tree when
// it has no room in a packed value, and a packed value in Close when it has become small enough.

const packCount = 32 // most elements of trees that become a packed value; it may then be packedMost/2 long

// grow makes trees of a packed value.
func (c *Collection) grow() {
	c.large = true
	c.owns = true
	for i := range c.packed.len() {
		c.insertNew(c.packed.elem(i))
	}
	c.packed = nil
}

// insertNew inserts an element, which is new, into the trees.
func (c *Collection) insertNew(e []byte) {
	o := c.main.order
	if o == byPlace {
		c.main.seek(int(c.main.count), &c.p)
		c.main.insert(&c.p, c.stored(e), 0)
		return
	}
	x := target{o.numberOf(e), o.keyOf(e)}
	c.main.find(&x, &c.p, true)
	c.main.insert(&c.p, c.stored(e), uint8(x.key))
	c.addToIndex(e)
}

// pack makes a packed value of trees if they are small enough.
func (c *Collection) pack() {
	n := int(c.main.count)
	if n > packCount {
		return
	}
	size := 0
	var w walk
	for i := range n {
		e := c.storedAt(i, &w)
		size += len(e) + c.savedBy(e)
	}
	if packedSize(n, size) > packedMost/2 {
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

// drop removes all elements from trees that c owns.
func (c *Collection) drop() {
	r := c.roots()
	c.main.log.dropRoots(c.main.nodes, &r)
	c.setRoots(roots{})
	c.release()
	c.large = false
	c.owns = false
	c.packed = nil
}
