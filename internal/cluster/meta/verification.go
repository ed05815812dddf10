package meta

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file holds the replicated state of the consistency check, which compares hashes of each
// partition's replicas (see package node/verifier). Its commands require cluster version 2. Its
// fields are omitted from the encoded state until they are first used.

// SettingVerifiedBuilds names the setting that records the cluster version and the members' builds
// as of the start of the latest verification round. It is maintained by the nodes, not by
// operators.
const SettingVerifiedBuilds = "verified-builds"

// Verification is the result of the latest comparison of a partition's replicas.
type Verification struct {
	Round  uint64 // State.VerifyRound when the comparison started
	TimeMs int64  // Unix time in milliseconds
	Index  uint64 // partition log index of the hashes; 0 if no replica hashed its data
	Hashes []ReplicaHash

	// Suspects holds the IDs of divergent replicas, whose hash was in the minority in this or an
	// earlier comparison. If NoMajority is true, the listed replicas disagree with each other and
	// any of them may be correct.
	Suspects   []uint64
	NoMajority bool
}

// ReplicaHash is one replica's result in a comparison.
type ReplicaHash struct {
	Replica
	Hash    uint64
	Skipped string // why the replica was not checked; empty if Hash is valid
}

// Complete reports whether every replica was checked.
func (v *Verification) Complete() bool {
	return !slices.ContainsFunc(v.Hashes, func(h ReplicaHash) bool { return h.Skipped != "" })
}

// Suspects returns the divergent replicas that are still part of the group.
func (p *Placement) Suspects() (suspects []Replica) {
	for _, r := range p.Actual {
		if slices.Contains(p.Verification.Suspects, r.ID) {
			suspects = append(suspects, r)
		}
	}
	return suspects
}

// IsOutvoted reports whether a majority of the partition's voters agrees on data that differs from
// the data of the replica with the given ID.
func (p *Placement) IsOutvoted(id uint64) bool {
	return !p.Verification.NoMajority && slices.Contains(p.Verification.Suspects, id)
}

// StartVerification starts a verification round, which compares the replicas of every partition.
type StartVerification struct {
	// TimeMs is read from the proposer's clock. Log time is not used, because it cannot move
	// backward.
	TimeMs int64  `json:"time_ms"`
	Builds string `json:"builds"` // see SettingVerifiedBuilds
}

func (c *StartVerification) apply(s *State) (bool, Result) {
	changed, result := (&SetSetting{Key: SettingVerifiedBuilds, Value: c.Builds}).apply(s)
	if result.Code == OK {
		s.VerifyRound++
		s.VerifyStartedMs = c.TimeMs
	}
	return changed, result
}

// RecordHashes stores the hashes of a partition's replicas and updates the list of divergent
// replicas.
type RecordHashes struct {
	Partition int           `json:"partition"`
	SeenMs    int64         `json:"seen_ms"` // TimeMs of the result to replace (compare-and-swap)
	Round     uint64        `json:"round"`
	TimeMs    int64         `json:"time_ms"`
	Index     uint64        `json:"index"`
	Hashes    []ReplicaHash `json:"hashes"`
}

func (c *RecordHashes) apply(s *State) (bool, Result) {
	if c.Partition < 0 || c.Partition >= len(s.Placements) || len(c.Hashes) > maxActual {
		return reject(Invalid, "there is no partition %d with %d replicas", c.Partition, len(c.Hashes))
	}
	pl := &s.Placements[c.Partition]
	if c.SeenMs != pl.Verification.TimeMs {
		return reject(Stale, "partition %d has a newer result", c.Partition)
	}
	v := Verification{Round: c.Round, TimeMs: c.TimeMs, Index: c.Index, Hashes: c.Hashes}
	majority, hasMajority, differ := tally(c.Hashes)
	for _, r := range pl.Actual {
		// A replica that was not checked keeps its previous verdict. If the comparison is
		// inconclusive, all replicas keep theirs.
		suspect := slices.Contains(pl.Verification.Suspects, r.ID)
		for _, h := range c.Hashes {
			if checked := h.ID == r.ID && h.Skipped == ""; checked && (hasMajority || differ) {
				suspect = !hasMajority || h.Hash != majority
			}
		}
		if suspect {
			v.Suspects = append(v.Suspects, r.ID)
		}
	}
	// Without a majority, a disagreement found now or in the previous comparison remains
	// unresolved.
	undecided := !hasMajority && (differ || pl.Verification.NoMajority)
	v.NoMajority = undecided && len(v.Suspects) > 0
	pl.Verification = v
	return false, Result{} // the topology is unchanged
}

// tally returns the hash shared by a majority of the voters, if there is one, and reports whether
// any two replicas differ. Learners do not count toward the majority, because they are recent
// copies of the leader.
func tally(hashes []ReplicaHash) (majority uint64, hasMajority, differ bool) {
	voters := 0
	votes := map[uint64]int{}
	for _, h := range hashes {
		weight := 0 // a learner's hash is still added to votes, to detect a difference
		if h.Role == Voter {
			weight = 1
		}
		voters += weight
		if h.Skipped == "" {
			votes[h.Hash] += weight
		}
	}
	for hash, count := range votes {
		if 2*count > voters {
			majority = hash
			hasMajority = true
		}
	}
	return majority, hasMajority, len(votes) > 1
}

// ReplaceReplica makes a partition discard its replica on the given node. The node then receives a
// new replica with a fresh copy of the leader's data (see Report). Unless Force is set, the replica
// must have diverged from the majority.
type ReplaceReplica struct {
	Partition int         `json:"partition"`
	Node      ring.NodeID `json:"node"`
	Force     bool        `json:"force"`
}

func (c *ReplaceReplica) apply(s *State) (bool, Result) {
	if c.Partition < 0 || c.Partition >= len(s.Placements) {
		return reject(Invalid, "there is no partition %d", c.Partition)
	}
	pl := &s.Placements[c.Partition]
	at := indexOnNode(pl.Actual, c.Node)
	if at < 0 {
		return reject(Invalid, "node %v has no replica of partition %d", c.Node, c.Partition)
	}
	id := pl.Actual[at].ID
	replacing := hasID(pl.Actual, pl.Replace)
	switch {
	case id == pl.Replace:
		return false, Result{}
	case len(pl.Actual) == 1:
		return reject(Invalid, "partition %d has no other replica to copy from", c.Partition)
	case len(pl.Actual) <= s.MinReplicas():
		return reject(NotNow, "partition %d would reject writes until the copy is complete: lower min-replicas first",
			c.Partition)
	case replacing || !pl.Converged() || s.HasReservedSplit(c.Partition):
		return reject(NotNow, "the replicas of partition %d are changing: try again later", c.Partition)
	case !pl.IsOutvoted(id) && !c.Force:
		return reject(Invalid, "no majority of partition %d differs from the replica on node %v. "+
			"To replace it anyway, use --force", c.Partition, c.Node)
	}
	pl.Replace = id
	return true, Result{}
}
