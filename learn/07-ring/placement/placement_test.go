package placement

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade Map.Nodes, the exercise of step 7, so their failure messages include advice for
// the student. Nodes implements consistent hashing. Each node has points on a ring of hash values,
// and a partition is stored on the first distinct nodes that follow its own position clockwise.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

// mustPlace places 1,000 partitions on nodes, with the given number of replicas per partition.
func mustPlace(t *testing.T, replicas int, nodes ...string) *Map {
	t.Helper()
	m, err := New(nodes, 1000, replicas)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// nodesOf calls m.Nodes, and turns a panic into a test failure that includes advice.
func nodesOf(t *testing.T, m *Map, partition int, advice string) []string {
	defer func() {
		if failure := recover(); failure != nil {
			t.Fatalf("Nodes panicked: %v.\n%s", failure, advice)
		}
	}()
	return m.Nodes(partition)
}

// Each case builds a small ring by hand, with its points placed relative to the position of
// partition 0. The advice is shown to a student whose Nodes method fails the case.
func TestNodes_WalksClockwiseFromThePartition(t *testing.T) {
	at := positionOf(0)
	for _, c := range []struct {
		points []point
		want   []string
		advice string
	}{
		// A point is a position and a node. Here, A comes just before the partition, so the walk
		// starts at B. The length of want sets the number of replicas.
		{[]point{{at - 1, "A"}, {at + 1, "B"}, {at + 2, "C"}}, []string{"B"},
			"Begin at the first point whose position is at least positionOf(partition)."},
		{[]point{{at - 1, "A"}, {at, "B"}, {at + 1, "C"}}, []string{"B", "C"},
			"A point at exactly that position counts. Continue until you have m.replicas nodes."},
		{[]point{{at + 1, "A"}, {at + 2, "A"}, {at + 3, "B"}}, []string{"A", "B"},
			"Skip points that belong to a node that you have already chosen."},
		{[]point{{at + 1, "A"}, {at + 2, "B"}, {at + 3, "A"}, {at + 4, "C"}}, []string{"A", "B", "C"},
			"Two replicas on one node would fail together. Compare with every node chosen so far."},
		{[]point{{at + 1, "A"}, {at + 2, "B"}, {at + 3, "B"}, {at + 4, "B"}, {at + 5, "C"}}, []string{"A", "B", "C"},
			"Two replicas on one node would fail together. Compare with every node chosen so far."},
		{[]point{{at - 3, "C"}, {at - 2, "B"}, {at - 1, "A"}, {at + 1, "C"}}, []string{"C", "B", "A"},
			"Keep skipping the nodes that you have already chosen after you wrap around."},
		{[]point{{at - 2, "A"}, {at - 1, "B"}, {at + 1, "C"}}, []string{"C", "A"},
			"Wrap around after the last point, by taking the index modulo len(m.points)."},
		{[]point{{at - 2, "A"}, {at - 1, "B"}}, []string{"A"},
			"If no point follows the position, begin at the first point."},
	} {
		m := &Map{points: c.points, replicas: len(c.want)}
		if got := nodesOf(t, m, 0, c.advice); !slices.Equal(got, c.want) {
			t.Fatalf("the partition is at %d, and the ring is\n%v.\nNodes returned %v; want %v.\n%s",
				at, c.points, got, c.want, c.advice)
		}
	}
}

func TestNodes_MovesAboutAFifthToAFifthNode(t *testing.T) {
	// Add node E, with one replica per partition. The nodes are listed in reverse to show that
	// their order does not matter.
	before := mustPlace(t, 1, "A", "B", "C", "D")
	after := mustPlace(t, 1, "E", "D", "C", "B", "A")
	const advice = "Wrap around after the last point."
	moved := 0
	for partition := range before.Partitions() {
		from := nodesOf(t, before, partition, advice)
		to := nodesOf(t, after, partition, advice)
		if slices.Equal(from, to) {
			continue
		}
		moved++
		if !slices.Equal(to, []string{"E"}) {
			t.Fatalf("partition %d moved from %v to %v; want partitions to move only to the new node E",
				partition, from, to)
		}
	}
	if moved < 150 || moved > 250 {
		t.Fatalf("the new node received %d of 1000 partitions; want about 200", moved)
	}
}

func TestNew_RejectsMoreReplicasThanNodes(t *testing.T) {
	// The duplicate "A" counts only once, which leaves two nodes for three replicas.
	if _, err := New([]string{"A", "B", "A"}, 8, 3); err == nil {
		t.Fatal("New placed three replicas on two nodes; want an error")
	}
}
