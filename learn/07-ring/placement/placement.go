// Package placement is step 7 of the course. It decides which nodes store a key.
//
//	key ──▶ partition ──▶ nodes
//
// VegaDB's ring package divides the keys into a fixed number of partitions, also called shards. A
// key never moves to another partition. Partitions are assigned to nodes by consistent hashing
// (Karger et al., 1997). Both nodes and partitions have positions on a ring, and a partition
// belongs to the nodes that follow it clockwise. A new node takes over only the partitions just
// before its own positions, and all other partitions stay where they are.
//
// The placement depends only on the arguments to New, so every client and every node can compute it
// independently and get the same result.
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

// virtualNodes is the number of ring positions per node. With a single random position each, some
// nodes would own a long arc of the ring and others a short one. Many short arcs add up to nearly
// equal shares.
const virtualNodes = 100

// point is one of a node's positions on the ring.
type point struct {
	position uint64
	node     string
}

// Map describes the placement of all keys. It is immutable, so it is safe to use without a lock.
type Map struct {
	slots      *ring.Table // maps keys to partitions
	partitions int
	replicas   int     // nodes per partition; at most the total number of nodes
	points     []point // the ring, sorted by position; wraps around after the last point
}

// New places the given number of partitions on nodes. Each partition is assigned to replicas
// distinct nodes.
func New(nodes []string, partitions, replicas int) (*Map, error) {
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes))) // Ignore order and duplicates.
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

// hash maps a name to a position on the ring. Similar names get unrelated positions, and every
// process computes the same positions. Package maphash is not suitable, because its seed differs
// between processes.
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

// Partition returns the partition that a key belongs to. As in Redis Cluster, a hash of the key
// selects one of 16384 slots, and each partition covers a range of slots.
func (m *Map) Partition(key string) int {
	return m.slots.OfSlot(ring.Slot([]byte(key)))
}

// Nodes returns the nodes that store a partition. These are the first m.replicas distinct nodes
// clockwise from the partition's position.
func (m *Map) Nodes(partition int) []string {
	position := positionOf(partition)
	start := sort.Search(len(m.points), func(i int) bool { return m.points[i].position >= position })

	var nodes []string
	for i := start; len(nodes) < m.replicas; i++ {
		node := m.points[i%len(m.points)].node // The modulo wraps around the ring.
		// Skip nodes that we have already chosen, because two replicas on one node would fail
		// together.
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
