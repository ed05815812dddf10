package session

import (
	"crypto/rand"
	"encoding/hex"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file provides access to the local node. The same session code runs in a database server,
// which has a node that stores data, and in vega-router, which has none and forwards every request.
// The methods here handle both cases.

// AttachNode connects the server to the node that runs in the same process. It does nothing in
// vega-router, which has no node. There, all sessions forward their requests, and commands that
// require a node are rejected.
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

// Identity returns the node ID and the cluster ID. A router returns its random ID and an empty
// cluster ID.
func (s *Shared) Identity() (nodeID, clusterID string) {
	if !s.HasNode() {
		return s.RouterID, ""
	}
	return s.Local.State.Identity()
}

// NowMs returns the node's current time in Unix milliseconds. It is used for expiration, timestamps
// and timeouts.
func (s *Shared) NowMs() int64 {
	if !s.HasNode() {
		return s.Clock().UnixMilli()
	}
	return s.Local.State.Now()
}

// PartitionCount returns the number of partitions that the node currently knows about, or 0 if
// there is no node.
func (s *Shared) PartitionCount() int {
	if !s.HasNode() {
		return 0
	}
	return s.Slots.Load().Len()
}

// HasNode reports whether this process runs a node with its own partitions. It is false in
// vega-router.
func (s *Shared) HasNode() bool { return s.Local.Exists() }

// HasProxy reports whether other processes may hold data or subscribers. This is the case for a
// router and for a node with a peer address.
func (s *Shared) HasProxy() bool { return s.Cluster != nil }

// ErrIsolated is the error for a request that is rejected because the server is isolated. It must
// not be modified.
var ErrIsolated = wire.NewError(wire.Unavailable, "this server is isolated from its cluster: see /readyz")

// Isolated reports whether this server has been unable to reach any working leader for several
// seconds.
func (s *Shared) Isolated() bool {
	return s.HasProxy() && s.SinceLastProbe() > nodeapi.IsolatedAfter
}

// IsStandby reports whether the cluster is a standby, which rejects client writes. On a router, the
// result may be up to a second out of date.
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
	rand.Read(random) // documented never to fail
	return hex.EncodeToString(random)[:n]
}
