package server

import (
	"crypto/rand"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// noNode replaces the node in vega-router, which has no data. All its sessions forward their requests, and
// commands for a single node are refused earlier (nodeCommands). So the methods that are missing here are
// never called.
type noNode struct {
	Node
	clock  func() time.Time
	slots  atomic.Pointer[ring.Table]
	id     string
	memory store.Memory
	// observation has nothing to tell.
	observation store.Observation
}

// newNoNode returns a noNode with a random id of 32 hexadecimal digits, new at each start.
func newNoNode(clock func() time.Time) *noNode {
	var id [16]byte
	rand.Read(id[:]) // never fails: see its documentation
	n := &noNode{clock: clock, id: hex.EncodeToString(id[:])}
	n.slots.Store(unknownSlots)
	return n
}

func (n *noNode) Partitions() []*node.Partition        { return nil }
func (n *noNode) Slots() *atomic.Pointer[ring.Table]   { return &n.slots }
func (n *noNode) Memory() *store.Memory                { return &n.memory }
func (n *noNode) Now() int64                           { return n.clock().UnixMilli() }
func (n *noNode) Ready() bool                          { return true }
func (n *noNode) Clustered() bool                      { return false }
func (n *noNode) DurabilityName() string               { return "" }
func (n *noNode) Persistent() bool                     { return false }
func (n *noNode) Safe(uint64) bool                     { return true }
func (n *noNode) Settle(uint64) error                  { return nil }
func (n *noNode) ChargeTo(*budget.Budget)              {}
func (n *noNode) FreeReplies() bool                    { return false }
func (n *noNode) OnTopology(func())                    {}
func (n *noNode) Observation() *store.Observation      { return &n.observation }
func (n *noNode) Topology() (*wire.Topology, uint64)   { return &wire.Topology{}, 0 }
func (n *noNode) Stats() node.Stats                    { return node.Stats{Ready: true} }
func (n *noNode) Identity() (nodeID, clusterID string) { return n.id, "" }

// hasNode reports whether this process has its own partitions. vega-router has none.
func (s *Server) hasNode() bool { return len(s.partitions) > 0 }

// role returns the name of the program in INFO.
func (s *Server) role() string {
	if s.hasNode() {
		return "node"
	}
	return "router"
}

// nodeCommands returns the commands that need a node, with the errors of a process without one.
func nodeCommands() map[string]*resp.Error {
	askANode := &resp.Error{Code: "ERR", Text: "a router does not support this command: connect to a node"}
	refused := map[string]*resp.Error{
		"save": askANode, "bgsave": askANode, "bgrewriteaof": askANode, "lastsave": askANode,
		"acl|setuser": askANode, "acl|deluser": askANode, "acl|save": askANode,
		"config|rewrite": {Code: "ERR", Text: "The server is running without a config file"},
		"shutdown":       {Code: "ERR", Text: "clients cannot stop a router; send SIGTERM to its process"},
	}
	return refused
}
