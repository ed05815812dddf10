package store

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// These tests cover how a large sorted set avoids storing long members twice. The set consists of
// two B+trees: the main tree is ordered by score, and the members tree is ordered by the member's
// hash. For a long member, the members tree holds only a stub, consisting of the hash, the score
// and a locator, a prefix of the member that helps to find it in the main tree. Long locators share
// a reference-counted prefix, which is stored in the members tree under a number. Neither stubs nor
// shared prefixes have a key, so both are called keyless elements. See stub.go for details.
//
// The hard cases are hash collisions and members with long common prefixes, so the tests construct
// those deliberately. A small set is packed into a single value and has no stubs. openLocked(table,
// "z", fn) calls fn with the sorted set at key "z".

// colliding returns a 32-byte prefix that resets elementHash to a state that does not depend on id.
// Appending the same non-empty suffix to any two such prefixes produces a hash collision.
func colliding(id int) string {
	return fmt.Sprintf("%024d", id) + string(le.AppendUint64(nil, 0xd6e8feb86659fd93))
}

// testMember returns the i'th member of a sequence that exercises every case in stub.go.
func testMember(i int) []byte {
	id := i / 10
	long := strings.Repeat("p", 70)
	return []byte([...]string{
		fmt.Sprint(id),
		fmt.Sprint(id, long),
		fmt.Sprint(long, id),
		fmt.Sprint(long, id%3, long, id),
		fmt.Sprint(long[:id%60], id),          // short, but sorted among long members
		strings.Repeat("p", id%300),           // the empty member, and prefixes of other members
		fmt.Sprint(long[:60], id, long),       // locator is nearly as long as a short member
		colliding(id) + long,                  // long members with equal hashes
		colliding(id) + "s",                   // short members with equal hashes
		fmt.Sprint(colliding(id%3), long, id), // shared prefixes with equal numbers
	}[i%10])
}

// checkMembers verifies that the members tree of a large sorted set is consistent with its main
// tree.
func checkMembers(t testing.TB, c *Collection) {
	t.Helper()
	members := c.members
	members.count = uint32(members.nodes.node(members.root).total())
	checkTree(t, &members)

	imbalance := map[uint64]int{} // by shared prefix: number of stubs minus the reference count
	var p path
	for members.seek(0, &p); members.stepToNextLeaf(&p); p.pos++ {
		e := members.elem(&p)
		if number, ok := prefixNumberOf(e); ok {
			imbalance[number]++
		} else if e[0] == keyless && !isStub(e) {
			imbalance[byName.numberOf(e)] -= max(int(le.Uint32(e[keylessHead:])), 1)
		}
	}
	for number, n := range imbalance {
		if n != 0 {
			t.Fatalf("reference count of shared prefix %#x is off by %d", number, n)
		}
	}

	want := allElements(c)
	slices.SortFunc(want, func(a, b Element) int {
		return cmp.Or(cmp.Compare(elementHash(a.Key), elementHash(b.Key)), bytes.Compare(a.Key, b.Key))
	})
	middle := elementHash(want[len(want)/2].Key)
	for _, from := range []uint64{0, middle} {
		want = slices.DeleteFunc(want, func(e Element) bool { return elementHash(e.Key) < from })
		var got []Element
		for position, e := range c.ByHash(from) {
			if position != elementHash(e.Key) {
				t.Fatalf("ByHash returned %q at position %#x, want the position to be its hash", e.Key, position)
			}
			got = append(got, e)
		}
		sameMember := func(a, b Element) bool { return bytes.Equal(a.Key, b.Key) && cmp.Compare(a.Score, b.Score) == 0 }
		if !slices.EqualFunc(got, want, sameMember) {
			t.Fatalf("ByHash(%#x) returned %d members:%s\nwant %d:%s",
				from, len(got), describe(got), len(want), describe(want))
		}
	}
}

// FuzzSortedSet compares a sorted set with a slice-based model. Each pair of input bytes selects a
// member and an operation.
func FuzzSortedSet(f *testing.F) {
	smallNodes(f)
	for _, stride := range []int{1, 7, 10, 13} {
		var seed []byte
		for i := range 60 {
			seed = append(seed, byte(i%40*stride+2), byte(i/3))
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, ops []byte) {
		table := New(Options{Stripes: 1})
		defer table.Close()
		want := newSliceModel(KindSorted)
		for ; len(ops) >= 2; ops = ops[2:] {
			member, op := testMember(int(ops[0])), ops[1]
			openLocked(table, "z", func(c *Collection) {
				c.PackLargerSortedSets = op&4 != 0
				// The low two bits of op select the operation: 0 and 1 set score 0, 2 sets score 1,
				// and 3 deletes the member.
				if score := float64(op % 4 / 2); op%4 < 3 {
					c.SetScore(member, score)
					want.setScore(member, score)
				} else {
					c.Delete(member)
					want.delete(member)
				}
				if got := allElements(c); !equalElements(got, want.elements) {
					t.Fatalf("set contains%s\nwant%s", describe(got), describe(want.elements))
				}
				if c.large && c.Len() > 0 {
					checkMembers(t, c)
				}
			})
		}
	})
}

func TestSortedSet_SurvivesCollisionsOfAllKinds(t *testing.T) {
	long := strings.Repeat("p", 64)
	a, b := colliding(1)+long, colliding(2)+long
	if elementHash([]byte(a)) != elementHash([]byte(b)) {
		t.Fatal("test setup is broken: the two members have different hashes, want a collision")
	}
	table := New(Options{Stripes: 1})
	defer table.Close()
	openLocked(table, "z", func(c *Collection) {
		// Force tree form, because a packed set has no stubs.
		c.grow()
		for _, member := range []string{"", b, a, a + "1", a + "2", b + "1", b + "2"} {
			c.SetScore([]byte(member), 0)
			checkMembers(t, c)
		}
		if _, ok := c.Get([]byte(colliding(3) + long)); ok {
			t.Error("Get found an absent member whose hash matches another member's stub")
		}
		// The empty member has the same key in the members tree as a stub, so its hash must stay
		// reserved.
		c.Delete(nil)
		if c.addStub(elementHash(nil), nil, c.encodeElement([]byte(a), nil, 0)) ||
			c.retainPrefix(elementHash(nil), nil) {
			t.Error("a keyless element was allowed to use the empty member's hash")
		}
	})
}

// A packed sorted set is limited to 1 KiB, or to 4 KiB with PackLargerSortedSets, which is enough
// for 20 or 81 members of 50 bytes.
func TestSortedSet_StaysPackedUpToItsLimit(t *testing.T) {
	for larger, want := range map[bool]int{false: 20, true: 81} { // each member uses 50 bytes
		table := New(Options{Stripes: 1})
		openLocked(table, "z", func(c *Collection) {
			c.PackLargerSortedSets = larger
			for !c.large {
				c.SetScore(fmt.Appendf(nil, "%040d", c.Len()), 0)
			}
			if got := c.Len() - 1; got != want {
				t.Errorf("with PackLargerSortedSets %v, %d members stayed packed, want %d", larger, got, want)
			}
			// Remove enough members for the set to be packed again.
			c.Cut(min(want/2, maxRepackCount), c.Len())
		})
		openLocked(table, "z", func(c *Collection) {
			if c.large {
				t.Errorf("with PackLargerSortedSets %v, a set of %d members is still a tree, want it to "+
					"be packed again", larger, c.Len())
			}
		})
		table.Close()
	}
}
