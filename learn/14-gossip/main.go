// Step 14 has two clients shop on opposite sides of a network partition, and prints the result
// after the partition heals.
package main

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/learn/14-gossip/gossip"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

const diagram = "vega-data-learn/gossip.html"

// purchase is a client's request to add an item to the shared cart.
type purchase struct{ client, item string }

func (p purchase) String() string { return p.client + " adds " + p.item }

// shop stores the cart and its item count in two ways, for comparison: as last-write-wins values,
// and as types that merge concurrent writes.
type shop struct {
	world *simulator.World
	nodes [4]*gossip.Node
}

func (s *shop) Start(id int) {
	s.nodes[id] = gossip.NewNode(id, 3, s.world.Rand(id), func(m gossip.Message) { s.world.Send(id, m.To, m) })
}

func (s *shop) Tick(id int)                    { s.nodes[id].Tick() }
func (s *shop) Receive(_, id int, message any) { s.nodes[id].Receive(message.(gossip.Message)) }

// Request behaves like a typical application. It reads a value, modifies it and writes it back.
func (s *shop) Request(id int, request any) {
	n := s.nodes[id]
	item := request.(purchase).item
	n.Set("cart", gossip.Union(n.Last("cart"), item), s.world.Now())
	items, _ := strconv.Atoi(n.Last("items")) // 0 for a new key
	n.Set("items", strconv.Itoa(items+1), s.world.Now())

	carts, seen := n.Get("cart")
	n.Put("cart", gossip.Union(append(carts, item)...), seen)
	n.Add("items", 1)
}

func (s *shop) State(id int) simulator.State {
	return simulator.State{Text: s.nodes[id].Last("cart"), Detail: s.versions(id)}
}

func (s *shop) versions(id int) string {
	carts, _ := s.nodes[id].Get("cart")
	return strings.Join(slices.Sorted(slices.Values(carts)), " | ")
}

func main() {
	hang.Watch()
	log.SetFlags(0)
	plan := simulator.Plan{Seed: 1, Nodes: 3, Ticks: 40, Calm: 20, Events: []simulator.Event{
		{At: 1, Kind: simulator.Request, Nodes: []int{1}, Request: purchase{"Ana", "milk"}},
		{At: 20, Kind: simulator.Cut, Nodes: []int{1}},
		{At: 25, Kind: simulator.Request, Nodes: []int{1}, Request: purchase{"Ana", "eggs"}},
		{At: 30, Kind: simulator.Request, Nodes: []int{3}, Request: purchase{"Ben", "tea"}},
	}}
	s := &shop{}
	result := simulator.Run(plan, func(w *simulator.World) simulator.System {
		s.world = w
		return s
	})
	if result.Rule != "" {
		log.Fatalln(result.Rule, result.Detail)
	}

	fmt.Println("Ana adds milk. Node 1 is isolated. Ana adds eggs on node 1, and Ben adds tea on node 3. " +
		"The network heals.")
	const row = "%-6s%-17v%-7v%-22v%v\n"
	fmt.Printf(row, "node", "last write wins", "items", "versions", "counter")
	for id, n := range s.nodes[1:] {
		fmt.Printf(row, strconv.Itoa(id+1), n.Last("cart"), n.Last("items"), s.versions(n.ID), n.Count("items"))
	}
	if err := os.MkdirAll("vega-data-learn", 0o755); err != nil {
		log.Fatal(err)
	}
	if _, err := result.Save(diagram, "The cart on each node: last write wins, with the "+
		"versions below it"); err != nil {
		log.Fatal(err)
	}
	fmt.Println("Open", diagram, "to see the run.")
}
