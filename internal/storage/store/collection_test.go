package store

import (
	"slices"
	"testing"
)

// These tests use a Collection in the same way as a command does. They lock the stripe (the part of
// the table) that the key hashes to, and call Open, whose last argument tells whether the key
// already exists. Close stores the changes under the given version, whereas Discard abandons the
// collection. From(0) iterates over all elements in order, and Cut(i, j) removes the elements at
// indexes [i, j).

// A sorted set must still hold its members after it is closed and reopened, ordered by score and
// then by name. Removing the last member must delete the key, as in Redis.
func TestCollection_KeepsItsElements(t *testing.T) {
	table := New(Options{})
	defer table.Close()
	key := []byte("k")
	h := table.Hash(key)
	s := table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var c Collection
	c.Open(s, h, key, KindSorted, false)
	for member, score := range map[string]float64{"b": 2, "a": 2, "c": 1} {
		c.SetScore([]byte(member), score)
	}
	c.Close(Meta{Version: 1})
	c.Open(s, h, key, KindSorted, true)
	var order []string
	for _, e := range c.From(0) {
		order = append(order, string(e.Key))
	}
	if !slices.Equal(order, []string{"c", "a", "b"}) {
		t.Errorf("members = %v, want [c a b]", order)
	}
	// Remove all three members. Closing the empty collection must delete its key.
	c.Cut(0, 3)
	c.Close(Meta{Version: 2})
	if s.Find(h, key, new(Entry)) {
		t.Error("the key still exists after all elements were removed, want it to be deleted")
	}
}

// Changing a member's score must move it to its new position in the sorted set.
func TestCollection_MemberMovesWithItsScore(t *testing.T) {
	table := New(Options{})
	defer table.Close()
	key := []byte("k")
	h := table.Hash(key)
	s := table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var c Collection
	c.Open(s, h, key, KindSorted, false)
	for i, member := range []string{"a", "b", "c"} {
		c.SetScore([]byte(member), float64(i))
	}
	c.SetScore([]byte("a"), 9)
	var order []string
	for _, e := range c.From(0) {
		order = append(order, string(e.Key))
	}
	if !slices.Equal(order, []string{"b", "c", "a"}) {
		t.Errorf("members = %v, want [b c a]", order)
	}
	c.Discard()
}

// A large element stays at its address while its neighbors change, even if a view shares its node.
func TestCollection_DoesNotCopyALargeNeighbor(t *testing.T) {
	large := pattern(100_000)
	for _, kind := range []uint8{KindList, KindHash, KindSet, KindSorted} {
		table, _ := newTable(t, Options{})
		key := []byte("k")
		h := table.Hash(key)
		edit := func(exists bool, change func(c *Collection)) (address *byte) {
			s := table.Stripe(h)
			s.Lock()
			defer s.Unlock()
			var c Collection
			c.Open(s, h, key, kind, exists)
			defer c.Close(Meta{Version: 1})
			change(&c)
			return &c.storedAt(0, &c.walk)[0]
		}
		want := edit(false, func(c *Collection) {
			if kind == KindHash {
				c.Add(Element{Key: key, Value: large, ExpireAt: 5})
				c.SetExpiry(key, 6)
			} else {
				c.Add(Element{Key: large, Value: large})
			}
		})
		if kind == KindHash && edit(true, func(c *Collection) { c.SetExpiry(key, 7) }) != want {
			t.Error("changing the expiry time of a field moved its value")
		}
		view := table.NewView()
		for i := range 8 {
			small := Element{Key: counterKey(i), Score: float64(i - 4)}
			got := edit(true, func(c *Collection) {
				c.Add(small)
				if kind == KindList {
					c.Cut(1, 2)
				} else {
					c.Delete(small.Key)
				}
			})
			if got != want {
				t.Errorf("kind %d: adding and removing element %d moved its large neighbor", kind, i)
			}
		}
		view.Close()
		mustCheck(t, table)
	}
}
