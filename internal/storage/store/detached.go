package store

// DetachedValue is a large collection on its way into a table. It has no key, and does not change when its
// original does. Example:
//
//	v := store.DetachValue(&e)             // e's stripe is locked
//	t.Offer(7, v)
//	s.PutOffered(h, key, 7, meta)   // s is a stripe of t
//	t.Withdraw(7)
//	v.Close()
//
// The time of these steps does not depend on the number of elements.
type DetachedValue struct {
	table *Table // its only entry has the empty key
}

func newDetachedValue() *DetachedValue { return &DetachedValue{New(Options{Stripes: 1})} }

// DetachValue returns the value of an entry that Find has returned.
func DetachValue(e *Entry) *DetachedValue {
	v := newDetachedValue()
	v.table.Stripe(0).PutCopy(v.table.Hash(nil), nil, e, Meta{})
	return v
}

// NewDetachedValue returns a value that Load fills. Its memory counts for t.
func (t *Table) NewDetachedValue() *DetachedValue {
	v := newDetachedValue()
	t.stripes[0].Lock()
	defer t.stripes[0].Unlock()
	v.table.loadNodes = t.nodes
	t.nodes.lend()
	return v
}

// DetachValueFor is DetachValue for a large collection that t will keep. If the nodes do not count for t's
// Memory, as those that a script has made, it copies all elements. No stripe of t may be locked.
func (t *Table) DetachValueFor(e *Entry) *DetachedValue {
	if e.nodes.mem == t.mem {
		return DetachValue(e)
	}
	v := t.NewDetachedValue()
	var f flattener
	for f.add(e); len(f.waiting) > 0; {
		part := f.read()
		if err := v.Load(&part); err != nil {
			panic(err) // this package has written it
		}
	}
	return v
}

// Load adds a part that the TableView of a DetachedValue has returned.
func (v *DetachedValue) Load(e *Entry) error {
	return v.table.Load(&Entry{Value: e.Value, Kind: e.Kind, Part: e.Part})
}

// NewView returns a view with the value as its only entry.
func (v *DetachedValue) NewView() *TableView { return v.table.NewView() }

// entry fills e with the value, and reports whether there is one.
func (v *DetachedValue) entry(e *Entry) bool {
	s, h := v.table.LockKey(nil)
	defer s.Unlock()
	return s.Find(h, nil, e)
}

// MaxBytes returns an upper bound of the value's size in a file: its size in memory without compression.
func (v *DetachedValue) MaxBytes() int64 {
	var e Entry
	v.entry(&e)
	return e.Bytes()
}

// Close gives up the value. Call it once.
func (v *DetachedValue) Close() {
	v.table.Close()
	if nodes := v.table.loadNodes; nodes != nil {
		nodes.takeBack()
	}
}

// Offer lets PutOffered find a value by a number, until Withdraw.
func (t *Table) Offer(number uint64, v *DetachedValue) { t.offered.Store(number, v) }

// Withdraw ends an Offer.
func (t *Table) Withdraw(number uint64) { t.offered.Delete(number) }

// PutOffered sets key to the value that the table was offered with this number. It returns false if
// there is none of the kind in m.
func (s *Stripe) PutOffered(h uint64, key []byte, number uint64, m Meta) bool {
	var e Entry
	if v, ok := s.table.offered.Load(number); !ok || !v.(*DetachedValue).entry(&e) || e.Kind != m.Kind {
		return false
	}
	s.PutCopy(h, key, &e, m)
	return true
}

// Large reports whether the value is a collection with trees.
func (e *Entry) Large() bool { return e.nodes != nil }

// Shares reports whether one large collection is an unchanged copy of the other. Both entries must
// still be valid.
func (e *Entry) Shares(other *Entry) bool {
	if e.nodes == nil || e.nodes != other.nodes {
		return false
	}
	a := readRoots(e.Value)
	b := readRoots(other.Value)
	return a.main == b.main && a.members == b.members
}

// ElementBytes returns the average size of the elements of a large collection, and the size of any other value.
func (e *Entry) ElementBytes() int64 {
	if !e.Large() {
		return e.Bytes()
	}
	var c Collection
	c.view(e)
	return e.Bytes() / int64(max(c.total(), 1))
}

// Exceeds reports whether the value is a large collection with more than so many elements or bytes.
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

// AppendValue is Entry.AppendValue for the value.
func (v *DetachedValue) AppendValue(dst []byte) []byte {
	var e Entry
	v.entry(&e)
	return e.AppendValue(dst)
}
