package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// This file tests Collection, which implements hashes, sets, sorted sets, lists and streams,
// against sliceModel, a plain slice of elements with the same operations.
//
// A collection has two forms: it is packed into a single value while it is small, and becomes a
// B+tree when it is large. A stream also has a side, a second ordered map for metadata such as
// consumer groups. A view is a point-in-time image of the table, which is read in steps while
// writes continue.
//
// Every change follows the same pattern as a command. It locks the key's stripe, calls Open(stripe,
// hash, key, kind, exists), modifies the elements, and calls Close to store the result. Runs with
// an odd seed enable compression. suite.Size(a, b) is a by default, and b under the "long" build
// tag.

// smallNodes lowers the node size limits for the duration of a test, so that a few elements produce
// deep trees.
func smallNodes(t testing.TB) {
	oldLeafSize := maxLeafSize
	oldChildren := maxChildren
	oldPackedSize := maxPackedSize
	t.Cleanup(func() { maxLeafSize, maxChildren, maxPackedSize = oldLeafSize, oldChildren, oldPackedSize })
	maxLeafSize = 160
	maxChildren = 8
	maxPackedSize = 100
}

// collectionModel holds a table under test together with its expected contents.
type collectionModel struct {
	*testing.T
	rng      *rand.Rand
	mem      *Memory
	table    *Table
	want     map[string]*sliceModel
	views    []runningView
	c        Collection
	keySpace int // number of distinct element keys
	deleting bool
	op       uint64
}

// runningView is an open view together with the contents that it must return.
type runningView struct {
	view   *TableView
	want   map[string]*sliceModel
	loaded *Table // receives the entries read from the view
}

// modelNames lists the keys in the model. The first letter of each determines its kind.
var modelNames = []string{"h0", "h1", "s0", "z0", "z1", "l0", "l1", "x0"}

func kindOfName(name string) uint8 {
	return map[byte]uint8{'h': KindHash, 's': KindSet, 'z': KindSorted, 'l': KindList, 'x': KindStream}[name[0]]
}

func newCollectionModel(t *testing.T, seed uint64) *collectionModel {
	m := &collectionModel{T: t, rng: rand.New(rand.NewPCG(seed, 7)), mem: memoryWith(seed%2 == 1),
		want: map[string]*sliceModel{}}
	m.table = New(Options{Memory: m.mem, Stripes: 2})
	m.keySpace = 30 + m.rng.IntN(1500)
	return m
}

// step changes one random collection, and occasionally performs an operation on the whole table.
// The model alternates between growing and shrinking phases, so that collections change form in
// both directions.
func (m *collectionModel) step() {
	m.op++
	if m.rng.IntN(500) == 0 {
		m.deleting = !m.deleting
	}
	// Toggle the packed limit, so that sorted sets are used with a limit other than the one they
	// were written with.
	if m.rng.IntN(1000) == 0 {
		m.c.PackLargerSortedSets = !m.c.PackLargerSortedSets
	}
	m.change(modelNames[m.rng.IntN(len(modelNames))])
	// The thresholds are cumulative weights out of 4000. For example, 12 steps in 4000 compare the
	// table with the model, and one clears it. Most steps match no case.
	switch n := m.rng.IntN(4000); {
	case n < 12:
		m.compare(m.table, m.want)
	case n < 20 && len(m.views) < 3:
		want := map[string]*sliceModel{}
		for name, p := range m.want {
			want[name] = p.clone()
		}
		m.views = append(m.views, runningView{m.table.NewView(), want, New(Options{Stripes: 1})})
	case n < 60 && len(m.views) > 0:
		m.readView(m.rng.IntN(len(m.views)))
	case n < 70:
		m.table.Compact()
	case n < 100:
		m.table.Sweep(0, 50)
	case n < 104:
		name := modelNames[m.rng.IntN(len(modelNames))]
		m.locked(name, func(s *Stripe, h uint64) { s.Delete(h, []byte(name)) })
		delete(m.want, name)
	case n < 108:
		name := modelNames[m.rng.IntN(len(modelNames))]
		m.locked(name, func(s *Stripe, h uint64) { s.SetMeta(h, []byte(name), Meta{ExpireAt: 1 << 40, Kind: kindOfName(name)}) })
	case n < 116:
		m.copy()
	case n == 116:
		m.table.Clear()
		clear(m.want)
	}
}

// copy copies a collection to the other key of the same kind, either directly or through a second
// table.
func (m *collectionModel) copy() {
	from := []string{"h0", "z0", "l0"}[m.rng.IntN(3)]
	to := from[:1] + "1"
	p := m.want[from]
	if p == nil {
		return
	}
	t := m.table
	t.LockAll()
	defer t.UnlockAll()
	put := func(into *Table, key string, e *Entry) {
		h := into.Hash([]byte(key))
		into.Stripe(h).PutCopy(h, []byte(key), e, Meta{Version: m.op})
	}
	var e Entry
	h := t.Hash([]byte(from))
	t.Stripe(h).Find(h, []byte(from), &e)
	if m.rng.IntN(2) == 0 {
		other := New(Options{Stripes: 1})
		defer other.Close()
		put(other, "x", &e)
		h := other.Hash([]byte("x"))
		if m.rng.IntN(2) == 0 { // modify the copy
			p = p.clone()
			m.c.Open(other.Stripe(h), h, []byte("x"), p.kind, true)
			m.changeOnce(&m.c, p)
			m.c.Close(Meta{})
		}
		if !other.Stripe(h).Find(h, []byte("x"), &e) {
			return // the last element was deleted
		}
		defer func() { m.want[from] = p }()
	}
	put(t, to, &e)
	// Write the source key too, so that both keys hold any change made in the other table.
	put(t, from, &e)
	m.want[to] = p.clone()
}

func (m *collectionModel) locked(name string, fn func(s *Stripe, h uint64)) {
	h := m.table.Hash([]byte(name))
	s := m.table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	fn(s, h)
}

// key returns a random element key. One in ten is about 250 bytes long, near the limit of a
// one-byte length.
func (m *collectionModel) key() []byte {
	key := fmt.Appendf(nil, "f%d", m.rng.IntN(m.keySpace))
	if key[len(key)-1] == '7' {
		key = append(key, strings.Repeat("x", int(key[len(key)-2])%100+200)...)
	}
	return key
}

// value returns a random value, which is usually short but sometimes larger than a leaf. With
// compression enabled, some values begin with compressedMark to test that they are not misread.
func (m *collectionModel) value() []byte {
	n := m.rng.IntN(40)
	if m.rng.IntN(60) == 0 {
		n = m.rng.IntN(3000)
	}
	if m.rng.IntN(2000) == 0 {
		n = 100_000
	}
	if m.mem.Compresses() && m.rng.IntN(4) == 0 {
		return []byte(compressedMark[:m.rng.IntN(3)] + strings.Repeat("text", m.rng.IntN(60)))
	}
	return bytes.Repeat([]byte{byte('a' + m.rng.IntN(26))}, n)
}

// change applies one to three random changes to a collection.
func (m *collectionModel) change(name string) {
	p := m.want[name]
	if p == nil {
		p = newSliceModel(kindOfName(name))
	}
	m.locked(name, func(s *Stripe, h uint64) {
		m.c.Open(s, h, []byte(name), p.kind, m.want[name] != nil)
		for range 1 + m.rng.IntN(3) {
			m.changeOnce(&m.c, p)
		}
		if m.c.Len() != len(p.elements) {
			m.Fatalf("%s has %d elements, want %d", name, m.c.Len(), len(p.elements))
		}
		if m.rng.IntN(300) == 0 { // simulate a command that ends by deleting the key
			m.c.Detach()
			s.Delete(h, []byte(name))
			if got := allElements(&m.c); !equalElements(sorted(p.kind, got), sorted(p.kind, p.elements)) {
				m.Fatal("the elements of a detached collection changed when its key was deleted")
			}
			m.c.Discard()
			delete(m.want, name)
			return
		}
		changed := m.c.Changed()
		// Shift the version to cover the different widths of the header's version field.
		m.c.Close(Meta{Version: m.op << m.rng.IntN(50)})
		// As in Redis, an empty collection is deleted unless it is a stream.
		if len(p.elements) == 0 && p.kind != KindStream {
			delete(m.want, name)
		} else if changed {
			m.want[name] = p
		}
	})
}

func (m *collectionModel) changeOnce(c *Collection, p *sliceModel) {
	// Delete in 40% of the changes during a growing phase, and in 70% during a shrinking phase.
	del := m.rng.IntN(10) < 4 || (m.deleting && m.rng.IntN(10) < 5)
	switch {
	case p.kind == KindList:
		m.changeList(c, p, del)
	case p.kind == KindStream && len(p.side.elements) > 0 && m.rng.IntN(200) == 0:
		m.cut(c.Side(), p.side)
	case p.kind == KindStream && m.rng.IntN(2) == 0:
		m.changeKeyed(c.Side(), p.side, del)
	case (p.kind == KindSorted || p.kind == KindStream) && len(p.elements) > 0 && m.rng.IntN(100) == 0:
		m.cut(c, p)
	default:
		m.changeKeyed(c, p, del)
	}
}

func (m *collectionModel) changeKeyed(c *Collection, p *sliceModel, del bool) {
	key := m.key()
	if p.kind == KindSorted {
		key = testMember(m.rng.IntN(m.keySpace))
	}
	switch {
	case del:
		if got, want := c.Delete(key), p.delete(key); got != want {
			m.Fatalf("Delete(%q) = %v, but the model returned the opposite", key, got)
		}
	case p.kind == KindSorted:
		score := float64((m.rng.IntN(100) - 50) * m.rng.IntN(2)) // half of the members share the score 0
		if got, want := c.SetScore(key, score), p.setScore(key, score); got != want {
			m.Fatalf("SetScore(%q) = %v, but the model returned the opposite", key, got)
		}
	case p.kind == KindHash && m.rng.IntN(3) == 0:
		m.expireFields(c, p, key)
	default:
		var value []byte
		if p.kind != KindSet {
			value = m.value()
		}
		if got, want := c.Set(key, value), p.set(key, value); got != want {
			m.Fatalf("Set(%q) = %v, but the model returned the opposite", key, got)
		}
	}
}

// expireFields sets or clears a field's expiry time, checks the number of expired fields, and
// occasionally removes them.
func (m *collectionModel) expireFields(c *Collection, p *sliceModel, key []byte) {
	at := int64(m.rng.IntN(100))
	i, ok := p.find(key)
	if c.SetExpiry(key, at) != ok {
		m.Fatalf("SetExpiry(%q) = %v, but the model expects the opposite", key, !ok)
	}
	if ok {
		p.elements[i].ExpireAt = at
	}
	now := int64(m.rng.IntN(100))
	expired := func(e Element) bool { return e.ExpireAt != 0 && e.ExpireAt <= now }
	if got, want := c.Expired(now), p.count(expired); got != want {
		m.Fatalf("%d fields have expired, want %d", got, want)
	}
	if m.rng.IntN(50) == 0 {
		for !c.RemoveExpired(now, 3, func([]byte) {}) {
		}
		p.elements = slices.DeleteFunc(p.elements, expired)
	}
}

func (m *collectionModel) cut(c *Collection, p *sliceModel) {
	from := m.rng.IntN(len(p.elements))
	to := from + m.rng.IntN(len(p.elements)-from+1)
	c.Cut(from, to)
	p.elements = slices.Delete(p.elements, from, to)
}

func (m *collectionModel) changeList(c *Collection, p *sliceModel, del bool) {
	n := len(p.elements)
	// Choose the head, the tail or a random position with equal probability.
	at := [...]int{0, n, m.rng.IntN(n + 1)}[m.rng.IntN(3)]
	switch {
	case del && n > 0 && m.rng.IntN(100) == 0:
		m.cut(c, p)
	case del && n > 0:
		at = min(at, n-1)
		c.Cut(at, at+1)
		p.elements = slices.Delete(p.elements, at, at+1)
	case del:
	case at < n && m.rng.IntN(4) == 0:
		v := m.value()
		c.Replace(at, v)
		p.elements[at] = Element{Value: v}
	default:
		v := m.value()
		c.Insert(at, v)
		p.elements = slices.Insert(p.elements, at, Element{Value: v})
	}
}

// readView reads the next few entries from an open view. At the end of the view, it compares the
// loaded table with the model. Occasionally it closes the view early instead.
func (m *collectionModel) readView(n int) {
	r := &m.views[n]
	got := r.view.Next(nil)
	for i := range got {
		if err := r.loaded.Load(&got[i]); err != nil {
			m.Fatal(err)
		}
	}
	if len(got) > 0 && m.rng.IntN(20) > 0 {
		return
	}
	if len(got) == 0 {
		m.compare(r.loaded, r.want)
	}
	r.view.Close()
	r.loaded.Close()
	m.views = slices.Delete(m.views, n, n+1)
}

// compare checks the table's invariants, and compares the results of all read methods with the
// model.
func (m *collectionModel) compare(t *Table, want map[string]*sliceModel) {
	m.Helper()
	if err := t.check(); err != nil {
		m.Fatal(err)
	}
	if t.Len() != len(want) {
		m.Fatalf("table has %d entries, want %d", t.Len(), len(want))
	}
	for name, p := range want {
		h := t.Hash([]byte(name))
		s := t.Stripe(h)
		s.Lock()
		var c Collection
		c.Open(s, h, []byte(name), p.kind, true)
		m.compareOne(name, &c, p)
		if p.side != nil {
			m.compareOne(name+"'s side", c.Side(), p.side)
		}
		s.Unlock()
	}
}

func (m *collectionModel) compareOne(name string, c *Collection, p *sliceModel) {
	m.Helper()
	got := allElements(c)
	if c.large {
		checkTree(m, &c.main)
		if c.kind == KindHash {
			checkTree(m, &c.members)
		}
		if c.kind == KindSorted {
			checkMembers(m, c)
		}
		if n := p.count(func(e Element) bool { return e.ExpireAt != 0 }); c.kind == KindHash &&
			int(c.members.count) != n {
			m.Fatalf("%s has %d entries in its expiry index, want %d", name, c.members.count, n)
		}
	}
	if c.Len() != len(p.elements) || !equalElements(sorted(p.kind, got), sorted(p.kind, p.elements)) {
		m.Fatalf("%s after operation %d: got %d elements%s\nwant %d%s",
			name, m.op, c.Len(), describe(got), len(p.elements), describe(p.elements))
	}
	for i, e := range c.Back(len(got) - 1) {
		if !bytes.Equal(e.Key, got[i].Key) || !bytes.Equal(e.Value, got[i].Value) {
			m.Fatalf("%s: Back and From return different elements at index %d", name, i)
		}
	}
	if p.kind == KindList {
		return
	}
	for i, e := range got {
		if found, ok := c.Get(e.Key); !ok || !bytes.Equal(found.Value, e.Value) || found.Score != e.Score || found.ExpireAt != e.ExpireAt {
			m.Fatalf("%s: Get(%q) does not match the element returned by From (found: %v)", name, e.Key, ok)
		}
		if p.kind == KindSorted {
			if r, ok := c.Rank(e.Key); !ok || r != i {
				m.Fatalf("%s: Rank(%q) = %d, %v, want %d, true", name, e.Key, r, ok, i)
			}
		}
	}
	if _, ok := c.Get([]byte("absent")); ok {
		m.Fatalf("%s: Get found a key that was never added", name)
	}
	for _, orEqual := range []bool{false, true} {
		if score := float64(m.rng.IntN(110) - 55); p.kind == KindSorted {
			want := p.count(func(e Element) bool { return e.Score < score || (orEqual && e.Score == score) })
			if got := c.BelowScore(score, orEqual); got != want {
				m.Fatalf("%s: BelowScore(%v, %v) = %d, want %d", name, score, orEqual, got, want)
			}
		}
		if key := m.key(); p.kind == KindStream {
			want := p.count(func(e Element) bool {
				return bytes.Compare(e.Key, key) < 0 || (orEqual && bytes.Equal(e.Key, key))
			})
			if got := c.BelowKey(key, orEqual); got != want {
				m.Fatalf("%s: BelowKey(%q, %v) = %d, want %d", name, key, orEqual, got, want)
			}
		}
	}
}

// end deletes all keys and checks that no memory has leaked.
func (m *collectionModel) end() {
	m.compare(m.table, m.want)
	for _, r := range m.views {
		r.view.Close()
		r.loaded.Close()
	}
	for name := range m.want {
		m.locked(name, func(s *Stripe, h uint64) { s.Delete(h, []byte(name)) })
	}
	for m.table.nodes.sweep(1000) {
	}
	if n := m.table.nodes.bytes; n != 0 {
		m.Fatalf("node heap holds %d bytes after all keys were deleted, want 0", n)
	}
	m.table.Close()
	if n := m.mem.Used(); n != 0 {
		m.Fatalf("Used() = %d after Close, want 0", n)
	}
}
