package rdb

import (
	"bytes"
	"slices"
)

// Equal reports whether two values have the same content. It ignores differences that can
// legitimately exist between a server and its replica:
//
//   - The order of elements in anything but a list or stream.
//   - Stream consumers without pending entries, because a server does not always replicate them.
//   - A stream's Producers, which each server expires by its own clock.
func (v *Value) Equal(w *Value) bool {
	switch {
	case v.Type != w.Type:
		return false
	case v.Type == String:
		return bytes.Equal(withoutCount(v.Text), withoutCount(w.Text))
	case v.Type == Module:
		return v.Module.equal(w.Module)
	case v.Type == StreamType:
		return v.Stream.equal(w.Stream)
	}
	a := v.Elements
	b := w.Elements
	if v.Type != List {
		a = slices.Clone(a)
		b = slices.Clone(b)
		byKey := func(x, y Element) int { return bytes.Compare(x.Key, y.Key) }
		slices.SortFunc(a, byKey)
		slices.SortFunc(b, byKey)
	}
	return slices.EqualFunc(a, b, func(x, y Element) bool {
		return x.Score == y.Score && x.ExpireAt == y.ExpireAt &&
			bytes.Equal(x.Key, y.Key) && bytes.Equal(x.Value, y.Value)
	})
}

// withoutCount returns text with the cached cardinality cleared if it is a HyperLogLog, and
// unchanged otherwise. The cache is not part of the content, so it must not affect a comparison.
// The layout is "HYLL", encoding u8, 3 unused bytes, count u64, registers.
func withoutCount(text []byte) []byte {
	if len(text) < 16 || string(text[:4]) != "HYLL" {
		return text
	}
	text = slices.Clone(text)
	clear(text[8:16])
	return text
}

func (s *Stream) equal(t *Stream) bool {
	sameEntry := func(x, y StreamEntry) bool {
		return x.ID == y.ID && slices.EqualFunc(x.Fields, y.Fields, bytes.Equal)
	}
	sameGroup := func(x, y Group) bool {
		// Some server versions cap the read counter at the number of entries ever added to the
		// stream.
		sameRead := min(x.Read, int64(s.Added)) == min(y.Read, int64(s.Added))
		return sameRead && bytes.Equal(x.Name, y.Name) && x.Last == y.Last && x.hasSamePending(&y)
	}
	sameHeader := s.Last == t.Last && s.MaxDeleted == t.MaxDeleted && s.Added == t.Added
	return sameHeader && slices.EqualFunc(s.Entries, t.Entries, sameEntry) &&
		slices.EqualFunc(sortedGroups(s), sortedGroups(t), sameGroup)
}

func sortedGroups(s *Stream) []Group {
	return slices.SortedFunc(slices.Values(s.Groups), func(x, y Group) int { return bytes.Compare(x.Name, y.Name) })
}

// hasSamePending reports whether two groups have the same pending entries. Owners are compared by
// name, because consumer indexes may differ.
func (g *Group) hasSamePending(h *Group) bool {
	return slices.EqualFunc(g.Pending, h.Pending, func(x, y Pending) bool {
		return x.ID == y.ID && x.Delivered == y.Delivered && x.Count == y.Count &&
			bytes.Equal(g.ownerOf(x), h.ownerOf(y))
	})
}

// ownerOf returns the name of the consumer that owns a pending entry, or nil if it has no owner.
func (g *Group) ownerOf(p Pending) []byte {
	if p.Consumer == NoConsumer {
		return nil
	}
	return g.Consumers[p.Consumer].Name
}
