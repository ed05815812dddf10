package store

// DetachedValue holds a large collection (one that is stored in trees) that is about to be inserted
// into a table. It has no key, and it is not affected by later changes to the collection that it
// was copied from. It lets a write refer to a collection by number instead of carrying all of its
// elements. A typical sequence is:
//
//	v := store.DetachValue(&e)    // e's stripe is locked
//	t.Offer(7, v)                 // 7 is a number chosen by the caller
//	s.PutOffered(h, key, 7, meta) // s is a stripe of t
//	t.Withdraw(7)
//	v.Close()
//
// None of these steps takes time proportional to the number of elements, because the copies share
// their tree nodes.
type DetachedValue struct {
	table *Table // has a single entry, with an empty key
}

func newDetachedValue() *DetachedValue { return &DetachedValue{New(Options{Stripes: 1})} }

// DetachValue returns a detached copy of the value of e, which must have been returned by Find.
func DetachValue(e *Entry) *DetachedValue {
	v := newDetachedValue()
	// No other goroutine can reach the new table yet, so its stripe is not locked.
	v.table.Stripe(0).PutCopy(v.table.Hash(nil), nil, e, Meta{})
	return v
}

// NewDetachedValue returns an empty value to be filled by Load. Its nodes are allocated from t's
// node heap and charged to t.
func (t *Table) NewDetachedValue() *DetachedValue {
	v := newDetachedValue()
	t.stripes[0].Lock()
	defer t.stripes[0].Unlock()
	v.table.loadNodes = t.nodes
	// Keep the node heap mapped until v is closed, even if t is cleared in the meantime.
	t.nodes.lend()
	return v
}

// DetachValueFor is like DetachValue, but for a large collection that will be stored in t. If the
// collection's nodes are not charged to t's Memory, as is the case for nodes created by a script,
// it copies all the elements instead of sharing the nodes. The caller must not hold any of t's
// stripe locks.
func (t *Table) DetachValueFor(e *Entry) *DetachedValue {
	if e.nodes.mem == t.mem {
		return DetachValue(e)
	}
	v := t.NewDetachedValue()
	var f flattener
	for f.add(e); len(f.queue) > 0; {
		part := f.read()
		if err := v.Load(&part); err != nil {
			panic(err) // this package encoded the part, so it must be valid
		}
	}
	return v
}

// Load adds one part of a collection, as returned by the TableView of another DetachedValue.
func (v *DetachedValue) Load(e *Entry) error {
	return v.table.Load(&Entry{Value: e.Value, Kind: e.Kind, Part: e.Part})
}

// NewView returns a view that contains the value as its only entry.
func (v *DetachedValue) NewView() *TableView { return v.table.NewView() }

// entry stores the value in e and reports whether there is one.
func (v *DetachedValue) entry(e *Entry) bool {
	s, h := v.table.LockKey(nil)
	defer s.Unlock()
	return s.Find(h, nil, e)
}

// MaxBytes returns an upper bound on the value's size in a file, which is its uncompressed size in
// memory.
func (v *DetachedValue) MaxBytes() int64 {
	var e Entry
	v.entry(&e)
	return e.Bytes()
}

// Close releases the value. It must be called exactly once.
func (v *DetachedValue) Close() {
	v.table.Close()
	if nodes := v.table.loadNodes; nodes != nil {
		nodes.endLoan()
	}
}

// Offer registers v under the given number, so that PutOffered can find it until Withdraw is
// called.
func (t *Table) Offer(number uint64, v *DetachedValue) { t.offered.Store(number, v) }

// Withdraw removes the value that Offer registered under the given number.
func (t *Table) Withdraw(number uint64) { t.offered.Delete(number) }

// PutOffered sets key to the value that was offered to the table under the given number. It returns
// false if there is no such value, or if its kind differs from m.Kind.
func (s *Stripe) PutOffered(h uint64, key []byte, number uint64, m Meta) bool {
	var e Entry
	if v, ok := s.table.offered.Load(number); !ok || !v.(*DetachedValue).entry(&e) || e.Kind != m.Kind {
		return false
	}
	s.PutCopy(h, key, &e, m)
	return true
}

// Large reports whether the value is a large collection, meaning one that is stored in trees.
func (e *Entry) Large() bool { return e.nodes != nil }

// Shares reports whether e and other are large collections with the same tree roots, which means
// that one is an unmodified copy of the other. Both entries must still be valid.
func (e *Entry) Shares(other *Entry) bool {
	if e.nodes == nil || e.nodes != other.nodes {
		return false
	}
	a := readRoots(e.Value)
	b := readRoots(other.Value)
	return a.main == b.main && a.members == b.members
}

// ElementBytes returns the average element size of a large collection. For any other value, it
// returns the size of the whole value.
func (e *Entry) ElementBytes() int64 {
	if !e.Large() {
		return e.Bytes()
	}
	var c Collection
	c.view(e)
	return e.Bytes() / int64(max(c.total(), 1))
}

// Exceeds reports whether the value is a large collection with more than the given number of
// elements or bytes.
func (e *Entry) Exceeds(elements, bytes int) bool {
	if !e.Large() {
		return false
	}
	var c Collection
	c.view(e)
	if c.total() > elements {
		return true
	}
	for i := range c.total() {
		bytes -= len(c.raw(i, &c.walk))
	}
	return bytes < 0
}

// AppendValue appends the encoded value to dst, in the same format as Entry.AppendValue.
func (v *DetachedValue) AppendValue(dst []byte) []byte {
	var e Entry
	v.entry(&e)
	return e.AppendValue(dst)
}
