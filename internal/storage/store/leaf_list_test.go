package store

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// A large list is a B+tree whose leaves hold the elements. A leaf encodes an element differently
// once it reaches longElement (255) bytes; see leaf_list.go. This test applies random edits with
// lengths around that boundary, and compares the list with a slice.
// TestCollections_BehaveLikeSlices does not cover this case, because its leaves are too small to
// hold a long element together with others.
func TestList_ShortAndLongElementsShareLeaves(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	// x is a table with a single list. x.do opens the list, calls a function and stores the result.
	x := newBenchCollection(KindList)
	defer x.table.Close()
	// One element in twelve has one of these lengths. The last does not fit in 16 bits, and needs a
	// leaf of its own.
	lengths := []int{0, 1, 16, 253, longElement - 1, longElement, longElement + 1, 257, 700, 1<<16 + 5}
	element := func() []byte {
		n := rng.IntN(20)
		if rng.IntN(12) == 0 {
			n = lengths[rng.IntN(len(lengths))]
		}
		return bytes.Repeat([]byte{byte(rng.Uint32())}, n)
	}
	want := make([][]byte, 500)
	for i := range want {
		want[i] = element()
	}
	x.do(func(c *Collection) { c.Fill(len(want), func(i int) Element { return Element{Value: want[i]} }) })
	for step := range 2000 {
		x.do(func(c *Collection) {
			// Edit the head, the tail or a random position with equal probability.
			at := []int{0, len(want) - 1, rng.IntN(len(want))}[rng.IntN(3)]
			e := element()
			switch choice := rng.IntN(8); {
			case choice < 2:
				c.Replace(at, e)
				want[at] = e
			case choice < 4 && len(want) > 200:
				to := min(at+1+rng.IntN(4), len(want))
				c.Cut(at, to)
				want = slices.Delete(want, at, to)
			default:
				at += rng.IntN(2)
				c.Insert(at, e)
				want = slices.Insert(want, at, e)
			}
			// Compare the whole list only on every tenth step.
			for i := 0; i < len(want) && step%10 == 0; i++ {
				if got := c.At(i).Value; !bytes.Equal(got, want[i]) || c.Len() != len(want) {
					t.Fatalf("step %d: element %d of %d is %.20q, want %.20q in a list of length %d",
						step, i, c.Len(), got, want[i], len(want))
				}
			}
		})
	}
}
