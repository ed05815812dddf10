// Package placement is step 7: it decides which nodes store a key.
//
//	key ──▶ partition ──▶ nodes
//
// The keys are divided into a fixed number of partitions (also called shards), by the product's package ring.
// A key never changes its partition. Partitions are given to nodes by consistent hashing (Karger and others,
// 1997): nodes and partitions have positions on a ring, and a partition belongs to the next nodes clockwise.
// A new node takes only the partitions just before its positions. All others stay where they are.
//
// The result depends only on the arguments of New. So every client and every node computes the same
// placement, and nobody has to be asked.
package placement

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// virtualNodes is the number of positions of each node. With one position, chance would give some nodes a
// long arc and others a short one. Many short arcs add up to nearly equal shares.
const virtualNodes = 100

// point is one position of a node.
type point struct {
	position uint64
	node     string
}

// Map is the placement of all keys. It never changes, so it needs no lock.
type Map struct {
	slots      *ring.Table // from a key to its partition
	partitions int
	replicas   int     // nodes for each partition; never more than there are nodes
	points     []point // the ring, sorted by position. After the last point comes the first.
}

// New places so many partitions on nodes. Each partition gets replicas different nodes.
func New(nodes []string, partitions, replicas int) (*Map, error) {
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes))) // Order and repetitions must not matter.
	if replicas < 1 || replicas > len(nodes) {
		return nil, fmt.Errorf("cannot place %d replicas on %d nodes", replicas, len(nodes))
	}
	if partitions < 1 || partitions > ring.Slots {
		return nil, errors.New("the number of partitions is out of range")
	}
	m := &Map{slots: ring.Even(partitions), partitions: partitions, replicas: replicas}
	for _, node := range nodes {
		for i := range virtualNodes {
			m.points = append(m.points, point{hash(fmt.Sprint(node, "#", i)), node})
		}
	}
	slices.SortFunc(m.points, func(a, b point) int { return cmp.Compare(a.position, b.position) })
	return m, nil
}

// hash returns a position on the ring. Similar names get unrelated positions, and every process gets the
// same ones. Package maphash would not do: its seed differs in each process.
func hash(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// positionOf returns the position of a partition on the ring.
func positionOf(partition int) uint64 {
	return hash(fmt.Sprint("partition#", partition))
}

// Partitions returns the number of partitions. They are numbered from 0.
func (m *Map) Partitions() int {
	return m.partitions
}

// Partition returns the partition of a key. As in Redis Cluster, a hash of the key selects one of 16384
// slots, and each partition is a range of slots.
func (m *Map) Partition(key string) int {
	return m.slots.OfSlot(ring.Slot([]byte(key)))
}

// Nodes returns the nodes that store a partition: the first different ones, clockwise from its position.
func (m *Map) Nodes(partition int) []string {
	position := positionOf(partition)
	start := sort.Search(len(m.points), func(i int) bool { return m.points[i].position >= position })

	var nodes []string
	for i := start; len(nodes) < m.replicas; i++ {
		node := m.points[i%len(m.points)].node // The remainder closes the ring.
		// Neighbouring points may belong to the same node, and two replicas there would fail together.
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
