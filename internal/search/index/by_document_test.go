package index

import (
	"math/rand/v2"
	"testing"
)

func TestByDocument_AgreesWithAMapAndStaysSmall(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for _, steps := range []int{10, 300, 5000} {
		var c byDocument[int]
		model := map[uint32]int{}
		for range steps {
			doc := r.Uint32N(1000)
			model[doc] = r.IntN(5)
			c.set(doc, model[doc])
		}
		for doc := range uint32(1001) {
			if got := c.get(doc); got != model[doc] {
				t.Fatalf("after %d steps, get(%d) = %d, want %d", steps, doc, got, model[doc])
			}
		}
		if size := len(c.dense) + len(c.sparse); size > 3*len(model) {
			t.Errorf("%d documents use %d elements, want at most three for each", len(model), size)
		}
	}
}
