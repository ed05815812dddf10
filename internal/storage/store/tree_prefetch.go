package store

import (
	"bytes"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// PrefetchAtOnce is the greatest number of elements for PrefetchElements.
const PrefetchAtOnce = 16

// prefetchFrom is the number of elements from which on a tree is probably not in the processor's cache.
const prefetchFrom = 32 << 10

// descent is one of several searches that go down a tree together.
type descent struct {
	at           node
	hash, lo, hi uint64 // see path
}

// PrefetchElements loads the memory that searches for these fields or members in the collection at
// key will read. A single search waits for memory on each level of the tree; here, the waits of all
// overlap. It takes the lock itself and changes nothing.
func (t *Table) PrefetchElements(h uint64, key []byte, elements [][]byte) {
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	b := s.shard.blockOf(h, key)
	if b.p == nil {
		return
	}
	kind := b.kind()
	if IsBlob(kind) {
		return
	}
	r := b.roots()
	s.shard.nodesOf(&r).prefetchElements(r, orders[kind], elements, 1)
}

// Prefetch is PrefetchElements for the arguments of one command. It looks at every step-th
// argument, and at PrefetchAtOnce of them at most.
func (c *Collection) Prefetch(args [][]byte, step int) {
	if c.large && len(args) > 2*step {
		c.main.nodes.prefetchElements(c.roots(), c.main.order, args, step)
	}
}

func (h *nodeHeap) prefetchElements(r roots, o order, elements [][]byte, step int) {
	if o == byScore {
		r.main = r.members
		o = byField
	}
	if r.count < prefetchFrom || !o.hashed() {
		return
	}
	var scratch [PrefetchAtOnce]descent
	all := scratch[:min(len(elements)/step, len(scratch))]
	for i := range all {
		all[i] = descent{at: h.node(r.main), hash: elementHash(elements[i*step]), hi: ^uint64(0)}
	}
	for range h.node(r.main).level() {
		for i := range all {
			d := &all[i]
			prefetch.Lines(unsafe.Pointer(&d.at.children()[max(guess(d.hash, d.lo, d.hi, d.at.len())-4, 0)]), 3)
		}
		for i := range all {
			all[i].down(h)
		}
	}
	for i := range all {
		all[i].inLeaf(o)
	}
}

// inLeaf loads the element. If the leaf does not have it, inLeaf loads the neighbours with which an
// insertion compares it.
func (d *descent) inLeaf(o order) {
	n := d.at
	lines := 2
	pos := bytes.IndexByte(n.at(leafHead, n.len()), uint8(d.hash))
	if pos < 0 {
		pos = max(guess(d.hash, d.lo, d.hi, n.len())-nearBy/2, 0)
		lines = 4
	}
	prefetch.Lines(unsafe.Pointer(unsafe.SliceData(n.elem(o, pos))), lines)
}

// down goes to the child that probably has the element.
func (d *descent) down(nodes *nodeHeap) {
	kids := d.at.children()
	i := d.at.childNear(d.hash, d.lo, d.hi)
	if i > 0 {
		d.lo = kids[i].key
	}
	if i+1 < d.at.len() {
		d.hi = kids[i+1].key
	}
	lines := 1
	if d.at.level() == 1 {
		lines = 4 // tags and starts
	}
	d.at = nodes.node(kids[i].ref)
	prefetch.Lines(d.at.p, lines)
}
