package meta

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file implements the commands that manage cluster membership. A node enters the cluster with
// Join, and is marked down and up as it fails and recovers. Drain and Remove make the controller
// (see Plan) move its replicas away. Once a node that is being removed has no replicas left, Forget
// deletes it and leaves a tombstone, which prevents its ID from joining again.

// NodeInfo is a node's description of itself. The node sends it when it joins the cluster and after
// every restart.
type NodeInfo struct {
	ID        ring.NodeID `json:"id"`
	Addr      string      `json:"addr"`       // host:port for clients
	PeerAddr  string      `json:"peer_addr"`  // host:port for other nodes
	AdminAddr string      `json:"admin_addr"` // host:port of the admin HTTP server, if any
	Zone      string      `json:"zone"`       // failure zone, if any
	Capacity  uint32      `json:"capacity"`   // relative to other nodes; 0 counts as 1
	Version   string      `json:"version"`    // version of the node's binary
	Boot      uint64      `json:"boot"`       // identifies one run of the node's process
	// Name is optional and need not be unique. Use State.NameOf for display.
	Name string `json:"name,omitempty"`
	// RedisClusterAddr is the host:port for Redis Cluster clients, or "" if that port is disabled.
	RedisClusterAddr string `json:"redis_cluster_addr,omitempty"`
	// SentinelAddr is the host:port for Sentinel discovery, or "" if that port is disabled.
	SentinelAddr string `json:"sentinel_addr,omitempty"`
}

func (d *NodeInfo) check() error {
	switch {
	case d.ID.IsZero():
		return fmt.Errorf("a node ID must not be zero")
	case !validText(d.Name, maxName) || strings.ContainsAny(d.Name, " :/"):
		return fmt.Errorf("the name %.32q must be a single word of at most %d bytes, without : or /", d.Name, maxName)
	case !validText(d.Zone, maxZone):
		return fmt.Errorf("the zone %.32q must be printable text of at most %d bytes", d.Zone, maxZone)
	case !validText(d.Version, maxVersion):
		return fmt.Errorf("the version %.32q must be printable text of at most %d bytes", d.Version, maxVersion)
	}
	for _, a := range []struct {
		name, value string
		optional    bool
	}{
		{"client", d.Addr, false}, {"peer", d.PeerAddr, false},
		{"admin", d.AdminAddr, true}, {"Redis Cluster", d.RedisClusterAddr, true}, {"Sentinel", d.SentinelAddr, true},
	} {
		if omitted := a.optional && a.value == ""; !omitted && !validAddress(a.value) {
			return fmt.Errorf("the %s address %.64q is not host:port", a.name, a.value)
		}
	}
	return nil
}

// validText reports whether s is valid UTF-8 of at most limit bytes, without ASCII control
// characters.
func validText(s string, limit int) bool {
	return len(s) <= limit && utf8.ValidString(s) &&
		!strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// validAddress reports whether s has the form HOST:PORT or [IPv6]:PORT, with a non-empty host and a
// non-zero port.
func validAddress(s string) bool {
	colon := strings.LastIndexByte(s, ':')
	if colon < 1 || !validText(s, maxAddress) {
		return false
	}
	host := s[:colon]
	if port, err := strconv.ParseUint(s[colon+1:], 10, 16); err != nil || port == 0 {
		return false
	}
	if strings.HasPrefix(host, "[") {
		addr, err := netip.ParseAddr(strings.TrimSuffix(host[1:], "]"))
		return err == nil && addr.Is6() && strings.HasSuffix(host, "]")
	}
	return !strings.ContainsAny(host, ":[] /")
}

const addressInUse = "the %s address %s belongs to the node %v, which is up; " +
	"if that node no longer exists, try again when the cluster reports it as down"

// conflict checks whether d's ID or addresses are in use by a running member. It returns a Conflict
// result if so, and OK otherwise.
func (s *State) conflict(d *NodeInfo) Result {
	for _, m := range s.Members {
		switch {
		case m.State == Removed || !m.Up():
			// This member's process is no longer running, so its addresses are free.
		// Two different processes claim the same ID at different addresses, which suggests a copied
		// data directory.
		case m.ID == d.ID && m.Boot != d.Boot && m.PeerAddr != d.PeerAddr:
			return newResult(Conflict,
				"the node %v is up at %s: another one, at %s, must not use a copy of its data directory; "+
					"if the node has moved, stop the old process and try again when the cluster reports it as down",
				d.ID, m.PeerAddr, d.PeerAddr)
		case m.ID != d.ID && m.PeerAddr == d.PeerAddr:
			return newResult(Conflict, addressInUse, "peer", d.PeerAddr, m.ID)
		case m.ID != d.ID && m.Addr == d.Addr:
			return newResult(Conflict, addressInUse, "client", d.Addr, m.ID)
		}
	}
	return Result{}
}

// Is reports whether m is the node that d describes, in which case the node may update m. The IDs
// must match, and m must be either the same run of the process or another run at the same peer
// address.
//
// An earlier run at a different address does not match. As long as that run is marked as up,
// conflict rejects the update. If the node is the meta group's leader, no other node will mark the
// earlier run as down.
func (d *NodeInfo) Is(m *Member) bool {
	return m.ID == d.ID && (m.Boot == d.Boot || m.PeerAddr == d.PeerAddr)
}

// Join adds a node to the cluster, or updates it if it is already a member. A new node becomes a
// learner in the meta group, and can find its replica ID in Meta.Target.
type Join struct {
	Cluster    ring.NodeID `json:"cluster"`    // the cluster that the node wants to join
	Partitions int         `json:"partitions"` // count in its data directory, or 0 to accept any
	Node       NodeInfo    `json:"node"`
}

func (c *Join) apply(s *State) (bool, Result) {
	if err := c.Node.check(); err != nil {
		return reject(Invalid, "%v", err)
	}
	switch {
	case c.Cluster != s.Cluster:
		return reject(WrongCluster,
			"this is the cluster %v, but the node belongs to %v: use an empty data directory", s.Cluster, c.Cluster)
	case c.Partitions != 0 && c.Partitions != s.initialPartitions():
		return reject(WrongCluster,
			"this cluster has %d partitions, but the node's data directory has %d: use an empty data directory",
			s.initialPartitions(), c.Partitions)
	case s.Tombstoned(c.Node.ID):
		return reject(RemovedNode,
			"the node %v was removed from the cluster and cannot rejoin with this ID: use an empty data directory",
			c.Node.ID)
	}
	if s.Member(c.Node.ID) != nil {
		return s.update(&c.Node)
	}
	if r := s.conflict(&c.Node); r.Code != OK {
		return false, r
	}
	if len(s.Members) >= MaxMembers {
		return reject(LimitReached, "the cluster has %d nodes, which is the maximum", len(s.Members))
	}
	if len(s.Tombstones) >= maxTombstones {
		return reject(LimitReached,
			"%d nodes were removed from this cluster, which is the maximum: it accepts no new nodes", len(s.Tombstones))
	}
	m := Member{NodeInfo: c.Node, JoinedMs: s.TimestampMs}
	at, _ := s.memberIndex(m.ID)
	s.Members = slices.Insert(slices.Clone(s.Members), at, m)
	s.Meta.Target = append(slices.Clone(s.Meta.Target), Replica{m.ID, s.Meta.NextID, Learner})
	s.Meta.NextID++
	s.Meta.Revision = s.Index
	return true, Result{}
}

// UpdateMember replaces a member's description of itself, and marks the member as up.
type UpdateMember struct {
	Node NodeInfo `json:"node"`
}

func (c *UpdateMember) apply(s *State) (bool, Result) {
	if err := c.Node.check(); err != nil {
		return reject(Invalid, "%v", err)
	}
	return s.update(&c.Node)
}

// update replaces an existing member's description and marks the member as up.
func (s *State) update(d *NodeInfo) (bool, Result) {
	m, r := s.member(d.ID)
	if r.Code != OK {
		return false, r
	}
	if r := s.conflict(d); r.Code != OK {
		return false, r
	}
	updated := *m
	updated.NodeInfo = *d
	updated.DownSinceMs = 0
	return s.setMember(updated), Result{}
}

// member returns the member with the given ID. If the node was removed or never joined, it returns
// nil and a Result with the code RemovedNode or UnknownNode.
func (s *State) member(id ring.NodeID) (*Member, Result) {
	if s.Tombstoned(id) {
		return nil, newResult(RemovedNode, "the node %v was removed from the cluster", id)
	}
	m := s.Member(id)
	if m == nil {
		return nil, newResult(UnknownNode, "the node %v is not a member of the cluster", id)
	}
	return m, Result{}
}

// setMember replaces the member that has m's ID, and reports whether anything changed.
func (s *State) setMember(m Member) bool {
	at, found := s.memberIndex(m.ID)
	if !found || s.Members[at] == m {
		return false
	}
	s.Members = slices.Clone(s.Members)
	s.Members[at] = m
	return true
}

// MarkDown marks a node as down because the other nodes no longer hear from it.
type MarkDown struct {
	Node ring.NodeID `json:"node"`
	Boot uint64      `json:"boot"` // the run that is down; later runs are not affected
}

func (c *MarkDown) apply(s *State) (bool, Result) { return s.setDown(c.Node, c.Boot, true) }

// MarkUp marks a node as up again.
type MarkUp struct {
	Node ring.NodeID `json:"node"`
	Boot uint64      `json:"boot"`
}

func (c *MarkUp) apply(s *State) (bool, Result) { return s.setDown(c.Node, c.Boot, false) }

// setDown implements MarkDown and MarkUp. It rejects the command if the node has restarted since
// the run identified by boot.
func (s *State) setDown(id ring.NodeID, boot uint64, down bool) (bool, Result) {
	m := s.Member(id)
	switch {
	case m == nil:
		return reject(UnknownNode, "the node %v is not a member of the cluster", id)
	case m.Boot != boot:
		return reject(Stale, "the node %v has restarted in the meantime", id)
	// The member is already in the requested state.
	case m.Up() != down:
		return false, Result{}
	}
	marked := *m
	marked.DownSinceMs = 0
	if down {
		// Use at least 1, because 0 means that the member is up.
		marked.DownSinceMs = max(s.TimestampMs, 1)
	}
	return s.setMember(marked), Result{}
}

// Drain moves all replicas off a node. The node remains a member.
type Drain struct {
	Node ring.NodeID `json:"node"`
}

func (c *Drain) apply(s *State) (bool, Result) {
	m, r := s.member(c.Node)
	if r.Code != OK {
		return false, r
	}
	if m.State != Active {
		return false, Result{}
	}
	if r := s.mayLeave(m); r.Code != OK {
		return false, r
	}
	return s.setState(*m, Draining), Result{}
}

// mayLeave checks whether the active member m may be drained or removed. It rejects the change if
// too few active nodes would remain.
func (s *State) mayLeave(m *Member) Result {
	remaining := s.ActiveMembers() - 1
	switch {
	case remaining == 0:
		return newResult(NotNow,
			"the node %v is the only active one: first add another node to take over its partitions", m.ID)
	case remaining < s.MinReplicas():
		return newResult(NotNow, "without the node %v, the data would have fewer replicas than min-replicas (%d): "+
			"add another node first, or accept the risk with vega-client cluster settings min-replicas %d",
			m.ID, s.MinReplicas(), remaining)
	}
	return Result{}
}

// Undrain cancels a Drain. It also cancels a Remove, as long as the node is still a member.
type Undrain struct {
	Node ring.NodeID `json:"node"`
}

func (c *Undrain) apply(s *State) (bool, Result) {
	m, r := s.member(c.Node)
	if r.Code != OK {
		return false, r
	}
	return s.setState(*m, Active), Result{}
}

// Avoid keeps a member from leading wherever another node can, or with Clear allows it to lead again.
// It does not affect the placement of replicas.
type Avoid struct {
	Node  ring.NodeID `json:"node"`
	Clear bool        `json:"clear"`
}

func (c *Avoid) apply(s *State) (bool, Result) {
	stored, r := s.member(c.Node)
	if r.Code != OK {
		return false, r
	}
	m := *stored
	if c.Clear {
		m.AvoidedMs = 0
	} else if m.AvoidedMs == 0 {
		m.AvoidedMs = max(s.TimestampMs, 1)
	}
	return s.setMember(m), Result{}
}

// Remove moves all replicas off a node and then removes the node permanently. Force is meant for a
// node that will never come back. It removes the node immediately, and the controller then replaces
// its replicas.
type Remove struct {
	Node  ring.NodeID `json:"node"`
	Force bool        `json:"force"`
}

func (c *Remove) apply(s *State) (bool, Result) {
	if s.Tombstoned(c.Node) {
		return false, Result{} // already removed
	}
	m, r := s.member(c.Node)
	if r.Code != OK {
		return false, r
	}
	if m.State == Active {
		if r := s.mayLeave(m); r.Code != OK {
			return false, r
		}
	}
	if c.Force && m.Up() {
		return reject(NotNow,
			"the node %v is up: remove it without force. If it has just failed, try again in a few seconds", c.Node)
	}
	if c.Force {
		s.addTombstone(c.Node)
		return s.setState(*m, Removed), Result{}
	}
	return s.setState(*m, Leaving), Result{}
}

// setState changes the state of member m and records when it changed.
func (s *State) setState(m Member, state MemberState) bool {
	if m.State != state {
		m.State = state
		m.StateMs = s.TimestampMs
	}
	return s.setMember(m)
}

func (s *State) addTombstone(id ring.NodeID) {
	if at, found := slices.BinarySearchFunc(s.Tombstones, id, ring.NodeID.Compare); !found {
		s.Tombstones = slices.Insert(slices.Clone(s.Tombstones), at, id)
	}
}

// Forget completes a removal by deleting the node from the member list. The controller proposes it
// once the node no longer holds any replicas.
type Forget struct {
	Node ring.NodeID `json:"node"`
}

func (c *Forget) apply(s *State) (bool, Result) {
	at, found := s.memberIndex(c.Node)
	if !found {
		return false, Result{}
	}
	m := &s.Members[at]
	if m.State != Leaving && m.State != Removed {
		return reject(NotNow, "the node %v is %v: it is not being removed", c.Node, m.State)
	}
	if role := s.remainingRole(c.Node); role != "" {
		return reject(NotNow, "the node %v still has %s", c.Node, role)
	}
	s.addTombstone(c.Node)
	s.Members = slices.Delete(slices.Clone(s.Members), at, at+1)
	target := slices.DeleteFunc(slices.Clone(s.Meta.Target), func(r Replica) bool { return r.Node == c.Node })
	if len(target) < len(s.Meta.Target) {
		s.Meta.Target = target
		s.Meta.Revision = s.Index
	}
	return true, Result{}
}

// remainingRole describes a role that prevents the node from being forgotten, or returns "" if
// there is none. Being a learner in the meta group does not count.
func (s *State) remainingRole(id ring.NodeID) string {
	if p := s.hostedPartition(id); p >= 0 {
		return fmt.Sprintf("a replica of partition %d", p)
	}
	if onNode(votersOf(s.Meta.Target), id) || onNode(votersOf(s.Meta.Actual), id) {
		return "a vote in the meta group"
	}
	return ""
}

// hostedPartition returns the first partition that has or should have a replica on the node, or -1
// if there is none.
func (s *State) hostedPartition(id ring.NodeID) int {
	return slices.IndexFunc(s.Placements, func(pl Placement) bool {
		return onNode(pl.Target, id) || onNode(pl.Actual, id)
	})
}
