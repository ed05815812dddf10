package server

import (
	"crypto/rand"
	"encoding/hex"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// attachNode connects the server with the node of its process. vega-router has none: all its sessions forward
// their requests, and it refuses the commands that need a node (nodeCommands).
func (s *Server) attachNode() {
	if !s.hasNode() {
		var id [16]byte
		rand.Read(id[:]) // never fails: see its documentation
		s.routerID = hex.EncodeToString(id[:])
		return
	}
	s.slots = s.local.State.Slots()
	s.local.State.Observation().Begin(s)
	s.local.Memory.ChargeTo(s.buffers)
}

// identity returns the ids of the node and its cluster. A router has a random id, and no cluster id.
func (s *Server) identity() (nodeID, clusterID string) {
	if !s.hasNode() {
		return s.routerID, ""
	}
	return s.local.State.Identity()
}

// nowMs returns the node's time in unix ms. It is used for expiry, time stamps and limits.
func (s *Server) nowMs() int64 {
	if !s.hasNode() {
		return s.opts.Clock().UnixMilli()
	}
	return s.local.State.Now()
}

// partitionCount returns the number of partitions that the node knows now; 0 without a node.
func (s *Server) partitionCount() int {
	if !s.hasNode() {
		return 0
	}
	return s.slots.Load().Len()
}

// hasNode reports whether this process has its own partitions. vega-router has none.
func (s *Server) hasNode() bool { return s.local.Exists() }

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
	return map[string]*resp.Error{
		"save": askANode, "bgsave": askANode, "bgrewriteaof": askANode, "lastsave": askANode,
		"acl|setuser": askANode, "acl|deluser": askANode, "acl|save": askANode,
		"config|rewrite": {Code: "ERR", Text: "The server is running without a config file"},
		"shutdown":       {Code: "ERR", Text: "clients cannot stop a router; send SIGTERM to its process"},
	}
}
