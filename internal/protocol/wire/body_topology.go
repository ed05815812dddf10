package wire

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// NoLeader is the value of TopologyPartition.Leader when the leader is unknown.
const NoLeader = 0xFFFF

// maxPartitions is the maximum number of partitions. It equals the number of slots, because every
// partition needs at least one slot.
const maxPartitions = 16384

// NodeState is the state of a node in a cluster.
type NodeState uint8

const (
	StateActive   NodeState = 0
	StateJoining  NodeState = 1
	StateDraining NodeState = 2
	StateDown     NodeState = 3 // the other nodes have not heard from it for a while
)

// String returns the name that ADMIN replies use for the state, such as NodeActive.
func (s NodeState) String() string {
	if s <= StateDown {
		return [...]string{NodeActive, NodeJoining, NodeDraining, NodeDown}[s]
	}
	return "state " + strconv.Itoa(int(s))
}

// TopologyNode describes one node in a Topology.
type TopologyNode struct {
	ID string `json:"id"`

	// Address is the host:port that clients connect to. If it is empty, clients should use the
	// address of the connection on which they received the topology.
	Address string `json:"address"`

	Zone  string    `json:"zone"`
	State NodeState `json:"state,omitempty"`
	// Sick is set while the node is slow, keeps crashing or has a wrong clock. Clients should send it
	// only the requests that no other node can serve.
	Sick bool `json:"sick,omitempty"`
	// Runs is set if the node has StateDown, although its process is known to be running. For example,
	// it may be loading its data, or its peer certificate may have expired. Clients must still avoid
	// the node, but should not tell anyone that it is down.
	Runs bool `json:"runs,omitempty"`

	// RedisClusterAddress is the host:port of the node's Redis Cluster port, or empty if that port
	// is closed. It is not encoded, so it is available only on nodes.
	RedisClusterAddress string `json:"-"`
	// Excluded is set if the node does not count toward majorities, because it has only just
	// returned after being replaced. It is not encoded either.
	Excluded bool `json:"-"`
}

// TopologyPartition lists the nodes that host one partition, as indexes into Topology.Nodes.
type TopologyPartition struct {
	Leader   uint16   `json:"leader"` // index of the leader, or NoLeader
	Replicas []uint16 `json:"replicas"`
	Term     uint64   `json:"term,omitempty"` // Raft term of Leader; 0 if unknown

	// Learners lists the members of Replicas that do not vote yet and may not have any data. It is
	// not encoded, so it is available only on nodes.
	Learners []uint16 `json:"-"`
}

// Voters returns the replicas that count toward a majority.
func (p *TopologyPartition) Voters() []uint16 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(n uint16) bool { return slices.Contains(p.Learners, n) })
}

// Topology is the reply to a TOPOLOGY request. It lists the cluster's nodes, the nodes that host
// each partition, and the slots that each partition owns. Clients use it to route requests.
type Topology struct {
	Epoch      uint64              `json:"epoch"`
	ClusterID  string              `json:"cluster_id"`
	Nodes      []TopologyNode      `json:"nodes"`
	Partitions []TopologyPartition `json:"partitions"`
	// Firsts holds the first slot of each partition. If it is empty, the slots are divided evenly,
	// so that slot s belongs to partition s*len(Partitions)/16384.
	Firsts []uint16 `json:"firsts,omitempty"`
	// Standby is set while the cluster rejects client writes and replicates another cluster.
	Standby bool `json:"standby,omitempty"`
	// Databases is the number of databases. It may be 0 unless the databases setting has been raised.
	Databases uint32 `json:"databases,omitempty"`
}

// Append appends the encoded topology to dst.
func (t *Topology) Append(dst []byte) []byte {
	dst = appendFields(dst, t.Epoch, &t.ClusterID, uint16(len(t.Nodes)))
	for _, n := range t.Nodes {
		dst = appendFields(dst, &n.ID, &n.Address, &n.Zone)
	}
	dst = le.AppendUint16(dst, uint16(len(t.Partitions)))
	for _, p := range t.Partitions {
		dst = appendFields(dst, p.Leader, byte(len(p.Replicas)), p.Replicas)
	}
	return t.appendExtensions(dst)
}

// These are the values of the role byte in an encoded topology.
const (
	rolePrimary = 0
	roleStandby = 1
)

// These bits of a node's flags encode TopologyNode.Sick and TopologyNode.Runs.
const (
	nodeIsSick = 1 << iota
	nodeRuns
)

// appendExtensions appends the fields that were added to the protocol later: node states, terms,
// first slots, the role, the number of databases and node flags. Trailing fields that contain only
// zeros are omitted.
func (t *Topology) appendExtensions(dst []byte) []byte {
	hasStates := slices.ContainsFunc(t.Nodes, func(n TopologyNode) bool { return n.State != 0 })
	hasTerms := slices.ContainsFunc(t.Partitions, func(p TopologyPartition) bool { return p.Term != 0 })
	hasFlags := slices.ContainsFunc(t.Nodes, func(n TopologyNode) bool { return n.Sick || n.Runs })
	hasDatabases := t.Databases != 0 || hasFlags
	hasLater := len(t.Firsts) > 0 || t.Standby || hasDatabases
	if !hasStates && !hasTerms && !hasLater {
		return dst
	}
	for _, n := range t.Nodes {
		dst = append(dst, byte(n.State))
	}
	if !hasTerms && !hasLater {
		return dst
	}
	for _, p := range t.Partitions {
		dst = le.AppendUint64(dst, p.Term)
	}
	dst = appendFields(dst, t.Firsts)
	if hasDatabases && len(t.Firsts) == 0 {
		// A decoder cannot tell that the first slots are absent if more than the role follows.
		for p := range t.Partitions {
			dst = le.AppendUint16(dst, uint16((p*maxPartitions+len(t.Partitions)-1)/len(t.Partitions)))
		}
	}
	switch {
	case t.Standby:
		dst = append(dst, roleStandby)
	case hasDatabases:
		dst = append(dst, rolePrimary)
	}
	if hasDatabases {
		dst = le.AppendUint32(dst, cmp.Or(t.Databases, database.Low))
	}
	if !hasFlags {
		return dst
	}
	for _, n := range t.Nodes {
		var flags byte
		if n.Sick {
			flags |= nodeIsSick
		}
		if n.Runs {
			flags |= nodeRuns
		}
		dst = append(dst, flags)
	}
	return dst
}

// Decode parses a complete topology. The memory that it allocates is bounded by the size of b. It
// ignores any bytes after the known fields, because later versions may add fields.
func (t *Topology) Decode(b []byte) error {
	*t = Topology{}
	r := readFields(b, &t.Epoch, &t.ClusterID)
	// A node takes at least three u16 string lengths, and a partition at least 3 bytes.
	t.Nodes = make([]TopologyNode, r.count(3*2))
	for i := range t.Nodes {
		n := &t.Nodes[i]
		r.read(&n.ID, &n.Address, &n.Zone)
	}
	partitions := r.count(3)
	if partitions > maxPartitions {
		return ErrTopologyLimits
	}
	t.Partitions = make([]TopologyPartition, partitions)
	unlisted := func(node uint16) bool { return int(node) >= len(t.Nodes) }
	for i := range t.Partitions {
		p := &t.Partitions[i]
		var replicas uint8
		r.read(&p.Leader, &replicas)
		p.Replicas = make([]uint16, replicas)
		r.read(p.Replicas)
		if (p.Leader != NoLeader && unlisted(p.Leader)) || slices.ContainsFunc(p.Replicas, unlisted) {
			return ErrBadTopology
		}
	}
	t.decodeExtensions(r)
	return r.err
}

// decodeExtensions parses the fields written by appendExtensions.
func (t *Topology) decodeExtensions(r *fieldReader) {
	if r.more() {
		for i := range t.Nodes {
			r.read(&t.Nodes[i].State)
		}
	}
	if r.more() {
		for i := range t.Partitions {
			r.read(&t.Partitions[i].Term)
		}
	}
	// Firsts may be absent, in which case the standby byte directly follows the terms.
	onlyRole := slices.Equal(r.rest, []byte{roleStandby})
	if r.more() && len(t.Partitions) > 0 && !onlyRole {
		t.Firsts = make([]uint16, len(t.Partitions))
		r.read(t.Firsts)
	}
	if r.more() {
		var role uint8
		r.read(&role)
		t.Standby = role == roleStandby
	}
	if len(r.rest) < 4 {
		return
	}
	r.read(&t.Databases)
	if len(r.rest) >= len(t.Nodes) {
		for i := range t.Nodes {
			t.Nodes[i].Sick = r.rest[i]&nodeIsSick != 0
			t.Nodes[i].Runs = r.rest[i]&nodeRuns != 0
		}
	}
}
