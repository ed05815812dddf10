package meta

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// State is the replicated state of the meta group, the Raft group that stores the cluster's
// members, partition placements, settings and users. It reflects the group's log up to Index, and
// is modified only by Apply.
//
// Timestamps described as "log time" come from log entries rather than the local clock, so they are
// identical on every node.
type State struct {
	Index       uint64 // log index of the last applied command
	TimestampMs int64  `json:"StampMs"` // log time of that command in Unix ms; never decreases

	// Epoch is the version of the cluster topology. It increases with every change that is visible
	// to clients or nodes.
	Epoch uint64

	Cluster    ring.NodeID // cluster ID, in the same format as a node ID
	Replicas   int         // desired count per partition; small clusters have fewer
	Members    []Member    // sorted by ID
	Meta       Placement   // placement of group 0
	Placements []Placement // indexed by partition; splits append to it
	Paused     bool        // no moves, except off forcibly removed nodes

	RebalanceMs int64         // log time of the last RequestRebalance, or 0
	Settings    []Setting     // sorted by key
	Libraries   *Libraries    // nil if libraries have never been set
	Tombstones  []ring.NodeID // sorted IDs of removed nodes

	UsersDoc      string // all users, in ACL file format
	UsersRevision uint64 // 1 for the initial users; incremented by each SetUsers

	VerifyRound     uint64 `json:",omitzero"` // number of StartVerification commands
	VerifyStartedMs int64  `json:",omitzero"` // start of the latest round, in Unix ms

	Scripts Scripts `json:",omitzero"`

	recent []request // recently applied requests, oldest first
}

// MemberState is a member's stage in its life cycle.
type MemberState uint8

const (
	Active   MemberState = iota // holds replicas
	Draining                    // its replicas are being moved away, but it remains a member
	Leaving                     // its replicas are being moved away, after which it is removed
	Removed                     // forcibly removed and tombstoned; its replicas are replaced immediately
)

var memberStates = []string{"active", "draining", "leaving", "removed"}

func (m MemberState) String() string { return nameOf(memberStates, int(m)) }

// MarshalText implements encoding.TextMarshaler, so that JSON shows the state's name.
func (m MemberState) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (m *MemberState) UnmarshalText(text []byte) error { return parseName(m, memberStates, text) }

// Member describes a node that belongs to the cluster.
type Member struct {
	NodeInfo

	// The following fields are set by the cluster, not by the node.

	State       MemberState `json:"state"`
	StateMs     int64       `json:"state_ms"`      // log time of the last State change, or 0
	JoinedMs    int64       `json:"joined_ms"`     // log time
	DownSinceMs int64       `json:"down_since_ms"` // log time; 0 while the member is up
	// Excluded is set if the member does not count toward majorities, because it died and was
	// replaced (see exclusion.go).
	Excluded bool `json:"excluded,omitempty"`
	// AvoidedMs is the log time at which an operator kept the member from leading, or 0.
	AvoidedMs int64 `json:"avoided_ms,omitempty"`
}

// Up reports whether the member is not marked as down.
func (m *Member) Up() bool { return m.DownSinceMs == 0 }

// Role is a replica's role in its Raft group.
type Role uint8

const (
	Voter   Role = iota // counts toward majorities
	Learner             // receives all entries but does not vote
)

var roles = []string{"voter", "learner"}

func (r Role) String() string { return nameOf(roles, int(r)) }

// MarshalText implements encoding.TextMarshaler, so that JSON shows the role's name.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (r *Role) UnmarshalText(text []byte) error { return parseName(r, roles, text) }

// parseName is the inverse of nameOf.
func parseName[T ~uint8](value *T, names []string, text []byte) error {
	i := slices.Index(names, string(text))
	if i < 0 {
		return fmt.Errorf("%q is not one of %v", text, names)
	}
	*value = T(i)
	return nil
}

// nameOf returns the name of the enum value i.
func nameOf(names []string, i int) string {
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprintf("unknown (%d)", i)
}

// Replica identifies one replica of a group. ID is its Raft ID within the group, and is never
// reused.
type Replica struct {
	Node ring.NodeID `json:"node"`
	ID   uint64      `json:"id"`
	Role Role        `json:"role"`
}

// Placement holds the desired and the actual replicas of a Raft group.
type Placement struct {
	// Target lists the desired replicas. For a partition, they are all voters and the preferred
	// leader comes first. For the meta group, they include learners and their order is irrelevant.
	Target []Replica
	// Revision is the log index of the command that set Target. A leader must never follow a target
	// with a lower revision than one it has already followed.
	Revision uint64
	// Actual is the group's configuration as last reported by its leader. ActualIndex is the index
	// of that configuration in the group's own log.
	Actual      []Replica
	ActualIndex uint64
	// NextID is the ID to assign to the group's next new replica.
	NextID uint64
	// From describes the split that created this partition, and is nil for the cluster's initial
	// partitions. Until the split completes, Actual is empty and the partition owns no slots.
	From *SplitFrom
	// Verification records whether the partition's replicas were found to hold the same data.
	Verification Verification `json:",omitzero"`
	// Replace is the ID of the replica named by the last ReplaceReplica command. That replica may
	// already have been removed.
	Replace uint64 `json:",omitzero"`
}

// Voters returns the nodes of the voters in Actual.
func (p *Placement) Voters() []ring.NodeID { return nodesOf(votersOf(p.Actual)) }

// Converged reports whether the group has exactly the desired replicas.
func (p *Placement) Converged() bool {
	missing := func(r Replica) bool { return !slices.Contains(p.Actual, r) }
	return len(p.Target) == len(p.Actual) && !slices.ContainsFunc(p.Target, missing)
}

// Setting is a cluster setting. Apart from the few settings that it defines itself, this package
// does not interpret keys or values.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Member returns the member with the given ID, or nil if there is none. The caller must not modify
// the result.
func (s *State) Member(id ring.NodeID) *Member {
	i, ok := s.memberIndex(id)
	if !ok {
		return nil
	}
	return &s.Members[i]
}

// ActiveMembers returns the number of members in the Active state, whether they are up or down.
func (s *State) ActiveMembers() (count int) {
	for i := range s.Members {
		if s.Members[i].State == Active {
			count++
		}
	}
	return count
}

func (s *State) memberIndex(id ring.NodeID) (int, bool) {
	return slices.BinarySearchFunc(s.Members, id, func(m Member, id ring.NodeID) int { return m.ID.Compare(id) })
}

// Group returns the placement of a group, or nil if the group does not exist. Group 0 is the meta
// group, and group p+1 is partition p.
func (s *State) Group(group uint64) *Placement {
	switch {
	case group == 0:
		return &s.Meta
	case group <= uint64(len(s.Placements)):
		return &s.Placements[group-1]
	}
	return nil
}

// Tombstoned reports whether the node with the given ID has been removed.
func (s *State) Tombstoned(id ring.NodeID) bool {
	_, found := slices.BinarySearchFunc(s.Tombstones, id, ring.NodeID.Compare)
	return found
}

// Clone returns a copy of s that is unaffected by later changes to s.
func (s *State) Clone() *State {
	c := *s
	c.Members = slices.Clone(s.Members)
	c.Placements = slices.Clone(s.Placements)
	c.Settings = slices.Clone(s.Settings)
	c.Tombstones = slices.Clone(s.Tombstones)
	c.recent = slices.Clip(s.recent) // so that an append to the clone cannot write to the shared array
	return &c
}

// Bootstrap returns the initial state of a new single-node cluster. In every group, the node holds
// replica 1, which is the only voter.
func Bootstrap(cluster ring.NodeID, node Member, partitions, replicas int) *State {
	node.State = Active
	node.DownSinceMs = 0
	// These strings did not pass through a JSON command, so they may not be valid UTF-8 (see
	// encodedState).
	for _, text := range []*string{
		&node.Addr, &node.PeerAddr, &node.AdminAddr, &node.RedisClusterAddr, &node.SentinelAddr, &node.Zone,
	} {
		*text = strings.ToValidUTF8(*text, "?")
	}
	single := func() Placement {
		only := []Replica{{Node: node.ID, ID: 1}}
		return Placement{Target: only, Actual: only, NextID: 2}
	}
	s := &State{
		Epoch:      1,
		Cluster:    cluster,
		Replicas:   min(max(replicas, 1), MaxReplicas),
		Members:    []Member{node},
		Meta:       single(),
		Placements: make([]Placement, partitions),
	}
	for p := range s.Placements {
		s.Placements[p] = single()
	}
	return s
}
