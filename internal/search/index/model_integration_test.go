//go:build integration || long

package index

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// The test alternates random writes with random queries, and compares the matches and scores with
// the model. It then deletes the documents and checks that the index has not leaked any terms or
// memory.
func TestIndex_AgreesWithAModelWhileDocumentsChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := newIndex(t, modelSchema)
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		hashes := map[string]hash{"anchor": {"t": "zz"}} // keeps the mean length above 0
		x.Set("anchor", 0, hashes["anchor"], math.MaxInt64)
		for range 3 {
			for range rapid.SampledFrom([]int{3, 20, 120}).Draw(t, "writes") {
				id := random.IntN(150)
				key := strconv.Itoa(id)
				delete(hashes, key)
				if random.IntN(6) == 0 {
					x.Delete(key)
					continue
				}
				h := randomHash(random)
				// Use slots 1 to 3, so that the anchor is alone in slot 0 and survives the
				// deletions below. A document whose n is "many" is invalid, so the model omits it.
				x.Set(key, 1+id%3, h, math.MaxInt64)
				if h["n"] != "many" {
					hashes[key] = h
				}
			}
			m := newModel(hashes)
			m.checkQuery(t, x, m.drawClause(t, 3))
			m.checkQuery(t, x, m.drawClause(t, 1))
		}
		for _, key := range x.Keys(func(slot int) bool { return slot > 0 }) {
			x.Delete(key)
		}
		// Only the anchor is left, so the index must equal one that never held anything else.
		fresh := newIndex(t, modelSchema)
		fresh.Set("anchor", 0, hashes["anchor"], math.MaxInt64)
		if got, want := contentOf(x), contentOf(fresh); got != want {
			t.Fatalf("after deleting all but one document, the index has %s, want %s", got, want)
		}
		x.Delete("anchor")
		if x.bytes != 0 || x.postings != 0 {
			t.Fatalf("an empty index has %d bytes and %d postings, want none", x.bytes, x.postings)
		}
	})
}
