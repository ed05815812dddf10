package session

import (
	"crypto/rand"
	"encoding/hex"
)

// AttachNode connects the server with the node of its process. vega-router has none: all its sessions forward
// their requests, and it refuses the commands that need a node (nodeCommands).
func (s *Shared) AttachNode() {
	if !s.HasNode() {
		return
	}
	s.Slots = s.Local.State.Slots()
	s.Local.State.Observation().Begin(s)
	if s.HasProxy() {
		s.Local.State.SetAnnouncer(s.Bus)
	}
	s.Local.Memory.ChargeTo(s.Buffers)
}

// Identity returns the ids of the node and its cluster. A router has a random id, and no cluster id.
func (s *Shared) Identity() (nodeID, clusterID string) {
	if !s.HasNode() {
		return s.RouterID, ""
	}
	return s.Local.State.Identity()
}

// NowMs returns the node's time in unix ms. It is used for expiry, timestamps and limits.
func (s *Shared) NowMs() int64 {
	if !s.HasNode() {
		return s.Clock().UnixMilli()
	}
	return s.Local.State.Now()
}

// PartitionCount returns the number of partitions that the node knows now; 0 without a node.
func (s *Shared) PartitionCount() int {
	if !s.HasNode() {
		return 0
	}
	return s.Slots.Load().Len()
}

// HasNode reports whether this process has its own partitions. vega-router has none.
func (s *Shared) HasNode() bool { return s.Local.Exists() }

// HasProxy reports whether other processes may have data or subscribers: this is a router, or a node with a peer
// address.
func (s *Shared) HasProxy() bool { return s.Cluster != nil }

// IsStandby reports whether the cluster refuses the writes of clients. On a router, the answer may be
// up to a second old.
func (s *Shared) IsStandby() bool {
	if s.HasNode() {
		return s.Local.State.IsStandby()
	}
	view := s.Cluster.View()
	return view != nil && view.Standby
}

// RandomHex returns n hexadecimal digits from a cryptographically secure source.
func RandomHex(n int) string {
	random := make([]byte, (n+1)/2)
	rand.Read(random) // never fails: see its documentation
	return hex.EncodeToString(random)[:n]
}
