package raftgroup_test

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// link is the transport of one node in this process. Real nodes use package transport.
type link struct {
	from    ring.NodeID
	running *sync.Map // the *raftgroup.Member of each node
}

func (l link) SendParts(to ring.NodeID, parts ...[]byte) bool {
	m, ok := l.running.Load(to)
	if ok {
		go m.(*raftgroup.Member).Receive(l.from, slices.Concat(parts...))
	}
	return ok
}
func (l link) SendUrgent(to ring.NodeID, parts ...[]byte) bool { return l.SendParts(to, parts...) }
func (l link) SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool {
	return l.SendParts(to, append([][]byte{head}, data...)...)
}

// mapNode is one node's copy of the replicated map.
type mapNode struct {
	*raftgroup.Member
	data map[string]string
}

// apply is the state machine. An entry is "key=value".
func (n *mapNode) apply(entry []byte) any {
	key, value, _ := strings.Cut(string(entry), "=")
	n.data[key] = value
	return nil
}

// startNodes starts three nodes, each with a log of its own in dir.
func startNodes(dir string) (nodes []*mapNode) {
	ids := []ring.NodeID{{1}, {2}, {3}}
	running := new(sync.Map)
	for _, id := range ids {
		n := &mapNode{data: map[string]string{}}
		m, err := raftgroup.Open(raftgroup.MemberConfig{
			Dir: filepath.Join(dir, id.String()), Self: id, Members: ids,
			Apply: n.apply, Transport: link{id, running},
		})
		if err != nil {
			log.Fatal(err)
		}
		n.Member = m
		running.Store(id, m)
		nodes = append(nodes, n)
	}
	return nodes
}

// Three nodes replicate a map, and still have it after all of them have restarted.
func Example() {
	dir, err := os.MkdirTemp("", "raftgroup")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	nodes := startNodes(dir)
	for i := 0; ; i++ { // Only the leader takes the write. Repeating it is harmless.
		if _, err := nodes[i%3].Propose([]byte("colour=blue")); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond) // An election may be under way.
	}
	for _, n := range nodes {
		_ = n.Close()
	}

	for i, n := range startNodes(dir) { // The maps are empty, and are filled from the logs.
		defer n.Close()
		show := func() { fmt.Println("node", i+1, "has", n.data) }
		for n.Read(show) != nil { // A read fails while there is no leader.
			time.Sleep(10 * time.Millisecond)
		}
	}
	// Output:
	// node 1 has map[colour:blue]
	// node 2 has map[colour:blue]
	// node 3 has map[colour:blue]
}
