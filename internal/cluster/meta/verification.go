package meta

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file has the state of the consistency check (package node/verifier). Its commands need
// cluster version 2. Its fields are left out of an encoded state until one of them is used.

// SettingVerifiedBuilds names the cluster version and the builds of the members at the start of
// the latest round of verification. Only the nodes change it.
const SettingVerifiedBuilds = "verified-builds"

// Verification is the result of the latest comparison of a partition's replicas.
type Verification struct {
	Round  uint64 // State.VerifyRound when the comparison started
	TimeMs int64  // unix ms
	Index  uint64 // of the partition's log; 0: no replica has hashed its data
	Hashes []ReplicaHash

	// Suspects are the ids of replicas that this or an earlier comparison has found in the
	// minority. If NoMajority is set, they differ from each other, and any of them may be right.
	Suspects   []uint64
	NoMajority bool
}

// ReplicaHash is the answer of one replica.
type ReplicaHash struct {
	Replica
	Hash    uint64
	Skipped string // why the replica was not checked; "": Hash is valid
}

// Complete reports whether every replica was checked.
func (v *Verification) Complete() bool {
	return !slices.ContainsFunc(v.Hashes, func(h ReplicaHash) bool { return h.Skipped != "" })
}

// Suspects returns the replicas that have differed, and are still part of the group.
func (p *Placement) Suspects() (suspects []Replica) {
	for _, r := range p.Actual {
		if slices.Contains(p.Verification.Suspects, r.ID) {
			suspects = append(suspects, r)
		}
	}
	return suspects
}

// StartVerification starts a round, in which the replicas of each partition are compared.
type StartVerification struct {
	TimeMs int64  `json:"time_ms"` // by the proposer's clock, because log time cannot go back
	Builds string `json:"builds"`  // see SettingVerifiedBuilds
}

func (c *StartVerification) apply(s *State) (bool, Result) {
	changed, result := (&SetSetting{Key: SettingVerifiedBuilds, Value: c.Builds}).apply(s)
	if result.Code == OK {
		s.VerifyRound++
		s.VerifyStartedMs = c.TimeMs
	}
	return changed, result
}

// RecordHashes stores the answers of a partition's replicas, and updates its suspects.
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
		return refuse(Invalid, "there is no partition %d with %d replicas", c.Partition, len(c.Hashes))
	}
	pl := &s.Placements[c.Partition]
	if c.SeenMs != pl.Verification.TimeMs {
		return refuse(Stale, "partition %d has a newer result", c.Partition)
	}
	v := Verification{Round: c.Round, TimeMs: c.TimeMs, Index: c.Index, Hashes: c.Hashes}
	majority, hasMajority, differ := tally(c.Hashes)
	for _, r := range pl.Actual {
		// A replica that was not checked keeps its earlier verdict. So do all if nothing can be concluded.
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
	undecided := !hasMajority && (differ || pl.Verification.NoMajority)
	v.NoMajority = undecided && len(v.Suspects) > 0
	pl.Verification = v
	return false, Result{} // no change of the topology
}

// tally returns the hash that more than half of the voters have, and reports whether any two
// replicas differ. A learner has no vote here either, because it is a fresh copy of the leader.
func tally(hashes []ReplicaHash) (majority uint64, hasMajority, differ bool) {
	voters := 0
	votes := map[uint64]int{}
	for _, h := range hashes {
		weight := 0 // a learner's hash still gets its entry in votes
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

// ReplaceReplica makes a partition remove its replica on a node. The node then gets a new replica
// with a copy of the leader's data: see Report. Without Force, the replica must be a suspect.
type ReplaceReplica struct {
	Partition int         `json:"partition"`
	Node      ring.NodeID `json:"node"`
	Force     bool        `json:"force"`
}

func (c *ReplaceReplica) apply(s *State) (bool, Result) {
	if c.Partition < 0 || c.Partition >= len(s.Placements) {
		return refuse(Invalid, "there is no partition %d", c.Partition)
	}
	pl := &s.Placements[c.Partition]
	at := indexOnNode(pl.Actual, c.Node)
	if at < 0 {
		return refuse(Invalid, "node %v has no replica of partition %d", c.Node, c.Partition)
	}
	id := pl.Actual[at].ID
	replacing := hasID(pl.Actual, pl.Replace)
	agreed := slices.Contains(pl.Verification.Suspects, id) && !pl.Verification.NoMajority
	switch {
	case id == pl.Replace:
		return false, Result{}
	case len(pl.Actual) == 1:
		return refuse(Invalid, "partition %d has no other replica to copy from", c.Partition)
	case len(pl.Actual) <= s.MinReplicas():
		return refuse(NotNow, "partition %d would take no writes until the copy is complete: lower min-replicas first",
			c.Partition)
	case replacing || !pl.Converged() || s.HasReservedSplit(c.Partition):
		return refuse(NotNow, "the replicas of partition %d are changing: try again later", c.Partition)
	case !agreed && !c.Force:
		return refuse(Invalid, "no majority of partition %d differs from the replica on node %v. "+
			"To replace it anyway, use --force", c.Partition, c.Node)
	}
	pl.Replace = id
	return true, Result{}
}
