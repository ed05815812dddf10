package ring

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests check that Place follows the rules in the package comment (distinct nodes, even
// zones, bounded load) and that it moves few replicas when nodes join or leave. A node's share is
// the fractional number of replicas that it would hold in a perfectly fair placement.

// testID returns a pseudorandom node ID that is derived from n.
func testID(n int) (id NodeID) {
	sum := sha256.Sum256(fmt.Append(nil, "node ", n))
	copy(id[:], sum[:])
	return id
}

// equalMembers returns n members of equal capacity, assigned round-robin to the given number of
// zones.
func equalMembers(n, zones int) []Member {
	members := make([]Member, n)
	for i := range members {
		members[i] = Member{ID: testID(i), Capacity: 1, Zone: fmt.Sprint("zone ", i%zones)}
	}
	return members
}

// drawMembers generates up to 24 members in up to 5 zones, with equal, similar or very different
// capacities. The IDs start at a random offset, so successive draws overlap only in part.
func drawMembers(t *rapid.T, label string) []Member {
	n := rapid.IntRange(1, 24).Draw(t, label)
	zones := rapid.IntRange(1, 5).Draw(t, label+" zones")
	capacity := rapid.SampledFrom([]*rapid.Generator[uint32]{
		rapid.Just[uint32](1), rapid.Uint32Range(8, 12), rapid.Uint32Range(0, 5), rapid.Uint32(),
	}).Draw(t, label+" capacities")
	first := rapid.IntRange(0, 10).Draw(t, label+" first")
	members := make([]Member, n)
	for i := range members {
		members[i] = Member{testID(first + i), capacity.Draw(t, "capacity"), fmt.Sprint(rapid.IntRange(1, zones).Draw(t, "zone"))}
	}
	return members
}

// counts returns the number of replicas and the number of preferred leaderships on each node.
func counts(placed [][]NodeID) (held, leaders map[NodeID]int) {
	held = map[NodeID]int{}
	leaders = map[NodeID]int{}
	for _, set := range placed {
		for i, id := range set {
			held[id]++
			if i == 0 {
				leaders[id]++
			}
		}
	}
	return held, leaders
}

// moved returns the number of replicas that are in after but not in before.
func moved(before, after [][]NodeID) int {
	count := 0
	for p := range after {
		for _, id := range after[p] {
			if !slices.Contains(before[p], id) {
				count++
			}
		}
	}
	return count
}

// leadersMoved returns the number of partitions whose preferred leader has changed.
func leadersMoved(before, after [][]NodeID) int {
	count := 0
	for p := range after {
		if before[p][0] != after[p][0] {
			count++
		}
	}
	return count
}

// checkRules fails the test unless placed satisfies the rules in the package comment.
func checkRules(t rapid.TB, members []Member, partitions, replicas int, placed [][]NodeID) {
	t.Helper()
	if len(placed) != partitions {
		t.Fatalf("%d partitions placed, want %d", len(placed), partitions)
	}
	zoneOf := map[NodeID]string{}
	zoneSize := map[string]int{}
	for _, m := range members {
		if _, duplicate := zoneOf[m.ID]; !duplicate {
			zoneOf[m.ID] = m.Zone
			zoneSize[m.Zone]++
		}
	}
	want := min(replicas, len(zoneOf))
	for p, set := range placed {
		seen := map[NodeID]bool{}
		inZone := map[string]int{}
		for _, id := range set {
			zone, member := zoneOf[id]
			if !member || seen[id] {
				t.Fatalf("partition %d is placed on %v, want distinct members only", p, set)
			}
			seen[id] = true
			inZone[zone]++
		}
		if len(set) != want {
			t.Fatalf("partition %d has %d replicas, want %d", p, len(set), want)
		}
		// Zones must be as even as possible: no zone with an unused node may have two replicas
		// fewer than another zone.
		for a := range zoneSize {
			for b, size := range zoneSize {
				if inZone[b] < size && inZone[a] > inZone[b]+1 {
					t.Fatalf("partition %d is spread unevenly: zone %q has %d replicas, but zone %q has "+
						"only %d on its %d nodes", p, a, inZone[a], b, inZone[b], size)
				}
			}
		}
	}
	held, leaders := counts(placed)
	pl := newPlacement(members, partitions, replicas)
	for _, n := range pl.nodes {
		if got, limit := held[n.id], boundedCeil(n.held.share); got > limit {
			t.Fatalf("node %v holds %d replicas, want at most %d (share %.3f)", n.id, got, limit, float(n.held.share))
		}
		if got := held[n.id]; got < n.held.floor() || got > n.held.ceil() {
			t.Fatalf("node %v holds %d replicas, want its share of %.3f, rounded up or down",
				n.id, got, float(n.held.share))
		}
		if got, limit := leaders[n.id], boundedCeil(n.leaderShare); got > limit {
			t.Fatalf("node %v is the preferred leader of %d partitions, want at most %d (share %.3f)",
				n.id, got, limit, float(n.leaderShare))
		}
	}
}

// boundedCeil returns ceil(1.15 × s), the maximum load of a node whose fair share is s.
func boundedCeil(s uint64) int { return shareCeil(mulDiv(s, 115, 100)) }

func float(share uint64) float64 { return float64(share) / float64(shareOne) }

func drawShape(t *rapid.T) (partitions, replicas int) {
	return rapid.SampledFrom([]int{1, 3, 8, 16, 64, 100}).Draw(t, "partitions"), rapid.IntRange(1, 5).Draw(t, "replicas")
}

func TestPlacement_SatisfiesItsRulesAfterAnyMembershipChange(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		partitions, replicas := drawShape(t)
		var placed [][]NodeID
		for step := range rapid.IntRange(1, 4).Draw(t, "steps") {
			members := drawMembers(t, fmt.Sprint("members ", step))
			placed = Place(members, partitions, replicas, placed)
			checkRules(t, members, partitions, replicas, placed)
			if again := Place(members, partitions, replicas, placed); !reflect.DeepEqual(again, placed) {
				t.Fatalf("a second call to Place moved %d replicas and %d preferred leaders, want none",
					moved(placed, again), leadersMoved(placed, again))
			}
			replicas = rapid.IntRange(1, 5).Draw(t, "replicas next")
		}
	})
}

func TestPlacement_AcceptsAnyCurrentPlacement(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		partitions, replicas := drawShape(t)
		members := drawMembers(t, "members")
		// Generate an arbitrary current placement, which may have too few or too many partitions
		// and replicas, duplicate nodes, and nodes that are not members.
		current := make([][]NodeID, rapid.IntRange(0, partitions+2).Draw(t, "known"))
		for p := range current {
			for range rapid.IntRange(0, 6).Draw(t, "replicas here") {
				current[p] = append(current[p], testID(rapid.IntRange(0, 40).Draw(t, "node")))
			}
		}
		placed := Place(members, partitions, replicas, current)
		checkRules(t, members, partitions, replicas, placed)
		if again := Place(members, partitions, replicas, placed); !reflect.DeepEqual(again, placed) {
			t.Fatal("a second call to Place changed the placement")
		}
	})
}

func TestPlacement_DoesNotDependOnTheOrderOfMembers(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		partitions, replicas := drawShape(t)
		before := drawMembers(t, "before")
		members := drawMembers(t, "members")
		shuffled := rapid.Permutation(members).Draw(t, "shuffled")
		current := Place(before, partitions, replicas, nil)
		if !reflect.DeepEqual(Place(members, partitions, replicas, current),
			Place(shuffled, partitions, replicas, current)) {
			t.Fatal("shuffling the members changed the placement")
		}
		if !reflect.DeepEqual(Place(members, partitions, replicas, current),
			Place(append(shuffled, members[0]), partitions, replicas, current)) {
			t.Fatal("listing a member twice changed the placement")
		}
	})
}

// When a node joins N equal nodes, little more than its share of 1/(N+1) of all replicas should
// move. When a node leaves, little more than the replicas that it held should move.
func TestPlacement_MembershipChangesMoveLittle(t *testing.T) {
	for _, zones := range []int{1, 3} {
		for n := 1; n <= 40; n++ {
			for _, partitions := range []int{64, 256} {
				const replicas = 3
				members := equalMembers(n+1, zones)
				before := Place(members[:n], partitions, replicas, nil)
				after := Place(members, partitions, replicas, before)
				// Below three nodes, a new node adds a replica to every partition. Those do not
				// count as moves.
				grown := len(after[0]) - len(before[0])
				got := moved(before, after) - grown*partitions
				all := replicas * partitions
				if n >= replicas && float64(got) > 1.35/float64(n+1)*float64(all) {
					t.Errorf("%d zones, %d partitions: adding a node to %d nodes moved %d of %d replicas, "+
						"which is %.2f times its share of 1/%d; want at most 1.35 times",
						zones, partitions, n, got, all, float64(got*(n+1))/float64(all), n+1)
				}
				// Now remove an arbitrary node.
				held, _ := counts(after)
				removed := members[n/2]
				shrunk := Place(slices.Delete(slices.Clone(members), n/2, n/2+1), partitions, replicas, after)
				// Besides the removed node's own replicas, tolerate a quarter as many again, plus
				// one for every two nodes.
				if got, limit := moved(after, shrunk), held[removed.ID]+held[removed.ID]/4+n/2; got > limit {
					t.Errorf("%d zones, %d partitions: removing one of %d nodes, which held %d replicas, "+
						"moved %d, want at most %d",
						zones, partitions, n+1, held[removed.ID], got, limit)
				}
			}
		}
	}
}

// Movement must also stay small after any sequence of joins and departures, and not only for a
// placement that was computed from scratch. The tolerances come from a run of 120,000 histories, in
// which at most 4 replicas moved unnecessarily, and the number of changed preferred leaders
// exceeded a node's share by at most 5.
func TestPlacement_MembershipChangesMoveLittleAfterAnyHistory(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		const replicas = 3
		partitions := rapid.SampledFrom([]int{64, 100, 256}).Draw(t, "partitions")
		n := rapid.IntRange(3, 20).Draw(t, "nodes")
		// Joining nodes take their IDs from 1000 upward, which avoids those of the initial members.
		next := 1000
		members := equalMembers(n, 1)
		placed := Place(members, partitions, replicas, nil)
		for range rapid.IntRange(1, 8).Draw(t, "steps") {
			before := placed
			n := len(members)
			if n > replicas && rapid.Bool().Draw(t, "one leaves") {
				at := rapid.IntRange(0, n-1).Draw(t, "which")
				held, _ := counts(before)
				had := held[members[at].ID]
				members = slices.Delete(members, at, at+1)
				placed = Place(members, partitions, replicas, before)
				if got := moved(before, placed); got > had+6 {
					t.Fatalf("removing one of %d nodes, which held %d replicas, moved %d, want at most %d",
						n, had, got, had+6)
				}
				continue
			}
			members = append(members, Member{ID: testID(next), Capacity: 1, Zone: "zone 0"})
			next++
			placed = Place(members, partitions, replicas, before)
			if got, all := moved(before, placed), partitions*replicas; got*(n+1)*100 > all*135 {
				t.Fatalf("adding a node to %d nodes moved %d of %d replicas, want at most 1.35 "+
					"times its share", n, got, all)
			}
			if got := leadersMoved(before, placed); got > partitions/(n+1)+8 {
				t.Fatalf("adding a node to %d nodes changed the preferred leader of %d of %d partitions, "+
					"want at most its share plus 8", n, got, partitions)
			}
		}
	})
}

// Nodes that run different versions must compute the same placement, so this test pins the digests
// of a few placements.
func TestPlacement_IsTheSameInEveryVersion(t *testing.T) {
	digest := func(placed [][]NodeID) string {
		h := sha256.New()
		for _, set := range placed {
			for _, id := range set {
				h.Write(id[:])
			}
			h.Write([]byte{';'})
		}
		return hex.EncodeToString(h.Sum(nil)[:8])
	}
	mixed := equalMembers(7, 3)
	for i := range mixed {
		mixed[i].Capacity = uint32(i + 1)
	}
	three := Place(equalMembers(3, 1), 64, 3, nil)
	for name, c := range map[string]struct {
		placed [][]NodeID
		want   string
	}{
		"one node":             {Place(equalMembers(1, 1), 64, 3, nil), "a9bd056a800e501e"},
		"three nodes":          {three, "030deffa9fae712b"},
		"a fourth joins":       {Place(equalMembers(4, 1), 64, 3, three), "ab1934c3c787de3c"},
		"seven in three zones": {Place(mixed, 128, 3, nil), "31615aae4955a707"},
		"twenty nodes":         {Place(equalMembers(20, 4), 256, 3, nil), "17a8d5ffff0e6719"},
	} {
		if got := digest(c.placed); got != c.want {
			t.Errorf("%s: placement digest = %s, want %s; nodes running different versions would disagree "+
				"on the placement", name, got, c.want)
		}
	}
}

// placeByHashing implements consistent hashing with bounded loads as published, as a baseline for
// Place. It processes the partitions in order, and puts each replica on the next node clockwise
// that is below ceil(1.15 × its share).
func placeByHashing(members []Member, partitions, replicas int) [][]NodeID {
	pl := newPlacement(members, partitions, replicas)
	out := make([][]NodeID, partitions)
	for p := range pl.sets {
		for n := range pl.walk(p) {
			if len(pl.sets[p]) < pl.replicas && pl.mayAdd(p, n) &&
				pl.nodes[n].held.count < boundedCeil(pl.nodes[n].held.share) {
				pl.add(p, n)
				out[p] = append(out[p], pl.nodes[n].id)
			}
		}
	}
	return out
}

// The expected figures for 20 nodes are quoted in docs/design/sharding.md.
func TestPlacement_HasTheDocumentedFigures(t *testing.T) {
	const partitions, replicas = 256, 3
	for _, c := range []struct{ nodes, minHeld, maxHeld int }{
		// Each row gives the number of nodes before one joins, and the range of replicas per node
		// afterward. For example, 4+1 nodes share 768 replicas, which is 153.6 each. Only the new
		// node's replicas may move, and it receives the lower number.
		{3, 192, 192}, {4, 153, 154}, {6, 109, 110}, {10, 69, 70}, {20, 36, 37}, {50, 15, 16},
	} {
		members := equalMembers(c.nodes+1, 1)
		before := Place(members[:c.nodes], partitions, replicas, nil)
		joined := Place(members, partitions, replicas, before)
		if got := moved(before, joined); got != c.minHeld {
			t.Errorf("adding a node to %d nodes moved %d replicas, want %d", c.nodes, got, c.minHeld)
		}
		held, _ := counts(joined)
		if minCount(held) != c.minHeld || maxCount(held) != c.maxHeld {
			t.Errorf("%d nodes hold %d to %d replicas each, want %d to %d",
				len(members), minCount(held), maxCount(held), c.minHeld, c.maxHeld)
		}
		left := Place(members[1:], partitions, replicas, joined)
		if got, want := moved(joined, left), held[members[0].ID]; got != want {
			t.Errorf("removing a node so that %d remain moved %d replicas, want %d", c.nodes, got, want)
		}
	}
}

func minCount(m map[NodeID]int) int {
	v := -1
	for _, c := range m {
		if v < 0 || c < v {
			v = c
		}
	}
	return v
}

func maxCount(m map[NodeID]int) int {
	v := 0
	for _, c := range m {
		v = max(v, c)
	}
	return v
}

func BenchmarkPlace(b *testing.B) {
	for _, c := range []struct{ nodes, partitions int }{{5, 64}, {20, 256}, {100, 4096}} {
		members := equalMembers(c.nodes+1, 3)
		before := Place(members[:c.nodes], c.partitions, 3, nil)
		b.Run(fmt.Sprintf("new/nodes=%d/partitions=%d", c.nodes, c.partitions), func(b *testing.B) {
			for b.Loop() {
				Place(members[:c.nodes], c.partitions, 3, nil)
			}
		})
		b.Run(fmt.Sprintf("unchanged/nodes=%d/partitions=%d", c.nodes, c.partitions), func(b *testing.B) {
			for b.Loop() {
				Place(members[:c.nodes], c.partitions, 3, before)
			}
		})
		b.Run(fmt.Sprintf("join/nodes=%d/partitions=%d", c.nodes, c.partitions), func(b *testing.B) {
			for b.Loop() {
				Place(members, c.partitions, 3, before)
			}
		})
	}
}
