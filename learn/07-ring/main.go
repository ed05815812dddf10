// Step 7 adds a fifth node to a four-node cluster, and counts how many partitions have to move
// under each of three placement methods.
package main

import (
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/learn/07-ring/placement"
)

const partitions = 1000

func main() {
	log.SetFlags(0)
	four := []string{"A", "B", "C", "D"}
	five := []string{"A", "B", "C", "D", "E"}
	fmt.Printf("%d partitions, and node E joins A, B, C and D\n", partitions)
	report("remainder", byRemainder(four), byRemainder(five))
	report("ring", byRing(four), byRing(five))

	before, placed := byProduct(four, nil)
	after, _ := byProduct(five, placed)
	report("product", before, after)
}

// report compares two placements, each of which lists the node for every partition.
func report(method string, before, after []string) {
	moved := 0
	shares := map[string]int{}
	for partition, node := range after {
		shares[node]++
		if node != before[partition] {
			moved++
		}
	}
	fmt.Printf("%-9s  moves %d  %v\n", method, moved, shares)
}

func byRemainder(nodes []string) (owners []string) {
	for partition := range partitions {
		owners = append(owners, nodes[partition%len(nodes)])
	}
	return owners
}

func byRing(nodes []string) (owners []string) {
	m, err := placement.New(nodes, partitions, 1)
	if err != nil {
		log.Fatal(err)
	}
	for partition := range partitions {
		owners = append(owners, m.Nodes(partition)[0])
	}
	return owners
}

// byProduct uses VegaDB's own placement algorithm, which also takes the current placement into
// account. Each node's letter serves as its ID.
func byProduct(nodes []string, present [][]ring.NodeID) (owners []string, placed [][]ring.NodeID) {
	var members []ring.Member
	for _, node := range nodes {
		members = append(members, ring.Member{ID: ring.NodeID{node[0]}})
	}
	placed = ring.Place(members, partitions, 1, present)
	for _, ids := range placed {
		owners = append(owners, string(ids[0][:1]))
	}
	return owners, placed
}
