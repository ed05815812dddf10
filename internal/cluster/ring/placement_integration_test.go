//go:build integration || long

package ring

import (
	"testing"
)

// This test measures the benefit of passing the current placement to Place, compared with plain
// consistent hashing. Run it with -v to print the figures quoted in
// docs/design/sharding.md.
func TestPlace_IsEvenAndMovesTheMinimum(t *testing.T) {
	const partitions, replicas, tries = 256, 3, 20
	for _, n := range []int{3, 4, 6, 10, 20, 50} {
		var movedPlain, movedPlace, worstPlain, worstPlace int
		minPlain := partitions
		maxPlain := 0
		minPlace := partitions
		maxPlace := 0
		for try := range tries {
			// Shift the range of node IDs, so that each try hashes to a different circle.
			members := equalMembers(n+1+try, 1)[try:]
			before := placeByHashing(members[:n], partitions, replicas)
			after := placeByHashing(members, partitions, replicas)
			movedPlain += moved(before, after)
			worstPlain = max(worstPlain, moved(before, after))
			held, _ := counts(after)
			minPlain = min(minPlain, minCount(held))
			maxPlain = max(maxPlain, maxCount(held))

			before = Place(members[:n], partitions, replicas, nil)
			after = Place(members, partitions, replicas, before)
			movedPlace += moved(before, after)
			worstPlace = max(worstPlace, moved(before, after))
			held, _ = counts(after)
			minPlace = min(minPlace, minCount(held))
			maxPlace = max(maxPlace, maxCount(held))
		}
		share := partitions * replicas / (n + 1)
		t.Logf("adding a node to %2d nodes (a share of 1/%d is %d replicas): plain consistent hashing "+
			"moves %d (at worst %d) and nodes hold %d to %d; Place moves %d (at worst %d) and nodes hold %d to %d",
			n, n+1, share, movedPlain/tries, worstPlain, minPlain, maxPlain, movedPlace/tries,
			worstPlace, minPlace, maxPlace)
		if worstPlace > share+1 || maxPlace-minPlace > 1 {
			t.Errorf("adding a node to %d nodes: Place moved up to %d replicas for a share of %d, and "+
				"nodes hold %d to %d; want differences of at most 1", n, worstPlace, share, minPlace, maxPlace)
		}
	}
}
