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

// link is an in-process Transport for one node. Real nodes use package transport.
type link struct {
	from    ring.NodeID
	running *sync.Map // maps each node ID to its *raftgroup.Member
}

func (l link) SendBatch(to ring.NodeID, parts ...[]byte) bool {
	m, ok := l.running.Load(to)
	if ok {
		go m.(*raftgroup.Member).Receive(l.from, slices.Concat(parts...))
	}
	return ok
}
func (l link) SendUrgent(to ring.NodeID, parts ...[]byte) bool { return l.SendBatch(to, parts...) }
func (l link) SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool {
	return l.SendBatch(to, append([][]byte{head}, data...)...)
}

// mapNode is one node's replica of the map.
type mapNode struct {
	*raftgroup.Member
	data map[string]string
}

// apply is the state machine. Each entry has the form "key=value".
func (n *mapNode) apply(entry []byte) any {
	key, value, _ := strings.Cut(string(entry), "=")
	n.data[key] = value
	return nil
}

// startNodes starts three nodes, each with its own log in dir.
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

// This example replicates a map across three nodes, restarts all of them, and reads the map back.
func Example() {
	dir, err := os.MkdirTemp("", "raftgroup")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	nodes := startNodes(dir)
	// Only the leader accepts writes, so try each node in turn. This write is safe to retry.
	for i := 0; ; i++ {
		if _, err := nodes[i%3].Propose([]byte("colour=blue")); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond) // an election may be in progress
	}
	for _, n := range nodes {
		_ = n.Close()
	}

	// The maps start out empty and are rebuilt from the logs.
	for i, n := range startNodes(dir) {
		defer n.Close()
		show := func() { fmt.Println("node", i+1, "has", n.data) }
		for n.Read(show) != nil { // reads fail until there is a leader
			time.Sleep(10 * time.Millisecond)
		}
	}
	// Output:
	// node 1 has map[colour:blue]
	// node 2 has map[colour:blue]
	// node 3 has map[colour:blue]
}
