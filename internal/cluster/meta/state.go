package meta

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// State is the replicated state of the meta group after a command of its log. Only Apply changes it.
type State struct {
	Index       uint64 // log index of the last applied command
	TimestampMs int64  `json:"StampMs"` // log time of that command, unix ms; never goes back

	// Epoch is the version of the topology: it increases with every change that is visible to clients or
	// nodes.
	Epoch uint64

	Cluster    ring.NodeID // the cluster's id, 16 bytes like a node's
	Replicas   int         // desired number per partition; a smaller cluster has fewer
	Members    []Member    // ascending by ID
	Meta       Placement   // placement of group 0
	Placements []Placement // of the partitions; splits append to them
	Paused     bool        // no moves, except away from nodes removed by force

	RebalanceMs int64         // log time of the last RequestRebalance, 0: never
	Settings    []Setting     // ascending by key
	Libraries   *Libraries    // nil: there were never any
	Tombstones  []ring.NodeID // ascending; ids of removed nodes

	UsersDoc      string // an ACL file with all users
	UsersRevision uint64 // 1 for the first users, and one more for each SetUsers

	VerifyRound     uint64 `json:",omitzero"` // counts the commands StartVerification
	VerifyStartedMs int64  `json:",omitzero"` // time of the last one, unix ms

	Scripts Scripts `json:",omitzero"`

	recent []request // the latest requests, oldest first
}

// MemberState is the state of a member.
type MemberState uint8

const (
	Active   MemberState = iota // has replicas
	Draining                    // its replicas are being moved away; it stays a member
	Leaving                     // its replicas are being moved away; then it is removed
	Removed                     // by force: its replicas are replaced immediately, its id is already a tombstone
)

var memberStates = []string{"active", "draining", "leaving", "removed"}

func (m MemberState) String() string { return nameOf(memberStates, int(m)) }

// MarshalText makes JSON show the name.
func (m MemberState) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (m *MemberState) UnmarshalText(text []byte) error { return parseName(m, memberStates, text) }

// Member is a node of the cluster.
type Member struct {
	Describe

	// The following fields are set by the cluster, not by the node.

	State       MemberState `json:"state"`
	StateMs     int64       `json:"state_ms"`      // log time of the last change of State; 0: since joining
	JoinedMs    int64       `json:"joined_ms"`     // log time
	DownSinceMs int64       `json:"down_since_ms"` // log time; 0: up
}

// Up reports whether the member is not marked as down.
func (m *Member) Up() bool { return m.DownSinceMs == 0 }

// Role is a replica's part in its group.
type Role uint8

const (
	Voter   Role = iota // counts for majorities
	Learner             // receives all entries but does not vote
)

var roles = []string{"voter", "learner"}

func (r Role) String() string { return nameOf(roles, int(r)) }

// MarshalText makes JSON show the name.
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

func nameOf(names []string, i int) string {
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprintf("unknown (%d)", i)
}

// Replica is one replica of a group. ID is its Raft id within the group, which is used only once.
type Replica struct {
	Node ring.NodeID `json:"node"`
	ID   uint64      `json:"id"`
	Role Role        `json:"role"`
}

// Placement contains the desired and the current replicas of a group.
type Placement struct {
	// Target contains the desired replicas, with the preferred leader first. The replicas of a partition
	// are all voters. Those of the meta group are voters and learners, and their order has no meaning.
	Target []Replica
	// Revision is the index of the command that has set Target. It orders targets: a leader must never
	// follow a target that is older than the last one it has followed.
	Revision uint64
	// Actual is the group's configuration as reported by its leader, and ActualIndex the index of that
	// configuration in the group's own log.
	Actual      []Replica
	ActualIndex uint64
	// NextID is the id that the group's next new replica gets.
	NextID uint64
	// From is the split that makes this partition; nil: it was there at the beginning. Until the
	// split has happened, Actual is empty, and the partition has no slots.
	From *SplitFrom
	// Verification says whether the replicas of a partition hold the same data.
	Verification Verification `json:",omitzero"`
	// Replace is the id of the replica that the last ReplaceReplica has named. It may be gone already.
	Replace uint64 `json:",omitzero"`
}

// Voters returns the nodes of the voters in Actual.
func (p *Placement) Voters() []ring.NodeID { return nodesOf(votersOf(p.Actual)) }

// Converged reports whether the group has exactly the desired replicas.
func (p *Placement) Converged() bool {
	missing := func(r Replica) bool { return !slices.Contains(p.Actual, r) }
	return len(p.Target) == len(p.Actual) && !slices.ContainsFunc(p.Target, missing)
}

// Setting is a setting of the whole cluster. This package does not interpret keys and values.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Member returns the member with that id, or nil. The caller must not change the result.
func (s *State) Member(id ring.NodeID) *Member {
	i, ok := s.memberIndex(id)
	if !ok {
		return nil
	}
	return &s.Members[i]
}

// ActiveMembers counts the members that have replicas when they are up.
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

// Group returns the placement of a group, or nil if it does not exist. 0 is the meta group, p+1 is partition p.
func (s *State) Group(group uint64) *Placement {
	switch {
	case group == 0:
		return &s.Meta
	case group <= uint64(len(s.Placements)):
		return &s.Placements[group-1]
	}
	return nil
}

// Tombstoned reports whether a node with this id was removed.
func (s *State) Tombstoned(id ring.NodeID) bool {
	_, found := slices.BinarySearchFunc(s.Tombstones, id, ring.NodeID.Compare)
	return found
}

// Clone returns a copy that does not change when s changes.
func (s *State) Clone() *State {
	c := *s
	c.Members = slices.Clone(s.Members)
	c.Placements = slices.Clone(s.Placements)
	c.Settings = slices.Clone(s.Settings)
	c.Tombstones = slices.Clone(s.Tombstones)
	c.recent = slices.Clip(s.recent) // append must not write to memory that the clone reads
	return &c
}

// Bootstrap returns the state of a new cluster with a single node: in every group, the node's replica with id 1
// is the only voter.
func Bootstrap(cluster ring.NodeID, node Member, partitions, replicas int) *State {
	node.State = Active
	node.DownSinceMs = 0
	// These strings have not come in a command: see encodedState.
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
